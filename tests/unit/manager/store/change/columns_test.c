/* Columns: every field comes back, and what is equal is written once. */
#include "tests/lib/unit.h"

#include "common/loop.h"
#include "common/mem.h"
#include "manager/store/change/change.h"
#include "manager/store/change/columns.h"
#include "proto/message.h"

static struct task_row plain_row(struct loop *l)
{
    return (struct task_row){.id = id_new(l), .message = "", .error = "", .container_id = ""};
}

static void check_equal(const struct task_row *a, const struct task_row *b)
{
    ck_assert(id_equal(a->id, b->id));
    ck_assert(id_equal(a->node_id, b->node_id));
    ck_assert_uint_eq(a->slot, b->slot);
    ck_assert_uint_eq(a->spec_version, b->spec_version);
    ck_assert_uint_eq(a->version, b->version);
    ck_assert_int_eq(a->created_at_ns, b->created_at_ns);
    ck_assert_int_eq(a->updated_at_ns, b->updated_at_ns);
    ck_assert_int_eq(a->status_at_ns, b->status_at_ns);
    ck_assert_int_eq(a->not_before_ns, b->not_before_ns);
    ck_assert_str_eq(a->message, b->message);
    ck_assert_str_eq(a->error, b->error);
    ck_assert_str_eq(a->container_id, b->container_id);
    ck_assert_uint_eq(a->n_ports, b->n_ports);
    for (size_t i = 0; i < a->n_ports; i++)
        ck_assert_uint_eq(a->ports[i]->published_port, b->ports[i]->published_port);
    ck_assert_uint_eq(a->n_addresses, b->n_addresses);
    for (size_t i = 0; i < a->n_addresses; i++)
        ck_assert_uint_eq(a->addresses[i], b->addresses[i]);
    ck_assert_uint_eq(a->attempt, b->attempt);
    ck_assert_int_eq(a->pid, b->pid);
    ck_assert_int_eq(a->exit_code, b->exit_code);
    ck_assert_int_eq(a->state, b->state);
    ck_assert_int_eq(a->desired, b->desired);
}

/* Through the wire and back. */
static void check_round_trip(const struct task_row *rows, size_t n)
{
    struct id service = {.b = {1}};
    struct columns *c = columns_new(service);
    for (size_t i = 0; i < n; i++)
        columns_add(c, &rows[i]);
    TaskColumns *tc = columns_finish(c);
    TaskColumns *back = message_copy(&tc->base);
    object_free(tc);
    ck_assert(columns_valid(back));
    struct columns_reader r;
    struct task_row row;
    columns_reader_init(&r, back);
    for (size_t i = 0; i < n; i++) {
        ck_assert(columns_next(&r, &row));
        check_equal(&row, &rows[i]);
    }
    ck_assert(!columns_next(&r, &row));
    object_free(back);
}

START_TEST(every_field_comes_back)
{
    struct loop *l = loop_manual_new(1, 0);
    PortConfig port = PORT_CONFIG__INIT, *ports[] = {&port};
    port.published_port = 30001;
    static const char *const texts[] = {"", "started", "starting container failed: no such image"};
    static const uint32_t addresses[] = {5, UINT32_MAX, 0, 261};
    struct task_row rows[100];
    for (size_t i = 0; i < 100; i++) {
        struct task_row *r = &rows[i];
        *r = plain_row(l);
        if (i % 3 == 0)
            r->node_id = (struct id){.b = {(uint8_t)(i % 7 + 1)}};
        r->slot = loop_random_below(l, 1000);
        r->spec_version = loop_random_below(l, 3);
        r->version = UINT64_MAX - i;
        r->created_at_ns = i % 5 == 0 ? INT64_MIN : (int64_t)loop_random_below(l, UINT64_MAX);
        r->updated_at_ns = INT64_MAX - (int64_t)i;
        r->status_at_ns = (int64_t)loop_random_below(l, UINT64_MAX);
        r->not_before_ns = i % 2 == 0 ? 0 : INT64_MAX;
        r->message = texts[i % 3];
        r->error = texts[i % 2];
        r->container_id =
            i % 4 == 0   ? "f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff00112233445566778899aabbccddeeff"
            : i % 4 == 1 ? "F0f1f2f3f4f5f6f7f8f9fafbfcfdfeff00112233445566778899aabbccddeeff"
                         : "";
        r->attempt = (uint32_t)i;
        r->pid = (int32_t)i - 50;
        r->exit_code = i % 2 == 0 ? INT32_MIN : 137;
        r->state = (TaskState)(i % TASK_STATES);
        r->desired = (TaskState)(i / 10 % TASK_STATES);
        r->addresses = addresses;
        r->n_addresses = i % 5;
        if (i % 9 == 0) {
            r->ports = ports;
            r->n_ports = 1;
        }
    }
    check_round_trip(rows, 100);
    check_round_trip(rows, 1);
    check_round_trip(rows, 0);
    loop_free(l);
}
END_TEST

START_TEST(what_is_equal_is_written_once)
{
    struct loop *l = loop_manual_new(1, 0);
    uint32_t address = 9; /* each has its own, but they cost a byte or two */
    struct task_row rows[1000];
    struct columns *c = columns_new((struct id){.b = {1}});
    for (size_t i = 0; i < 1000; i++) {
        rows[i] = plain_row(l);
        rows[i].created_at_ns = rows[i].updated_at_ns = INT64_C(1795467600000000000);
        rows[i].message = "created";
        rows[i].desired = TASK_STATE__RUNNING;
        rows[i].addresses = &address;
        rows[i].n_addresses = 1;
        columns_add(c, &rows[i]);
    }
    TaskColumns *tc = columns_finish(c);
    ck_assert_uint_lt(task_columns__get_packed_size(tc), 1000 * (ID_BYTES + 1) + 100);
    object_free(tc);
    check_round_trip(rows, 1000);
    loop_free(l);
}
END_TEST

START_TEST(columns_that_point_outside_are_not_valid)
{
    struct loop *l = loop_manual_new(1, 0);
    struct columns *c = columns_new((struct id){.b = {1}});
    struct task_row row = plain_row(l);
    row.message = "m";
    row.node_id = (struct id){.b = {2}};
    columns_add(c, &row);
    row = plain_row(l);
    columns_add(c, &row);
    TaskColumns *tc = columns_finish(c);
    ck_assert(columns_valid(tc));

    tc->message_index[0] = 2;
    ck_assert(!columns_valid(tc));
    tc->message_index[0] = 1;
    tc->node_index[1] = 2;
    ck_assert(!columns_valid(tc));
    tc->node_index[1] = 0;
    tc->rows = 3;
    ck_assert(!columns_valid(tc));
    tc->rows = 2;
    tc->n_message_index = 3;
    ck_assert(!columns_valid(tc));
    tc->n_message_index = 2;
    tc->n_state = 1;
    tc->state[0] = (TaskState)TASK_STATES;
    ck_assert(!columns_valid(tc));
    tc->state[0] = TASK_STATE__NEW;
    ck_assert(columns_valid(tc));
    tc->n_address_count = 1;
    tc->address_count[0] = 1;
    ck_assert(!columns_valid(tc)); /* there are none */
    tc->n_address_count = 0;
    ck_assert(columns_valid(tc));
    object_free(tc);
    loop_free(l);
}
END_TEST

UNIT_MAIN("manager/store/change/columns", every_field_comes_back, what_is_equal_is_written_once,
          columns_that_point_outside_are_not_valid)
