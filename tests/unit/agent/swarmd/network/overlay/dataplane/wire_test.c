/* wire_test.c - what a change of a network's table asks of the kernel. */
#include "agent/swarmd/network/overlay/dataplane/wire.h"

#include "tests/lib/unit.h"

/* How many addresses lose their connections when this task has the address 5, on another host. */
static size_t passed_to(struct wire *w, uint8_t task)
{
    Subnet subnet = SUBNET__INIT, *subnets[] = {&subnet};
    subnet.address = 0x0a000100;
    subnet.prefix = 24;
    Network network = NETWORK__INIT;
    network.subnets = subnets;
    network.n_subnets = 1;
    struct fabric_task t = {
        .address = 5, .exists = true, .host = ip_from_v4(0xc0000202), .task = {.b = {task}}};
    struct wire_news news;
    wire_take(w, &(struct fabric_change){.network = &network, .tasks = &t, .n_tasks = 1}, &news);
    size_t n = news.n_passed;
    ck_assert_uint_eq(news.n_gone, 0);
    wire_news_done(&news);
    return n;
}

START_TEST(connections_end_when_an_address_passes_to_the_next_task)
{
    struct wire *w = wire_new((struct id){.b = {1}});
    ck_assert_uint_eq(passed_to(w, 1), 0);
    ck_assert_uint_eq(passed_to(w, 1), 0);
    ck_assert_uint_eq(passed_to(w, 2), 1);
    wire_free(w);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/dataplane/wire",
          connections_end_when_an_address_passes_to_the_next_task)
