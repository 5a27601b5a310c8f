/* console.h - what `swarm ui` and swarmd do alike for a browser: they refuse requests from other
 * origins and for other hosts, and serve the console's files. The files need no credentials. */
#ifndef COMMON_CONSOLE_CONSOLE_H
#define COMMON_CONSOLE_CONSOLE_H

#include <stdbool.h>

#include "common/err.h"

struct http_request;

struct console_site {
    const char *scheme; /* "https" */
    /* `name` is a host name in lower case or an address, without brackets and port. */
    bool (*has_name)(void *arg, const char *name);
    void *arg;
    const char *name_advice; /* what to do about a name that it does not have */
};

/* ERR_DENIED if Host is not a name of the site, which stops DNS rebinding, or if a page of another
 * origin has sent the request. Such a page may only link to the console. */
int console_check_request(const struct http_request *r, const struct console_site *site,
                          struct err *e);

/* From on_head(). True: the request was refused, or was for a file, and has been answered. */
bool console_serve(struct http_request *r, const struct console_site *site);

#endif
