/* progress.c - see progress.h. */
#include "agent/swarm-build/buildkit/progress.h"

#include <assert.h>
#include <stdio.h>

#include "agent/image/digest.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/loop.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/utf8.h"

#define OWN_VERTEX_FIRST (1u << 31) /* above the engine's steps */

/* Each message about a vertex or a count repeats when it started. */
struct started {
    int64_t ns;
    char name[]; /* of a vertex */
};

struct progress {
    struct loop *loop;
    uint64_t salt[2]; /* bake shows several builds as one, so their digests must differ */
    unsigned next_own;
    struct map started; /* by "<vertex>" or "<vertex> <text of a count>" */
    progress_sink sink;
    void *arg;
    bool is_full;
    struct buf waiting; /* packed messages in a row are one message */
    struct build *build;
};

struct progress *progress_new(struct loop *loop)
{
    struct progress *p = xmalloc(sizeof(*p));
    *p = (struct progress){.loop = loop, .next_own = OWN_VERTEX_FIRST};
    loop_random(loop, p->salt, sizeof(p->salt));
    map_init(&p->started, p->salt[0]);
    return p;
}

void progress_free(struct progress *p)
{
    map_done(&p->started, free);
    buf_done(&p->waiting);
    free(p);
}

Bk__Timestamp progress_timestamp(int64_t ns)
{
    Bk__Timestamp t = BK__TIMESTAMP__INIT;
    t.seconds = ns / 1000000000;
    t.nanos = (int32_t)(ns % 1000000000);
    return t;
}

/* ---------------------------------------------------------------- the sink */

static void set_full(struct progress *p, bool is_full)
{
    if (p->build != NULL && is_full != p->is_full)
        build_pause_output(p->build, is_full);
    p->is_full = is_full;
}

static void flush(struct progress *p)
{
    if (p->sink == NULL || p->waiting.len == 0)
        return;
    if (!p->sink(p->arg, p->waiting.data, p->waiting.len))
        set_full(p, true);
    buf_done(&p->waiting);
}

static void emit(struct progress *p, const Bk__Progress *m)
{
    p->waiting.len +=
        bk__progress__pack(m, buf_reserve(&p->waiting, bk__progress__get_packed_size(m)));
    flush(p);
}

void progress_set_sink(struct progress *p, progress_sink sink, void *arg)
{
    p->sink = sink;
    p->arg = arg;
    set_full(p, false);
    flush(p);
}

void progress_drained(struct progress *p)
{
    set_full(p, false);
}

void progress_set_build(struct progress *p, struct build *b)
{
    p->build = b;
    if (b != NULL && p->is_full)
        build_pause_output(b, true);
}

/* ---------------------------------------------------------------- vertexes */

static struct digest_text vertex_digest(const struct progress *p, unsigned vertex)
{
    const uint64_t words[] = {p->salt[0], p->salt[1], vertex};
    struct digest d = digest_of(words, sizeof(words));
    return digest_text(&d);
}

/* Now, if `key` is new. */
static struct started *started(struct progress *p, const char *key, const char *name)
{
    struct started *s = map_gets(&p->started, key);
    if (s == NULL) {
        size_t n = strlen(name) + 1;
        s = xmalloc(sizeof(*s) + n);
        s->ns = loop_wall_ns(p->loop);
        memcpy(s->name, name, n);
        map_sets(&p->started, key, s);
    }
    return s;
}

static void emit_vertex(struct progress *p, unsigned id, const char *name,
                        enum build_step_state state, const char *error)
{
    CLEANUP(freep) char *key = xasprintf("%u", id);
    const struct started *s = started(p, key, name);
    /* A client drops the connection over a string that is not UTF-8. */
    CLEANUP(freep) char *valid_name = utf8_mend(s->name);
    CLEANUP(freep) char *valid_error = utf8_mend(state == BUILD_STEP_FAILED ? error : "");
    struct digest_text digest = vertex_digest(p, id);
    Bk__Timestamp start = progress_timestamp(s->ns),
                  now = progress_timestamp(loop_wall_ns(p->loop));

    Bk__Vertex vertex = BK__VERTEX__INIT;
    vertex.digest = digest.s;
    vertex.name = valid_name;
    vertex.cached = state == BUILD_STEP_CACHED;
    vertex.started = &start;
    vertex.completed = state != BUILD_STEP_STARTED ? &now : NULL;
    vertex.error = valid_error;
    Bk__Progress m = BK__PROGRESS__INIT;
    m.n_vertexes = 1;
    m.vertexes = (Bk__Vertex *[]){&vertex};
    emit(p, &m);
}

unsigned progress_begin_vertex(struct progress *p, const char *name)
{
    emit_vertex(p, p->next_own, name, BUILD_STEP_STARTED, NULL);
    return p->next_own++;
}

void progress_end_vertex(struct progress *p, unsigned vertex, const char *error)
{
    assert(vertex >= OWN_VERTEX_FIRST);
    emit_vertex(p, vertex, "", error != NULL ? BUILD_STEP_FAILED : BUILD_STEP_DONE, error);
}

void progress_step(struct progress *p, const struct build_step *step)
{
    if (step->kind != BUILD_STEP_METADATA)
        emit_vertex(p, step->id, step->name, step->state, step->error);
}

/* ---------------------------------------------------------------- below a vertex */

void progress_count(struct progress *p, unsigned vertex, const char *text, int64_t bytes,
                    int64_t total, bool is_done)
{
    if (!is_done && (p->is_full || p->waiting.len > PROGRESS_WAITING_BYTES_MAX))
        return;
    CLEANUP(freep) char *key = xasprintf("%u %s", vertex, text), *valid = utf8_mend(text);
    struct digest_text digest = vertex_digest(p, vertex);
    Bk__Timestamp start = progress_timestamp(started(p, key, "")->ns);
    Bk__Timestamp now = progress_timestamp(loop_wall_ns(p->loop));

    Bk__VertexStatus status = BK__VERTEX_STATUS__INIT;
    status.id = valid;
    status.vertex = digest.s;
    status.current = bytes;
    status.total = total;
    status.timestamp = &now;
    status.started = &start;
    status.completed = is_done ? &now : NULL;
    Bk__Progress m = BK__PROGRESS__INIT;
    m.n_statuses = 1;
    m.statuses = (Bk__VertexStatus *[]){&status};
    emit(p, &m);
}

void progress_transfer_line(struct progress *p, unsigned vertex, const json_t *line)
{
    /* clang-format off */
    static const struct {
        const char *status, *verb;
        bool is_done;
    } known[] = {
        {"Downloading",          "downloading", false},
        {"Download complete",    "downloading", true},
        {"Extracting",           "extracting",  false},
        {"Pull complete",        "extracting",  true},
        {"Pushing",              "pushing",     false},
        {"Pushed",               "pushing",     true},
        {"Layer already exists", "pushing",     true},
    };
    /* clang-format on */
    const char *id = json_string_value(json_get(line, "id"));
    const char *status = json_string_value(json_get(line, "status"));
    const json_t *detail = json_object_get(line, "progressDetail");
    if (status == NULL)
        return;
    if (id == NULL) {
        progress_count(p, vertex, status, 0, 0, true);
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
        if (strcmp(status, known[i].status) != 0)
            continue;
        CLEANUP(freep) char *text = xasprintf("%s %s", known[i].verb, id);
        progress_count(p, vertex, text, json_integer_value(json_object_get(detail, "current")),
                       json_integer_value(json_object_get(detail, "total")), known[i].is_done);
    }
}

void progress_output(struct progress *p, unsigned vertex, int fd, const void *data, size_t n)
{
    if (p->waiting.len > PROGRESS_WAITING_BYTES_MAX)
        return;
    struct digest_text digest = vertex_digest(p, vertex);
    Bk__Timestamp now = progress_timestamp(loop_wall_ns(p->loop));
    Bk__VertexLog log = BK__VERTEX_LOG__INIT;
    log.vertex = digest.s;
    log.timestamp = &now;
    log.stream = fd;
    log.data = (ProtobufCBinaryData){n, (uint8_t *)data};
    Bk__Progress m = BK__PROGRESS__INIT;
    m.n_logs = 1;
    m.logs = (Bk__VertexLog *[]){&log};
    emit(p, &m);
}

void progress_warning(struct progress *p, unsigned vertex, const struct build_warning *w,
                      Bk__SourceFile *file)
{
    CLEANUP(buf_done) struct buf text = {0};
    if (w->rule[0] != '\0')
        buf_addf(&text, "%s: ", w->rule);
    buf_adds(&text, w->message);
    if (w->line != 0)
        buf_addf(&text, " (line %u)", w->line);

    Bk__Position start = BK__POSITION__INIT, end = BK__POSITION__INIT;
    start.line = (int32_t)w->line;
    end.line = (int32_t)(w->end_line > w->line ? w->end_line : w->line);
    Bk__Range range = BK__RANGE__INIT, *ranges[] = {&range};
    range.start = &start;
    range.end = &end;

    struct digest_text digest = vertex_digest(p, vertex);
    Bk__VertexWarning warning = BK__VERTEX_WARNING__INIT;
    warning.vertex = digest.s;
    warning.level = 1;
    warning.text = (char *)buf_str(&text);
    if (file != NULL && w->line != 0) {
        warning.file = file;
        warning.n_ranges = 1;
        warning.ranges = ranges;
    }
    Bk__Progress m = BK__PROGRESS__INIT;
    m.n_warnings = 1;
    m.warnings = (Bk__VertexWarning *[]){&warning};
    emit(p, &m);
}
