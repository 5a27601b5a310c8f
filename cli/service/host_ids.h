/* host_ids.h - tells the user which tasks run with the host's user ids, and why. */
#ifndef CLI_HOST_IDS_H
#define CLI_HOST_IDS_H

#include <jansson.h>

struct app;

/* Of tasks as the API lists them, those that are wanted: [{"Reason", "Tasks": COUNT}], as `service
 * explain` gets it from the manager. The caller's. */
json_t *host_ids_count(const json_t *tasks);

/* One line for each reason in `counts`, which may be NULL, to the error stream. */
void host_ids_warn(struct app *a, const char *service, const json_t *counts);

/* "2 tasks have the host's user ids: REASON", for one of `counts`; the caller frees. */
char *host_ids_line(const json_t *count);

#endif
