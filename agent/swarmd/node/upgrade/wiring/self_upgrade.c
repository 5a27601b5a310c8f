/* self_upgrade.c - see self_upgrade.h. */
#include "agent/swarmd/node/upgrade/wiring/self_upgrade.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "agent/image/swarm/held.h"
#include "agent/swarmd/containers/images/peers.h"
#include "agent/swarmd/network/network.h"
#include "agent/swarmd/node/options/options.h"
#include "agent/swarmd/node/parts/agent_internal.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/linux/command.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/work.h"
#include "model/node/image_key.h"
#include "proto/message.h"

#define SCRIPT            "../lib/swarmd/upgrade-host" /* from swarmd's directory */
#define TARBALL_MARK      "../.swarm"
#define SCRIPT_TIMEOUT_MS 900000
#define LINE_BYTES_MAX    ERR_MSG_BYTES
#define RETRY_MS          2000
#define FETCH_TIMEOUT_MS  30000 /* before a failure is reported: a holder may be restarting */

#define STATE(name)  UPGRADE_NODE__STATE__##name
#define ACTION(name) UPGRADE_ORDER__ACTION__##name

struct self_upgrade {
    struct agent *agent;
    char *dir;
    UpgradeOrder *order; /* the first one of its upgrade; NULL: none yet */
    uint64_t ordered_ms;
    UpgradeNode__State state; /* what the script has last printed */
    char *text;
    uint64_t not_before_ms; /* of the next step */
    uint64_t well_since_ms; /* 0: it is not well */

    /* The step in progress: a fetch, or the script on a thread. */
    bool is_busy;
    struct peers_request *fetch;
    char *argv[7];
    int cancel_fd;
    struct buf output;
    struct err error;

    struct defer finish;
    void (*closed)(void *arg);
    void *closed_arg;
};

static struct id order_id(const UpgradeOrder *order)
{
    struct id id = {0};
    (void)id_from_bytes(order->id.data, order->id.len, &id); /* else it stays none */
    return id;
}

/* The script's lines are "WORD TEXT". */
static UpgradeNode__State parse_line(char *line, const char **ret_text)
{
    static const struct {
        const char *word;
        UpgradeNode__State state;
    } words[] = {{"waiting ", STATE(WAITING)},       {"checked ", STATE(CHECKED)},
                 {"installing ", STATE(INSTALLING)}, {"verifying ", STATE(INSTALLING)},
                 {"restoring ", STATE(INSTALLING)},  {"done ", STATE(DONE)},
                 {"manual ", STATE(MANUAL)},         {"refused ", STATE(REFUSED)},
                 {"put-back ", STATE(PUT_BACK)}};
    line[strcspn(line, "\n")] = '\0';
    *ret_text = line;
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strncmp(line, words[i].word, strlen(words[i].word)) == 0) {
            *ret_text = line + strlen(words[i].word);
            return words[i].state;
        }
    return STATE(REFUSED);
}

/* ---- steps ---- */

static void end_step(struct self_upgrade *u, UpgradeNode__State state, const char *text)
{
    if (state != u->state && state != STATE(WAITING))
        log_info("upgrade: %s %s",
                 protobuf_c_enum_descriptor_get_value(&upgrade_node__state__descriptor, (int)state)
                     ->name,
                 text);
    free(u->text);
    u->text = xstrdup(text);
    u->state = state;
    u->is_busy = false;
    u->not_before_ms = state == STATE(CHECKED) ? 0 : loop_now_ms(u->agent->loop) + RETRY_MS;
    if (u->closed != NULL)
        defer_call(&u->finish);
}

static void run_script(void *arg)
{
    struct self_upgrade *u = arg;
    const struct command c = {.argv = (const char *const *)u->argv,
                              .output_bytes_max = LINE_BYTES_MAX,
                              .timeout_ms = SCRIPT_TIMEOUT_MS,
                              .cancel_fd = u->cancel_fd};
    u->error = (struct err){0};
    (void)command_run(&c, &u->output, &u->error);
}

static void on_script_ended(void *arg)
{
    struct self_upgrade *u = arg;
    const char *text = u->error.msg;
    UpgradeNode__State state = STATE(REFUSED);
    for (size_t i = 0; u->argv[i] != NULL; i++)
        free(STEAL(u->argv[i]));
    if (u->error.code == 0)
        state = parse_line((char *)buf_str(&u->output), &text);
    if (state == STATE(CHECKED) && u->closed == NULL) { /* better to fail before any change */
        if (node_hand_over_key(u->agent->node, &u->error) < 0) {
            state = STATE(REFUSED);
            text = u->error.msg;
        }
        node_withdraw_key(u->agent->node);
    } else if (state == STATE(REFUSED) && u->state != STATE(WAITING) && u->closed == NULL) {
        node_withdraw_key(u->agent->node); /* `begin` has failed, so no successor comes for it */
    }
    end_step(u, state, text);
}

/* `files` is NULL for the verb begin. */
static void start_script(struct self_upgrade *u, const char *verb, const char *files)
{
    u->argv[0] = agent_program(SCRIPT);
    u->argv[1] = xstrdup(verb);
    u->argv[2] = xstrdup(u->dir);
    u->argv[3] = xstrdup(id_text(order_id(u->order)).s);
    u->argv[4] = xasprintf("%u", u->order->feature_level);
    u->argv[5] = files != NULL ? xstrdup(files) : NULL;
    u->is_busy = true;
    work_start(u->agent->loop, WORK_THREAD, run_script, on_script_ended, u);
}

static void on_fetched(void *arg, int rv, const struct err *e, const json_t *result)
{
    struct self_upgrade *u = arg;
    struct agent *g = u->agent;
    (void)result;
    u->fetch = NULL;
    const struct image *image =
        rv == 0 && u->closed == NULL ? image_resolve(g->images, u->order->image, NULL) : NULL;
    if (image != NULL && image->layers_len == 1) {
        char **dirs = image_layer_dirs(g->images, image);
        start_script(u, "check", dirs[0]);
        strv_free(dirs);
    } else if (image != NULL) {
        end_step(u, STATE(REFUSED), "the image with the files must have one layer");
    } else {
        CLEANUP(freep)
        char *why =
            xasprintf("it cannot get the files, and keeps trying: %s", rv < 0 ? e->msg : "");
        bool is_lasting = loop_now_ms(g->loop) - u->ordered_ms > FETCH_TIMEOUT_MS;
        end_step(u, STATE(WAITING), is_lasting ? why : "");
    }
}

static void advance(struct self_upgrade *u, const UpgradeOrder *order)
{
    struct agent *g = u->agent;
    struct err e = {0};
    if (u->is_busy || loop_now_ms(g->loop) < u->not_before_ms)
        return;
    if (u->state == STATE(WAITING)) {
        u->is_busy = true;
        if (image_resolve(g->images, u->order->image, NULL) != NULL)
            on_fetched(u, 0, &e, NULL);
        else
            u->fetch = peers_get(g->peers, &(struct peers_get_args){.reference = u->order->image},
                                 on_fetched, u);
    } else if ((u->state == STATE(CHECKED) || u->state == STATE(INSTALLING)) &&
               order->action == ACTION(INSTALL)) {
        if (node_hand_over_key(g->node, &e) < 0)
            end_step(u, STATE(REFUSED), e.msg);
        else
            start_script(u, "begin", NULL);
    }
}

/* ---- answers ---- */

static void answer(struct self_upgrade *u, const UpgradeOrder *order, UpgradeNode__State state,
                   const char *text)
{
    UpgradeReport r = UPGRADE_REPORT__INIT;
    r.id = order->id;
    r.state = state;
    CLEANUP(freep) char *mark = agent_program(TARBALL_MARK);
    r.uses_tarball = access(mark, F_OK) == 0;
    *(state == STATE(CHECKED) || state == STATE(DONE) ? &r.version : &r.message) = (char *)text;
    if ((state == STATE(CHECKED) || state == STATE(INSTALLING)) && r.message[0] == '\0' &&
        network_is_relaying(u->agent->network))
        r.message = "its restart ends the IPv6 connections that it relays to containers";
    r.well_ms = u->well_since_ms != 0 ? loop_now_ms(u->agent->loop) - u->well_since_ms : 0;
    agent_reply(u->agent, &r.base);
}

static bool is_well(const struct agent *g)
{
    struct node_info node;
    node_info(g->node, &node);
    return node.state == NODE_ACTIVE && node.error[0] == '\0' &&
           (!node.is_manager || node.control_available);
}

static void pass_verdict(const struct self_upgrade *u, const UpgradeOrder *order)
{
    CLEANUP(freep) char *path = xasprintf("%s/verdict", u->dir);
    CLEANUP(freep)
    char *line = xasprintf("%s\n", order->action == ACTION(KEEP) ? "keep" : order->reason);
    struct err e = {0};
    if (fs_write_file(AT_FDCWD, path, line, strlen(line), 0600, &e) < 0)
        log_warn("upgrade: %s -> without the leader's verdict it is rolled back on this node",
                 e.msg);
}

/* False: the script has not begun to install for this upgrade. */
static bool follow_installation(struct self_upgrade *u, const UpgradeOrder *order)
{
    struct agent *g = u->agent;
    CLEANUP(freep) char *path = xasprintf("%s/state-%s", u->dir, id_text(order_id(order)).s);
    CLEANUP(buf_done) struct buf file = {0};
    const char *text;
    if (fs_read_file(AT_FDCWD, path, LINE_BYTES_MAX, &file, NULL) < 0)
        return false;
    char *line = (char *)buf_str(&file);
    bool is_verifying = strncmp(line, "verifying ", strlen("verifying ")) == 0;
    UpgradeNode__State state = parse_line(line, &text);
    if (state == STATE(INSTALLING))
        (void)node_hand_over_key(g->node, NULL); /* renews it; the check has shown that it works */
    else
        node_withdraw_key(g->node);
    if (!is_verifying || !is_well(g))
        u->well_since_ms = 0;
    else if (u->well_since_ms == 0)
        u->well_since_ms = loop_now_ms(g->loop);
    if (is_verifying && (order->action == ACTION(KEEP) || order->action == ACTION(PUT_BACK)))
        pass_verdict(u, order);
    answer(u, order, state, text);
    return true;
}

static const char *why_by_hand(const struct agent *g)
{
    CLEANUP(freep) char *script = agent_program(SCRIPT);
    if (g->options->no_remote_upgrade)
        return "remote-upgrade is off in its daemon.json: upgrade it by hand";
    if (access(script, X_OK) < 0)
        return "it was installed from neither the package nor the tarball: upgrade it by hand";
    return NULL;
}

void self_upgrade_on_order(void *arg, const UpgradeOrder *order)
{
    struct self_upgrade *u = ((struct agent *)arg)->self_upgrade;
    if (u == NULL || id_is_none(order_id(order)) || !image_is_whole_id(order->image) ||
        follow_installation(u, order))
        return;
    image_make_copy(u->agent->images, order->image); /* on the node that it was sent to */
    const char *by_hand = why_by_hand(u->agent);
    bool is_known = u->order != NULL && id_equal(order_id(u->order), order_id(order)) &&
                    u->order->feature_level == order->feature_level;
    u->well_since_ms = 0;
    if (by_hand != NULL || (!is_known && u->is_busy)) {
        answer(u, order, by_hand != NULL ? STATE(MANUAL) : STATE(WAITING),
               by_hand != NULL ? by_hand : "");
        return;
    }
    if (!is_known) {
        message_freep(&u->order);
        u->order = message_copy(&order->base);
        u->ordered_ms = loop_now_ms(u->agent->loop);
        u->not_before_ms = 0;
        u->state = STATE(WAITING);
        u->text[0] = '\0';
    }
    advance(u, order);
    answer(u, order, u->state, u->text);
}

/* ---- its life ---- */

static void on_finish(struct defer *d)
{
    CLEANUP(freep) struct self_upgrade *u = CONTAINER_OF(d, struct self_upgrade, finish);
    closep(&u->cancel_fd);
    message_freep(&u->order);
    buf_done(&u->output);
    free(u->text);
    free(u->dir);
    u->closed(u->closed_arg);
}

struct self_upgrade *self_upgrade_new(struct agent *g)
{
    struct self_upgrade *u = xmalloc(sizeof(*u));
    *u = (struct self_upgrade){.agent = g,
                               .dir = xasprintf("%s/upgrade.v1", g->options->data_root),
                               .text = xstrdup(""),
                               .cancel_fd = eventfd(0, EFD_CLOEXEC)};
    defer_init(&u->finish, g->loop, on_finish);
    return u;
}

void self_upgrade_close(struct self_upgrade *u, void (*closed)(void *arg), void *arg)
{
    u->closed = closed;
    u->closed_arg = arg;
    (void)eventfd_write(u->cancel_fd, 1); /* without it, the script is waited for */
    if (u->fetch != NULL)
        peers_cancel(u->fetch);
    if (!u->is_busy)
        defer_call(&u->finish);
}
