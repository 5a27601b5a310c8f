/* offsite_units.c - see offsite_units.h. */
#include "cli/backup/engine/save/offsite_units.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "cli/backup/engine/save/offsite_hook.h"
#include "cli/backup/engine/save/offsite_instant.h"
#include "cli/backup/engine/save/offsite_mounts.h"
#include "cli/backup/engine/save/offsite_read.h"
#include "cli/base/app.h"
#include "cli/spec/edit/spec.h"
#include "common/api/scope.h"
#include "common/backup/offsite.h"
#include "common/clock.h"
#include "common/id.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/reason.h"

#define PATIENCE_MS       2000 /* for a hook, before the next unit begins */
#define POLL_MS           10
#define WAITING_BYTES_MAX 1000
#define MEMBERS_MAX       64 /* each makes the pause of all a little longer */

/* Hooks run in BEFORE and AFTER. A unit is READY until its peers are, and READ, with or without
 * success, until it is the turn of its second hook. */
enum stage { NEW, BEFORE, READY, READ, AFTER, DONE };

struct offsite_unit {
    struct offsite_unit *next;
    json_t *group, *entries;
    enum stage stage;
    unsigned repeats;
    bool is_read_again;   /* after its second hook, and so without its peers */
    bool is_copied_alone; /* an instant of its whole cluster has been tried */
    pthread_t thread; /* in BEFORE and AFTER; it owns the members below until `have_hooks_ended` */
    int64_t hooks_began_ns;
    atomic_bool have_hooks_ended;
    bool has_hook_timed_out; /* it may still lock its task, so no other of the service is locked */
    struct app app;          /* with a client of its own */
    struct offsite_hook *hooks;
    struct err error;
};

static json_t *keys_of(json_t *object)
{
    json_t *keys = json_array(), *value;
    const char *key;
    json_object_foreach(object, key, value)
        json_array_append_new(keys, json_string(key));
    return keys;
}

/* ---- the stages ---- */

/* After an interruption, waits until the nodes of the units answer, and puts them all back to
 * `stage`. False: `failure` stands. */
static bool repeat_from(struct offsite_job *j, enum stage stage, struct offsite_unit **units,
                        size_t n, const struct err *failure)
{
    if (!offsite_is_interruption(failure->code) || failure->reason == REASON_PAUSE_EXCEEDED)
        return false;
    assert(n <= MEMBERS_MAX);
    for (size_t i = 0; i < n; i++) {
        CLEANUP(json_decrefp) json_t *census = NULL;
        const json_t *row =
            json_object_iter_value(json_object_iter(json_get(units[i]->group, "Rows")));
        if (units[i]->has_hook_timed_out || units[i]->repeats++ >= OFFSITE_REPEATS_MAX ||
            offsite_read_census(j, row, &census, &(struct err){0}) < 0)
            return false;
    }
    for (size_t i = 0; i < n; i++) {
        units[i]->is_read_again |= units[i]->stage == AFTER;
        units[i]->is_copied_alone = units[i]->is_read_again;
        units[i]->stage = stage;
        units[i]->error = (struct err){0};
    }
    return true;
}

/* The index keeps the last part of a volume that has vanished. Its siblings must match that. */
static const json_t *vanished_sibling(const struct offsite_job *j, const json_t *last)
{
    const struct offsite_listing now = offsite_listing_now(j);
    json_t *other;
    size_t i;
    json_array_foreach(json_get(j->last_index, "Volumes"), i, other)
        if (last != NULL && spec_says(other, "TakenAt", spec_text(last, "TakenAt")) &&
            spec_says(other, "Unit", spec_text(last, "Unit")) && json_get(other, "Kind") == NULL &&
            offsite_why_unlisted(&now, other) != NULL)
            return other;
    return NULL;
}

static bool share_a_service(const json_t *group, const json_t *other)
{
    const char *user, *other_user;
    json_t *spec, *other_spec;
    json_object_foreach(json_get(group, "Users"), user, spec)
        json_object_foreach(json_get(other, "Users"), other_user, other_spec)
            if (offsite_has_hooks(spec) && spec_says(other_spec, "Name", spec_text(spec, "Name")))
                return true;
    return false;
}

static bool runs_hooks(const struct offsite_unit *u)
{
    return u->stage == BEFORE || u->stage == AFTER;
}

/* From its first command to its second. With all members locked, a cluster would serve nobody. */
static bool may_be_locked(const struct offsite_unit *u)
{
    const char *user;
    json_t *spec;
    json_object_foreach(json_get(u->group, "Users"), user, spec)
        if (offsite_label(spec, OFFSITE_BEFORE_LABEL)[0] != '\0' &&
            offsite_label(spec, OFFSITE_AFTER_LABEL)[0] != '\0')
            return true;
    return false;
}

static int check_readable(const struct offsite_job *j, const json_t *group, struct err *e)
{
    const char *name;
    json_t *row;
    for (const struct offsite_unit *u = j->units; u != NULL; u = u->next)
        if (!runs_hooks(u) && u->has_hook_timed_out && share_a_service(group, u->group))
            return err_set(e, ERR_TIMEOUT, "a hook in another task of its service has not ended");
    if (json_is_true(json_get(group, "IsDown")))
        return err_set(e, ERR_UNAVAILABLE, "the node is down");
    json_object_foreach(json_get(group, "Rows"), name, row) {
        const json_t *vanished = vanished_sibling(j, offsite_last_entry_of(j, row));
        if (json_get(row, "Error") != NULL)
            return err_set(e, ERR_UNAVAILABLE, "%s", spec_text(row, "Error"));
        if (spec_says(row, "State", "missing"))
            return err_set(e, ERR_NOT_FOUND,
                           "%s has vanished from the node: mount its disk, or restore it", name);
        if (json_get(row, "IsPromoting") != NULL)
            return err_set(e, ERR_UNAVAILABLE, "a standby or a restored copy is taking its place");
        if (vanished != NULL)
            return err_set(e, ERR_NOT_FOUND,
                           "it is backed up only together with volume %s, which is missing",
                           spec_text(vanished, "Name"));
    }
    return 0;
}

/* Tasks of one service, or of one stack and image, may replicate each other's data. */
static bool are_peers(const json_t *spec, const json_t *other)
{
    static const char image[] = "TaskTemplate.ContainerSpec.Image";
    const char *stack = offsite_label(spec, SCOPE_STACK_LABEL);
    return json_get(spec, "Name") != NULL &&
           (spec_says(other, "Name", spec_text(spec, "Name")) ||
            (stack[0] != '\0' && strcmp(stack, offsite_label(other, SCOPE_STACK_LABEL)) == 0 &&
             spec_says(other, image, spec_text(spec, image))));
}

static bool are_one_cluster(const struct offsite_unit *a, const struct offsite_unit *b)
{
    json_t *users = json_get(a->group, "Users"), *others = json_get(b->group, "Users");
    json_t *spec, *other_spec;
    const char *user, *other_user;
    json_object_foreach(users, user, spec)
        json_object_foreach(others, other_user, other_spec)
            if (are_peers(spec, other_spec))
                return !offsite_users_say(users, "live") && !offsite_users_say(others, "live");
    return false;
}

static bool can_share_instant(const struct offsite_unit *a, const struct offsite_unit *b)
{
    return !a->is_copied_alone && !b->is_copied_alone && are_one_cluster(a, b) &&
           !may_be_locked(a) && !may_be_locked(b);
}

static void warn_of_instants(struct offsite_job *j, const struct offsite_unit *u, const char *why)
{
    CLEANUP(freep) char *names = json_joined(json_get(u->group, "Volumes"), ", ");
    offsite_note(&j->warnings, "volume %s and those of its peers are of different instants: %s",
                 names, why);
}

static int copy_members(struct offsite_job *j, struct offsite_unit **members, size_t n,
                        const char *instant, struct err *e)
{
    CLEANUP(json_decrefp) json_t *volumes = json_object(), *users = json_object();
    if (n > MEMBERS_MAX)
        return err_set(e, ERR_LIMIT, "at most %d tasks are paused together", MEMBERS_MAX);
    for (size_t i = 0; i < n; i++) {
        struct offsite_unit *u = members[i];
        if (offsite_read_begin(j, u->group, u->entries,
                               spec_array(volumes, spec_text(u->group, "NodeID")), e) < 0)
            return e->code;
        if (json_get(json_array_get(u->entries, 0), "Census") == NULL)
            return err_set(e, ERR_PRECONDITION, "node %s runs an older version: upgrade it",
                           spec_text(u->group, "Node"));
        json_object_update(users, json_get(u->group, "Users"));
    }
    size_t n_errors = j->errors.count; /* it grows if an older node omits a mount */
    int rv = offsite_instant_take(j, instant, volumes, offsite_read_pause_ms(users), e);
    for (size_t i = 0; i < n && j->errors.count > n_errors; i++)
        offsite_read_mark_partial(members[i]->entries);
    return rv;
}

/* Stores `first` and its peers from one instant. False: each has yet to be stored alone. */
static bool store_cluster(struct offsite_job *j, struct offsite_unit *first)
{
    struct offsite_unit *members[MEMBERS_MAX] = {first};
    struct err e = {0};
    size_t n = 1;
    for (struct offsite_unit *u = j->units; u != NULL; u = u->next) {
        if (u == first || u->stage != READY || !can_share_instant(u, first))
            continue;
        u->is_copied_alone = true;
        members[n++ % MEMBERS_MAX] = u;
    }
    if (n == 1)
        return false;
    CLEANUP(freep) char *id = offsite_new_id(ID_BYTES);
    const struct shared_instant shared = {id, app_now_ns()};
    if (copy_members(j, members, n, id, &e) < 0) {
        if (repeat_from(j, READY, members, n, &e))
            return true;
        warn_of_instants(j, first, e.msg);
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (offsite_read_volumes(j, members[i]->group, members[i]->entries, &shared, &e) < 0)
            members[i]->error = e;
        members[i]->stage = READ;
        if (repeat_from(j, READY, members, n, &members[i]->error))
            break;
    }
    return true;
}

static void store_alone(struct offsite_job *j, struct offsite_unit *u)
{
    struct err e = {0};
    const struct offsite_unit *peer = j->units;
    while (peer != NULL && (peer == u || !are_one_cluster(u, peer)))
        peer = peer->next;
    if (peer != NULL && may_be_locked(u))
        warn_of_instants(j, u,
                         "if they replicate each other, remove " OFFSITE_BEFORE_LABEL
                         " or " OFFSITE_AFTER_LABEL);
    else if (peer != NULL && u->is_read_again)
        warn_of_instants(j, u, "it was read again after an interruption");
    if (offsite_read_volumes(j, u->group, u->entries, NULL, &e) < 0)
        u->error = e;
    u->stage = READ;
}

/* The command for afterwards undoes what the first has done, so it runs after a failure too. */
static void *run_hooks(void *arg)
{
    struct offsite_unit *u = arg;
    struct err e = {0};
    int rv = u->stage == BEFORE ? offsite_hooks_begin(&u->app, u->group, &u->hooks, &e)
                                : offsite_hooks_end(STEAL(u->hooks), &e);
    client_free(STEAL(u->app.client));
    if (rv < 0 && u->error.code == 0)
        u->error = e;
    u->has_hook_timed_out |= rv == ERR_TIMEOUT;
    u->have_hooks_ended = true;
    return NULL;
}

static void begin_hooks(const struct offsite_job *j, struct offsite_unit *u, enum stage stage)
{
    assert((u->stage == NEW && stage == BEFORE) || (u->stage == READ && stage == AFTER));
    u->stage = stage;
    u->app = *j->app;
    u->app.client = client_twin(j->app->client);
    u->hooks_began_ns = app_now_ns();
    u->have_hooks_ended = false;
    if (pthread_create(&u->thread, NULL, run_hooks, u) != 0)
        abort(); /* as without memory; the shells in the containers then run their second commands
                  */
    for (int ms = 0; ms < PATIENCE_MS && !u->have_hooks_ended; ms += POLL_MS)
        (void)client_pause(j->app->client, POLL_MS);
}

static void step(struct offsite_job *j, struct offsite_unit *u)
{
    assert(u->stage != DONE);
    if (runs_hooks(u))
        pthread_join(u->thread, NULL);
    if (u->stage == NEW && check_readable(j, u->group, &u->error) == 0) {
        begin_hooks(j, u, BEFORE);
    } else if (u->stage == BEFORE) {
        if (u->hooks != NULL || !repeat_from(j, NEW, &u, 1, &u->error))
            u->stage = u->error.code == 0 ? READY : READ;
    } else if (u->stage == READY) {
        if (!store_cluster(j, u))
            store_alone(j, u);
    } else if (u->stage == READ) {
        begin_hooks(j, u, AFTER);
    } else if (u->stage == NEW || !repeat_from(j, NEW, &u, 1, &u->error)) {
        u->stage = DONE;
    }
}

/* A hook may lock its task, so those of one service run one at a time. */
static bool waits_for(const struct offsite_unit *u, const struct offsite_unit *other)
{
    if (u->stage == READY)
        return other->stage < READY && can_share_instant(u, other);
    bool is_between_hooks = other->stage == READY || other->stage == READ;
    return (runs_hooks(other) || (u->stage == NEW && is_between_hooks && may_be_locked(other))) &&
           share_a_service(u->group, other->group);
}

static bool can_step(const struct offsite_job *j, const struct offsite_unit *u)
{
    if (u->stage == DONE || runs_hooks(u))
        return u->stage != DONE && u->have_hooks_ended;
    for (const struct offsite_unit *other = j->units; other != NULL; other = other->next)
        if (waits_for(u, other))
            return false;
    return true;
}

/* The first in the list, so that an application is released before another one is prepared. */
static struct offsite_unit *next_to_step(const struct offsite_job *j)
{
    struct offsite_unit *u = j->units;
    while (u != NULL && !can_step(j, u))
        u = u->next;
    return u;
}

bool offsite_units_advance(struct offsite_job *j)
{
    bool has_one_ended = false;
    for (struct offsite_unit *u; (u = next_to_step(j)) != NULL;) {
        step(j, u);
        has_one_ended |= u->stage == DONE;
    }
    return has_one_ended;
}

char *offsite_units_waiting(const struct offsite_job *j)
{
    CLEANUP(buf_done) struct buf text = {0};
    for (const struct offsite_unit *u = j->units; u != NULL && text.len < WAITING_BYTES_MAX;
         u = u->next) {
        if (!runs_hooks(u)) /* it is done, or waits for one that is named */
            continue;
        CLEANUP(json_decrefp) json_t *users = keys_of(json_get(u->group, "Users"));
        CLEANUP(freep) char *names = json_joined(users, " or ");
        buf_addf(&text, "%sthe command %s of %.200s, since %.19sZ", text.len > 0 ? "; " : "",
                 u->stage == AFTER ? OFFSITE_AFTER_LABEL : OFFSITE_BEFORE_LABEL, names,
                 time_rfc3339(u->hooks_began_ns).s);
    }
    return text.len > 0 ? buf_steal_str(&text) : NULL;
}

static void drop_unit(struct offsite_unit **link)
{
    struct offsite_unit *u = *link;
    assert(u->stage == DONE);
    *link = u->next;
    json_decref(u->group);
    json_decref(u->entries);
    free(u);
}

void offsite_units_free(struct offsite_job *j)
{
    while (j->units != NULL)
        drop_unit(&j->units);
}

/* ---- planning ---- */

static bool has_unit(const struct offsite_job *j, const json_t *group)
{
    const char *name;
    json_t *row;
    for (const struct offsite_unit *u = j->units; u != NULL; u = u->next)
        json_object_foreach(json_get(group, "Rows"), name, row)
            if (json_object_get(json_get(u->group, "Rows"), name) != NULL &&
                spec_says(u->group, "NodeID", spec_text(row, "NodeID")))
                return true;
    return false;
}

/* It is left out although a label includes it. What no task has written, such as a
 * configuration file that an editor has replaced, is worth only a warning. */
static bool is_gap(const json_t *item)
{
    return json_is_true(json_get(item, "IsIncluded")) && !offsite_mounts_is_declined(item) &&
           !spec_says(item, "Storage", "none");
}

/* A warning raises an alert, so it is for what a label can cure, and for a host's volume. */
static void explain_left_out(struct offsite_job *j, json_t *left_out)
{
    CLEANUP(json_decrefp) json_t *owners = json_object();
    json_t *item;
    size_t i;
    json_array_foreach(left_out, i, item) {
        CLEANUP(freep) char *text = offsite_mounts_explain(item);
        bool has_service = json_get(item, "Service") != NULL;
        json_object_set_new(item, "Text", json_string(text));
        if (!offsite_mounts_is_declined(item) && !is_gap(item) &&
            (has_service || spec_says(item, "Reason", "host")))
            json_object_set_new(owners, spec_text(item, has_service ? "Service" : "Name"),
                                json_true());
    }
    CLEANUP(json_decrefp) json_t *keys = keys_of(owners);
    CLEANUP(freep) char *names = json_joined(keys, ", ");
    if (names[0] != '\0')
        offsite_note(&j->warnings, "it leaves out data of %s", names);
    json_object_set(j->index, "LeftOut", left_out);
}

void offsite_units_plan(struct offsite_job *j)
{
    struct offsite_unit **end = &j->units;
    json_t *item;
    size_t i;
    while (*end != NULL) {
        if ((*end)->stage == DONE && (*end)->error.code != ERR_TIMEOUT)
            drop_unit(end);
        else
            end = &(*end)->next;
    }
    j->rows = offsite_mounts_rows(j->listed, j->services);
    json_array_foreach(j->rows, i, item)
        if (json_get(item, "Source") != NULL && json_is_true(json_get(item, "IsIncluded")) &&
            spec_says(item, "NodeState", "ready"))
            offsite_read_probe_bind(j, item);
    CLEANUP(json_decrefp) json_t *plan = offsite_plan(j->rows, j->services);
    json_array_foreach(json_get(plan, "Groups"), i, item) {
        if (has_unit(j, item))
            continue;
        *end = xmalloc(sizeof(**end));
        **end = (struct offsite_unit){.group = json_incref(item), .entries = json_array()};
        end = &(*end)->next;
    }
    explain_left_out(j, json_get(plan, "LeftOut"));
}

/* ---- the index ---- */

/* Enters `last`, which may be NULL, for the volume that `row` names. */
static void keep_part(const struct offsite_job *j, json_t *index, json_t *last, const json_t *row)
{
    if (last == NULL || !offsite_part_exists(j, last)) {
        json_array_append_new(
            json_get(index, "Missing"),
            json_sprintf("volume %s of node %s", spec_text(row, "Name"), spec_text(row, "Node")));
        return;
    }
    json_t *entry = json_copy(last);
    json_object_set(entry, "Node", json_get(row, "Node"));
    json_object_set(entry, "NodeID", json_get(row, "NodeID"));
    json_array_append_new(json_get(index, "Volumes"), entry);
}

static void enter_unlisted(const struct offsite_job *j, json_t *index, struct offsite_notes *errors)
{
    const struct offsite_listing now = offsite_listing_now(j);
    json_t *node, *warning, *entry;
    size_t i, k;
    json_array_foreach(j->nodes, i, node) {
        CLEANUP(freep)
        char *prefix = xasprintf("node %s ", spec_text(node, "Description.Hostname"));
        bool is_ready = spec_says(node, "Status.State", "ready");
        json_array_foreach(json_get(j->listed, "Warnings"), k, warning)
            if (is_ready && strncmp(json_string_value(warning), prefix, strlen(prefix)) == 0)
                offsite_note(errors, "%s", json_string_value(warning));
    }
    json_array_foreach(json_get(j->last_index, "Volumes"), i, entry) {
        const char *why = offsite_why_unlisted(&now, entry);
        if (why != NULL)
            offsite_note(errors, "volume %s on node %s: %s", spec_text(entry, "Name"),
                         spec_text(entry, "Node"), why);
        if (why != NULL || offsite_mounts_is_dormant(j->rows, j->services, entry))
            keep_part(j, index, entry, entry);
    }
}

void offsite_units_enter(const struct offsite_job *j, json_t *index, struct offsite_notes *errors)
{
    for (const struct offsite_unit *u = j->units; u != NULL; u = u->next) {
        if (u->stage == DONE && u->error.code == 0) {
            json_array_extend(json_get(index, "Volumes"), u->entries);
            continue;
        }
        CLEANUP(freep) char *names = json_joined(json_get(u->group, "Volumes"), ", ");
        const char *name;
        json_t *row;
        offsite_note(errors, "volume %s on node %s: %s", names, spec_text(u->group, "Node"),
                     u->stage == DONE ? u->error.msg : "a hook still runs");
        json_object_foreach(json_get(u->group, "Rows"), name, row)
            keep_part(j, index, offsite_last_entry_of(j, row), row);
    }
    enter_unlisted(j, index, errors);
    json_t *item;
    size_t i;
    json_array_foreach(json_get(index, "Volumes"), i, item)
        if (spec_get(item, "Census.Unreadable") != NULL)
            offsite_note(errors,
                         "volume %s on node %s lacks the mount ./%s, which the host cannot read: "
                         "mount it there again, or restart the task",
                         spec_text(item, "Name"), spec_text(item, "Node"),
                         spec_text(item, "Census.Unreadable"));
    json_array_foreach(json_get(index, "LeftOut"), i, item)
        if (is_gap(item))
            offsite_note(errors,
                         "%s (to do without it, list it as -TARGET in " OFFSITE_INCLUDE_LABEL ")",
                         spec_text(item, "Text"));
}
