/* nodes.c - /nodes. */
#include "manager/api/nodes/nodes.h"

#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "common/reason.h"
#include "common/text/compare.h"
#include "manager/api/encode/encode.h"
#include "manager/api/encode/json_cache.h"
#include "manager/api/json/shape.h"
#include "manager/api/request/request.h"
#include "manager/api/spec/spec.h"
#include "manager/rules/node_templates.h"
#include "manager/rules/releases.h"
#include "manager/rules/roots.h"
#include "manager/volumes/state/named_data.h"
#include "model/filters.h"
#include "model/node/description.h"
#include "model/route/proxy_networks.h"
#include "model/rules/release_window.h"

#define REVOKED_FOR_NS (INT64_C(90) * 24 * 3600 * 1000000000)

/* ---------------------------------------------------------------- reading */

static void add_node(struct request *q, struct json_writer *w, const struct node *n)
{
    struct api *a = q->api;
    jw_raw(w, json_cache_node(a->cache, n));
    if (n->o->spec->role == NODE_SPEC__ROLE__MANAGER && n->o->manager_addr[0] != '\0')
        encode_manager_status(w, n, id_equal(n->id, a->ops->leader_id(a->arg)),
                              a->ops->is_reachable(a->arg, n));
    jw_end(w, '}');
}

static bool is_wanted(const struct node *n, const struct filters *f)
{
    const Node *o = n->o;
    const NodeDescription *d = o->description;
    const EngineDescription *engine = d != NULL ? d->engine : NULL;
    const char *name = o->spec->name[0] != '\0' || d == NULL ? o->spec->name : d->hostname;
    return filters_match_prefix(f, "id", id_text(n->id).s) &&
           filters_match_prefix(f, "name", name) &&
           filters_match_labels(f, "label", engine != NULL ? engine->labels : NULL,
                                engine != NULL ? engine->n_labels : 0) &&
           filters_match_labels(f, "node.label", o->spec->labels, o->spec->n_labels) &&
           filters_match(f, "role", node_role_name(o->spec->role)) &&
           filters_match(f, "membership", "accepted");
}

static void add_listed(struct request *q, const void *wanted, struct id id, struct json_writer *w)
{
    const struct node *n = store_node(q->api->store, id);
    if (n != NULL && is_wanted(n, wanted))
        add_node(q, w, n);
}

static void free_filters(void *wanted)
{
    filters_done(wanted);
    free(wanted);
}

static const struct listing_kind nodes_kind = {
    .cost = 16, .add = add_listed, .free_wanted = free_filters};

/* The values of `key` are `one` or `other`. */
static int check_words(const struct filters *f, const char *key, const char *one, const char *other,
                       struct err *e)
{
    const char *v;
    for (size_t i = 0; (v = filters_next(f, key, &i)) != NULL;)
        if (strcmp(v, one) != 0 && strcmp(v, other) != 0)
            return err_set(e, ERR_UNKNOWN, "Invalid %s filter: '%s'", key, v);
    return 0;
}

void nodes_list(struct request *q)
{
    static const char *const known[] = {"id",   "name",       "label", "node.label",
                                        "role", "membership", NULL};
    struct filters *f = xcalloc(1, sizeof(*f));
    struct err e = {0};
    if (filters_parse(request_param(q, "filters"), known, f, &e) < 0 ||
        check_words(f, "role", "manager", "worker", &e) < 0 ||
        check_words(f, "membership", "accepted", "pending", &e) < 0) {
        free_filters(f);
        reply_error(q, &e);
        return;
    }
    struct listing *l = listing_new(q, &nodes_kind, f);
    const struct store *s = q->api->store;
    for (const struct node *n = store_next_node(s, NULL); n != NULL; n = store_next_node(s, n))
        if (is_wanted(n, f))
            listing_add(l, n->id);
    listing_send(l);
}

static const struct node *find_node(struct request *q)
{
    const struct node *n = NULL;
    struct err e = {0};
    if (store_find_node(q->api->store, q->word, &n, &e) == 0)
        return n;
    reply_error(q, &e);
    return NULL;
}

void nodes_inspect(struct request *q)
{
    const struct node *n = find_node(q);
    struct json_writer w = {0};
    if (n == NULL)
        return;
    add_node(q, &w, n);
    reply_json(q, 200, &w);
}

/* ---------------------------------------------------------------- updating */

static int read_spec(const json_t *j, NodeSpec *o, struct err *e)
{
    static const char *const roles[] = {"worker", "manager", NULL};
    static const char *const availabilities[] = {"active", "pause", "drain", NULL};
    int role = -1, availability = -1;
    if (spec_text(j, "Name", &o->name, e) < 0 ||
        spec_values(j, "Labels", &o->n_labels, &o->labels, e) < 0 ||
        spec_word(j, "Role", roles, "invalid Role", &role, e) < 0 ||
        spec_word(j, "Availability", availabilities, "invalid Availability", &availability, e) < 0)
        return e->code;
    if (role < 0)
        return err_set(e, ERR_INVALID, "invalid Role: \"\"");
    if (availability < 0)
        return err_set(e, ERR_INVALID, "invalid Availability: \"\"");
    for (size_t i = 0; i < o->n_labels; i++) {
        const KeyValue *l = o->labels[i];
        if ((strcmp(l->key, PROXY_TRUSTED_LABEL) == 0 ||
             strcmp(l->key, PROXY_PROTOCOL_LABEL) == 0) &&
            proxy_networks_parse(l->value, &(struct proxy_networks){0}, e) < 0)
            return err_wrap(e, "label %s", l->key);
    }
    o->role = (NodeSpec__Role)role;
    o->availability = (NodeSpec__Availability)availability;
    return 0;
}

static size_t count_managers(const struct store *s)
{
    size_t count = 0;
    for (const struct node *n = store_next_manager(s, NULL); n != NULL;
         n = store_next_manager(s, n))
        count += n->o->spec->role == NODE_SPEC__ROLE__MANAGER;
    return count;
}

static bool is_demotion(const struct node *n, NodeSpec__Role to)
{
    return n->o->spec->role == NODE_SPEC__ROLE__MANAGER && to != NODE_SPEC__ROLE__MANAGER;
}

static int check_demotion(struct api *a, const struct node *n, NodeSpec__Role to, struct err *e)
{
    if (!is_demotion(n, to))
        return 0;
    if (count_managers(a->store) < 2)
        return err_because(e, ERR_PRECONDITION, REASON_DEMOTING_LAST_MANAGER,
                           "attempting to demote the last manager of the swarm");
    if (a->ops->would_lose_quorum(a->arg, n))
        return err_set(e, ERR_PRECONDITION,
                       "can't remove member from the raft: this would result in a loss of quorum");
    return 0;
}

/* The other managers would refuse its manager (levels_check()). */
static int check_promotion(const struct store *s, const struct node *n, NodeSpec__Role to,
                           struct err *e)
{
    const char *version = description_version(n->o->description);
    if (to != NODE_SPEC__ROLE__MANAGER || n->o->spec->role == to || releases_are_mixed(s) ||
        !starts_with(version, RELEASE_PREVIOUS "."))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "node %s was not promoted, because it runs %s, and the managers already use a "
                   "later release: upgrade it first",
                   n->o->description->hostname, version);
}

static NodeSpec *take_spec(struct request *q)
{
    struct err e = {0};
    CLEANUP(json_decrefp) json_t *body = request_json_as(q, node_shape);
    if (body == NULL)
        return NULL;
    CLEANUP(json_decrefp) json_t *j = shape_normalise(body, node_shape);
    NodeSpec *spec = SPEC_HEAP(NodeSpec, node_spec);
    if (read_spec(j, spec, &e) == 0)
        return spec;
    node_spec__free_unpacked(spec, NULL);
    reply_error(q, &e);
    return NULL;
}

void nodes_update(struct request *q)
{
    if (repeat_is_answered(q, reply_ok))
        return;
    uint64_t version;
    struct err e = {0};
    if (!request_version(q, "node", &version))
        return;
    const struct node *n = find_node(q);
    NodeSpec *spec = n != NULL ? take_spec(q) : NULL;
    if (spec == NULL)
        return;
    if (n->o->version == version &&
        (check_demotion(q->api, n, spec->role, &e) < 0 ||
         check_promotion(q->api->store, n, spec->role, &e) < 0 ||
         node_templates_check_relabel(q->api->store, n, spec, &e) < 0)) {
        node_spec__free_unpacked(spec, NULL);
        reply_verdict_because(q, e.code, e.reason, e.msg);
        return;
    }
    Change *c = change_new(loop_wall_ns(q->api->loop));
    change_require_version(c, OBJECT_KIND__OBJECT_NODE, n->id, version);
    if (is_demotion(n, spec->role))
        change_require_another_manager(c, n->id);
    Node *o = node_copy(n->o);
    node_spec__free_unpacked(o->spec, NULL);
    o->spec = spec;
    change_put_node(c, o);
    propose(q, c, reply_ok);
}

/* ---------------------------------------------------------------- deleting */

static bool is_leaving_raft(const struct node *n)
{
    return n->o->spec->role != NODE_SPEC__ROLE__MANAGER && n->o->raft_id != 0;
}

static int check_delete(const struct node *n, bool force, struct err *e)
{
    const struct id_text id = id_text(n->id);
    if (is_leaving_raft(n))
        return err_set(e, ERR_PRECONDITION,
                       "node %s was demoted, but is still a member of the raft cluster; check that "
                       "the other managers are reachable, and try again",
                       id.s);
    if (n->o->spec->role == NODE_SPEC__ROLE__MANAGER)
        return err_because(
            e, ERR_PRECONDITION, REASON_NODE_IS_MANAGER,
            "node %s is a cluster manager and is a member of the raft cluster. It must "
            "be demoted to worker before removal",
            id.s);
    bool is_up = n->o->state == NODE__STATE__READY || n->o->state == NODE__STATE__SUSPECT;
    if (is_up && !force)
        return err_because(e, ERR_PRECONDITION, REASON_NODE_IS_UP,
                           "node %s is not down and can't be removed", id.s);
    return 0;
}

/* A removed node is the usual sign that its server can be given up. People pass `force` to remove
 * a node that is up, so it is no consent to lose data. */
static int check_data(const struct request *q, const struct node *n, struct err *e)
{
    const struct api *a = q->api;
    const struct volume_reports *reports = api_volume_reports(a);
    CLEANUP(freep)
    char *data = request_flag(q, "discard") ? NULL : named_data_of_node(a->store, reports, n->id);
    if (data == NULL)
        return 0;
    return err_because(
        e, ERR_EXISTS, REASON_DATA_NEEDED,
        "node %s was not removed: it has data that no other node has: %s. To keep the data, "
        "move it while the node is up (`swarm volume ls`). To give it up, run "
        "`swarm node rm --yes %s%s`",
        node_hostname_or(n, id_text(n->id).s), data, request_flag(q, "force") ? "--force " : "",
        id_text(n->id).s);
}

/* Its certificate stays good until it ends, but nobody believes it any more. Those whose own end
 * has come are dropped on the way. */
static Cluster *revoke(const struct store *s, struct id node, int64_t now_ns)
{
    Cluster *c = cluster_copy(store_cluster(s));
    size_t kept = 0;
    for (size_t i = 0; i < c->n_revoked; i++) {
        if (c->revoked[i]->until_ns > now_ns)
            c->revoked[kept++] = c->revoked[i];
        else
            revoked_certificate__free_unpacked(c->revoked[i], NULL);
    }
    c->revoked = xreallocarray(c->revoked, kept + 1, sizeof(*c->revoked));
    RevokedCertificate *r = SPEC_HEAP(RevokedCertificate, revoked_certificate);
    field_set_id(&r->node_id, node);
    int64_t expiry_ns = c->certificate_expiry_ns > 0 ? c->certificate_expiry_ns : REVOKED_FOR_NS;
    r->until_ns = now_ns + expiry_ns;
    c->revoked[kept] = r;
    c->n_revoked = kept + 1;
    if (c->key_rotation_stage != KEY_ROTATION_NONE)
        c->key_rotation_stage = KEY_ROTATION_OUTDATED;
    return c;
}

void nodes_delete(struct request *q)
{
    if (repeat_is_answered(q, reply_ok))
        return;
    struct err e = {0};
    const struct node *n = find_node(q);
    if (n == NULL || (is_leaving_raft(n) && request_wait(q)))
        return;
    if (check_delete(n, request_flag(q, "force"), &e) < 0) {
        reply_verdict_because(q, e.code, e.reason, e.msg);
        return;
    }
    if (check_data(q, n, &e) < 0) {
        reply_error(q, &e);
        return;
    }
    int64_t now_ns = loop_wall_ns(q->api->loop);
    Change *c = change_new(now_ns);
    change_require_exists(c, OBJECT_KIND__OBJECT_NODE, n->id);
    change_require_node_role(c, n->id, NODE_SPEC__ROLE__WORKER);
    change_remove_node(c, n->id);
    const Cluster *cluster = store_cluster(q->api->store);
    change_require_version(c, OBJECT_KIND__OBJECT_CLUSTER, field_id(cluster->id), cluster->version);
    change_put_cluster(c, revoke(q->api->store, n->id, now_ns));
    propose_choice(q, c, reply_ok); /* the cluster changes on its own: keys, other removals */
}
