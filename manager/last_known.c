/* last_known.c - see last_known.h. */
#include "manager/last_known.h"

#include "common/buf.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/net/rpc.h"
#include "manager/ca/ca.h"
#include "manager/dispatcher/files.h"
#include "manager/routes/delivery.h"
#include "manager/store/store.h"
#include "proto/message.h"
#include "proto/node.pb-c.h"

#define CHECK_MS           1000
#define REQUEST_FIELDS_MAX 16

/* ---------------------------------------------------------------- the copy */

static void drop_state(struct last_known *k)
{
    store_free(STEAL(k->state));
    k->end = (struct log_end){0};
}

static void on_copied(void *arg, struct store *copy)
{
    struct last_known *k = arg;
    k->is_copying = false;
    store_free(k->state);
    k->state = copy;
    if (!timer_running(&k->timer))
        drop_state(k);
    else if (copy != NULL)
        log_info(
            "no quorum -> nodes get their tasks' secrets from this manager's last known state");
}

static void on_timer(struct timer *t)
{
    struct last_known *k = CONTAINER_OF(t, struct last_known, timer);
    if (raft_node_has_quorum(k->raft)) {
        drop_state(k);
        return;
    }
    timer_start_beat(t, CHECK_MS);
    const struct log_end end = raft_node_log_end(k->raft);
    if (k->is_copying || (end.index == k->end.index && end.term == k->end.term))
        return;
    k->is_copying = log_tail_replay(k->raft, on_copied, k);
    if (k->is_copying)
        k->end = end;
}

void last_known_open(struct last_known *k, struct loop *loop, const struct raft_node *raft,
                     const struct store *store)
{
    *k = (struct last_known){.loop = loop, .raft = raft, .store = store};
    timer_init(&k->timer, loop, on_timer);
}

void last_known_close(struct last_known *k)
{
    if (STEAL(k->raft) == NULL)
        return;
    timer_stop(&k->timer);
    drop_state(k);
}

const struct store *last_known_state(struct last_known *k)
{
    if (k->raft == NULL || raft_node_has_quorum(k->raft))
        return NULL;
    if (!timer_running(&k->timer))
        timer_start(&k->timer,
                    LAST_KNOWN_AFTER_MS + LAST_KNOWN_PER_NODE_MS * store_node_count(k->store));
    return k->state;
}

/* ---------------------------------------------------------------- the answer */

static void pack_reply(const struct last_known *k, struct id node, const LastKnownRequest *q,
                       struct buf *out)
{
    const struct store *s = k->state;
    LastKnown r = LAST_KNOWN__INIT;
    CLEANUP(buf_done) struct buf stopped = {0};
    for (const struct task *t = store_tasks_on(s, node); t != NULL; t = store_next_of_node(s, t))
        if (task_desired(t) >= TASK_STATE__SHUTDOWN)
            buf_add(&stopped, t->id.b, ID_BYTES);
    r.stopped_tasks = (ProtobufCBinaryData){stopped.len, stopped.data};

    struct files files;
    files_init(&files, node, q->files.data, q->files.len, loop_random_below(k->loop, UINT64_MAX));
    r.files.data = files_next(&files, s, &r.files.len);
    files_done(&files);
    message_pack(&r.base, out);
    if (r.files.data != NULL)
        mem_wipe(r.files.data, r.files.len);
    free(r.files.data);
}

int last_known_answer(struct last_known *k, struct id node, const LastKnownRequest *q,
                      struct buf *out, struct err *e)
{
    const struct node *n = NULL;
    /* Not ERR_DENIED, for which a node leaves: the end of the log may never be committed. */
    if (ca_find_node(k->state, node, &n, NULL) < 0 || n->o->left)
        return err_set(e, ERR_UNAVAILABLE,
                       "this manager has no leader, and does not know the node as a member");
    if (q->knows_disk_stamp && n->o->disk != NULL && q->disk_stamp_ns < n->o->disk->stamp_ns)
        return err_set(e, ERR_CONFLICT,
                       "this host has an older copy of its node's disk, so it starts no task: "
                       "start the missing managers, and see `swarm doctor`");
    pack_reply(k, node, q, out);
    return 0;
}

static int send_note(void *arg, struct id node, uint16_t method, const void *p, size_t n)
{
    (void)node;
    return rpc_note(arg, method, p, n);
}

void last_known_on_call(struct last_known *k, struct rpc *conn, struct id node, uint64_t call_id,
                        const uint8_t *p, size_t n)
{
    static const struct certificates_ops ops = {.send = send_note};
    struct err e = {0};
    CLEANUP(buf_wipe) struct buf reply = {0};
    if (last_known_state(k) == NULL) {
        rpc_fail(conn, call_id, ERR_UNAVAILABLE, "this manager has a leader again");
        return;
    }
    CLEANUP(message_freep)
    LastKnownRequest *q =
        message_unpack_within(&last_known_request__descriptor, REQUEST_FIELDS_MAX, n, p, &e);
    if (q == NULL || last_known_answer(k, node, q, &reply, &e) < 0) {
        rpc_fail_err(conn, call_id, &e);
        return;
    }
    if (q->wants_certificates)
        delivery_send_once(k->loop, k->state, store_node(k->state, node), &ops, conn);
    rpc_reply(conn, call_id, reply.data, reply.len);
}
