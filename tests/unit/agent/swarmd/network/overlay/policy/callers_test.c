/* callers_test.c - tests policy/callers.c on a large network; protection_test.c has the rest. */
#include "agent/swarmd/network/overlay/policy/callers.h"

#include "common/mem.h"
#include "proto/message.h"
#include "tests/unit/agent/swarmd/network/overlay/leader.h"

#define SERVICES 10000
#define STACKS   100

static struct leader leader;

/* Service i is in the stack i % STACKS, and has one task. */
static struct table *large_table(void)
{
    struct table *t = table_new(id_of(1000));
    leader_init(&leader);
    leader.subnet.address = 0x0a000000;
    leader.subnet.prefix = 16;
    t->head.network = message_copy(&leader.network.base);
    for (unsigned i = 1; i <= SERVICES; i++) {
        CLEANUP(freep) char *stack = xasprintf("stack%u", i % STACKS);
        CLEANUP(freep) char *name = xasprintf("%s_service%u", stack, i);
        ServiceRow *service = leader_service(&leader, 1, name, 0);
        TaskRow *task = leader_task(&leader, 2, i, THERE, i + 1);
        service->stack = stack;
        leader.rows[1].id = leader_id(i);
        leader.rows[2].id = leader_id(SERVICES + i);
        rows_set_service(&t->rows, service);
        rows_set_task(&t->rows, task);
    }
    return t;
}

START_TEST(a_task_holds_only_the_addresses_of_its_callers)
{
    struct table *t = large_table();
    CLEANUP(network_policy_freep) struct network_policy *p = network_policy_new("stack1");
    struct policy_update u = {0};
    size_t of_stack = 0;
    ck_assert_int_eq(network_policy_add(p, "swarm.network.80.allow_from", "stack:stack7", NULL), 0);
    ck_assert_int_eq(network_policy_add(p, "swarm.network.81.allow_from", "service101", NULL), 0);
    ck_assert_int_eq(network_policy_add(p, "swarm.network.82.allow_from", "any", NULL), 0);

    callers_add_all(&u, p, t);

    for (size_t i = 0; i < u.n_callers; i++)
        of_stack += u.callers[i].rules == 1;
    ck_assert_uint_eq(of_stack, SERVICES / STACKS);
    ck_assert_uint_eq(u.n_callers, of_stack + 1);
    free(u.callers);
    table_free(t);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/policy/callers",
          a_task_holds_only_the_addresses_of_its_callers)
