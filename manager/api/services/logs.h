/* logs.h - streams of log lines under way. */
#ifndef MANAGER_API_LOGS_H
#define MANAGER_API_LOGS_H

struct api;

/* Ends them all: leadership was lost, or the API closes. */
void logs_end_all(struct api *a);

#endif
