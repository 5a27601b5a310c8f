/* sealed.c - encrypted networks as the loop sees them: the keys, and whose hosts they are for. It
 * is esp.c that tells the kernel.
 *
 *     Endpoints.keys ─┐
 *     rows of tables ─┴─► struct esp_plan ─► a job, before the one that has the rows themselves
 *
 * Keys are in memory alone: an agent that starts again lets the kernel go on, and hears them from
 * the leader. So of encrypted networks it says that it has them, and no version of their tables
 * (overlay_endpoints()). */
#include "agent/swarmd/network/overlay/overlay_internal.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/network/esp.h"

void sealed_init(struct overlay *o)
{
    struct sealed *s = &o->sealed;
    map_init(&s->hosts, 0);
    s->life = esp_life_now(fabric_esp(o->fabric), &s->why);
}

void sealed_done(struct overlay *o)
{
    map_done(&o->sealed.hosts, free);
    mem_wipe(o->sealed.keys, sizeof(o->sealed.keys));
}

/* ---------------------------------------------------------------- hosts */

static bool is_encrypted(const struct known_network *n)
{
    return table_is_whole(n->table) && n->table->head.network->encrypted;
}

static void note(const struct known_network *n, struct id node, struct ip ip, uint64_t esp)
{
    struct sealed *s = &n->overlay->sealed;
    const struct sealed_host now = {.at = {.ip = ip, .esp = esp}, .version = n->table->version};
    struct sealed_host *known =
        id_equal(node, n->overlay->node) ? &s->self : map_get(&s->hosts, node.b, ID_BYTES);
    if (ip_is_none(ip) || esp == 0 || (known != NULL && known->version > now.version))
        return;
    s->is_new |= known == NULL || !ip_equal(known->at.ip, ip) || known->at.esp != esp;
    if (known != NULL)
        *known = now;
    else
        map_set(&s->hosts, node.b, ID_BYTES, xmemdup(&now, sizeof(now)));
}

static void note_all(const struct known_network *n)
{
    const struct row_task *t;
    const struct row_node *node;
    for (size_t it = 0; (t = map_next(&n->table->rows.tasks, &it, NULL, NULL)) != NULL;)
        note(n, t->node_id, t->host, t->esp);
    for (size_t it = 0; (node = map_next(&n->table->rows.nodes, &it, NULL, NULL)) != NULL;)
        note(n, node->id, node->host, node->row->esp);
}

void sealed_look(struct known_network *n, const struct table_change *c)
{
    if (!is_encrypted(n))
        return;
    if (c->is_all || n->is_from_disk)
        note_all(n);
    for (size_t i = 0; i < c->tasks.n; i++) {
        const struct row_task *t = rows_task_at(&n->table->rows, c->tasks.v[i]);
        const struct row_node *node = rows_node_at(&n->table->rows, c->tasks.v[i]);
        if (t != NULL)
            note(n, t->node_id, t->host, t->esp);
        if (node != NULL)
            note(n, node->id, node->host, node->row->esp);
    }
}

/* ---------------------------------------------------------------- keys */

/* With other keys hosts that have gone are forgotten: their states end then, too. A table from the
 * disk may have numbers that were given up since, and peers would refuse older ones. */
void sealed_take(struct overlay *o, const Endpoints *m)
{
    struct sealed *s = &o->sealed;
    const struct known_network *n;
    size_t n_keys = m->n_keys;
    if (n_keys == 0 || n_keys > ESP_KEYS_MAX ||
        (s->n_keys > 0 && m->keys[n_keys - 1]->id <= s->keys[s->n_keys - 1].id))
        return; /* nothing new: each encrypted network brings them */
    for (size_t i = 0; i < n_keys; i++)
        if (m->keys[i]->key.len != ESP_KEY_BYTES)
            return;
    for (size_t i = 0; i < n_keys; i++) {
        s->keys[i].id = m->keys[i]->id;
        memcpy(s->keys[i].bytes, m->keys[i]->key.data, ESP_KEY_BYTES);
    }
    s->n_keys = n_keys;
    s->is_new = true;
    map_done(&s->hosts, free);
    for (size_t it = 0; (n = map_next(&o->networks, &it, NULL, NULL)) != NULL;)
        if (is_encrypted(n) && !n->is_from_disk)
            note_all(n);
}

uint32_t overlay_newest_key(const struct overlay *o)
{
    return o->sealed.n_keys > 0 ? o->sealed.keys[o->sealed.n_keys - 1].id : 0;
}

bool sealed_has_keys(const struct overlay *o)
{
    return o->sealed.n_keys > 0 && esp_life(o->sealed.self.at.esp) == o->sealed.life;
}

bool sealed_is_set(const struct known_network *n)
{
    return n->n_containers == 0 || !is_encrypted(n) ||
           (n->overlay->sealed.is_set && !n->is_from_disk);
}

void sealed_clear(struct overlay *o)
{
    struct sealed *s = &o->sealed;
    map_done(&s->hosts, free);
    mem_wipe(s->keys, sizeof(s->keys));
    s->n_keys = 0;
    s->self = (struct sealed_host){0};
    s->is_open = true;
    sealed_check(o);
}

/* ---------------------------------------------------------------- into the kernel */

struct sealed_job {
    struct overlay_job job;
    struct esp_plan plan;
    bool is_set;
    uint32_t life; /* afterwards */
};

static int run_set(struct fabric *f, struct overlay_job *job, struct err *e)
{
    struct sealed_job *j = CONTAINER_OF(job, struct sealed_job, job);
    int rv = esp_set(fabric_esp(f), &j->plan, &j->is_set, e);
    j->life = esp_life_now(fabric_esp(f), NULL);
    return rv;
}

static int run_end(struct fabric *f, struct overlay_job *job, struct err *e)
{
    struct sealed_job *j = CONTAINER_OF(job, struct sealed_job, job);
    int rv = esp_end(fabric_esp(f), e);
    j->life = esp_life_now(fabric_esp(f), NULL);
    return rv;
}

static void on_done(struct overlay *o, struct overlay_job *job)
{
    struct sealed_job *j = CONTAINER_OF(job, struct sealed_job, job);
    struct sealed *s = &o->sealed;
    bool is_another = j->life != 0 && j->life != s->life; /* 0: it did not run */
    s->is_set = job->rv == 0 && j->is_set;
    s->has_failed = job->rv < 0;
    if (job->rv < 0 && job->rv != ERR_CANCELED) {
        log_warn("encrypted networks: %s -> retrying", job->e.msg);
        change_check_soon(o);
    }
    if (is_another) {
        s->life = j->life;
        s->is_new = true;
    }
    if (is_another && !o->closing) {
        log_info("encrypted networks: this host's ESP state was reset -> notifying the leader");
        o->ops->on_esp_life(o->arg, s->life);
    }
    free(j->plan.hosts);
    mem_wipe(&j->plan, sizeof(j->plan));
    free(j);
}

static bool is_needed(const struct overlay *o)
{
    const struct known_network *n;
    for (size_t it = 0; (n = map_next(&o->networks, &it, NULL, NULL)) != NULL;)
        if (n->n_containers > 0 && is_encrypted(n))
            return true;
    return false;
}

static void submit(struct overlay *o)
{
    struct sealed *s = &o->sealed;
    struct sealed_job *j = xcalloc(1, sizeof(*j));
    const struct sealed_host *h;
    j->job.run = run_set;
    j->job.done = on_done;
    memcpy(j->plan.keys, s->keys, sizeof(s->keys));
    j->plan.n_keys = s->n_keys;
    j->plan.self = s->self.at;
    j->plan.hosts = xcalloc(s->hosts.len + 1, sizeof(*j->plan.hosts));
    for (size_t it = 0; (h = map_next(&s->hosts, &it, NULL, NULL)) != NULL;)
        j->plan.hosts[j->plan.n_hosts++] = h->at;
    s->is_new = false;
    s->is_open = true;
    overlay_submit(o, &j->job, "setting keys");
}

void sealed_submit(struct overlay *o)
{
    if (o->sealed.is_new && is_needed(o))
        submit(o);
}

void sealed_check(struct overlay *o)
{
    if (is_needed(o)) {
        submit(o);
    } else if (o->sealed.is_open) {
        struct sealed_job *j = xcalloc(1, sizeof(*j));
        j->job.run = run_end;
        j->job.done = on_done;
        o->sealed.is_open = false;
        o->sealed.is_new = true;
        overlay_submit(o, &j->job, "removing keys");
    }
}
