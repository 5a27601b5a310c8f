/* resolve.h - what a service's spec and an image's config say together: the spec with every gap
 * filled. Pure.
 *
 * Docker's rules: a command in the spec replaces the image's entrypoint and its cmd; args alone
 * replace the cmd; environment is merged by name, the spec winning; user, directory, stop signal
 * and health check are the image's where the spec is silent; the image's volumes become anonymous
 * ones where nothing is mounted. Labels of both, and those that Docker gives to a task. On the
 * host's network a container has the host's name, if it has none of its own. Templates
 * (proto/spec/task_template.h) in the spec are filled in; the image's own texts hold none. */
#ifndef AGENT_EXECUTOR_RESOLVE_H
#define AGENT_EXECUTOR_RESOLVE_H

#include "agent/container/spec/defaults.h"
#include "agent/image/config.h"
#include "agent/task/executor.h"
#include "common/err.h"
#include "proto/spec/task_template.h"

/* The node that a task runs on, as templates and names speak of it. */
struct resolve_node {
    struct id id; /* may be none */
    const char *hostname;
    const char *architecture; /* as uname -m says */
    const char *gateway;      /* where its containers find it */
    struct container_defaults defaults;
};

/* What templates know of a task on this node. Points into itself: not to be moved. */
struct resolve_facts {
    struct task_facts facts;
    struct id_text node_id, service_id, task_id;
    char *name;
    char slot[24];
};
void resolve_facts_init(struct resolve_facts *f, const struct executor_task *t,
                        const struct resolve_node *node);
void resolve_facts_done(struct resolve_facts *f);

/* On the heap, protobuf-c's way; without registry credentials. In the result `command` and `args`
 * are the whole command line. ERR_INVALID: there is nothing to run, or a template that makes no
 * sense. */
int resolve_spec(const struct executor_task *t, const struct resolve_node *node,
                 const struct image_config *image, AssignedSpec **ret, struct err *e);

/* The part of that which needs no task, in place: no templates, no labels of the swarm. */
int resolve_with_image(TaskSpec *t, const struct resolve_node *node,
                       const struct image_config *image, struct err *e);

/* "web.1.<task id>"; of a global service (slot 0) the node's id stands for the slot. The caller's
 * to free. */
char *resolve_name(const struct executor_task *t, struct id node_id);

/* "SIGTERM", "term", "15" -> 15; "" -> SIGTERM; -1 if there is no such signal. */
int resolve_signal(const char *name);

/* Between the stop signal and SIGKILL; below 0: no limit. */
int64_t resolve_grace_ns(const ContainerSpec *c);

#endif
