/* read_budget_test.c - tests common/net/read_budget.c, with real streams. */
#include "common/net/read_budget.h"

#include "tests/unit/common/net/net_fixture.h"

#define STREAMS (2 * READ_BUDGET_PER_TURN + 20)

static struct read_budget budget;
static struct heard readers[STREAMS];
static int writers[STREAMS];

static void given_streams(void)
{
    net_start();
    read_budget_init(&budget, loop);
    for (size_t i = 0; i < STREAMS; i++) {
        int fds[2];
        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
        writers[i] = fds[1];
        readers[i].s = stream_from_fd(loop, fds[0], NULL, &heard_ops, &readers[i]);
        stream_set_read_budget(readers[i].s, &budget);
    }
    run_until(readers[STREAMS - 1].n_opens == 1);
}

static void all_send(size_t bytes)
{
    CLEANUP(freep) uint8_t *p = xcalloc(bytes, 1);
    for (size_t i = 0; i < STREAMS; i++)
        ck_assert_int_eq(write(writers[i], p, bytes), (ssize_t)bytes);
}

static size_t n_served(void)
{
    size_t n = 0;
    for (size_t i = 0; i < STREAMS; i++)
        n += readers[i].data.len > 0 || readers[i].n_eofs > 0;
    return n;
}

/* Turns the loop until all are served; returns how many were in the busiest turn. */
static size_t most_in_one_turn(void (*before_turn)(void))
{
    size_t most = 0;
    for (size_t turns = 0; n_served() < STREAMS; turns++) {
        size_t before = n_served();
        ck_assert_uint_lt(turns, 100);
        if (before_turn != NULL)
            before_turn();
        uv_run(&uv, UV_RUN_NOWAIT);
        most = n_served() - before > most ? n_served() - before : most;
    }
    return most;
}

static void done(void)
{
    for (size_t i = 0; i < STREAMS; i++) {
        heard_done(&readers[i]);
        close(writers[i]);
    }
    read_budget_done(&budget);
    net_stop();
}

START_TEST(peers_that_all_speak_at_once_are_read_over_several_turns)
{
    given_streams();
    all_send(1);
    ck_assert_uint_eq(most_in_one_turn(NULL), READ_BUDGET_PER_TURN);
    done();
}
END_TEST

START_TEST(long_messages_count_for_more)
{
    given_streams();
    all_send((size_t)7 * READ_BUDGET_UNIT_BYTES);
    ck_assert_uint_eq(most_in_one_turn(NULL), READ_BUDGET_PER_TURN / 8);
    done();
}
END_TEST

START_TEST(peers_that_all_close_at_once_are_noticed_over_several_turns)
{
    given_streams();
    for (size_t i = 0; i < STREAMS; i++)
        ck_assert_int_eq(shutdown(writers[i], SHUT_WR), 0);
    ck_assert_uint_eq(most_in_one_turn(NULL), READ_BUDGET_PER_TURN);
    done();
}
END_TEST

static void all_send_a_byte(void)
{
    all_send(1);
}

START_TEST(peers_that_never_pause_starve_nobody)
{
    given_streams();
    ck_assert_uint_le(most_in_one_turn(all_send_a_byte), READ_BUDGET_PER_TURN);
    done();
}
END_TEST

START_TEST(a_parked_stream_can_be_closed)
{
    given_streams();
    all_send(1);
    uv_run(&uv, UV_RUN_NOWAIT);
    ck_assert_uint_lt(n_served(), STREAMS);
    for (size_t i = 0; i < STREAMS; i++)
        stream_close(readers[i].s);
    done();
}
END_TEST

UNIT_MAIN("common/read_budget", peers_that_all_speak_at_once_are_read_over_several_turns,
          long_messages_count_for_more, peers_that_all_close_at_once_are_noticed_over_several_turns,
          peers_that_never_pause_starve_nobody, a_parked_stream_can_be_closed)
