/* task_getters.c - what others may read of a task. See task.h. */
#include "agent/task/task_internal.h"
#include "common/mem.h"

const struct executor_task *task_identity(const struct task *t)
{
    return &t->identity;
}

const TaskStatus *task_status(const struct task *t)
{
    return &t->status;
}

TaskState task_desired(const struct task *t)
{
    return t->desired;
}

bool task_is_forgotten(const struct task *t)
{
    return t->forgotten;
}

AssignedTask task_assigned(const struct task *t)
{
    AssignedTask a = ASSIGNED_TASK__INIT;
    a.id = (ProtobufCBinaryData){ID_BYTES, (uint8_t *)t->identity.id.b};
    a.service_id = (ProtobufCBinaryData){ID_BYTES, (uint8_t *)t->identity.service_id.b};
    a.spec_version = t->spec->spec->spec_version;
    a.slot = t->identity.slot;
    a.desired = t->desired;
    a.renewals = t->identity.renewals;
    a.not_before_ns = t->not_before_ns;
    a.addresses = (uint32_t *)t->identity.addresses;
    a.n_addresses = t->identity.n_addresses;
    return a;
}

struct task_spec *task_spec_of(const struct task *t)
{
    return task_spec_ref(t->latest);
}

struct list *task_link(struct task *t)
{
    return &t->link;
}

struct task *task_of_link(struct list *link)
{
    return CONTAINER_OF(link, struct task, link);
}
