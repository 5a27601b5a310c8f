/* credentials.c - see credentials.h. */
#include "cli/login/credentials.h"

#include <string.h>

#include "cli/base/app.h"
#include "cli/base/config_file.h"
#include "cli/login/credential_helper.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"

#define DOCKER_HUB_KEY "https://index.docker.io/v1/"

char *credentials_key(const char *server)
{
    const char *scheme_end = strstr(server, "://");
    const char *start = scheme_end != NULL ? scheme_end + strlen("://") : server;
    CLEANUP(freep) char *host = xstrndup(start, strcspn(start, "/"));
    bool is_hub = server[0] == '\0' || strcasecmp(host, "docker.io") == 0 ||
                  strcasecmp(host, "index.docker.io") == 0;
    return is_hub ? xstrdup(DOCKER_HUB_KEY) : STEAL(host);
}

static bool is_form_of(const char *name, const char *key)
{
    CLEANUP(freep) char *its_key = credentials_key(name);
    return name[0] != '\0' && strcasecmp(its_key, key) == 0;
}

/* ---- reading ---- */

/* NULL: the login is in the file. An empty name in credHelpers overrides credsStore. */
static const char *helper_of(const json_t *config, const char *key)
{
    json_t *helpers = json_get(config, "credHelpers"), *chosen = json_object_get(helpers, key);
    const char *name;
    json_t *helper;
    json_object_foreach(helpers, name, helper)
        if (chosen == NULL && is_form_of(name, key))
            chosen = helper;
    if (chosen == NULL)
        chosen = json_get(config, "credsStore");
    return json_string_length(chosen) > 0 ? json_string_value(chosen) : NULL;
}

static void set_if_given(json_t *login, const char *member, const char *text)
{
    if (text[0] != '\0')
        (void)json_object_set_new(login, member, json_string(text)); /* fails unless it is UTF-8 */
}

/* `auth` is USER:PASSWORD in base64, which base64(1) breaks into lines. */
static void decode_auth(const char *auth, json_t *login)
{
    CLEANUP(buf_wipe) struct buf digits = {0};
    for (; *auth != '\0'; auth++)
        if (strchr(" \t\r\n", *auth) == NULL)
            buf_add(&digits, auth, 1);
    size_t len = 0;
    CLEANUP(freep) char *pair = (char *)base64_decode(buf_str(&digits), &len);
    char *colon = pair != NULL ? strchr(pair, ':') : NULL;
    if (colon == NULL)
        return;
    *colon = '\0';
    set_if_given(login, "username", pair);
    set_if_given(login, "password", colon + 1);
    mem_wipe(pair, len);
}

/* NULL if the entry is empty, as it is where a helper has the login. */
static json_t *login_of_entry(const json_t *entry)
{
    static const char *const members[] = {"username", "password", "identitytoken", "registrytoken"};
    CLEANUP(json_decrefp) json_t *login = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(members); i++)
        set_if_given(login, members[i], spec_text(entry, members[i]));
    decode_auth(spec_text(entry, "auth"), login);
    return json_object_size(login) > 0 ? STEAL(login) : NULL;
}

static json_t *login_in_auths(const json_t *config, const char *key)
{
    json_t *auths = json_get(config, "auths"), *entry;
    json_t *login = login_of_entry(json_object_get(auths, key));
    const char *name;
    json_object_foreach(auths, name, entry)
        if (login == NULL && is_form_of(name, key))
            login = login_of_entry(entry);
    return login;
}

/* NULL if the variable is not set or is no JSON. */
static json_t *config_of_environment(void)
{
    const char *text = getenv("DOCKER_AUTH_CONFIG");
    return text != NULL ? json_loads(text, 0, NULL) : NULL;
}

static json_t *find_login(struct app *a, const json_t *config, const char *key)
{
    const char *helper = helper_of(config, key);
    json_t *login = NULL;
    struct err e = {0};
    if (helper != NULL && credential_helper_get(helper, key, &login, &e) < 0)
        app_warn(a, "cannot get the login for %s: %s", key, e.msg);
    if (login == NULL)
        login = login_in_auths(config, key);
    if (login == NULL) {
        CLEANUP(json_decrefp) json_t *from_environment = config_of_environment();
        login = login_in_auths(from_environment, key);
    }
    if (login != NULL)
        set_if_given(login, "serveraddress", key);
    return login;
}

json_t *credentials_get(struct app *a, const char *server)
{
    CLEANUP(json_decrefp) json_t *config = config_file_read(a);
    CLEANUP(freep) char *key = credentials_key(server);
    return find_login(a, config, key);
}

static void add_keys(json_t *keys, json_t *by_server)
{
    const char *server;
    json_t *value;
    json_object_foreach(by_server, server, value) {
        CLEANUP(freep) char *key = credentials_key(server);
        json_object_set_new(keys, key, json_null());
    }
}

json_t *credentials_get_all(struct app *a)
{
    CLEANUP(json_decrefp) json_t *config = config_file_read(a), *keys = json_object();
    CLEANUP(json_decrefp) json_t *listed = NULL, *from_environment = config_of_environment();
    const char *store = spec_text(config, "credsStore"), *key;
    struct err e = {0};
    if (store[0] != '\0' && credential_helper_list(store, &listed, &e) < 0) {
        app_warn(a, "cannot list the logins: %s", e.msg);
        json_object_set_new(config, "credsStore", json_null()); /* it would fail for each one */
    }
    add_keys(keys, listed);
    add_keys(keys, json_get(config, "auths"));
    add_keys(keys, json_get(config, "credHelpers"));
    add_keys(keys, json_get(from_environment, "auths"));
    json_t *logins = json_object(), *unused;
    json_object_foreach(keys, key, unused) {
        json_t *login = find_login(a, config, key);
        if (login != NULL)
            json_object_set_new(logins, key, login);
    }
    return logins;
}

/* ---- writing ---- */

struct change {
    const char *key;
    json_t *entry; /* NULL: it is removed */
};

static void apply_change(json_t *config, void *arg)
{
    const struct change *c = arg;
    json_t *auths = json_get(config, "auths"), *entry;
    const char *name;
    void *next;
    json_object_foreach_safe(auths, next, name, entry)
    {
        if (c->entry == NULL && is_form_of(name, c->key))
            (void)json_object_del(auths, name);
    }
    if (c->entry != NULL)
        json_object_set(json_is_object(auths) ? auths : json_inside(config, "auths"), c->key,
                        c->entry);
}

static json_t *entry_of_login(const json_t *login)
{
    CLEANUP(buf_wipe) struct buf pair = {0};
    buf_addf(&pair, "%s:%s", spec_text(login, "username"), spec_text(login, "password"));
    CLEANUP(freep) char *auth = base64_encode(pair.data, pair.len);
    json_t *entry = json_pack("{ss}", "auth", auth);
    set_if_given(entry, "identitytoken", spec_text(login, "identitytoken"));
    return entry;
}

int credentials_store(struct app *a, const char *server, const json_t *login, struct err *e)
{
    CLEANUP(json_decrefp) json_t *config = NULL;
    CLEANUP(freep) char *key = credentials_key(server), *path = config_file_path(a);
    int rv = config_file_load(a, &config, e);
    if (rv < 0)
        return rv;
    const char *helper = helper_of(config, key);
    if (helper != NULL && (rv = credential_helper_store(helper, key, login, e)) < 0)
        return rv;
    CLEANUP(json_decrefp) json_t *entry = helper != NULL ? json_object() : entry_of_login(login);
    rv = config_file_update(a, apply_change, &(struct change){.key = key, .entry = entry}, e);
    if (rv == 0 && helper == NULL)
        app_warn(a, "the login is stored unencrypted in %s; set credsStore there to use a helper",
                 path);
    return rv;
}

int credentials_erase(struct app *a, const char *server, struct err *e)
{
    CLEANUP(json_decrefp) json_t *config = NULL;
    CLEANUP(freep) char *key = credentials_key(server);
    int rv = config_file_load(a, &config, e);
    if (rv < 0 || json_object_size(config) == 0)
        return rv;
    /* The file first: its password must go even if the helper is not installed. */
    if ((rv = config_file_update(a, apply_change, &(struct change){.key = key}, e)) < 0)
        return rv;
    const char *helper = helper_of(config, key), *name;
    if (helper == NULL)
        return 0;
    json_t *entry;
    json_object_foreach(json_get(config, "auths"), name, entry)
        if (rv == 0 && strcmp(name, key) != 0 && is_form_of(name, key))
            rv = credential_helper_erase(helper, name, e);
    return rv < 0 ? rv : credential_helper_erase(helper, key, e);
}
