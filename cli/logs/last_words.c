/* last_words.c - see last_words.h. */
#include "cli/logs/last_words.h"

#include <signal.h>
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/frames.h"
#include "cli/base/query.h"
#include "cli/spec/spec.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/utf8.h"

struct log_texts {
    struct buf written; /* by the task */
    struct buf remarks; /* of the daemon */
};

static void on_payload(void *arg, enum frame_stream stream, const char *p, size_t n)
{
    struct log_texts *t = arg;
    buf_add(stream == FRAME_SYSTEM_ERROR ? &t->remarks : &t->written, p, n);
}

static void add_lines(json_t *lines, const char *text, size_t len)
{
    for (const char *end = text + len; text < end;) {
        const char *newline = memchr(text, '\n', (size_t)(end - text));
        size_t n = (size_t)((newline != NULL ? newline : end) - text);
        CLEANUP(freep) char *line = xstrndup(text, n);
        CLEANUP(freep) char *whole = utf8_mend(line);
        json_array_append_new(lines, json_string(whole));
        text += n + 1;
    }
}

static void fetch_log(struct app *a, const char *task_id, bool has_terminal, json_t *words)
{
    CLEANUP(freep) char *tail = xasprintf("%d", LAST_WORDS_LINES);
    struct response answer = {0};
    struct log_texts texts = {0};
    struct frames frames;
    struct query q;
    struct err e;
    query_init(&q, "/tasks/%s/logs?stdout=1&stderr=1&remarksApart=1", task_id);
    query_add(&q, "tail", tail);
    const struct request r = {.method = "GET", .path = query_path(&q)};
    frames_init(&frames, on_payload, &texts);
    if (client_call(a->client, &r, &answer, &e) == 0 && answer.status == 200) {
        /* A daemon that knows no remarksApart sends a terminal's lines without frames. */
        if (has_terminal &&
            strstr(spec_text(answer.headers, "content-type"), "multiplexed") == NULL)
            buf_add(&texts.written, answer.body.data, answer.body.len);
        else /* what came before a broken frame is kept */
            (void)frames_feed(&frames, buf_str(&answer.body), answer.body.len, &e);
        add_lines(json_get(words, "Log"), buf_str(&texts.written), texts.written.len);
        if (texts.remarks.len > 0)
            add_lines(spec_array(words, "Warnings"), buf_str(&texts.remarks), texts.remarks.len);
    }
    buf_done(&texts.written);
    buf_done(&texts.remarks);
    response_done(&answer);
    query_done(&q);
}

json_t *last_words_fetch(struct app *a, const char *task_id)
{
    CLEANUP(json_decrefp) json_t *task = NULL;
    struct err e;
    (void)app_getf(a, "/tasks/%s", task_id, &task, &e);
    bool has_run = spec_text(task, "Status.ContainerStatus.ContainerID")[0] != '\0';
    bool has_terminal = json_is_true(spec_get(task, "Spec.ContainerSpec.TTY"));
    json_t *words =
        json_pack("{sssss[]}", "ID", task_id, "Error", spec_text(task, "Status.Err"), "Log");
    if (has_run)
        fetch_log(a, task_id, has_terminal, words);
    return words;
}

static bool was_killed(const json_t *task)
{
    const json_t *grace = spec_get(task, "Spec.ContainerSpec.StopGracePeriod");
    return strcmp(spec_text(task, "Status.State"), "shutdown") == 0 &&
           json_integer_value(spec_get(task, "Status.ContainerStatus.ExitCode")) == 128 + SIGKILL &&
           (grace == NULL || json_integer_value(grace) > 0); /* with none, that was asked for */
}

json_t *last_words_of_killed(struct app *a, const char *service_id, const char *since)
{
    CLEANUP(json_decrefp) json_t *filters = json_object(), *tasks = NULL;
    CLEANUP(query_done) struct query q;
    struct err e;
    int64_t since_ns, last_ns = 0, at_ns, count = 0;
    filters_add(filters, "service", service_id);
    filters_add(filters, "desired-state", "shutdown");
    query_init(&q, "/tasks", NULL);
    query_filters_json(&q, filters);
    if (!time_parse_rfc3339(since, &since_ns) || app_get(a, query_path(&q), &tasks, &e) < 0)
        return NULL;
    const char *last = NULL;
    size_t i;
    json_t *t;
    json_array_foreach(tasks, i, t) {
        if (!was_killed(t) || !time_parse_rfc3339(spec_text(t, "UpdatedAt"), &at_ns) ||
            at_ns < since_ns)
            continue;
        count++;
        if (at_ns > last_ns) {
            last_ns = at_ns;
            last = spec_text(t, "ID");
        }
    }
    if (last == NULL)
        return NULL;
    json_t *words = last_words_fetch(a, last);
    json_object_set_new(words, "Count", json_integer(count));
    return words;
}

void last_words_print(struct app *a, const json_t *words)
{
    size_t i;
    json_t *line;
    CLEANUP(freep) char *id = app_escaped(spec_text(words, "ID"));
    CLEANUP(freep) char *error = app_escaped(spec_text(words, "Error"));
    if (error[0] != '\0')
        (void)fprintf(a->err, "task %s: %s\n", id, error);
    if (json_array_size(json_get(words, "Log")) > 0)
        (void)fprintf(a->err, "log tail:\n");
    json_array_foreach(json_get(words, "Log"), i, line) {
        CLEANUP(freep) char *text = app_escaped(json_string_value(line));
        (void)fprintf(a->err, "  | %s\n", text);
    }
    json_array_foreach(json_get(words, "Warnings"), i, line) {
        CLEANUP(freep) char *text = app_escaped(json_string_value(line));
        (void)fprintf(a->err, "warning: %s\n", text);
    }
}
