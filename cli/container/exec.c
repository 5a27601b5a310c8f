/* exec.c - see exec.h. */
#include "cli/container/exec.h"

#include <string.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/container/joined.h"
#include "cli/spec/spec.h"
#include "cli/spec/spec_items.h"
#include "common/json.h"
#include "common/mem.h"

const struct flag exec_flags[] = {
    {"detach", 'd', FLAG_SWITCH, NULL, "Run the command in the background", NULL},
    {"env", 'e', FLAG_LIST, "list",
     "Set environment variables: NAME=VALUE, or NAME to pass on the current value", NULL},
    {"env-file", 0, FLAG_LIST, "list", "Read environment variables from files", NULL},
    {"interactive", 'i', FLAG_SWITCH, NULL, "Attach standard input", NULL},
    {"privileged", 0, FLAG_SWITCH, NULL, "Grant the command all capabilities", NULL},
    {"tty", 't', FLAG_SWITCH, NULL, "Allocate a terminal (TTY)", NULL},
    {"user", 'u', FLAG_TEXT, "string", "User to run as: USER[:GROUP], by name or ID", NULL},
    {"workdir", 'w', FLAG_TEXT, "string", "Working directory in the container", NULL},
    {0},
};

/* ---- which container ---- */

/* "web" and "web.1" mean "/web.1.3kx7..". */
static bool is_of(const char *container_name, const char *ref)
{
    size_t n = strlen(ref);
    container_name += container_name[0] == '/';
    return strncmp(container_name, ref, n) == 0 && container_name[n] == '.';
}

static int find_task(struct app *a, const char *ref, char **ret_id, struct err *e)
{
    CLEANUP(json_decrefp) json_t *containers = NULL;
    const char *id = NULL, *name = NULL;
    size_t i, n = 0;
    json_t *c;
    int rv = app_get(a, "/containers/json", &containers, e);
    if (rv < 0)
        return rv;
    json_array_foreach(containers, i, c) {
        const char *its = json_string_value(json_array_get(json_get(c, "Names"), 0));
        if (its == NULL || !is_of(its, ref))
            continue;
        n++;
        if (name == NULL || strverscmp(its, name) < 0) { /* the lowest slot */
            name = its;
            id = spec_text(c, "Id");
        }
    }
    if (n == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "no container, service or task \"%s\" runs on this node; `%s service ps %s` "
                       "shows where its tasks run",
                       ref, a->prog, ref);
    if (n > 1 && a->err_is_tty)
        (void)fprintf(a->err, "%zu containers of %s run on this node: using %s\n", n, ref,
                      name + 1);
    *ret_id = xstrdup(id);
    return 0;
}

static int find_container(struct app *a, const char *ref, char **ret_id, struct err *e)
{
    CLEANUP(json_decrefp) json_t *container = NULL;
    int rv = app_getf(a, "/containers/%s/json", ref, &container, e);
    if (rv == ERR_NOT_FOUND)
        return find_task(a, ref, ret_id, e);
    if (rv == 0)
        *ret_id = xstrdup(spec_text(container, "Id"));
    return rv;
}

/* ---- what to run ---- */

static int read_env(const struct opts *o, json_t *ret, struct err *e)
{
    const char *text;
    int rv = 0;
    for (size_t it = 0; rv == 0 && (text = opts_next(o, "env-file", &it)) != NULL;) {
        char **lines = NULL;
        rv = item_read_env_file(text, &lines, e);
        for (char **l = lines; rv == 0 && *l != NULL; l++)
            rv = item_env.parse(*l, ret, NULL, e);
        strv_free(lines);
        if (rv < 0)
            return err_wrap(e, "--env-file %s", text);
    }
    for (size_t it = 0; rv == 0 && (text = opts_next(o, "env", &it)) != NULL;)
        rv = item_env.parse(text, ret, NULL, e);
    return rv < 0 ? err_wrap(e, "--env") : 0;
}

static int make_body(const struct opts *o, json_t **ret, struct err *e)
{
    bool is_joined = !opts_switch(o, "detach");
    const char *user = opts_text(o, "user"), *dir = opts_text(o, "workdir");
    CLEANUP(json_decrefp) json_t *env = json_array();
    uint16_t rows, cols;
    int rv = read_env(o, env, e);
    if (rv < 0)
        return rv;
    *ret = json_pack(
        "{s:o s:O s:b s:b s:b s:b s:b s:s s:s}", "Cmd", json_strings(o->args + 1), "Env", env,
        "Tty", opts_switch(o, "tty"), "Privileged", opts_switch(o, "privileged"), "AttachStdin",
        is_joined && opts_switch(o, "interactive"), "AttachStdout", is_joined, "AttachStderr",
        is_joined, "User", user != NULL ? user : "", "WorkingDir", dir != NULL ? dir : "");
    if (opts_switch(o, "tty") && joined_window(&rows, &cols))
        json_object_set_new(*ret, "ConsoleSize", json_pack("[i,i]", rows, cols));
    return 0;
}

/* ---- running it ---- */

static int read_exit_code(struct app *a, const char *exec, struct err *e)
{
    CLEANUP(json_decrefp) json_t *said = NULL;
    int64_t code = -1;
    int rv = app_getf(a, "/exec/%s/json", exec, &said, e);
    if (rv == 0)
        rv = json_get_int64(said, "ExitCode", &code, e);
    if (rv < 0)
        return rv;
    return code >= 0 && code <= UINT8_MAX
               ? (int)code
               : err_set(
                     e, ERR_UNKNOWN,
                     "the connection closed before the command exited: it may still be running");
}

static int start(struct app *a, const struct opts *o, const char *exec, const char *detach_keys,
                 struct err *e)
{
    bool tty = opts_switch(o, "tty"), detach = opts_switch(o, "detach");
    CLEANUP(json_decrefp) json_t *body = json_pack("{s:b s:b}", "Detach", detach, "Tty", tty);
    CLEANUP(freep) char *path = xasprintf("/exec/%s/start", exec);
    CLEANUP(freep) char *sizes = xasprintf("/exec/%s/resize", exec);
    CLEANUP(closep) int fd = -1;
    if (detach)
        return client_json(a->client, "POST", path, body, NULL, e);
    int rv = client_hijack(a->client, path, body, &fd, e);
    const struct joined j = {.fd = fd,
                             .tty = tty,
                             .with_stdin = opts_switch(o, "interactive"),
                             .sizes = sizes,
                             .detach_keys = detach_keys};
    if (rv == 0)
        rv = joined_run(a, &j, e);
    if (rv == JOINED_LEFT)
        return 0;
    return rv < 0 ? rv : read_exit_code(a, exec, e);
}

int exec_container(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(freep) char *container = NULL, *detach_keys = NULL;
    CLEANUP(json_decrefp) json_t *body = NULL, *made = NULL;
    struct query q;
    if (opts_switch(o, "tty") && opts_switch(o, "interactive") && !opts_switch(o, "detach") &&
        !isatty(STDIN_FILENO))
        return err_set(e, ERR_PRECONDITION, "the input device is not a TTY: omit -t");
    int rv = make_body(o, &body, e);
    if (rv == 0)
        rv = joined_detach_keys(a, o, &detach_keys, e);
    if (rv == 0)
        rv = find_container(a, o->args[0], &container, e);
    if (rv < 0)
        return rv;
    if (detach_keys != NULL)
        spec_set(body, "DetachKeys", json_string(detach_keys));
    query_init(&q, "/containers/%s/exec", container);
    rv = client_json(a->client, "POST", query_path(&q), body, &made, e);
    query_done(&q);
    return rv < 0 ? rv : start(a, o, spec_text(made, "Id"), detach_keys, e);
}
