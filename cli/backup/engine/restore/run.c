/* run.c - see run.h. */
#include "cli/backup/engine/restore/run.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/signalfd.h>

#include "cli/backup/engine/restore/mounts.h"
#include "cli/backup/engine/restore/parts.h"
#include "cli/backup/engine/restore/services.h"
#include "cli/backup/engine/restore/wait.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/spec/edit/spec.h"
#include "common/api/scope.h"
#include "common/api/stack_name.h"
#include "common/backup/offsite.h"
#include "common/backup/offsite_restore.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"

#define VOLUMES_PATH  "/swarm.v1/volumes"
#define POLL_MS       200
#define SWITCH_MS_MAX (INT64_C(15) * 60000)
#define SILENT_MS_MAX 60000 /* without an answer, or with a node down, during the switch */

struct run {
    struct app *app;
    struct offsite_catalog catalog;
    struct restore_source source;
    struct restore_plan plan;
    json_t *specs;    /* restore_services_to_create() */
    json_t *affected; /* restore_services_affected() */
    json_t *stopped;  /* restore_services_stop() */
    bool must_stop;
    bool may_have_switched, has_started;
    size_t n_downloads; /* the first so many items may have one */
};

static void run_done(struct run *r)
{
    client_set_interrupt(r->app->client, -1);
    offsite_catalog_done(&r->catalog);
    restore_plan_done(&r->plan);
    json_decref(r->specs);
    json_decref(r->affected);
    json_decref(r->stopped);
}

int restore_check_request(const json_t *request, struct err *e)
{
    static const char *const kinds[] = {"volume", "service", "stack", NULL};
    const json_t *names = json_get(request, "Names");
    bool is_valid = strv_has(kinds, spec_text(request, "Kind")) && json_array_size(names) > 0;
    for (size_t i = 0; i < json_array_size(names); i++)
        is_valid = is_valid && json_string_length(json_array_get(names, i)) > 0;
    if (!is_valid)
        return err_set(e, ERR_INVALID,
                       "name what to restore: volume NAME, service NAME or stack NAME");
    if (!spec_says(request, "At", "") && !spec_says(request, "Backup", ""))
        return err_set(e, ERR_INVALID, "use --at or --backup, not both");
    if (json_get(request, "As") != NULL && json_array_size(names) > 1)
        return err_set(e, ERR_INVALID, "--as names one copy: restore one %s at a time",
                       spec_text(request, "Kind"));
    if (json_get(request, "As") != NULL && stack_name_check(spec_text(request, "As"), e) < 0)
        return err_wrap(e, "--as");
    return 0;
}

/* ---- the plan ---- */

static int list_candidates(struct run *r, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *swarm = NULL;
    const char *id = spec_text(r->plan.request, "Backup");
    if (app_get(r->app, "/swarm", &swarm, e) < 0 ||
        offsite_catalog_read(&r->catalog, r->source.access,
                             id[0] == '\0' ? spec_text(swarm, "ID") : NULL, e) < 0)
        return e->code;
    if (id[0] == '\0')
        return restore_candidates(r->catalog.backups, spec_text(r->plan.request, "At"), ret, e);
    *ret = json_pack("[O]", offsite_catalog_backup(&r->catalog, id));
    return *ret != NULL
               ? 0
               : err_set(e, ERR_NOT_FOUND,
                         "the repository has no backup %s: see `swarm backup ls --offsite`", id);
}

/* The newest one that has what was asked for. One that cannot be read is not passed over. */
static int choose_backup(struct run *r, struct err *e)
{
    CLEANUP(json_decrefp) json_t *candidates = NULL;
    struct restore_plan *p = &r->plan;
    if (list_candidates(r, &candidates, e) < 0)
        return e->code;
    int rv = ERR_NOT_FOUND;
    for (size_t i = 0; rv == ERR_NOT_FOUND && i < json_array_size(candidates); i++) {
        restore_plan_done(p);
        p->backup = json_array_get(candidates, i);
        if (!client_pause(r->app->client, 1))
            return err_set(e, ERR_CANCELED, "interrupted");
        if (offsite_catalog_index(&r->catalog, r->source.access, spec_text(p->backup, "ID"),
                                  &p->index, e) < 0 ||
            restore_describe_state(&r->source, p->index, &p->state, e) < 0)
            return e->code;
        rv = restore_plan_select(p, e);
        if (rv == 0 && i > 0)
            json_array_append_new(
                p->notes, json_sprintf("the backup of %.19sZ does not have what you named, so the "
                                       "data is from an older one, of %.19sZ",
                                       spec_text(json_array_get(candidates, 0), "CreatedAt"),
                                       spec_text(p->backup, "CreatedAt")));
    }
    return rv == ERR_NOT_FOUND && json_array_size(candidates) > 1
               ? err_wrap(e, "none of %zu backups has it", json_array_size(candidates))
               : rv;
}

/* The chosen backup may be from after the loss that the restore is meant to undo. */
static void note_emptied(struct run *r)
{
    json_t *older;
    size_t i;
    json_array_foreach(r->catalog.backups, i, older)
        if (restore_find(r->plan.items, "Name", spec_text(older, "HeldFor")) != NULL &&
            strcmp(spec_text(older, "CreatedAt"), spec_text(r->plan.backup, "CreatedAt")) < 0)
            json_array_append_new(
                r->plan.notes, json_sprintf("volume %s was emptied or replaced after %.19sZ: for "
                                            "its data until then, use --backup %s",
                                            spec_text(older, "HeldFor"),
                                            spec_text(older, "CreatedAt"), spec_text(older, "ID")));
}

/* A part that a backup could not renew was written by the services of an older backup. */
static json_t *read_origins(struct run *r)
{
    json_t *origins = json_object(), *item;
    size_t i;
    json_array_foreach(r->plan.items, i, item) {
        const json_t *origin = offsite_catalog_origin(&r->catalog, spec_text(item, "Part"));
        CLEANUP(json_decrefp) json_t *index = NULL, *state = NULL;
        struct err e = {0};
        if (origin == NULL || origin == r->plan.backup)
            continue;
        if (offsite_catalog_index(&r->catalog, r->source.access, spec_text(origin, "ID"), &index,
                                  &e) == 0 &&
            restore_describe_state(&r->source, index, &state, &e) == 0)
            json_object_set(origins, spec_text(item, "Part"), json_get(state, "Services"));
        else
            json_array_append_new(
                r->plan.notes, json_sprintf("cannot tell what has changed since %s was saved: %s",
                                            spec_text(item, "Name"), e.msg));
    }
    return origins;
}

static int note_changes(struct run *r, struct err *e)
{
    CLEANUP(json_decrefp) json_t *origins = read_origins(r), *secrets = NULL, *configs = NULL;
    const char *name;
    json_t *spec;
    restore_plan_note_changes(&r->plan, origins);
    if (json_object_size(r->specs) > 0 && (app_get(r->app, "/secrets", &secrets, e) < 0 ||
                                           app_get(r->app, "/configs", &configs, e) < 0))
        return e->code;
    json_object_foreach(r->specs, name, spec) {
        restore_plan_note_namesakes(&r->plan, spec, "Secrets", secrets);
        restore_plan_note_namesakes(&r->plan, spec, "Configs", configs);
    }
    return 0;
}

static void print_plan(struct run *r)
{
    const struct restore_plan *p = &r->plan;
    const char *name;
    json_t *it;
    size_t i;
    restore_say(r->app, "From backup %s of %.19sZ:", spec_text(p->backup, "ID"),
                spec_text(p->backup, "CreatedAt"));
    json_array_foreach(p->items, i, it)
        restore_say(r->app, "  %s %s%s on %s, as it was at %.19sZ",
                    json_get(it, "Volume") != NULL          ? "volume"
                    : spec_get(it, "Census.IsFile") != NULL ? "file"
                                                            : "directory",
                    spec_text(it, "Volume"), spec_text(it, "Directory"),
                    spec_text(it, "To.Description.Hostname"), spec_text(it, "TakenAt"));
    json_object_foreach(r->affected, name, it)
        restore_say(r->app, "  service %s restarts", name);
    json_object_foreach(r->specs, name, it)
        restore_say(r->app, "  service %s is created", spec_text(it, "Name"));
    json_array_foreach(p->notes, i, it)
        app_warn(r->app, "%s", json_string_value(it));
    json_array_foreach(p->gaps, i, it)
        app_warn(r->app, "%s", json_string_value(it));
}

static char *download_name(const json_t *item)
{
    return xasprintf("%s" RESTORE_DOWNLOAD_INFIX "%s%s", spec_text(item, "Volume"),
                     spec_text(item, "Part"),
                     json_get(item, "IsLate") != NULL ? RESTORE_LATE_SUFFIX : "");
}

/* Each slot gets the data that it had, also where replicas share the volume's name. */
static json_t *claims_of(const struct run *r, const json_t *item)
{
    json_t *claims = json_array(), *mount, *user;
    size_t i, k;
    json_array_foreach(json_get(item, "Mounts"), i, mount) {
        const char *old = spec_text(mount, "Service");
        const char *service = restore_plan_is_copy(&r->plan)
                                  ? spec_text(json_object_get(r->specs, old), "Name")
                                  : old;
        json_array_foreach(json_get(item, "Slots"), k, user) {
            json_int_t slot = restore_slot_of(json_string_value(user), old);
            if (slot > 0 && service[0] != '\0')
                json_array_append_new(claims,
                                      json_pack("{ss sI}", "Service", service, "Slot", slot));
        }
    }
    return claims;
}

enum switch_mode { SWITCH_CHECK, SWITCH_NOW };

static int request_switch(struct run *r, enum switch_mode mode, struct err *e)
{
    CLEANUP(response_done) struct response answer = {0};
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{ss sb s[]}", "Backup", spec_text(r->plan.backup, "ID"), "DryRun",
                             mode == SWITCH_CHECK, "Volumes");
    json_t *item;
    size_t i;
    json_array_foreach(r->plan.items, i, item) {
        CLEANUP(freep) char *download = download_name(item);
        if (json_get(item, "Volume") != NULL)
            json_array_append_new(
                json_get(body, "Volumes"),
                json_pack("{ss ss ss ss ss so}", "Name", spec_text(item, "Volume"), "Download",
                          download, "From", spec_text(item, "From"), "To", spec_text(item, "To.ID"),
                          "TakenAt", spec_text(item, "TakenAt"), "Claims", claims_of(r, item)));
    }
    const struct request q = {.method = "POST", .path = OFFSITE_PATH "/switch", .body = body};
    int rv = client_call(r->app->client, &q, &answer, e);
    r->may_have_switched = mode == SWITCH_NOW && answer.status / 100 != 4;
    return rv == 0 && answer.status >= 400 ? response_error(&answer, e) : rv;
}

static int make_plan(struct run *r, struct err *e)
{
    struct restore_plan *p = &r->plan;
    if (choose_backup(r, e) < 0 || app_get(r->app, "/nodes", &p->nodes, e) < 0 ||
        app_get(r->app, "/services", &p->services, e) < 0 ||
        app_get(r->app, VOLUMES_PATH "?details=1", &p->copies, e) < 0 ||
        restore_plan_place(p, e) < 0 || restore_services_to_create(p, &r->specs, e) < 0 ||
        note_changes(r, e) < 0)
        return e->code;
    for (size_t i = 0; i < json_array_size(p->items); i++)
        if (restore_check_node(&r->source, json_array_get(p->items, i), e) < 0)
            return e->code;
    r->affected = restore_services_affected(p, &r->must_stop);
    note_emptied(r);
    print_plan(r);
    if (json_array_size(p->gaps) > 0 && !json_is_true(json_get(p->request, "AllowMissing")))
        return err_set(e, ERR_PRECONDITION,
                       "the data would be of different times, as named above: choose another "
                       "backup, or add --allow-missing");
    if (json_array_size(p->items) == 0 && json_object_size(r->specs) == 0)
        return err_set(e, ERR_NOT_FOUND, "the backup holds no data of that %s",
                       spec_text(p->request, "Kind"));
    return request_switch(r, SWITCH_CHECK, e);
}

/* ---- before the switch ---- */

/* The node keeps only an archive that is whole. The download of a killed restore is replaced. */
static int download(struct run *r, const json_t *item, struct err *e)
{
    CLEANUP(freep) char *name = download_name(item);
    CLEANUP(freep)
    char *own = xasprintf("{\"" SCOPE_STACK_LABEL "\":\"%s\"}", spec_text(r->plan.request, "As"));
    CLEANUP(freep) char *labels = base64_encode(own, strlen(own));
    CLEANUP(query_done) struct query q;
    query_init(&q, VOLUMES_PATH "/%s/archive", name);
    query_add(&q, "node", spec_text(item, "To.ID"));
    query_add(&q, "force", "1");
    if (r->source.is_whole)
        query_add(&q, "path", RESTORE_WHOLE);
    if (!restore_plan_is_copy(&r->plan))
        query_add(&q, "labels", spec_text(item, "Labels"));
    else if (json_object_size(r->specs) > 0)
        query_add(&q, "labels", labels);
    restore_say(r->app, "Downloading %s.", spec_text(item, "Name"));
    return json_get(item, "Volume") != NULL ? restore_put_part(&r->source, item, query_path(&q), e)
                                            : restore_directory(&r->source, item, "unpack", e);
}

static int prepare(struct run *r, struct err *e)
{
    const char *name;
    json_t *it, *spec;
    size_t i;
    json_array_foreach(r->plan.items, i, it) {
        r->n_downloads++;
        if (download(r, it, e) < 0)
            return err_wrap(e, "download %s to node %s", spec_text(it, "Name"),
                            spec_text(it, "To.Description.Hostname"));
    }
    json_object_foreach(r->specs, name, spec) {
        json_array_foreach(json_get(r->plan.index, "Images"), i, it)
            if (strstr(spec_text(spec, "TaskTemplate.ContainerSpec.Image"), spec_text(it, "ID")) !=
                    NULL &&
                restore_load_image(&r->source, it, e) < 0)
                return e->code;
        if (restore_service_prepare(r->app, &r->plan, name, spec, e) < 0)
            return err_wrap(e, "service %s", name);
    }
    return client_pause(r->app->client, 1) ? 0 : err_set(e, ERR_CANCELED, "interrupted");
}

static const json_t *row_of(const json_t *copies, const char *name, const char *node)
{
    json_t *row;
    size_t i;
    json_array_foreach(json_get(copies, "Volumes"), i, row)
        if (spec_says(row, "Name", name) && spec_says(row, "NodeID", node) &&
            !spec_says(row, "State", "standby"))
            return row;
    return NULL;
}

static void undo(struct run *r)
{
    struct err e = {0};
    if (restore_services_start(r->app, r->stopped, NULL, &e) < 0)
        app_warn(r->app, "%s; it stays stopped until it is deployed or restored", e.msg);
    for (size_t i = 0; i < r->n_downloads; i++) {
        const json_t *item = json_array_get(r->plan.items, i);
        CLEANUP(freep) char *name = download_name(item);
        CLEANUP(query_done) struct query q;
        query_init(&q, VOLUMES_PATH "/%s", name);
        query_add(&q, "node", spec_text(item, "To.ID"));
        if (json_get(item, "Volume") == NULL)
            (void)restore_directory(&r->source, item, "discard", &e); /* or the next restore does */
        else if (client_json(r->app->client, "DELETE", query_path(&q), NULL, NULL, &e) < 0 &&
                 e.code != ERR_NOT_FOUND)
            app_warn(r->app, "the download %s may stay: %s", name, e.msg);
    }
}

/* ---- the switch ---- */

/* 1: every download has become its volume. 0: not yet. */
static int check_switched(const struct run *r, const json_t *copies, struct err *e)
{
    bool is_done = true;
    json_t *item;
    size_t i;
    json_array_foreach(r->plan.items, i, item) {
        const char *name = spec_text(item, "Volume"), *node = spec_text(item, "To.ID");
        CLEANUP(freep) char *download = download_name(item);
        const json_t *row = row_of(copies, name, node);
        if (name[0] == '\0')
            continue;
        if (!spec_says(row, "NodeState", "ready") || spec_says(row, "State", "abandoned"))
            return err_set(e, ERR_IO, "node %s is down, or has not switched volume %s",
                           spec_text(item, "To.Description.Hostname"), name);
        is_done = is_done &&
                  (json_get(row, "IsPromoting") == NULL ||
                   (json_get(item, "IsLate") != NULL && !r->has_started)) &&
                  row_of(copies, download, node) == NULL;
    }
    return is_done;
}

static void print_kept(struct run *r, const json_t *copies)
{
    json_t *row, *item;
    size_t i, k;
    json_array_foreach(json_get(copies, "Volumes"), i, row) {
        const char *name = spec_text(row, "Name");
        const json_t *before = row_of(r->plan.copies, name, spec_text(row, "NodeID"));
        bool is_left =
            spec_says(row, "State", "abandoned") && spec_says(before, "State", "current");
        bool is_ours = false;
        json_array_foreach(r->plan.items, k, item) {
            CLEANUP(freep) char *old = xasprintf("%s.old-", spec_text(item, "Volume"));
            is_ours |= is_left ? spec_says(item, "Volume", name)
                               : before == NULL && strncmp(name, old, strlen(old)) == 0;
        }
        if (is_ours)
            restore_say(r->app, "The replaced data is kept as volume %s on %s.", name,
                        spec_text(row, "Node"));
    }
}

static int wait_for_switch(struct run *r, struct err *e)
{
    int64_t began_ms = app_monotonic_ms(), well_ms = began_ms;
    while (client_pause(r->app->client, POLL_MS) && app_monotonic_ms() - began_ms < SWITCH_MS_MAX) {
        CLEANUP(json_decrefp) json_t *copies = NULL;
        int rv =
            app_get(r->app, VOLUMES_PATH, &copies, e) < 0 ? e->code : check_switched(r, copies, e);
        if (rv > 0 && r->has_started)
            print_kept(r, copies);
        if (rv > 0)
            return 0;
        if (rv == 0)
            well_ms = app_monotonic_ms();
        else if (app_monotonic_ms() - well_ms > SILENT_MS_MAX)
            return rv;
    }
    return err_set(e, ERR_TIMEOUT, "the volumes are not switched yet: see `swarm service ps`");
}

static int switch_data(struct run *r, struct err *e)
{
    const char *name;
    json_t *it;
    size_t i;
    restore_say(r->app,
                "The data is verified. Switching to it, which goes on if you interrupt this.");
    if ((r->must_stop && restore_services_stop(r->app, r->affected, r->stopped, e) < 0) ||
        request_switch(r, SWITCH_NOW, e) < 0 || wait_for_switch(r, e) < 0)
        return e->code;
    json_array_foreach(r->plan.items, i, it) {
        if (json_get(it, "Directory") == NULL)
            continue;
        if (restore_directory(&r->source, it, "replace", e) < 0 ||
            restore_move_slots(r->app, it, spec_text(it, "Home"), e) < 0)
            return e->code;
        restore_say(r->app, "Any replaced files are kept in %s.old-N on %s.",
                    spec_text(it, "Directory"), spec_text(it, "To.Description.Hostname"));
    }
    if (restore_services_start(r->app, r->affected, r->plan.items, e) < 0)
        return e->code;
    json_object_foreach(r->specs, name, it) {
        if (client_json(r->app->client, "POST", "/services/create?restore=true", it, NULL, e) < 0)
            return err_wrap(e, "create service %s", spec_text(it, "Name"));
        json_object_set_new(r->affected, spec_text(it, "Name"), json_true());
    }
    r->has_started = true;
    return wait_for_switch(r, e); /* of the late members */
}

/* The signals stay blocked: the process ends with the restore. */
static int open_signals(struct err *e)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGHUP);
    (void)signal(SIGPIPE, SIG_IGN);
    int fd = sigprocmask(SIG_BLOCK, &signals, NULL) < 0 ? -1 : signalfd(-1, &signals, SFD_CLOEXEC);
    return fd < 0 ? err_errno(e, errno, "watch for signals") : fd;
}

int restore_run(struct app *a, const json_t *request, const json_t *access, struct err *e)
{
    CLEANUP(closep) int signal_fd = open_signals(e);
    CLEANUP(run_done) struct run r = {.app = a, .plan.request = request, .stopped = json_object()};
    r.source =
        (struct restore_source){.app = a,
                                .access = access,
                                .catalog = &r.catalog,
                                .is_whole = !json_is_true(json_get(request, "AllowMissing"))};
    if (signal_fd < 0 || restore_check_request(request, e) < 0)
        return e->code;
    client_set_interrupt(a->client, signal_fd);
    int rv = make_plan(&r, e);
    if (rv == 0 && json_is_true(json_get(request, "DryRun"))) {
        restore_say(a, "Nothing was changed, because of --dry-run.");
        return 0;
    }
    r.source.warnings = r.plan.notes;
    rv = rv < 0 ? rv : prepare(&r, e);
    client_set_interrupt(a->client, -1);
    rv = rv < 0 ? rv : switch_data(&r, e);
    if (rv < 0 && r.may_have_switched)
        return err_wrap(
            e,
            "the restore is unfinished, and its services may be waiting; run this command again");
    if (rv < 0) {
        undo(&r);
        return err_wrap(e, "no data was changed");
    }
    client_set_interrupt(a->client, signal_fd);
    rv = json_object_size(r.affected) > 0 ? restore_wait_for_services(a, r.affected, e) : 0;
    if (rv == 0 && !restore_plan_is_copy(&r.plan))
        rv = restore_services_check_nodes(a, r.plan.items, e);
    if (rv == 0)
        restore_say(a, "The restore %s.",
                    json_array_size(r.plan.gaps) + json_array_size(r.plan.notes) == 0
                        ? "is complete"
                        : "has ended: see the warnings above");
    return rv;
}
