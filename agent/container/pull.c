/* pull.c - brings a task's image to this node, and keeps a tag up to date. See unit.h.
 *
 *     not here ──────────────────────────────────────────► pull
 *     here by a tag ─► lookup ─► another or no digest ───► pull
 *                        └─► the same digest, or no answer: the local image serves */
#include <string.h>

#include "agent/container/container.h"
#include "agent/image/image.h"
#include "common/api/base64_header.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"

static const char *reference_of(const struct unit *u)
{
    return u->task->spec->spec->container->image;
}

/* A service keeps X-Registry-Auth as it came. Like Docker we pull without one that cannot be read;
 * why not is not said, for the parser's words would quote it. */
static char *login_of(const struct unit *u)
{
    const char *header = u->task->spec->registry_auth;
    CLEANUP(freep) char *text = base64_header_text(header);
    CLEANUP(json_decrefp) json_t *j = text != NULL ? json_parse(text, strlen(text), NULL) : NULL;
    if (json_is_object(j))
        return STEAL(text);
    if (header[0] != '\0')
        log_warn(
            "container %.12s: its X-Registry-Auth is no JSON object in base64 -> pulling without",
            u->id);
    return NULL;
}

static void wipe_login(char **login)
{
    if (*login != NULL)
        mem_wipe(*login, strlen(*login));
    free(*login);
}

/* Does the task replace one that serves? Then it must fail rather than let an update complete on an
 * image that is known to be out of date. Any other task is better than none. */
static bool replaces_a_task(const struct unit *u)
{
    if (u->task->is_held)
        return true;
    LIST_FOR_EACH(other, &u->runner->units, struct unit, link)
        if (other->phase == UNIT_RUNNING && other->standalone == NULL &&
            id_equal(other->record.service_id, u->task->service_id) &&
            other->record.spec->spec_version < u->task->spec->spec_version)
            return true;
    return false;
}

static void pull_failed(struct unit *u, int rv, const struct err *why)
{
    bool is_here = image_resolve(u->runner->images, reference_of(u), NULL) != NULL;
    if (is_here && !(u->tag_has_moved && replaces_a_task(u))) {
        log_warn("container %.12s: cannot pull %s: %s -> using the local image", u->id,
                 reference_of(u), why->msg);
        prepare_on_step(u, 0, NULL);
        return;
    }
    struct err e = *why;
    e.code = rv;
    /* Docker's words for a task without an image, and behind them what the registry said. */
    (void)err_wrap(&e, "No such image: %s%s", reference_of(u),
                   is_here ? " (the tag names a newer image than this node has)" : "");
    prepare_on_step(u, rv, &e);
}

static void on_progress(void *arg, const char *line)
{
    const struct unit *u = arg;
    log_debug("container %.12s: pull: %s", u->id, line);
}

/* The request has come back. True: the container still needs its image. */
static bool goes_on(struct unit *u)
{
    u->pull = NULL;
    if (unit_is_dead(u))
        return false;
    if (!u->stopping)
        return true;
    prepare_on_step(u, 0, NULL);
    return false;
}

static void pull(struct unit *u);

static void on_room(void *arg, bool has_freed)
{
    struct unit *u = arg;
    struct err why = u->error;
    u->error = (struct err){0};
    bool is_wanted = goes_on(u);
    if (is_wanted && has_freed)
        pull(u);
    else if (is_wanted)
        pull_failed(u, why.code, &why);
    unit_unref(u);
}

static bool waits_for_room(struct unit *u, int rv, const struct err *why)
{
    const struct runner *r = u->runner;
    if (r->make_room == NULL || !r->make_room(r->make_room_arg, why, on_room, u))
        return false;
    log_info("container %.12s: no disk space for %s -> freeing some", u->id, reference_of(u));
    unit_ref(u)->error = *why;
    u->error.code = rv;
    return true;
}

static void on_pulled(void *arg, int rv, const struct err *e, const json_t *result)
{
    (void)result;
    struct unit *u = arg;
    bool is_wanted = goes_on(u);
    if (is_wanted && rv < 0) {
        if (!waits_for_room(u, rv, e))
            pull_failed(u, rv, e);
    } else if (is_wanted) {
        runner_tell(u->runner, &(struct runner_event){
                                   .type = "image", .action = "pull", .name = reference_of(u)});
        prepare_on_step(u, 0, NULL);
    }
    unit_unref(u);
}

static void pull(struct unit *u)
{
    struct err e = {0};
    log_info("container %.12s: pulling %s", u->id, reference_of(u));
    CLEANUP(wipe_login) char *login = login_of(u);
    const struct image_pull_args args = {.reference = reference_of(u), .auth = login};
    u->pull = image_pull(u->runner->images, &args, on_progress, on_pulled, unit_ref(u), &e);
    if (u->pull == NULL) {
        pull_failed(u, e.code, &e);
        unit_unref(u);
    }
}

static void use_lookup(struct unit *u, int rv, const struct err *e, const char *digest)
{
    if (rv < 0)
        log_warn("container %.12s: cannot look up %s: %s -> using the local image", u->id,
                 reference_of(u), e->msg);
    if (rv < 0 || image_has_digest(u->runner->images, reference_of(u), digest)) {
        prepare_on_step(u, 0, NULL);
        return;
    }
    u->tag_has_moved = digest[0] != '\0';
    pull(u);
}

static void on_looked_up(void *arg, int rv, const struct err *e, const json_t *result)
{
    struct unit *u = arg;
    const char *digest = json_string_value(json_object_get(result, "digest"));
    if (goes_on(u))
        use_lookup(u, rv, e, digest != NULL ? digest : "");
    unit_unref(u);
}

bool pull_begin(struct unit *u)
{
    struct image_store *images = u->runner->images;
    struct err e = {0};
    if (image_resolve(images, reference_of(u), &e) == NULL && e.code == ERR_NOT_FOUND) {
        pull(u);
        return true;
    }
    if (!image_needs_lookup(images, reference_of(u)))
        return false;
    CLEANUP(wipe_login) char *login = login_of(u);
    u->pull = image_lookup(images, reference_of(u), login, on_looked_up, unit_ref(u), &e);
    if (u->pull == NULL) {
        use_lookup(u, e.code, &e, "");
        unit_unref(u);
    }
    return true;
}
