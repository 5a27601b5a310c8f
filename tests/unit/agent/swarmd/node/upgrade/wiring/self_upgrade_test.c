/* self_upgrade_test.c - a node's answers to the leader's orders. A script that runs the file
 * `answer` stands for deploy/upgrade-host; the rest of swarmd is replaced. */
#include "agent/swarmd/node/upgrade/wiring/self_upgrade.h"

#include "agent/image/swarm/held.h"
#include "agent/swarmd/containers/images/peers.h"
#include "agent/swarmd/network/network.h"
#include "agent/swarmd/node/options/options.h"
#include "agent/swarmd/node/parts/agent_internal.h"
#include "common/json.h"
#include "common/loop.h"
#include "common/work.h"
#include "proto/message.h"
#include "tests/lib/scratch.h"
#include "tests/lib/unit.h"

#define STATE(name)  UPGRADE_NODE__STATE__##name
#define ACTION(name) UPGRADE_ORDER__ACTION__##name

static struct id upgrade = {{1}};
static struct options options;
static struct agent agent = {.options = &options};
static UpgradeReport *report;
static bool is_key_handed_over, is_relaying, has_session = true;

void agent_reply(struct agent *g, const ProtobufCMessage *reply)
{
    (void)g;
    report = message_copy(reply);
}

char *agent_program(const char *name)
{
    (void)name;
    return xasprintf("%s/script", options.data_root);
}

bool network_is_relaying(const struct network *n)
{
    (void)n;
    return is_relaying;
}

int node_hand_over_key(struct node *n, struct err *e)
{
    (void)n, (void)e;
    is_key_handed_over = true;
    return 0;
}

void node_withdraw_key(struct node *n)
{
    (void)n;
    is_key_handed_over = false;
}

void node_info(const struct node *n, struct node_info *ret)
{
    (void)n;
    *ret = (struct node_info){.state = has_session ? NODE_ACTIVE : NODE_PENDING, .error = ""};
}

const struct image *image_resolve(struct image_store *s, const char *reference, struct err *e)
{
    static const struct image image = {.layers_len = 1};
    (void)s, (void)reference, (void)e;
    return &image;
}

char **image_layer_dirs(const struct image_store *s, const struct image *image)
{
    char *dirs[] = {xstrdup("layer"), NULL};
    (void)s, (void)image;
    return xmemdup(dirs, sizeof(dirs));
}

void image_make_copy(struct image_store *s, const char *id)
{
    (void)s, (void)id;
}

struct peers_request *peers_get(struct peers *p, const struct peers_get_args *args,
                                image_result_cb done, void *arg)
{
    (void)p, (void)args, (void)done, (void)arg;
    abort(); /* the image is here */
}

void peers_cancel(struct peers_request *r)
{
    (void)r;
}

/* At once, so that the answer to an order has the script's result. */
void work_start(struct loop *l, enum work_lane lane, void (*run)(void *arg),
                void (*done)(void *arg), void *arg)
{
    (void)l, (void)lane;
    run(arg);
    done(arg);
}

static char *given_node(void)
{
    char *dir = scratch_new("mkdir upgrade.v1 && printf '#!/bin/sh\\ncd %s; echo $1 >>verbs; . "
                            "./answer' $PWD >script && chmod +x script");
    options.data_root = dir;
    agent.loop = loop_manual_new(1, 0);
    agent.self_upgrade = self_upgrade_new(&agent);
    return dir;
}

static void given_installation(const char *line)
{
    CLEANUP(freep)
    char *command = xasprintf("echo %s >upgrade.v1/state-%s", line, id_text(upgrade).s);
    shell(command);
}

/* The order comes 5 s after the last one. */
static void then_answer(UpgradeOrder__Action action, UpgradeNode__State state)
{
    UpgradeOrder order = UPGRADE_ORDER__INIT;
    order.id = (ProtobufCBinaryData){ID_BYTES, upgrade.b};
    order.image = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
    order.action = action;
    order.reason = "a task failed";
    upgrade_report__free_unpacked(STEAL(report), NULL);
    loop_manual_advance(agent.loop, 5000);
    self_upgrade_on_order(&agent, &order);
    ck_assert_ptr_nonnull(report);
    ck_assert_int_eq(report->state, state);
}

START_TEST(a_node_installs_only_what_it_has_checked_and_only_when_told)
{
    CLEANUP(scratch_freep) char *dir = given_node();
    shell("echo echo checked 9.0 >answer");
    then_answer(ACTION(INSTALL), STATE(CHECKED));
    then_answer(ACTION(CHECK), STATE(CHECKED));
    ck_assert_str_eq(report->version, "9.0");
    ck_assert(!is_key_handed_over);
    shell("echo echo installing now >answer");
    then_answer(ACTION(INSTALL), STATE(INSTALLING));
    ck_assert(is_key_handed_over);
    shell("test \"$(xargs <verbs)\" = 'check begin'");
}
END_TEST

START_TEST(a_node_says_that_its_restart_ends_relayed_connections)
{
    CLEANUP(scratch_freep) char *dir = given_node();
    shell("echo echo checked 9.0 >answer");
    then_answer(ACTION(CHECK), STATE(CHECKED));
    ck_assert_str_eq(report->message, "");
    is_relaying = true;
    then_answer(ACTION(CHECK), STATE(CHECKED));
    ck_assert_str_eq(report->version, "9.0");
    ck_assert_ptr_nonnull(strstr(report->message, "ends the IPv6 connections"));
    given_installation("'installing '");
    then_answer(ACTION(INSTALL), STATE(INSTALLING));
    ck_assert_ptr_nonnull(strstr(report->message, "ends the IPv6 connections"));
    given_installation("done 9.0");
    then_answer(ACTION(KEEP), STATE(DONE));
    ck_assert_str_eq(report->message, "");
}
END_TEST

START_TEST(a_script_that_fails_has_refused_whatever_it_printed)
{
    CLEANUP(scratch_freep) char *dir = given_node();
    shell("echo 'echo checked 9.0; echo no space >&2; exit 1' >answer");
    then_answer(ACTION(CHECK), STATE(REFUSED));
    ck_assert_ptr_nonnull(strstr(report->message, "no space"));
    then_answer(ACTION(INSTALL), STATE(REFUSED));
    shell("test \"$(xargs <verbs)\" = check");
}
END_TEST

START_TEST(with_remote_upgrades_off_no_script_runs)
{
    CLEANUP(scratch_freep) char *dir = given_node();
    options.no_remote_upgrade = true;
    then_answer(ACTION(INSTALL), STATE(MANUAL));
    shell("test ! -e verbs");
}
END_TEST

START_TEST(the_new_daemon_counts_how_long_it_is_well_and_passes_the_verdict_on)
{
    CLEANUP(scratch_freep) char *dir = given_node();
    given_installation("verifying 9.0");
    then_answer(ACTION(INSTALL), STATE(INSTALLING));
    then_answer(ACTION(INSTALL), STATE(INSTALLING));
    ck_assert_uint_eq(report->well_ms, 5000);
    has_session = false;
    then_answer(ACTION(INSTALL), STATE(INSTALLING));
    ck_assert_uint_eq(report->well_ms, 0);
    shell("test ! -e upgrade.v1/verdict");
    then_answer(ACTION(PUT_BACK), STATE(INSTALLING));
    shell("grep -qx 'a task failed' upgrade.v1/verdict");
    then_answer(ACTION(KEEP), STATE(INSTALLING));
    shell("grep -qx keep upgrade.v1/verdict");
    given_installation("done 9.0");
    then_answer(ACTION(KEEP), STATE(DONE));
    ck_assert(!is_key_handed_over);
}
END_TEST

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

START_TEST(the_old_daemon_ends_cleanly_while_its_successor_is_installed)
{
    CLEANUP(scratch_freep) char *dir = given_node();
    bool is_closed = false;
    shell("echo echo checked 9.0 >answer");
    then_answer(ACTION(CHECK), STATE(CHECKED));
    shell("echo \"echo 'installing '\" >answer"); /* no text follows the word */
    then_answer(ACTION(INSTALL), STATE(INSTALLING));
    self_upgrade_close(agent.self_upgrade, on_closed, &is_closed);
    loop_manual_advance(agent.loop, 1);
    ck_assert(is_closed);
}
END_TEST

UNIT_MAIN("agent/swarmd/node/upgrade/wiring/self_upgrade",
          a_node_installs_only_what_it_has_checked_and_only_when_told,
          a_node_says_that_its_restart_ends_relayed_connections,
          a_script_that_fails_has_refused_whatever_it_printed,
          with_remote_upgrades_off_no_script_runs,
          the_new_daemon_counts_how_long_it_is_well_and_passes_the_verdict_on,
          the_old_daemon_ends_cleanly_while_its_successor_is_installed)
