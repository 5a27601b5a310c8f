/* task_sockets.c - see task_sockets.h. */
#include "agent/swarmd/executor/task_sockets.h"

#include "agent/swarmd/executor/listen_wait.h"
#include "agent/swarmd/executor/task_container.h"
#include "common/mem.h"
#include "common/work.h"

struct sockets_reading {
    struct container *container;
    struct listening_target target;
    struct listening found;
    TaskSockets reply;
    task_sockets_cb *cb;
    void *arg;
};

static struct task_container *find_task(struct runner *r, ProtobufCBinaryData task_id)
{
    struct id id;
    return id_from_bytes(task_id.data, task_id.len, &id) ? task_container_find(r, id) : NULL;
}

static void read_sockets(void *arg)
{
    struct sockets_reading *s = arg;
    struct buf ports = {0};
    listening_read(&s->found, s->target);
    for (uint32_t port = 1; port <= UINT16_MAX; port++)
        if (listening_has(&s->found, port))
            buf_add(&ports, &port, sizeof(port));
    s->reply.ports = (void *)ports.data;
    s->reply.n_ports = ports.len / sizeof(*s->reply.ports);
    s->reply.listens = s->found.has_any;
    s->reply.clients = s->found.clients;
}

static void on_read(void *arg)
{
    CLEANUP(freep) struct sockets_reading *s = arg;
    if (!container_is_dead(s->container)) {
        s->reply.is_known = !s->found.is_unknown && container_is_running(s->container);
        s->cb(s->arg, &s->reply);
    }
    container_unref(s->container);
    free(s->reply.ports);
}

void task_sockets_read(struct runner *r, const SocketsRequest *q, task_sockets_cb *cb, void *arg)
{
    const struct task_container *t = find_task(r, q->task_id);
    TaskSockets reply = TASK_SOCKETS__INIT;
    reply.number = q->number;
    if (t == NULL || !container_is_running(t->container)) {
        cb(arg, &reply);
        return;
    }
    struct sockets_reading *s = xmalloc(sizeof(*s));
    *s = (struct sockets_reading){.container = container_ref(t->container),
                                  .target = task_container_target(t->container),
                                  .reply = reply,
                                  .cb = cb,
                                  .arg = arg};
    s->target.counts_clients = true;
    work_start(r->loop, WORK_LIMITED, read_sockets, on_read, s);
}

void task_sockets_on_predecessor(struct runner *r, const TaskSockets *m)
{
    const struct task_container *t = find_task(r, m->task_id);
    if (t != NULL && t->listen_wait != NULL)
        listen_wait_add_sibling(t->listen_wait, m);
}
