/* options_metrics.c - see options.h: where --metrics-addr points. */
#include <string.h>

#include "agent/options/options.h"
#include "common/ip.h"
#include "common/mem.h"

#define PORT_DOCKER 9323 /* the one that Prometheus's list of ports gives to dockerd */

int options_metrics_parse(const char *text, struct options_host *ret, struct err *e)
{
    bool anywhere = text[0] == ':' && text[1] != ':'; /* ":9323", as Go has it */
    CLEANUP(freep) char *whole = xasprintf("%s%s", anywhere ? "0.0.0.0" : "", text);
    struct ip ip;
    *ret = (struct options_host){0};
    if (host_port_parse(whole, PORT_DOCKER, ret->host, &ret->port, e) < 0)
        return err_wrap(e, "--metrics-addr %.200s", text);
    if (strcmp(ret->host, "localhost") == 0)
        snprintf(ret->host, sizeof(ret->host), "127.0.0.1");
    if (!ip_parse(ret->host, &ip))
        return err_set(e, ERR_INVALID,
                       "--metrics-addr %.200s: a numeric address is needed, like 127.0.0.1:9323",
                       text);
    return 0;
}
