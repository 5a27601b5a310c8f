/* container_request_fuzz.c - the JSON of a client, on the way that POST /containers/create and
 * /update take it. What is taken can be kept on disk and inspected; and what `inspect` shows makes
 * the same container once more, which is how tools replace one. */
#include <assert.h>
#include <string.h>

#include "agent/swarmd/api/json/container_json.h"
#include "agent/swarmd/api/spec/container_request.h"
#include "common/json.h"
#include "common/mem.h"
#include "proto/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* NULL: refused. */
static Standalone *take(const json_t *body, struct err *e)
{
    static char *const exposed[] = {"80/tcp", "53/udp", NULL};
    CLEANUP(json_decrefp) json_t *warnings = json_array();
    Standalone *o = NULL;
    int rv = container_request_read(body, exposed, &o, warnings, e);
    assert(rv == e->code && (rv == 0) == (o != NULL));
    assert(rv == 0 || e->msg[0] != '\0');
    return o;
}

static json_t *inspect(const Standalone *o)
{
    const ContainerSpec *c = o->spec->container;
    // clang-format off
    const struct container_view v = {
        .id = "0123456789ab", .name = "box", .image = c->image, .image_id = "sha256:0",
        .task_id = "", .service_id = "", .service_name = "", .error = "", .ip = "", .gateway = "",
        .mac = "", .log_path = "", .upper_path = "",
        .standalone = o, .task = o->spec, .state = CONTAINER_CREATED,
        .cwd = c->dir, .user = c->user, .hostname = c->hostname, .stop_signal = c->stop_signal,
        .tty = c->tty, .open_stdin = c->open_stdin, .labels = c->labels, .n_labels = c->n_labels,
        .mounts = c->mounts, .n_mounts = c->n_mounts,
        .network_mode = o->spec->networks[0]->target};
    // clang-format on
    CLEANUP(json_decrefp) json_t *summary = container_summary_json(&v, 0);
    json_t *j = container_inspect_json(&v);
    assert(summary != NULL && j != NULL);
    return j;
}

static void make_again(const json_t *shown)
{
    struct err e = {0};
    CLEANUP(json_decrefp) json_t *body = json_deep_copy(json_object_get(shown, "Config"));
    json_object_set(body, "HostConfig", json_object_get(shown, "HostConfig"));
    Standalone *again = take(body, &e);
    assert(again != NULL);
    CLEANUP(json_decrefp) json_t *shown_again = inspect(again);
    assert(json_equal(json_object_get(shown, "HostConfig"),
                      json_object_get(shown_again, "HostConfig")));
    message_wipe_free(again);
}

/* The limits that it has, as an update, change nothing. */
static void update(Standalone *o, const json_t *host, const json_t *shown)
{
    struct err e = {0};
    CLEANUP(json_decrefp) json_t *warnings = json_array();
    assert(container_request_update(host, o, warnings, &e) == 0);
    CLEANUP(json_decrefp) json_t *after = inspect(o);
    assert(json_equal(shown, after));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct err e = {0};
    CLEANUP(json_decrefp) json_t *body = json_parse((const char *)p, n, &e);
    Standalone *o = json_is_object(body) ? take(body, &e) : NULL;
    if (o == NULL)
        return 0;
    CLEANUP(json_decrefp) json_t *shown = inspect(o);
    Standalone *kept = message_copy(&o->base); /* packed and unpacked */
    update(kept, json_get(body, "HostConfig"), shown);
    make_again(shown);
    message_wipe_free(kept);
    message_wipe_free(o);
    return 0;
}
