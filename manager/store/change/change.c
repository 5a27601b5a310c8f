/* change.c - builds Change messages. See change.h.
 *
 * Rows that belong together are appended to the operation before them. The columns of new tasks are
 * kept in full while rows may still come, and squeezed into their operation by change_seal(). */
#include "manager/store/change/change.h"

#include <assert.h>

#include "common/loop.h"
#include "common/mem.h"
#include "manager/store/change/columns.h"
#include "manager/store/change/renewal.h"
#include "manager/store/objects/text.h"
#include "manager/store/rules/job.h"
#include "manager/store/store.h"
#include "proto/message.h"
#include "proto/network/network_address.h"
#include "proto/spec/mount.h"

/* A Change and, beside it, what its builder needs until it is sealed. */
struct draft {
    Change c; /* first: a Change * of ours is its draft */
    uint32_t cap_preconditions, cap_operations, cap_ids;
    struct columns *open; /* of the last operation, while it is create_tasks or report_tasks */
    struct id open_service;
    size_t bytes; /* estimate of all that was added */
};

static struct draft *draft_of(Change *c)
{
    return CONTAINER_OF(c, struct draft, c);
}

Change *change_new(int64_t at_ns)
{
    struct draft *d = xcalloc(1, sizeof(*d));
    change__init(&d->c);
    d->c.at_ns = at_ns;
    d->bytes = 32;
    return &d->c;
}

void change_seal(Change *c)
{
    struct draft *d = draft_of(c);
    if (d->open == NULL)
        return;
    Operation *op = c->operations[c->n_operations - 1];
    bool creates = op->op_case == OPERATION__OP_CREATE_TASKS;
    assert(creates || op->op_case == OPERATION__OP_REPORT_TASKS);
    *(creates ? &op->create_tasks : &op->report_tasks) = columns_finish(STEAL(d->open));
}

void change_free(Change *c)
{
    if (c == NULL)
        return;
    change_seal(c);
    change__free_unpacked(c, NULL); /* the draft begins with the change: one block */
}

void change_request_id(Change *c, const uint8_t id[16])
{
    field_set_bytes(&c->request_id, id, ID_BYTES);
}

bool change_is_empty(const Change *c)
{
    return c->n_operations == 0;
}

size_t change_bytes(const Change *c)
{
    return CONTAINER_OF(c, struct draft, c)->bytes;
}

/* An older manager would apply it, but as the leader run nothing, and assign none of its tasks. */
static bool is_job(const Operation *op)
{
    return op->op_case == OPERATION__OP_PUT_SERVICE && op->put_service->spec != NULL &&
           spec_is_job(op->put_service->spec);
}

/* An older manager would apply it, and as the leader take it for a service to be run. */
static bool is_attachment(const Operation *op)
{
    const ServiceSpec *spec =
        op->op_case == OPERATION__OP_PUT_SERVICE ? op->put_service->spec : NULL;
    return spec != NULL && spec->task != NULL && spec->task->attachment != NULL;
}

static bool is_about_networks(const Operation *op)
{
    switch (op->op_case) {
    case OPERATION__OP_ALLOCATE_TASKS:
    case OPERATION__OP_ALLOCATE_SERVICE:
        return true;
    case OPERATION__OP_PUT_RESOURCE:
        return op->put_resource->network != NULL;
    case OPERATION__OP_REPORT_NODE:
        return op->report_node->data_addr[0] != '\0' || op->report_node->ingress_address != 0;
    default:
        return false;
    }
}

/* An older manager would keep no node's step, and as the leader sign with the old root. */
static bool is_about_roots(const Operation *op)
{
    if (op->op_case == OPERATION__OP_REPORT_NODE)
        return op->report_node->root_step != 0;
    return op->op_case == OPERATION__OP_PUT_CLUSTER && op->put_cluster->ca != NULL &&
           op->put_cluster->ca->rotation != NULL;
}

/* An older manager would apply it, and as the leader assign its tasks to any node. */
bool change_needs_generic(const ServiceSpec *spec)
{
    const TaskSpec *t = spec != NULL ? spec->task : NULL;
    return t != NULL &&
           ((t->reservations != NULL && t->reservations->n_generic > 0) ||
            mount_first_foreign(t->container) != NULL || mount_first_image(t->container) != NULL);
}

/* An older manager would make a new spec version of what is a renewal to us. */
static bool asks_for_renewal(const Operation *op)
{
    return op->op_case == OPERATION__OP_PUT_SERVICE && op->put_service->spec != NULL &&
           renewal_is_asked(op->put_service->spec->task);
}

uint32_t change_level(const Change *c)
{
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_REPORT_TASKS)
            return STORE_LEVEL_SCALE;
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_PUT_RESOURCE &&
            c->operations[i]->put_resource->kind == RESOURCE__KIND__VOLUME)
            return STORE_LEVEL_VOLUMES;
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_PUT_RESOURCE &&
            c->operations[i]->put_resource->node_local != NULL)
            return STORE_LEVEL_NODE_LOCAL;
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_REWIND_TIMES)
            return STORE_LEVEL_REWIND;
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_RELEASE_ADDRESS)
            return STORE_LEVEL_WITHDRAWN;
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_PUT_SERVICE &&
            change_needs_generic(c->operations[i]->put_service->spec))
            return STORE_LEVEL_GENERIC;
    for (size_t i = 0; i < c->n_operations; i++)
        if (asks_for_renewal(c->operations[i]))
            return STORE_LEVEL_RENEWAL;
    for (size_t i = 0; i < c->n_operations; i++)
        if (c->operations[i]->op_case == OPERATION__OP_PUT_RESOURCE &&
            c->operations[i]->put_resource->kind >= RESOURCE__KIND__STACK_TURN)
            return STORE_LEVEL_STACKS;
    for (size_t i = 0; i < c->n_operations; i++)
        if (is_about_roots(c->operations[i]))
            return STORE_LEVEL_ROOTS;
    for (size_t i = 0; i < c->n_operations; i++)
        if (is_job(c->operations[i]))
            return STORE_LEVEL_JOBS;
    for (size_t i = 0; i < c->n_operations; i++)
        if (is_attachment(c->operations[i]))
            return STORE_LEVEL_ATTACHMENTS;
    for (size_t i = 0; i < c->n_preconditions; i++)
        if (c->preconditions[i]->kind >= PRECONDITION__KIND__NETWORK_FREE) /* and what followed */
            return STORE_LEVEL_NETWORKS;
    for (size_t i = 0; i < c->n_operations; i++)
        if (is_about_networks(c->operations[i]))
            return STORE_LEVEL_NETWORKS;
    return 1;
}

/* ---- preconditions */

static Precondition *require(Change *c, Precondition__Kind kind, ObjectKind object, struct id id)
{
    struct draft *d = draft_of(c);
    if (c->n_preconditions == d->cap_preconditions) {
        d->cap_preconditions = d->cap_preconditions == 0 ? 4 : d->cap_preconditions * 2;
        c->preconditions =
            xreallocarray(c->preconditions, d->cap_preconditions, sizeof(*c->preconditions));
    }
    Precondition *p = xmalloc(sizeof(*p));
    precondition__init(p);
    p->kind = kind;
    p->object = object;
    field_set_id(&p->id, id);
    c->preconditions[c->n_preconditions++] = p;
    d->bytes += 40;
    return p;
}

void change_require_version(Change *c, ObjectKind kind, struct id id, uint64_t version)
{
    require(c, PRECONDITION__KIND__VERSION_IS, kind, id)->version = version;
}

void change_require_exists(Change *c, ObjectKind kind, struct id id)
{
    require(c, PRECONDITION__KIND__EXISTS, kind, id);
}

void change_require_absent(Change *c, ObjectKind kind, struct id id)
{
    require(c, PRECONDITION__KIND__ABSENT, kind, id);
}

void change_require_name_free(Change *c, ObjectKind kind, struct id id, const char *name)
{
    field_set(&require(c, PRECONDITION__KIND__NAME_FREE, kind, id)->name, name);
    draft_of(c)->bytes += strlen(name);
}

void change_require_resource_name_free(Change *c, Resource__Kind kind, struct id id,
                                       const char *name)
{
    change_require_name_free(c, OBJECT_KIND__OBJECT_RESOURCE, id, name);
    c->preconditions[c->n_preconditions - 1]->resource = kind;
}

void change_require_ingress_port_free(Change *c, struct id service, PortConfig__Protocol protocol,
                                      uint32_t published_port)
{
    Precondition *p =
        require(c, PRECONDITION__KIND__INGRESS_PORT_FREE, OBJECT_KIND__OBJECT_SERVICE, service);
    p->port = xmalloc(sizeof(*p->port));
    port_config__init(p->port);
    p->port->protocol = protocol;
    p->port->published_port = published_port;
}

void change_require_spec(Change *c, struct id service, const ServiceSpec *spec)
{
    struct id networks[TASK_NETWORKS_MAX];
    size_t n = task_all_networks(spec->task, networks);
    for (size_t i = 0; i < spec->n_ports; i++)
        if (spec->ports[i]->mode == PORT_CONFIG__MODE__INGRESS &&
            spec->ports[i]->published_port > 0)
            change_require_ingress_port_free(c, service, spec->ports[i]->protocol,
                                             spec->ports[i]->published_port);
    for (size_t i = 0; i < n; i++)
        change_require_exists(c, OBJECT_KIND__OBJECT_RESOURCE, networks[i]);
    const ContainerSpec *k = spec->task->container;
    for (size_t i = 0; i < k->n_secrets; i++)
        change_require_exists(c, OBJECT_KIND__OBJECT_RESOURCE, field_id(k->secrets[i]->id));
    for (size_t i = 0; i < k->n_configs; i++)
        change_require_exists(c, OBJECT_KIND__OBJECT_RESOURCE, field_id(k->configs[i]->id));
}

void change_require_node_role(Change *c, struct id node, NodeSpec__Role role)
{
    require(c, PRECONDITION__KIND__NODE_ROLE_IS, OBJECT_KIND__OBJECT_NODE, node)->role = role;
}

void change_require_another_manager(Change *c, struct id node)
{
    (void)require(c, PRECONDITION__KIND__ANOTHER_MANAGER, OBJECT_KIND__OBJECT_NODE, node);
}

void change_require_network_free(Change *c, struct id id, const Network *n)
{
    Precondition *p =
        require(c, PRECONDITION__KIND__NETWORK_FREE, OBJECT_KIND__OBJECT_RESOURCE, id);
    p->network = message_copy(&n->base);
    draft_of(c)->bytes += network__get_packed_size(n);
}

void change_require_network_unused(Change *c, struct id network)
{
    (void)require(c, PRECONDITION__KIND__NETWORK_UNUSED, OBJECT_KIND__OBJECT_RESOURCE, network);
}

void change_require_file_unused(Change *c, struct id resource)
{
    (void)require(c, PRECONDITION__KIND__FILE_UNUSED, OBJECT_KIND__OBJECT_RESOURCE, resource);
}

/* ---- operations */

static Operation *add(Change *c, Operation__OpCase kind)
{
    struct draft *d = draft_of(c);
    change_seal(c);
    if (c->n_operations == d->cap_operations) {
        d->cap_operations = d->cap_operations == 0 ? 4 : d->cap_operations * 2;
        c->operations = xreallocarray(c->operations, d->cap_operations, sizeof(*c->operations));
    }
    Operation *op = xmalloc(sizeof(*op));
    operation__init(op);
    op->op_case = kind;
    c->operations[c->n_operations++] = op;
    d->bytes += 12;
    d->cap_ids = 0;
    return op;
}

/* The last operation if it is of this kind, else NULL. */
static Operation *last(Change *c, Operation__OpCase kind)
{
    if (c->n_operations == 0 || c->operations[c->n_operations - 1]->op_case != kind)
        return NULL;
    return c->operations[c->n_operations - 1];
}

static void count_object(Change *c, const ProtobufCMessage *o)
{
    draft_of(c)->bytes += protobuf_c_message_get_packed_size(o);
}

void change_put_cluster(Change *c, Cluster *take)
{
    add(c, OPERATION__OP_PUT_CLUSTER)->put_cluster = take;
    count_object(c, &take->base);
}

void change_put_node(Change *c, Node *take)
{
    add(c, OPERATION__OP_PUT_NODE)->put_node = take;
    count_object(c, &take->base);
}

void change_remove_node(Change *c, struct id id)
{
    Operation *op = add(c, OPERATION__OP_REMOVE_NODE);
    op->remove_node = (ProtobufCBinaryData){0};
    field_set_id(&op->remove_node, id);
}

void change_report_node(Change *c, NodeReport *take)
{
    add(c, OPERATION__OP_REPORT_NODE)->report_node = take;
    count_object(c, &take->base);
}

void change_put_service(Change *c, Service *take)
{
    add(c, OPERATION__OP_PUT_SERVICE)->put_service = take;
    count_object(c, &take->base);
}

void change_allocate_service(Change *c, const AllocateService *a)
{
    add(c, OPERATION__OP_ALLOCATE_SERVICE)->allocate_service = message_copy(&a->base);
    count_object(c, &a->base);
}

void change_release_address(Change *c, struct id service, struct id network, uint32_t address)
{
    ReleaseAddress *r = xmalloc(sizeof(*r));
    release_address__init(r);
    field_set_id(&r->service_id, service);
    field_set_id(&r->network_id, network);
    r->address = address;
    add(c, OPERATION__OP_RELEASE_ADDRESS)->release_address = r;
    count_object(c, &r->base);
}

void change_rewind_times(Change *c)
{
    add(c, OPERATION__OP_REWIND_TIMES)->rewind_times = true;
}

void change_update_status(Change *c, struct id service, const UpdateStatus *status)
{
    UpdateServiceStatus *u = xmalloc(sizeof(*u));
    update_service_status__init(u);
    field_set_id(&u->service_id, service);
    u->status = message_copy(&status->base);
    add(c, OPERATION__OP_UPDATE_SERVICE_STATUS)->update_service_status = u;
    count_object(c, &u->base);
}

void change_remove_service(Change *c, struct id id)
{
    Operation *op = add(c, OPERATION__OP_REMOVE_SERVICE);
    op->remove_service = (ProtobufCBinaryData){0};
    field_set_id(&op->remove_service, id);
}

void change_put_resource(Change *c, Resource *take)
{
    add(c, OPERATION__OP_PUT_RESOURCE)->put_resource = take;
    count_object(c, &take->base);
}

void change_remove_resource(Change *c, struct id id)
{
    Operation *op = add(c, OPERATION__OP_REMOVE_RESOURCE);
    op->remove_resource = (ProtobufCBinaryData){0};
    field_set_id(&op->remove_resource, id);
}

/* ---- operations on tasks */

void change_create_task(Change *c, const struct new_task *t)
{
    struct draft *d = draft_of(c);
    if (d->open == NULL || last(c, OPERATION__OP_CREATE_TASKS) == NULL ||
        !id_equal(d->open_service, t->service_id)) {
        Operation *op = add(c, OPERATION__OP_CREATE_TASKS);
        op->create_tasks = NULL; /* until sealed */
        d->open = columns_new(t->service_id);
        d->open_service = t->service_id;
        d->bytes += ID_BYTES;
    }
    struct task_row row = {.id = t->id,
                           .node_id = t->node_id,
                           .slot = t->slot,
                           .spec_version = t->spec_version,
                           .created_at_ns = t->created_at_ns,
                           .not_before_ns = t->not_before_ns,
                           .message = t->message != NULL ? t->message : "",
                           .error = t->error != NULL ? t->error : "",
                           .container_id = "",
                           .attempt = t->attempt,
                           .state = t->state,
                           .desired = t->desired};
    columns_add(d->open, &row);
    d->bytes += ID_BYTES + 6 + (id_is_none(t->node_id) ? 0u : ID_BYTES + 3u) +
                (t->created_at_ns != 0 ? 20u : 0u) + (t->not_before_ns != 0 ? 10u : 0u) +
                strlen(row.error);
}

/* Appends a row to the packed ids of the last operation. */
static void add_id(Change *c, ProtobufCBinaryData *ids, struct id id)
{
    struct draft *d = draft_of(c);
    size_t rows = ids->len / ID_BYTES;
    if (rows == d->cap_ids) {
        d->cap_ids = d->cap_ids == 0 ? 4 : d->cap_ids * 2;
        ids->data = xrealloc(ids->data, (size_t)d->cap_ids * ID_BYTES);
    }
    memcpy(ids->data + ids->len, id.b, ID_BYTES);
    ids->len += ID_BYTES;
    d->bytes += ID_BYTES;
}

/* Looking back over the last few nodes is enough for a small swarm, and nodes of a large one
 * seldom repeat; one that comes again later is written again. */
static uint32_t assign_node_index(Change *c, AssignTasks *a, struct id node)
{
    size_t back = a->n_nodes <= 64 ? a->n_nodes : 1;
    for (size_t i = a->n_nodes; i > a->n_nodes - back; i--)
        if (memcmp(a->nodes[i - 1].data, node.b, ID_BYTES) == 0)
            return (uint32_t)(i - 1);

    if ((a->n_nodes & (a->n_nodes - 1)) == 0) /* full at every power of two */
        a->nodes = xreallocarray(a->nodes, a->n_nodes == 0 ? 1 : a->n_nodes * 2, sizeof(*a->nodes));
    a->nodes[a->n_nodes] = (ProtobufCBinaryData){0};
    field_set_id(&a->nodes[a->n_nodes], node);
    draft_of(c)->bytes += ID_BYTES + 2;
    return (uint32_t)a->n_nodes++;
}

void change_assign(Change *c, struct id task, struct id node)
{
    struct draft *d = draft_of(c);
    Operation *op = last(c, OPERATION__OP_ASSIGN_TASKS);
    if (op == NULL) {
        op = add(c, OPERATION__OP_ASSIGN_TASKS);
        op->assign_tasks = xmalloc(sizeof(*op->assign_tasks));
        assign_tasks__init(op->assign_tasks);
    }
    AssignTasks *a = op->assign_tasks;
    uint32_t index = assign_node_index(c, a, node);
    uint32_t cap_before = d->cap_ids;
    add_id(c, &a->task_ids, task);
    if (d->cap_ids != cap_before)
        a->node_index = xreallocarray(a->node_index, d->cap_ids, sizeof(*a->node_index));
    a->node_index[a->n_node_index++] = index;
    d->bytes += 2;
}

void change_desire(Change *c, struct id task, TaskState desired, const char *message)
{
    const char *text = message != NULL ? message : "";
    Operation *op = last(c, OPERATION__OP_DESIRE_TASKS);
    if (op == NULL || op->desire_tasks->desired != desired ||
        strcmp(op->desire_tasks->message, text) != 0) {
        op = add(c, OPERATION__OP_DESIRE_TASKS);
        op->desire_tasks = xmalloc(sizeof(*op->desire_tasks));
        desire_tasks__init(op->desire_tasks);
        op->desire_tasks->desired = desired;
        field_set(&op->desire_tasks->message, text);
        draft_of(c)->bytes += strlen(text);
    }
    add_id(c, &op->desire_tasks->task_ids, task);
}

void change_allocate_task(Change *c, struct id task, const uint32_t *addresses, size_t n,
                          const char *message)
{
    const char *text = message != NULL ? message : "";
    Operation *op = last(c, OPERATION__OP_ALLOCATE_TASKS);
    if (op == NULL || strcmp(op->allocate_tasks->message, text) != 0) {
        op = add(c, OPERATION__OP_ALLOCATE_TASKS);
        op->allocate_tasks = xmalloc(sizeof(*op->allocate_tasks));
        allocate_tasks__init(op->allocate_tasks);
        field_set(&op->allocate_tasks->message, text);
        draft_of(c)->bytes += strlen(text);
    }
    AllocateTasks *a = op->allocate_tasks;
    uint32_t count = (uint32_t)n;
    add_id(c, &a->task_ids, task);
    address_column_add(&a->address_count, &a->n_address_count, &count, 1);
    address_column_add(&a->addresses, &a->n_addresses, addresses, n);
    draft_of(c)->bytes += 1 + 3 * n;
}

/* What apply would cut anyway makes no entry large. */
static void cut(char *text)
{
    size_t n = text_kept_bytes(text);
    if (text[n] != '\0') /* "" may be protobuf-c's own */
        text[n] = '\0';
}

void change_report_task(Change *c, struct id task, struct id node, const TaskStatus *status)
{
    TaskReport *r = xmalloc(sizeof(*r));
    task_report__init(r);
    field_set_id(&r->task_id, task);
    field_set_id(&r->node_id, node);
    r->status = message_copy(&status->base);
    cut(r->status->message);
    cut(r->status->error);
    cut(r->status->container_id);
    add(c, OPERATION__OP_REPORT_TASK)->report_task = r;
    count_object(c, &r->base);
}

/* `text`, or what apply would keep of it in `*ret_copy`. */
static const char *kept_part(const char *text, char **ret_copy)
{
    size_t n = text_kept_bytes(text);
    return text[n] == '\0' ? text : (*ret_copy = xstrndup(text, n));
}

void change_report_task_row(Change *c, struct id task, struct id node, const TaskStatus *status)
{
    struct draft *d = draft_of(c);
    if (d->open == NULL || last(c, OPERATION__OP_REPORT_TASKS) == NULL) {
        add(c, OPERATION__OP_REPORT_TASKS)->report_tasks = NULL; /* until sealed */
        d->open = columns_new((struct id){0});
    }
    CLEANUP(freep) char *message = NULL;
    CLEANUP(freep) char *error = NULL;
    CLEANUP(freep) char *container_id = NULL;
    struct task_row row = {.id = task,
                           .node_id = node,
                           .state = status->state,
                           .created_at_ns = status->at_ns, /* which is written as a difference */
                           .updated_at_ns = status->at_ns,
                           .status_at_ns = status->at_ns,
                           .message = kept_part(status->message, &message),
                           .error = kept_part(status->error, &error),
                           .container_id = kept_part(status->container_id, &container_id),
                           .pid = status->pid,
                           .exit_code = status->exit_code,
                           .ports = status->ports,
                           .n_ports = status->n_ports,
                           .renewed = status->renewed};
    size_t before = columns_bytes(d->open);
    columns_add(d->open, &row);
    d->bytes += columns_bytes(d->open) - before + ID_BYTES + CONTAINER_ID_BYTES + 20;
}

void change_advance_task(Change *c, struct id task, TaskState state, const char *message,
                         const char *error)
{
    const char *text = message != NULL ? message : "";
    const char *why = error != NULL ? error : "";
    Operation *op = last(c, OPERATION__OP_ADVANCE_TASKS);
    if (op == NULL || op->advance_tasks->state != state ||
        strcmp(op->advance_tasks->message, text) != 0 ||
        strcmp(op->advance_tasks->error, why) != 0) {
        op = add(c, OPERATION__OP_ADVANCE_TASKS);
        op->advance_tasks = xmalloc(sizeof(*op->advance_tasks));
        advance_tasks__init(op->advance_tasks);
        op->advance_tasks->state = state;
        field_set(&op->advance_tasks->message, text);
        field_set(&op->advance_tasks->error, why);
        draft_of(c)->bytes += strlen(text) + strlen(why);
    }
    add_id(c, &op->advance_tasks->task_ids, task);
}

void change_remove_task(Change *c, struct id task)
{
    Operation *op = last(c, OPERATION__OP_REMOVE_TASKS);
    if (op == NULL) {
        op = add(c, OPERATION__OP_REMOVE_TASKS);
        op->remove_tasks = (ProtobufCBinaryData){0};
    }
    add_id(c, &op->remove_tasks, task);
}
