/* registry.c - see registry.h. */
#include "cli/image/registry.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "cli/base/app.h"
#include "cli/flags/opt.h"
#include "common/api/image_reference.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"

#define CONFIG_BYTES_MAX ((size_t)1 << 20)

/* The registry's key in config.json. */
static char *registry_key(const char *image)
{
    size_t n = reference_domain_chars(image);
    return n > 0 ? xstrndup(image, n) : xstrdup("https://index.docker.io/v1/");
}

/* What `docker login` has written down for a registry: a token, or "name:password" in base64. NULL
 * if there is neither: then a credential helper may know. */
static json_t *read_login(const json_t *entry)
{
    const char *token = json_string_value(json_get(entry, "identitytoken"));
    if (token != NULL && token[0] != '\0')
        return json_pack("{ss}", "identitytoken", token);
    const char *encoded = json_string_value(json_get(entry, "auth"));
    CLEANUP(freep) char *pair = encoded != NULL ? base64_decode_text(encoded) : NULL;
    char *colon = pair != NULL ? strchr(pair, ':') : NULL;
    if (colon == NULL)
        return NULL;
    *colon = '\0';
    json_t *login = json_pack("{ss ss}", "username", pair, "password", colon + 1);
    mem_wipe(colon + 1, strlen(colon + 1));
    return login;
}

/* NULL if there is none. */
static json_t *read_config(void)
{
    const char *dir = getenv("DOCKER_CONFIG"), *home = getenv("HOME");
    if (dir == NULL && home == NULL)
        return NULL;
    CLEANUP(freep)
    char *path =
        dir != NULL ? xasprintf("%s/config.json", dir) : xasprintf("%s/.docker/config.json", home);
    struct buf text = {0};
    if (fs_read_file(AT_FDCWD, path, CONFIG_BYTES_MAX, &text, NULL) < 0)
        return NULL; /* nobody has logged in here */
    json_t *config = json_parse(buf_str(&text), text.len, NULL);
    buf_done(&text);
    return config;
}

char *registry_config(void)
{
    CLEANUP(json_decrefp) json_t *config = read_config();
    CLEANUP(json_decrefp) json_t *logins = json_object();
    const char *key;
    json_t *entry;
    json_object_foreach(json_get(config, "auths"), key, entry) {
        (void)json_object_set_new(logins, key, read_login(entry)); /* or it has none */
    }
    CLEANUP(freep) char *json = json_dumps(logins, JSON_COMPACT);
    return base64_encode_url(json);
}

char *registry_auth(const char *image)
{
    CLEANUP(json_decrefp) json_t *config = read_config();
    CLEANUP(freep) char *key = registry_key(image);
    CLEANUP(json_decrefp) json_t *login = read_login(json_get(json_get(config, "auths"), key));
    if (login == NULL)
        return NULL;
    json_object_set_new(login, "serveraddress", json_string(key));
    CLEANUP(freep) char *json = json_dumps(login, JSON_COMPACT);
    return base64_encode_url(json);
}

char *registry_auth_for_nodes(struct app *a, const struct opts *o, const char *image)
{
    if (!opts_switch(o, "with-registry-auth"))
        return NULL;
    char *auth = registry_auth(image);
    if (auth == NULL) {
        CLEANUP(freep) char *key = registry_key(image);
        CLEANUP(freep) char *clean = app_escaped(key);
        (void)fprintf(a->err,
                      "warning: no login for %s found in config.json (credential helpers are not "
                      "read)\n",
                      clean);
    }
    return auth;
}
