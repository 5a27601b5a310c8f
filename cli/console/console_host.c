/* console_host.c - the commands `console`: the web console at a host name, for a team. */
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/flags/user_text.h"
#include "cli/routes/routed.h"
#include "common/json.h"
#include "common/mem.h"

#define CONSOLE_PATH     "/swarm.v1/console"
#define SECRET_BYTES_MAX 2048
#define POLL_MS          100

struct tally {
    size_t serving;  /* managers: workers only relay to them */
    size_t starting; /* nodes */
};

static struct tally tally_of(const json_t *console)
{
    struct tally t = {0};
    const json_t *nodes = json_get(console, "Nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *n = json_array_get(nodes, i);
        t.serving +=
            json_is_true(json_get(n, "Serves")) && strcmp(json_str(n, "Role"), "manager") == 0;
        t.starting += strcmp(json_str(n, "State"), "starting") == 0;
    }
    return t;
}

static void print_fact(struct app *a, const char *label, const char *text)
{
    (void)fprintf(a->out, "%-11s", label);
    app_print_line(a, text);
}

static int print_console(struct app *a, const json_t *console, struct err *e)
{
    const json_t *nodes = json_get(console, "Nodes"), *provider = json_get(console, "Provider");
    if (json_str(console, "Host")[0] == '\0') {
        app_print_line(
            a, "The console has no host name. Give it one with `swarm console enable HOST`.");
        return 0;
    }
    CLEANUP(freep) char *url = xasprintf("https://%s/", json_str(console, "Host"));
    const char *options = strchr(json_str(console, "Route"), ',');
    print_fact(a, "Address:", url);
    print_fact(a, "Options:", options != NULL ? options + 1 : "none");
    print_fact(a, "Sign-in:", provider != NULL ? json_str(provider, "Issuer") : "tokens only");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *m = json_array_get(nodes, i);
        if (json_is_true(json_get(m, "Serves")))
            print_fact(a, "Served by:", json_str(m, "Hostname"));
        if (json_str(m, "Reason")[0] != '\0')
            app_warn(a, "node %s: %s", json_str(m, "Hostname"), json_str(m, "Reason"));
    }
    if (tally_of(console).serving > 0)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "the console is enabled, but no manager serves it: see the warnings above");
}

static int status(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *console = NULL;
    if (app_get(a, CONSOLE_PATH, &console, e) < 0)
        return e->code;
    if (!format_is_set(o))
        return print_console(a, console, e);
    if (format_document(a, o, console, e) < 0)
        return e->code;
    return json_str(console, "Host")[0] != '\0' && tally_of(console).serving == 0 ? EXIT_ERROR : 0;
}

/* Waits as long as for the route of a service. */
static int await_served(struct app *a, struct err *e)
{
    for (int64_t began_ms = app_monotonic_ms();; (void)client_pause(a->client, POLL_MS)) {
        CLEANUP(json_decrefp) json_t *console = NULL;
        if (app_get(a, CONSOLE_PATH, &console, e) < 0)
            return e->code;
        const struct tally t = tally_of(console);
        int64_t limit_ms = t.serving > 0 ? 0 : ROUTED_UNSERVED_MS;
        if (t.starting > 0)
            limit_ms = t.serving > 0 ? ROUTED_COMPLETE_MS : ROUTED_STARTING_MS;
        if (app_monotonic_ms() - began_ms >= limit_ms)
            return print_console(a, console, e);
    }
}

static int add_secret(json_t *body, const char *path, struct err *e)
{
    CLEANUP(buf_wipe) struct buf text = {0};
    if (user_text_read_input(path, SECRET_BYTES_MAX, &text, e) < 0)
        return err_wrap(e, "--client-secret-file");
    const char *secret = buf_str(&text);
    size_t n = strcspn(secret, "\r\n");
    if (n == 0 || n + strspn(secret + n, "\r\n") != text.len ||
        json_object_set_new(body, "ClientSecret", json_stringn(secret, n)) < 0)
        return err_set(e, ERR_INVALID, "--client-secret-file: %s must hold one line of text", path);
    return 0;
}

static int enable(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp)
    json_t *body =
        json_pack("{ss ss* ss* ss*}", "Route", o->args[0], "Issuer", opts_text(o, "issuer"),
                  "ClientID", opts_text(o, "client-id"), "Scopes", opts_text(o, "scopes"));
    const char *secret_path = opts_text(o, "client-secret-file");
    if ((secret_path != NULL && add_secret(body, secret_path, e) < 0) ||
        client_json(a->client, "POST", CONSOLE_PATH, body, NULL, e) < 0)
        return e->code;
    return await_served(a, e);
}

static int disable(struct app *a, const struct opts *o, struct err *e)
{
    (void)o;
    return client_json(a->client, "DELETE", CONSOLE_PATH, NULL, NULL, e);
}

static const struct flag enable_own[] = {
    {"issuer", 0, FLAG_TEXT, "url", "Let people sign in with this OIDC provider", NULL},
    {"client-id", 0, FLAG_TEXT, "string",
     "The console's client ID there; the OIDC rules with this audience apply", NULL},
    {"client-secret-file", 0, FLAG_TEXT, "file",
     "Read the client's secret from this file; - is standard input", NULL},
    {"scopes", 0, FLAG_TEXT, "string",
     "Scopes to ask for besides openid, profile and email, separated by spaces", NULL},
    {0},
};
static const struct flag *const enable_flags[] = {enable_own, NULL};
static const struct flag *const status_flags[] = {format_object_flags, NULL};

const struct command console_commands[] = {
    {"console", "enable", "HOST[,OPTION...]", 1, 1, false, enable_flags, enable,
     "Serve the console at a host name, or replace its settings"},
    {"console", "status", "", 0, 0, false, status_flags, status,
     "Show the console's address, and which nodes serve it"},
    {"console", "disable", "", 0, 0, false, NULL, disable,
     "Stop serving the console at a host name"},
    {0},
};
