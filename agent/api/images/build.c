/* build.c - POST /build, the classic builder's: a context comes in, lines of JSON go out.
 *
 * The status is decided when there is something to say, as for a pull. A client that does not read
 * holds the build back; one that goes ends it. */
#include <limits.h>

#include "agent/api/containers/visitor.h"
#include "agent/api/events/tell.h"
#include "agent/api/images/images.h"
#include "agent/api/request/reply.h"
#include "common/api/image_reference.h"
#include "common/json.h"
#include "common/mem.h"

struct build {
    struct api_stream stream;
    struct api *api;
    struct http_request *r;
    struct image_visit *job;
    char **names;
    bool is_quiet, begun, gone;
};

/* ---------------------------------------------------------------- the answer */

/* Takes `line`. */
static void say(struct build *b, json_t *line)
{
    CLEANUP(freep) char *text = json_dumps(line, JSON_COMPACT);
    CLEANUP(freep) char *ended = xasprintf("%s\r\n", text);
    json_decref(line);
    if (!b->begun)
        http_reply_begin(b->r, 200, API_JSON);
    b->begun = true;
    if (!http_reply_chunk(b->r, ended, strlen(ended)) && b->job != NULL)
        image_visit_read(b->job, false);
}

static void on_line(void *arg, const char *key, const json_t *value)
{
    struct build *b = arg;
    if (!b->gone && !b->is_quiet && strcmp(key, "progress") == 0)
        say(b, json_deep_copy(value));
}

static void say_built(struct build *b, const char *id)
{
    say(b, json_pack("{s:{s:s}}", "aux", "ID", id));
    say(b,
        json_pack("{s:o}", "stream",
                  b->is_quiet ? json_sprintf("%s\n", id)
                              : json_sprintf("Successfully built %.12s\n", strchr(id, ':') + 1)));
    for (char **name = b->names; *name != NULL; name++) {
        CLEANUP(reference_done) struct reference ref = {0};
        if (reference_parse(&ref, *name, NULL) < 0)
            continue; /* it was checked before the build */
        reference_default_tag(&ref);
        CLEANUP(freep) char *familiar = reference_familiar(&ref);
        tell_image(b->api, "tag", familiar);
        if (!b->is_quiet)
            say(b,
                json_pack("{s:o}", "stream", json_sprintf("Successfully tagged %s\n", familiar)));
    }
}

static void on_done(void *arg, int rv, const struct err *e, const json_t *result)
{
    CLEANUP(freep) struct build *b = arg;
    b->job = NULL;
    http_watch(b->r, NULL, NULL);
    if (b->gone) {
        http_drop(b->r);
    } else if (rv < 0 && !b->begun) {
        api_reply_err(b->r, e);
    } else {
        if (rv < 0)
            say(b, json_pack("{s:{s:s} s:s}", "errorDetail", "message", e->msg, "error", e->msg));
        else
            say_built(b, json_string_value(json_object_get(result, "id")));
        http_reply_end(b->r);
    }
    list_remove(&b->stream.link);
    strv_free(b->names);
    b->api->n_visits--;
    api_unref(b->api);
}

/* ---------------------------------------------------------------- the client */

static void on_body(struct http_request *r, void *arg, const uint8_t *p, size_t n)
{
    struct build *b = arg;
    if (image_visit_feed(b->job, p, n) > IMAGE_FEED_HIGH)
        http_body_pause(r);
}

static void on_body_end(struct http_request *r, void *arg)
{
    (void)r;
    image_visit_feed_end(((struct build *)arg)->job);
}

static void on_job_drained(void *arg)
{
    http_body_resume(((struct build *)arg)->r);
}

static void on_client_drained(struct http_request *r, void *arg)
{
    (void)r;
    image_visit_read(((struct build *)arg)->job, true);
}

static void on_abort(struct http_request *r, void *arg)
{
    struct build *b = arg;
    (void)r;
    b->gone = true;
    image_visit_cancel(b->job); /* on_done() ends the request */
}

static void on_api_stops(struct api_stream *s)
{
    on_abort(NULL, CONTAINER_OF(s, struct build, stream));
}

/* ---------------------------------------------------------------- what is asked for */

static int refuse_unbuilt(const struct http_request *r, struct err *e)
{
    static const struct {
        const char *param, *what;
    } unbuilt[] = {{"remote", "a build context from a URL"},
                   {"memory", "--memory"},
                   {"memswap", "--memory-swap"},
                   {"cpushares", "--cpu-shares"},
                   {"cpuquota", "--cpu-quota"},
                   {"cpuperiod", "--cpu-period"},
                   {"cpusetcpus", "--cpuset-cpus"},
                   {"cpusetmems", "--cpuset-mems"},
                   {"cgroupparent", "--cgroup-parent"},
                   {"ulimits", "--ulimit"},
                   {"shmsize", "--shm-size"},
                   {"securityopt", "--security-opt"},
                   {"outputs", "--output"}};
    const char *version = http_param_get(&r->query, "version");
    const char *network = http_param_get(&r->query, "networkmode");
    for (size_t i = 0; i < ARRAY_SIZE(unbuilt); i++) {
        const char *v = http_param_get(&r->query, unbuilt[i].param);
        if (v != NULL && v[0] != '\0' && strcmp(v, "0") != 0 && strcmp(v, "null") != 0 &&
            strcmp(v, "[]") != 0)
            return err_set(e, ERR_UNIMPLEMENTED, "%s is not supported by this builder",
                           unbuilt[i].what);
    }
    if (version != NULL && strcmp(version, "2") == 0)
        return err_set(e, ERR_UNIMPLEMENTED, "BuildKit is not supported: set DOCKER_BUILDKIT=0");
    if (network != NULL && network[0] != '\0' && strcmp(network, "default") != 0 &&
        strcmp(network, "host") != 0 && strcmp(network, "none") != 0)
        return err_set(e, ERR_UNIMPLEMENTED, "the network of a build must be host or none");
    return 0;
}

static int add_object(json_t *details, const char *key, const char *what, const char *text,
                      struct err *e)
{
    if (text == NULL || text[0] == '\0' || strncmp(text, "null", 4) == 0)
        return 0;
    json_t *j = json_parse(text, strlen(text), NULL);
    if (json_is_object(j))
        return json_object_set_new(details, key, j);
    json_decref(j);
    return err_set(e, ERR_INVALID, "%s is not a JSON object", what);
}

/* NULL-terminated, the caller's. */
static char **all_of(const struct http_request *r, const char *param)
{
    char **values = xcalloc(r->query.n + 1, sizeof(*values));
    for (size_t i = 0, n = 0; i < r->query.n; i++)
        if (strcmp(r->query.v[i].name, param) == 0 && r->query.v[i].value[0] != '\0')
            values[n++] = xstrdup(r->query.v[i].value);
    return values;
}

/* As verb_build() reads them. */
static json_t *details_of(const struct http_request *r, struct err *e)
{
    const struct http_fields *q = &r->query;
    const char *dockerfile = http_param_get(q, "dockerfile");
    if (dockerfile != NULL && strlen(dockerfile) > NAME_MAX) {
        err_set(e, ERR_INVALID, "the Dockerfile's path has %zu bytes, and the limit is %d",
                strlen(dockerfile), NAME_MAX);
        return NULL;
    }
    char **hosts = all_of(r, "extrahosts");
    CLEANUP(json_decrefp)
    json_t *d = json_pack(
        "{s:o s:s? s:s? s:s? s:s? s:b s:b}", "hosts", json_strings(hosts), "dockerfile", dockerfile,
        "target", http_param_get(q, "target"), "platform", http_param_get(q, "platform"), "network",
        http_param_get(q, "networkmode"), "pull", http_param_bool(q, "pull", false), "squash",
        http_param_bool(q, "squash", false));
    strv_free(hosts);
    CLEANUP(freep) char *logins = api_base64_header(r, "X-Registry-Config");
    int rv = d == NULL ? err_set(e, ERR_INVALID, "the request is not valid UTF-8")
                       : add_object(d, "logins", "X-Registry-Config", logins, e);
    if (logins != NULL)
        mem_wipe(logins, strlen(logins));
    if (rv < 0 || add_object(d, "args", "buildargs", http_param_get(q, "buildargs"), e) < 0 ||
        add_object(d, "labels", "labels", http_param_get(q, "labels"), e) < 0)
        return NULL;
    return STEAL(d);
}

void api_build(struct api *a, struct http_request *r, const char *name)
{
    static const struct image_visit_ops ops = {
        .drained = on_job_drained, .line = on_line, .done = on_done};
    static const struct http_watch watch = {.on_abort = on_abort, .on_drain = on_client_drained};
    static const struct http_body_ops body = {.on_data = on_body, .on_end = on_body_end};
    struct err e;
    (void)name;
    CLEANUP(json_decrefp)
    json_t *details =
        visitor_check_room(a, &e) == 0 && refuse_unbuilt(r, &e) == 0 ? details_of(r, &e) : NULL;
    struct build *b = xcalloc(1, sizeof(*b));
    *b = (struct build){.stream.stop = on_api_stops,
                        .api = a,
                        .r = r,
                        .names = all_of(r, "t"),
                        .is_quiet = http_param_bool(&r->query, "q", false)};
    const struct image_visit_args args = {
        .verb = IMAGE_BUILD, .details = details, .names = b->names};
    if (details == NULL || (b->job = image_visit(a->images, &args, &ops, b, &e)) == NULL) {
        strv_free(b->names);
        free(b);
        api_reply_err(r, &e);
        return;
    }
    a->n_visits++;
    a->pending++;
    list_add_tail(&a->streams, &b->stream.link);
    http_body_stream(r, &body, b);
    http_watch(r, &watch, b);
}
