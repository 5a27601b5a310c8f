/* offsite_restore.c - see offsite_restore.h. offsite_job.c describes the index. */
#include "cli/backup/engine/restore/offsite_restore.h"

#include <string.h>

#include "cli/backup/engine/offsite_catalog.h"
#include "cli/backup/engine/restic_access.h"
#include "cli/backup/engine/restore/mounts.h"
#include "cli/backup/engine/restore/offsite_hosts.h"
#include "cli/backup/engine/restore/parts.h"
#include "cli/backup/engine/restore/services.h"
#include "cli/backup/engine/restore/wait.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/spec/edit/spec.h"
#include "common/backup/offsite.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/reason.h"

#define POLL_MS 100
#define WAIT_MS 30000 /* for a node's first session, and for its report of a volume */

struct restore {
    struct app *app;
    const struct opts *opts;
    json_t *access, *index, *services, *pairs;
    json_t *mounts; /* the restored bind mounts and anonymous volumes, as items of plan.h */
    struct offsite_catalog catalog;
    struct restore_source source;
    const json_t *backup;
    size_t n_problems;
};

static void restore_done(struct restore *r)
{
    json_t *const owned[] = {r->access, r->index, r->services, r->pairs, r->mounts};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        json_decref(owned[i]);
    offsite_catalog_done(&r->catalog);
}

/* The restore goes on with the rest, and then does not start the services. */
static void report(struct restore *r, const struct err *e)
{
    app_warn(r->app, "%s", e->msg);
    r->n_problems++;
}

/* ---- the backup and its state ---- */

static int choose_backup(struct restore *r, const char *id, struct err *e)
{
    json_t *other;
    size_t i;
    r->backup = id[0] != '\0' ? offsite_catalog_backup(&r->catalog, id)
                              : json_array_get(r->catalog.backups, 0);
    if (r->backup == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "the repository has no backup%s%s: see `%s backup ls --repository`",
                       id[0] != '\0' ? " " : "", id, r->app->prog);
    json_array_foreach(r->catalog.backups, i, other)
        if (id[0] == '\0' && !spec_says(other, "Swarm", spec_text(r->backup, "Swarm")))
            return err_set(e, ERR_PRECONDITION,
                           "the repository has backups of several swarms: choose one from `%s "
                           "backup ls --repository` with --backup",
                           r->app->prog);
    return offsite_catalog_index(&r->catalog, r->access, spec_text(r->backup, "ID"), &r->index, e);
}

/* Continues a restore that is under way, unless --force begins anew. */
static int begin(struct restore *r, offsite_state_cb *restore_state, struct err *e)
{
    CLEANUP(backup_input_done) struct backup_input in = {0};
    CLEANUP(json_decrefp) json_t *status = NULL;
    const char *asked = opts_text_or_empty(r->opts, "backup");
    if (!opts_switch(r->opts, "force"))
        (void)app_get(r->app, OFFSITE_PATH, &status, e); /* a new host is no manager */
    const char *awaited = spec_text(status, "AwaitedBackup");
    if (awaited[0] != '\0' && asked[0] != '\0' && strcmp(awaited, asked) != 0)
        return err_set(e, ERR_PRECONDITION,
                       "backup %s is being restored: omit --backup to continue, or add --force to "
                       "begin anew",
                       awaited);
    if (offsite_catalog_read(&r->catalog, r->access, NULL, e) < 0 ||
        choose_backup(r, awaited[0] != '\0' ? awaited : asked, e) < 0)
        return e->code;
    restore_say(r->app, "%s backup %s of %.19sZ%s.",
                awaited[0] != '\0' ? "Continuing with" : "Restoring", spec_text(r->backup, "ID"),
                spec_text(r->backup, "CreatedAt"),
                json_is_true(json_get(r->backup, "Complete")) ? "" : ", which is incomplete");
    if (awaited[0] != '\0')
        return 0;
    if (restore_load_state(&r->source, r->index, &in, e) < 0)
        return e->code;
    return restore_state(r->app, r->opts, &in, spec_text(r->backup, "ID"), e);
}

/* ---- nodes ---- */

static bool is_in_index(const struct restore *r, const json_t *node)
{
    json_t *old;
    size_t i;
    json_array_foreach(json_get(r->index, "Nodes"), i, old)
        if (spec_says(old, "ID", spec_text(node, "ID")))
            return true;
    return false;
}

/* This node, and those that have just joined, are not ready for a moment. */
static bool is_arriving(const struct restore *r, const json_t *nodes)
{
    json_t *node;
    size_t i;
    json_array_foreach(nodes, i, node)
        if (spec_says(node, "Status.State", "unknown") &&
            (!is_in_index(r, node) || spec_says(node, "Spec.Role", "manager")))
            return true;
    return false;
}

static int match_hosts(struct restore *r, struct err *e)
{
    CLEANUP(json_decrefp) json_t *nodes = NULL, *choices = json_array();
    int64_t end_ms = app_monotonic_ms() + WAIT_MS;
    const char *choice;
    for (size_t it = 0; (choice = opts_next(r->opts, "replace", &it)) != NULL;)
        json_array_append_new(choices, json_string_nocheck(choice));
    do {
        json_decref(STEAL(nodes));
        if (app_get(r->app, "/nodes", &nodes, e) < 0)
            return e->code;
    } while (is_arriving(r, nodes) && app_monotonic_ms() < end_ms &&
             client_pause(r->app->client, POLL_MS));
    return offsite_hosts_match(r->index, nodes, choices, &r->pairs, e);
}

/* `kind` is "nodes" or "services"; `object` has its changed spec. */
static int update(struct restore *r, const char *kind, const json_t *object, struct err *e)
{
    CLEANUP(freep)
    char *path = xasprintf("/%s/%s/update?version=%lld&restore=true", kind, spec_text(object, "ID"),
                           spec_number(object, "Version.Index"));
    return client_json(r->app->client, "POST", path, json_get(object, "Spec"), NULL, e);
}

/* Sets the new node's label of progress; NULL removes it. It also gets the old node's labels. */
static int label_node(struct restore *r, const json_t *pair, const char *progress, struct err *e)
{
    CLEANUP(freep) char *key = xasprintf(OFFSITE_PROGRESS_LABEL "%s", spec_text(pair, "Old.ID"));
    CLEANUP(json_decrefp) json_t *node = NULL;
    if (app_getf(r->app, "/nodes/%s", spec_text(pair, "New.ID"), &node, e) < 0)
        return e->code;
    json_t *labels = spec_object(node, "Spec.Labels");
    if (progress != NULL) {
        json_object_update_missing(labels, spec_get(pair, "Old.Labels"));
        json_object_set_new(labels, key, json_string(progress));
    } else {
        json_object_del(labels, key);
    }
    return update(r, "nodes", node, e);
}

/* ---- volumes ---- */

static bool has_volume(const json_t *listed, const json_t *pair, const char *name)
{
    json_t *row;
    size_t i;
    json_array_foreach(json_get(listed, "Volumes"), i, row)
        if (spec_says(row, "Name", name) && spec_says(row, "NodeID", spec_text(pair, "New.ID")) &&
            !spec_says(row, "State", "standby"))
            return true;
    return false;
}

static int refuse_other_volume(const json_t *pair, struct err *e)
{
    return err_set(e, ERR_EXISTS,
                   "node %s has another volume of that name: remove it there, or use another host",
                   spec_text(pair, "New.Description.Hostname"));
}

/* A node unpacks an archive wholly or not at all, and never over files. A restore begins only if
 * `listed` shows no such volume there, so one that has files is ours if `progress` says that its
 * restore was begun before. */
static int unpack_volume(struct restore *r, const json_t *pair, const json_t *listed,
                         const json_t *volume, const char *name, struct buf *progress,
                         struct err *e)
{
    CLEANUP(freep) char *mark = xasprintf(",%s,", name);
    bool was_begun = strstr(buf_str(progress), mark) != NULL;
    size_t len_before = progress->len;
    if (!was_begun && has_volume(listed, pair, name))
        return refuse_other_volume(pair, e);
    CLEANUP(query_done) struct query q;
    query_init(&q, "/swarm.v1/volumes/%s/archive", name);
    query_add(&q, "node", spec_text(pair, "New.ID"));
    query_add(&q, "labels", spec_text(volume, "Labels"));
    if (!was_begun)
        buf_adds(progress, mark + 1);
    if (!was_begun && label_node(r, pair, buf_str(progress), e) < 0) {
        progress->len = len_before;
        return e->code;
    }
    int rv = restore_put_part(&r->source, volume, query_path(&q), e);
    if (rv != ERR_EXISTS || e->reason != REASON_VOLUME_NOT_EMPTY)
        return rv;
    if (was_begun)
        return 0;
    progress->len = len_before;
    if (label_node(r, pair, buf_str(progress), e) < 0)
        return e->code;
    return refuse_other_volume(pair, e);
}

/* The leader refuses until the node has reported the volume. */
static int hand_over(struct restore *r, const json_t *pair, const json_t *entry, const char *name,
                     struct err *e)
{
    CLEANUP(query_done) struct query q;
    int64_t end_ms = app_monotonic_ms() + WAIT_MS;
    int rv;
    query_init(&q, "/swarm.v1/volumes/%s/release", name);
    query_add(&q, "from", spec_text(pair, "Old.ID"));
    query_add(&q, "to", spec_text(pair, "New.ID"));
    if (spec_time_ns(entry, "TakenAt") > 0)
        query_add(&q, "taken", spec_text(entry, "TakenAt"));
    query_add(&q, "standby", "0"); /* a node that has survived may have one, with other data */
    do
        rv = client_json(r->app->client, "POST", query_path(&q), NULL, NULL, e);
    while (rv < 0 && e->reason == REASON_VOLUME_NOT_ON_NODE && app_monotonic_ms() < end_ms &&
           client_pause(r->app->client, POLL_MS));
    return rv == ERR_NOT_FOUND ? 0 : rv; /* the old node is removed, and binds no task */
}

static json_t *driver_options_of(const struct restore *r, const json_t *entry)
{
    const json_t *service = restore_find(r->services, "Spec.Name", spec_text(entry, "Service"));
    return spec_get(restore_find(spec_get(service, "Spec." RESTORE_MOUNTS_PATH), "Target",
                                 spec_text(entry, "Target")),
                    "VolumeOptions.DriverConfig.Options");
}

/* The host's path of a bind mount, or of a volume with o=bind. NULL: it has no certain one. */
static const char *host_path_of(const struct restore *r, const json_t *entry)
{
    const json_t *options = driver_options_of(r, entry);
    const char *device = spec_text(options, "device");
    if (spec_says(entry, "Kind", "bind"))
        return spec_text(entry, "Name");
    return spec_says(entry, "Kind", "host") && strstr(spec_text(options, "o"), "bind") != NULL &&
                   strstr(device, "{{") == NULL
               ? device
               : NULL;
}

/* An entry that is no named local volume. A directory goes to its path, and an anonymous volume
 * gets a name. Returns 1 if a file server still has the files. */
static int restore_mount(struct restore *r, const json_t *pair, const json_t *listed,
                         const json_t *entry, struct buf *progress, struct err *e)
{
    const char *name = spec_text(entry, "Name"), *service = spec_text(entry, "Service");
    json_t *item = json_deep_copy(entry);
    json_object_set(item, "To", json_get(pair, "New"));
    spec_set(item, "Mounts", restore_mounts_of(r->services, entry, json_get(pair, "Old")));
    json_array_append_new(r->mounts, item);
    /* Without "Storage" a volume's directory may be on a file server, which has newer files. */
    if (host_path_of(r, entry) != NULL &&
        (spec_says(entry, "Kind", "bind") || json_get(entry, "Storage") != NULL)) {
        CLEANUP(freep) char *mark = xasprintf(",%s,", spec_text(entry, "Part"));
        spec_set(item, "Directory", json_string(host_path_of(r, entry)));
        if (strstr(buf_str(progress), mark) != NULL)
            return 0;
        int rv = restore_check_node(&r->source, item, e) < 0
                     ? e->code
                     : restore_directory(&r->source, item, "unpack", e);
        if (rv == ERR_EXISTS && e->reason == REASON_VOLUME_NOT_EMPTY)
            return restore_move_slots(r->app, item, spec_text(pair, "Old.ID"), e) < 0 ? e->code : 1;
        if (rv < 0 || restore_directory(&r->source, item, "replace", e) < 0 ||
            restore_move_slots(r->app, item, spec_text(pair, "Old.ID"), e) < 0)
            return e->code;
        buf_adds(progress, mark + 1);
        return label_node(r, pair, buf_str(progress), e);
    }
    CLEANUP(json_decrefp)
    json_t *spec =
        json_deep_copy(json_get(restore_find(r->services, "Spec.Name", service), "Spec"));
    CLEANUP(freep) char *volume = NULL;
    if (spec != NULL && spec_says(entry, "Kind", "anonymous")) {
        restore_adapt_spec(spec, r->mounts, NULL);
        volume = restore_source_at(spec, spec_text(entry, "Target"), restore_slot_of(name, service),
                                   NULL);
    }
    if (volume == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "it is no local volume, and is not overwritten: if its files are lost, get "
                       "them with `%s backup restore volume %s --as NEW`",
                       r->app->prog, name);
    return unpack_volume(r, pair, listed, entry, volume, progress, e) < 0
               ? e->code
               : hand_over(r, pair, entry, volume, e);
}

static void report_shortfalls(struct restore *r, const json_t *entry)
{
    struct err e;
    if (json_is_true(json_get(r->backup, "Complete")))
        return;
    if (spec_time_ns(entry, "TakenAt") < spec_time_ns(r->backup, "CreatedAt"))
        app_warn(r->app,
                 "the backup could not read %s, so its data is older than the other volumes and "
                 "the services' specs",
                 spec_text(entry, "Name"));
    if (spec_get(entry, "Census.Unreadable") == NULL)
        return;
    (void)err_set(&e, ERR_NOT_FOUND, "the backup lacks the mount ./%s of %s",
                  spec_text(entry, "Census.Unreadable"), spec_text(entry, "Name"));
    report(r, &e);
}

static void say_spared(struct restore *r, const json_t *entry)
{
    const char *name = spec_text(entry, "Name");
    restore_say(r->app,
                "Volume %s keeps the present files on its server. For those of %.19sZ, run `%s "
                "backup restore volume %s --as NEW`.",
                name, spec_text(entry, "TakenAt"), r->app->prog, name);
}

/* A directory comes before those inside it, whose restored files would pass for a server's. */
static int outer_first(const void *a, const void *b)
{
    return strcmp(spec_text(*(json_t *const *)a, "Name"), spec_text(*(json_t *const *)b, "Name"));
}

static void replace_node(struct restore *r, const json_t *pair)
{
    CLEANUP(freep) char *key = xasprintf(OFFSITE_PROGRESS_LABEL "%s", spec_text(pair, "Old.ID"));
    CLEANUP(buf_done) struct buf progress = {0};
    CLEANUP(json_decrefp) json_t *listed = NULL;
    const char *earlier =
        json_string_value(json_object_get(spec_get(pair, "New.Spec.Labels"), key));
    const char *host = spec_text(pair, "New.Description.Hostname");
    struct err e = {0};
    json_t *volume;
    size_t i;
    buf_adds(&progress, earlier != NULL ? earlier : ",");
    if (app_get(r->app, "/swarm.v1/volumes", &listed, &e) < 0 ||
        label_node(r, pair, buf_str(&progress), &e) < 0) {
        (void)err_wrap(&e, "prepare node %s", host);
        report(r, &e);
        return;
    }
    restore_say(r->app, "%s takes the place of the lost node %s.", host,
                spec_text(pair, "Old.Hostname"));
    CLEANUP(json_decrefp)
    json_t *volumes = format_sorted(json_get(r->index, "Volumes"), outer_first);
    json_array_foreach(volumes, i, volume) {
        if (!spec_says(volume, "NodeID", spec_text(pair, "Old.ID")) ||
            offsite_hosts_is_shared(volume))
            continue;
        CLEANUP(freep)
        char *name = offsite_hosts_volume_name(pair, r->services, spec_text(volume, "Name"));
        int rv = json_get(volume, "Kind") != NULL
                     ? restore_mount(r, pair, listed, volume, &progress, &e)
                 : unpack_volume(r, pair, listed, volume, name, &progress, &e) < 0
                     ? e.code
                     : hand_over(r, pair, volume, name, &e);
        if (rv > 0) {
            say_spared(r, volume);
            continue;
        }
        if (rv == 0) {
            restore_say(r->app, "Volume %s is on %s, as it was at %.19sZ.", name, host,
                        spec_text(volume, "TakenAt"));
            report_shortfalls(r, volume);
            continue;
        }
        (void)err_wrap(&e, "volume %s", name);
        report(r, &e);
    }
}

static void replace_nodes(struct restore *r)
{
    json_t *pair;
    size_t i;
    json_array_foreach(r->pairs, i, pair) {
        const char *old = spec_text(pair, "Old.Hostname");
        struct err e;
        if (json_get(pair, "New") != NULL) {
            replace_node(r, pair);
        } else if (offsite_hosts_need(r->index, r->services, json_get(pair, "Old"))) {
            (void)err_set(&e, ERR_NOT_FOUND,
                          "no host takes the place of node %s: join one of that name, or add "
                          "--replace %s=HOST; if it still exists, run `%s rejoin` there",
                          old, old, app_swarm(r->app));
            report(r, &e);
        }
    }
}

/* ---- volumes on file servers ---- */

/* Lists the volume's root, which this host mounts for that under a name of its own. */
static int list_shared(struct restore *r, const json_t *entry, json_t **ret, struct err *e)
{
    json_t *options = driver_options_of(r, entry);
    CLEANUP(freep) char *name = xasprintf("restore-check-%s", spec_text(entry, "Part"));
    CLEANUP(json_decrefp) json_t *body = json_pack("{ss sO*}", "Name", name, "DriverOpts", options);
    CLEANUP(query_done) struct query removal;
    query_init(&removal, "/volumes/%s", name);
    if (spec_says(entry, "Kind", "host") && host_path_of(r, entry) == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "it may be a disk that only one host can mount: check it yourself");
    if (json_object_size(options) == 0)
        return err_set(
            e, ERR_PRECONDITION,
            "its service does not say how to mount it: create the volume on the new hosts");
    if (client_json(r->app->client, "POST", "/volumes/create", body, NULL, e) < 0)
        return e->code;
    int rv = app_getf(r->app, "/swarm.v1/volumes/%s/files", name, ret, e);
    /* The listing holds the volume for a moment longer. The removal deletes none of its files. */
    for (int64_t end_ms = app_monotonic_ms() + WAIT_MS;
         client_json(r->app->client, "DELETE", query_path(&removal), NULL, NULL, &(struct err){0}) <
         0;)
        if (app_monotonic_ms() > end_ms || !client_pause(r->app->client, POLL_MS))
            break;
    return rv;
}

/* Its files are newer than the backup's, so they stay. But the server may have been lost too. */
static void check_shared(struct restore *r, const json_t *entry)
{
    CLEANUP(json_decrefp) json_t *listing = NULL;
    const char *name = spec_text(entry, "Name");
    struct err e = {0};
    int rv = list_shared(r, entry, &listing, &e);
    const json_t *files = json_get(listing, "Entries");
    if (rv == 0 && json_get(entry, "IsEmpty") == NULL &&
        json_array_size(files) == (restore_find(files, "Name", "lost+found") != NULL ? 1 : 0))
        rv = err_set(&e, ERR_NOT_FOUND, "it is empty, and is not overwritten");
    if (rv < 0) {
        (void)err_wrap(&e,
                       "the files of volume %s were not found on its server (`%s backup restore "
                       "volume %s --as NEW` gets those of the backup)",
                       name, r->app->prog, name);
        report(r, &e);
    } else {
        say_spared(r, entry);
    }
}

/* Several nodes may have saved one volume. A node that has survived still has its definition. */
static void check_shared_volumes(struct restore *r)
{
    CLEANUP(json_decrefp) json_t *by_name = json_object();
    const char *name;
    json_t *entry;
    size_t i;
    json_array_foreach(json_get(r->index, "Volumes"), i, entry)
        if (offsite_hosts_is_shared(entry) &&
            restore_find(r->pairs, "Old.ID", spec_text(entry, "NodeID")) != NULL)
            json_object_set(by_name, spec_text(entry, "Name"), entry);
    json_object_foreach(by_name, name, entry)
        check_shared(r, entry);
}

/* ---- images ---- */

static int restore_image(struct restore *r, const json_t *image, struct err *e)
{
    const char *id = spec_text(image, "ID");
    json_t *tag;
    size_t i;
    if (restore_load_image(&r->source, image, e) < 0)
        return e->code;
    json_array_foreach(json_get(image, "Tags"), i, tag) {
        CLEANUP(query_done) struct query q;
        query_init(&q, "/images/%i/tag", id);
        query_add(&q, "repo", json_is_string(tag) ? json_string_value(tag) : "");
        if (client_json(r->app->client, "POST", query_path(&q), NULL, NULL, e) < 0)
            return err_wrap(e, "tag image %s", id);
    }
    return 0;
}

/* ---- the end ---- */

static void report_gaps(struct restore *r)
{
    json_t *item;
    size_t i;
    struct err e;
    json_array_foreach(json_get(r->index, "Images"), i, item)
        if (restore_image(r, item, &e) < 0)
            report(r, &e);
    json_array_foreach(json_get(r->index, "Missing"), i, item) {
        (void)err_set(&e, ERR_NOT_FOUND, "the backup lacks %s",
                      json_is_string(item) ? json_string_value(item) : "a part");
        report(r, &e);
    }
    json_array_foreach(json_get(r->index, "LeftOut"), i, item)
        if (spec_says(item, "Reason", "label") || spec_says(item, "Reason", "host"))
            app_warn(r->app,
                     "volume %s of node %s was left out of the backups; if a task waits for it, "
                     "`%s volume release %s` starts it empty",
                     spec_text(item, "Name"), spec_text(item, "Node"), r->app->prog,
                     spec_text(item, "Name"));
        else if (json_get(item, "Text") != NULL)
            app_warn(r->app, "%s", spec_text(item, "Text"));
}

static int rewrite_constraints(struct restore *r, struct err *e)
{
    json_t *service;
    size_t i;
    json_array_foreach(r->services, i, service) {
        if (!offsite_hosts_rewrite(r->pairs, json_get(service, "Spec")))
            continue;
        CLEANUP(freep)
        char *now = json_joined(spec_get(service, "Spec.TaskTemplate.Placement.Constraints"), ", ");
        if (update(r, "services", service, e) < 0)
            return err_wrap(e, "change the constraints of %s", spec_text(service, "Spec.Name"));
        restore_say(r->app, "Service %s now has the constraints %s. Change its compose file too.",
                    spec_text(service, "Spec.Name"), now);
    }
    return 0;
}

/* A lost node without a successor stays: it may come back, and tasks wait for its volumes. */
static int finish(struct restore *r, struct err *e)
{
    json_t *pair;
    size_t i;
    CLEANUP(json_decrefp) json_t *users = json_object();
    for (i = 0; i < json_array_size(r->mounts); i++) {
        const json_t *mounts = json_get(json_array_get(r->mounts, i), "Mounts");
        for (size_t k = 0; k < json_array_size(mounts); k++)
            json_object_set_new(users, spec_text(json_array_get(mounts, k), "Service"),
                                json_true());
    }
    if (rewrite_constraints(r, e) < 0 || restore_services_start(r->app, users, r->mounts, e) < 0)
        return e->code;
    json_array_foreach(r->pairs, i, pair) {
        CLEANUP(freep) char *path = xasprintf("/nodes/%s?force=1", spec_text(pair, "Old.ID"));
        int rv = json_get(pair, "New") != NULL
                     ? client_json(r->app->client, "DELETE", path, NULL, NULL, e)
                     : 0;
        if (rv < 0 && rv != ERR_NOT_FOUND)
            return err_wrap(e, "remove node %s", spec_text(pair, "Old.Hostname"));
    }
    if (client_json(r->app->client, "POST", OFFSITE_PATH "/restored", NULL, NULL, e) < 0)
        return e->code;
    json_array_foreach(r->pairs, i, pair) {
        const char *old = spec_text(pair, "Old.Hostname");
        if (json_get(pair, "New") == NULL && spec_get(pair, "Old.IsRemoved") == NULL)
            restore_say(r->app, "If node %s is lost for good, run `%s node rm --force %s`.", old,
                        r->app->prog, spec_text(pair, "Old.ID"));
        else if (json_get(pair, "New") != NULL && label_node(r, pair, NULL, e) < 0)
            app_warn(r->app, "a label " OFFSITE_PROGRESS_LABEL "* stays on a node: %s", e->msg);
        if (spec_says(pair, "Old.Role", "manager") && spec_says(pair, "New.Spec.Role", "worker"))
            restore_say(r->app, "%s was a manager: run `%s node promote %s`.", old, r->app->prog,
                        spec_text(pair, "New.ID"));
    }
    restore_say(r->app, "Waiting for the services, which start also if you interrupt this.");
    int rv = restore_wait_for_services(r->app, NULL, e);
    if (rv == 0)
        rv = restore_services_check_nodes(r->app, r->mounts, e);
    if (rv == 0)
        restore_say(r->app, "The restore %s, and the services run.",
                    r->n_problems == 0 ? "is complete" : "has ended without what is missing");
    return rv;
}

int offsite_restore(struct app *a, const struct opts *o, offsite_state_cb *restore_state,
                    struct err *e)
{
    CLEANUP(restore_done) struct restore r = {.app = a, .opts = o, .mounts = json_array()};
    if (restic_access_read(o, PASSPHRASE_KNOWN, &r.access, e) < 0)
        return e->code;
    r.source = (struct restore_source){.app = a,
                                       .access = r.access,
                                       .catalog = &r.catalog,
                                       .is_whole = !opts_switch(o, "allow-missing"),
                                       .spares = true};
    if (begin(&r, restore_state, e) < 0 || match_hosts(&r, e) < 0 ||
        app_get(a, "/services", &r.services, e) < 0)
        return e->code;
    replace_nodes(&r);
    check_shared_volumes(&r);
    report_gaps(&r);
    if (r.n_problems == 0 || opts_switch(o, "allow-missing"))
        return finish(&r, e);
    return err_set(e, ERR_PRECONDITION,
                   "the restore is not complete, and no task starts yet: join the missing hosts "
                   "(`%s join-token worker`) or repair what is named above, and run this command "
                   "again without --force; --allow-missing starts the services as they are",
                   app_swarm(a));
}
