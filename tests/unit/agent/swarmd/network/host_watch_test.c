/* host_watch_test.c - tests agent/swarmd/network/host_watch.c with what people type. Needs root. */
#include "tests/unit/agent/swarmd/network/lab.h"

#include "agent/swarmd/network/host_watch.h"
#include "agent/swarmd/network/nftables/nft.h"
#include "common/buf.h"
#include "tests/lib/idle_clock.h"
#include "tests/lib/shell.h"
#include "tests/lib/unit.h"

static struct buf heard;
static size_t n_looks;

static bool concerns(void *arg, enum host_part part, const char *name)
{
    static const char *const parts[] = {"up", "down", "table", "uplink"};
    (void)arg;
    if (heard.len == 0 || strstr(buf_str(&heard), name) == NULL || part == HOST_UPLINK)
        buf_addf(&heard, "%s %s; ", parts[part], name);
    return true;
}

static void look(void *arg)
{
    (void)arg;
    n_looks++;
}

static const struct host_watch_ops ops = {.concerns = concerns, .look = look};

struct scene {
    uv_loop_t uv;
    struct loop *loop;
    struct host_watch *watch;
};

static void given(struct scene *s)
{
    struct err e = {0};
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    shell("ip link set lo up; ip link add eth0 type veth peer name eth1; ip address add "
          "10.99.0.1/24 dev eth0; "
          "ip link set eth0 up");
    ck_assert_int_eq(uv_loop_init(&s->uv), 0);
    s->loop = loop_uv_new(&s->uv);
    idle_clock_start(s->loop);
    ck_assert_msg(host_watch_new(&s->watch, s->loop, &ops, NULL, &e) == 0, "%s", e.msg);
    n_looks = 0;
}

static void then_heard(const char *expected)
{
    idle_clock_pass(10);
    ck_assert_str_eq(heard.len == 0 ? "" : buf_str(&heard), expected);
    buf_done(&heard);
}

static void end(struct scene *s)
{
    host_watch_close(s->watch);
    idle_clock_stop();
    loop_free(s->loop);
    ck_assert_int_eq(uv_loop_close(&s->uv), 0);
}

START_TEST(what_others_do_is_heard)
{
    struct scene s;
    given(&s);
    shell("nft add table bridge theirs");
    then_heard("table theirs; ");
    shell("nft flush ruleset");
    then_heard("table theirs; ");
    shell("ip route add 10.7.0.0/16 dev eth0; ip -6 route add fd77::/64 dev eth0"); /* no default */
    then_heard("");
    shell("ip route add default via 10.99.0.2");
    then_heard("uplink ; ");
    shell("ip route del default");
    then_heard("uplink ; ");
    shell("ip address add 10.98.0.1/24 dev eth0");
    then_heard("up eth0; ");
    shell("ip link add x type veth peer name y; ip link del x");
    then_heard("down y; down x; ");
    end(&s);
}
END_TEST

START_TEST(what_we_do_to_nftables_is_not)
{
    struct scene s;
    struct nft *ours = NULL;
    given(&s);
    ck_assert_int_eq(nft_open(&ours, NULL), 0);
    struct nft_tx *tx = nft_tx_begin(ours);
    nft_tx_chain(tx, "c", NULL);
    ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    then_heard("");
    shell("nft delete table inet swarm");
    then_heard("table swarm; ");
    nft_free(ours);
    end(&s);
}
END_TEST

START_TEST(who_changes_rules_in_a_loop_makes_nobody_spin)
{
    static const uint64_t pauses_ms[] = {20, 40, 80, 160, 320, 640, 1000};
    struct scene s;
    given(&s);
    for (size_t i = 0; i < ARRAY_SIZE(pauses_ms); i++) {
        for (int change = 0; change < 4; change++) {
            ck_assert_uint_eq(n_looks, i);
            shell("nft 'flush ruleset; add table inet theirs'");
            idle_clock_pass(pauses_ms[i] / 4);
        }
        ck_assert_uint_eq(n_looks, i + 1);
    }
    end(&s);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/host_watch", what_others_do_is_heard, what_we_do_to_nftables_is_not,
          who_changes_rules_in_a_loop_makes_nobody_spin)
