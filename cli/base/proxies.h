/* proxies.h - the proxy variables that config.json gives to new containers and to builds. */
#ifndef CLI_PROXIES_H
#define CLI_PROXIES_H

#include <jansson.h>

struct app;

/* {"HTTP_PROXY": ..., "http_proxy": ..., ...} from the member of `proxies` that is named after the
 * daemon's address, else from "default". A new reference. */
json_t *proxies_variables(struct app *a);

#endif
