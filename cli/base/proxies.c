/* proxies.c - see proxies.h. */
#include "cli/base/proxies.h"

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/config_file.h"
#include "common/json.h"
#include "common/mem.h"

json_t *proxies_variables(struct app *a)
{
    static const struct {
        const char *setting, *upper, *lower;
    } names[] = {
        {"httpProxy", "HTTP_PROXY", "http_proxy"}, {"httpsProxy", "HTTPS_PROXY", "https_proxy"},
        {"ftpProxy", "FTP_PROXY", "ftp_proxy"},    {"noProxy", "NO_PROXY", "no_proxy"},
        {"allProxy", "ALL_PROXY", "all_proxy"},
    };
    CLEANUP(json_decrefp) json_t *config = config_file_read(a);
    const json_t *proxies = json_get(config, "proxies");
    const json_t *settings =
        json_object_get(proxies, a->client != NULL ? client_host(a->client) : a->host);
    if (settings == NULL)
        settings = json_object_get(proxies, "default");
    json_t *variables = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        json_t *value = json_get(settings, names[i].setting);
        if (json_string_length(value) == 0)
            continue;
        json_object_set(variables, names[i].upper, value);
        json_object_set(variables, names[i].lower, value);
    }
    return variables;
}
