/* metrics_test.c - /metrics of a host with more containers than have series, over real sockets. */
#include "agent/swarmd/api/metrics/metrics.h"

#include "agent/swarmd/api/api.h"
#include "tests/unit/common/net/net_fixture.h"

#define CONTAINERS (METRICS_CONTAINERS_MAX + 100)
#define LAST_LINE  "# TYPE swarm_container_network_transmit_drops_total counter\n"

static struct api *api;
static struct heard clients[METRICS_SCRAPES_MAX + 1];
static size_t n_clients;
static uv_check_t turn_ends;
static size_t measured, in_this_turn, in_a_turn_max;

static void fake_info(void *arg, struct node_info *ret)
{
    (void)arg;
    *ret = (struct node_info){.state = NODE_INACTIVE, .node_id = "", .cluster_id = ""};
}

static const char *no_manager(void *arg)
{
    (void)arg;
    return NULL;
}

static bool no_session(void *arg)
{
    (void)arg;
    return false;
}

static struct container_view view_of(const char *id)
{
    return (struct container_view){.id = id,
                                   .name = id,
                                   .service_name = "",
                                   .state = CONTAINER_RUNNING,
                                   .network_mode = "host"};
}

static void fake_each(void *arg, void (*each)(void *arg, const struct container_view *v),
                      void *each_arg)
{
    (void)arg;
    for (int i = 0; i < CONTAINERS; i++) {
        char id[16];
        snprintf(id, sizeof(id), "c%d", i);
        const struct container_view v = view_of(id);
        each(each_arg, &v);
    }
}

/* c7 goes before its turn. */
static int fake_find(void *arg, const char *ref, struct container_view *ret, struct err *e)
{
    (void)arg, (void)e;
    *ret = view_of(ref);
    return strcmp(ref, "c7") == 0 ? ERR_NOT_FOUND : 0;
}

static int fake_stats(void *arg, const char *id, struct cgroup_stats *ret, struct err *e)
{
    (void)arg, (void)id, (void)e;
    *ret = (struct cgroup_stats){.memory_bytes = 500, .memory_inactive_file = 100};
    measured++;
    if (++in_this_turn > in_a_turn_max)
        in_a_turn_max = in_this_turn;
    return 0;
}

static void on_turn_end(uv_check_t *h)
{
    (void)h;
    in_this_turn = 0;
}

static void given_api(void)
{
    static const struct api_ops ops = {.node_info = fake_info,
                                       .manager_socket = no_manager,
                                       .has_session = no_session,
                                       .each_container = fake_each,
                                       .find_container = fake_find,
                                       .container_stats = fake_stats};
    net_start();
    uv_check_init(&uv, &turn_ends);
    uv_check_start(&turn_ends, on_turn_end);
    api = api_new(&(struct api_options){.loop = loop, .ops = &ops});
}

static void when_scraped(void)
{
    static const char get[] = "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n";
    struct heard *c = &clients[n_clients++];
    int fds[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    c->s = stream_from_fd(loop, fds[0], NULL, &heard_ops, c);
    api_add(api, stream_from_fd(loop, fds[1], NULL, NULL, NULL));
    stream_write(c->s, get, strlen(get));
}

static size_t who_heard(const char *text)
{
    size_t n = 0;
    for (size_t i = 0; i < n_clients; i++)
        n += strstr(buf_str(&clients[i].data), text) != NULL;
    return n;
}

static void when_closed(void)
{
    bool closed = false;
    api_close(api, net_note_true, &closed);
    run_until(closed);
}

static void done(void)
{
    for (size_t i = 0; i < n_clients; i++)
        heard_done(&clients[i]);
    uv_close((uv_handle_t *)&turn_ends, NULL);
    net_stop();
}

START_TEST(thousands_of_containers_are_measured_a_few_in_each_turn)
{
    given_api();
    when_scraped();
    run_until(who_heard(LAST_LINE) == 1);
    ck_assert_uint_eq(measured, METRICS_CONTAINERS_MAX - 1);
    ck_assert_uint_le(in_a_turn_max, 2 * METRICS_PER_TURN); /* libuv may run timers twice in one */
    ck_assert(who_heard("swarm_containers{state=\"running\"} 2100\n"));
    ck_assert(who_heard("swarm_container_memory_bytes{name=\"c1999\",service=\"\"} 400\n"));
    ck_assert(!who_heard("\"c7\"") && !who_heard("\"c2000\""));
    ck_assert(who_heard("swarm_manager_up 0\n"));
    when_closed();
    done();
}
END_TEST

START_TEST(many_who_ask_share_a_round_and_too_many_are_refused)
{
    given_api();
    while (n_clients < ARRAY_SIZE(clients))
        when_scraped();
    run_until(who_heard("HTTP/1.1 ") == n_clients);
    ck_assert_uint_eq(who_heard("HTTP/1.1 200 "), METRICS_SCRAPES_MAX);
    ck_assert_uint_eq(who_heard("HTTP/1.1 503 "), 1);
    ck_assert_uint_le(measured, 2 * METRICS_CONTAINERS_MAX);
    for (size_t i = 0; i < n_clients; i++)
        stream_close(clients[i].s);
    when_closed();
    done();
}
END_TEST

START_TEST(a_client_may_go_and_swarmd_may_stop_in_the_middle)
{
    given_api();
    when_scraped();
    when_scraped();
    run_until(measured > 0);
    stream_close(clients[0].s);
    when_closed();
    run_until(who_heard("swarmd is stopping") == 1);
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/api/metrics", thousands_of_containers_are_measured_a_few_in_each_turn,
          many_who_ask_share_a_round_and_too_many_are_refused,
          a_client_may_go_and_swarmd_may_stop_in_the_middle)
