/* offsite_hook.c - see offsite_hook.h. */
#include "cli/backup/offsite_hook.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/offsite_plan.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/frames.h"
#include "cli/base/query.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define HOOK_MINUTES_MAX 60
#define TAIL_BYTES       200

static void on_output(void *arg, enum frame_stream stream, const char *p, size_t n)
{
    struct buf *tail = arg;
    for (size_t i = 0; stream != FRAME_STDOUT && i < n; i++)
        buf_add(tail, p[i] >= ' ' && p[i] <= '~' ? &p[i] : " ", 1);
    if (tail->len > TAIL_BYTES)
        buf_consume(tail, tail->len - TAIL_BYTES);
}

/* `tail` gets the end of its standard error. */
static int wait_for_end(int fd, struct buf *tail, struct err *e)
{
    int64_t end_ms = app_monotonic_ms() + HOOK_MINUTES_MAX * INT64_C(60000);
    struct frames frames;
    char bytes[4096];
    frames_init(&frames, on_output, tail);
    for (int64_t left_ms; (left_ms = end_ms - app_monotonic_ms()) > 0;) {
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, (int)left_ms) <= 0)
            continue;
        ssize_t n = read(fd, bytes, sizeof(bytes));
        if (n <= 0)
            return 0; /* the exit code tells whether it has ended */
        if (frames_feed(&frames, bytes, (size_t)n, e) < 0)
            return e->code;
    }
    return err_set(e, ERR_TIMEOUT, "it did not end within %d minutes", HOOK_MINUTES_MAX);
}

static int run_in_task(struct app *a, const char *task, const char *command, struct err *e)
{
    CLEANUP(json_decrefp) json_t *made = NULL, *ended = NULL, *start = json_object();
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{s[sss] sb sb}", "Cmd", "sh", "-c", command, "AttachStdout", true,
                             "AttachStderr", true);
    CLEANUP(freep) char *path = xasprintf("/swarm.v1/tasks/%s/exec", task);
    CLEANUP(buf_done) struct buf tail = {0};
    CLEANUP(closep) int fd = -1;
    bool has_heartbeats;
    if (client_json(a->client, "POST", path, body, &made, e) < 0)
        return e->code;
    CLEANUP(freep) char *start_path = xasprintf("%s/start?id=%s", path, spec_text(made, "Id"));
    CLEANUP(freep) char *end_path = xasprintf("%s?id=%s", path, spec_text(made, "Id"));
    if (client_hijack(a->client, start_path, start, &fd, &has_heartbeats, e) < 0 ||
        wait_for_end(fd, &tail, e) < 0 || app_get(a, end_path, &ended, e) < 0)
        return e->code;
    if (!json_is_integer(json_get(ended, "ExitCode")) || json_is_true(json_get(ended, "Running")))
        return err_set(e, ERR_IO, "the connection closed before it ended");
    while (tail.len > 0 && tail.data[tail.len - 1] == ' ')
        tail.len--;
    if (spec_number(ended, "ExitCode") == 0)
        return 0;
    return err_set(e, ERR_PRECONDITION, "it exited with %lld%s%s", spec_number(ended, "ExitCode"),
                   tail.len > 0 ? ": " : "", buf_str(&tail));
}

/* A job that has ended has no task to run it in, and its volume is at rest. */
static int run_for_user(struct app *a, const char *node, const char *user, const json_t *spec,
                        const char *command, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object(), *tasks = NULL;
    CLEANUP(query_done) struct query q;
    const char *service = spec_text(spec, "Name"), *slot = user + strlen(service);
    bool is_job =
        spec_get(spec, "Mode.ReplicatedJob") != NULL || spec_get(spec, "Mode.GlobalJob") != NULL;
    json_t *task;
    size_t i;
    query_init(&q, "/tasks", NULL);
    filters_add(filters, "service", service);
    filters_add(filters, "node", node);
    query_filters_json(&q, filters);
    if (app_get(a, query_path(&q), &tasks, e) < 0)
        return e->code;
    json_array_foreach(tasks, i, task)
        if (spec_says(task, "Status.State", "running") &&
            (slot[0] == '\0' || spec_number(task, "Slot") == strtoll(slot + 1, NULL, 10)))
            return run_in_task(a, spec_text(task, "ID"), command, e);
    return is_job ? 0 : err_set(e, ERR_PRECONDITION, "the task does not run");
}

int offsite_hook_run(struct app *a, const json_t *group, const char *label, struct err *e)
{
    const char *user;
    json_t *spec;
    int rv = 0;
    json_object_foreach(json_get(group, "Users"), user, spec) {
        const char *command = offsite_label(spec, label);
        struct err why = {0};
        if (command[0] != '\0' &&
            run_for_user(a, spec_text(group, "NodeID"), user, spec, command, &why) < 0 && rv == 0)
            rv = err_set(e, why.code, "the command %s of %s: %s", label, user, why.msg);
    }
    return rv;
}
