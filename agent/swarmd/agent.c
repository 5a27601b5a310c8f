/* agent.c - see agent.h. */
#include "agent/swarmd/agent.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/image/image.h"
#include "agent/image/swarm/inventory.h"
#include "agent/image/swarm/keeper.h"
#include "agent/swarm-build/in-swarmd/builder.h"
#include "agent/swarmd/api_sockets.h"
#include "agent/swarmd/containers/executor/log_server.h"
#include "agent/swarmd/containers/executor/task_executor.h"
#include "agent/swarmd/containers/images/peers.h"
#include "agent/swarmd/containers/lifecycle/runner.h"
#include "agent/swarmd/containers/lifecycle/runner_parts.h"
#include "agent/swarmd/containers/lifecycle/spec/launch.h"
#include "agent/swarmd/containers/plugins/managed.h"
#include "agent/swarmd/containers/plugins/wiring/plugin_watch.h"
#include "agent/swarmd/containers/runtime/runtime.h"
#include "agent/swarmd/containers/secrets/secrets.h"
#include "agent/swarmd/containers/standalone/standalones.h"
#include "agent/swarmd/containers/tasks/reporter.h"
#include "agent/swarmd/containers/tasks/tasks.h"
#include "agent/swarmd/containers/trust/trust.h"
#include "agent/swarmd/host_description.h"
#include "agent/swarmd/lsm_watch.h"
#include "agent/swarmd/network/firewall/firewall.h"
#include "agent/swarmd/network/neighbour_limits.h"
#include "agent/swarmd/network/netlink/wireguard.h"
#include "agent/swarmd/network/network.h"
#include "agent/swarmd/network/overlay/ingress/ingress_table.h"
#include "agent/swarmd/network/overlay/liveness/liveness_key.h"
#include "agent/swarmd/network/overlay/overlay.h"
#include "agent/swarmd/network/ports/listeners.h"
#include "agent/swarmd/network/resolver/resolver.h"
#include "agent/swarmd/network/resolver/wiring/fallback.h"
#include "agent/swarmd/network/route_report.h"
#include "agent/swarmd/network/routes/proxy.h"
#include "agent/swarmd/node/health/wiring/host_check.h"
#include "agent/swarmd/node/host/netns_lock.h"
#include "agent/swarmd/node/host/roots.h"
#include "agent/swarmd/node/host/wiring/disk_collector.h"
#include "agent/swarmd/node/migrations/migrations.h"
#include "agent/swarmd/node/options/options.h"
#include "agent/swarmd/node/parts/agent_internal.h"
#include "agent/swarmd/node/selftest/scratch.h"
#include "agent/swarmd/node/selftest/selftest.h"
#include "agent/swarmd/node/upgrade/wiring/self_upgrade.h"
#include "agent/swarmd/shutdown.h"
#include "agent/swarmd/storage/leases/leases.h"
#include "agent/swarmd/storage/volumes/transfer/transfers.h"
#include "agent/swarmd/storage/volumes/volume.h"
#include "common/disk/ballast.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"

#define CERTS_DIR        "/etc/swarm/certs.d"
#define DOCKER_CERTS_DIR "/etc/docker/certs.d"

/* ---- directories and their lock ---- */

static char *below(const char *dir, const char *name)
{
    return xasprintf("%s/%s", dir, name);
}

static int make_dirs(const struct options *o, struct err *e)
{
    CLEANUP(freep) char *agent = below(o->data_root, "agent");
    CLEANUP(freep) char *network = below(o->data_root, "network");
    /* The roots may be passed through: the manager's user has directories of its own below. */
    if (fs_mkdirs(o->data_root, 0711, e) < 0 || fs_mkdirs(o->exec_root, 0711, e) < 0 ||
        fs_mkdirs(agent, 0700, e) < 0 || fs_mkdirs(network, 0700, e) < 0)
        return e->code;
    return 0;
}

/* Two swarmd on one data root would take each other's containers for lost. */
static int take_lock(struct agent *g, struct err *e)
{
    CLEANUP(freep) char *path = below(g->options->data_root, "swarmd.lock");
    struct buf pid = {0};
    g->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (g->lock_fd < 0)
        return err_errno(e, errno, "open %s", path);
    if (flock(g->lock_fd, LOCK_EX | LOCK_NB) < 0) {
        (void)fs_read_fd(g->lock_fd, 32, &pid, NULL); /* only to say who */
        err_set(e, ERR_EXISTS, "%s is in use by another swarmd (pid %s)", g->options->data_root,
                buf_str(&pid));
        buf_done(&pid);
        return e->code;
    }
    buf_addf(&pid, "%d", (int)getpid());
    struct err why = {0};
    if (ftruncate(g->lock_fd, 0) < 0 || fs_write_all(g->lock_fd, pid.data, pid.len, &why) < 0)
        log_warn("%s: cannot write the pid (is the disk full?) -> the lock is held anyway", path);
    buf_done(&pid);
    return 0;
}

/* ---- opening ---- */

static int open_runtime(struct agent *g, struct err *e)
{
    const struct options *o = g->options;
    CLEANUP(freep) char *shim = agent_program("swarm-shim");
    const struct lsm_watch_options lsm = {.wants_selinux = o->selinux_enabled,
                                          .keeps_profile = strcmp(o->exec_root, SCRATCH_RUN) == 0,
                                          .host = &g->lsm,
                                          .modules = &g->security,
                                          .description = &g->description,
                                          .changed = agent_on_description,
                                          .arg = g};
    g->lsm_watch = lsm_watch_new(g->loop, &lsm);
    struct runtime_options opt = {.data_root = o->data_root,
                                  .exec_root = o->exec_root,
                                  .cgroup_parent = o->cgroup_parent,
                                  .shim_path = shim,
                                  .cdi_dirs = o->cdi_spec_dirs,
                                  .lsm = &g->lsm,
                                  .userns = launch_userns_mode(o->userns_mode)};
    return runtime_new(&g->runtime, g->loop, &opt, e);
}

static int open_network(struct agent *g, struct err *e)
{
    CLEANUP(freep) char *dir = below(g->options->data_root, "network");
    CLEANUP(freep) char *subnet = options_subnet(g->options);
    struct network_options opt = {.state_dir = dir,
                                  .bridge = g->options->bridge,
                                  .subnet = subnet,
                                  .no_icc = g->options->no_icc,
                                  .mtu = g->options->mtu};
    struct err why = {0};
    (void)ip_parse(g->options->ip, &opt.host_ip); /* checked with the options; "" is none */
    if (neighbour_limits_raise("/proc/sys", &why) < 0)
        log_warn("network: %s -> with many tasks the neighbour table may overflow", why.msg);
    return network_open(&g->network, g->loop, &opt, e);
}

static int open_overlay(struct agent *g, struct err *e)
{
    CLEANUP(freep) char *dir = below(g->options->data_root, "network/overlay");
    struct overlay_options opt = {.state_dir = dir, .bridge = g->options->bridge};
    g->description.liveness_key = liveness_key_load(g->loop, dir);
    return overlay_open(&g->overlay, g->loop, &opt, &agent_overlay_ops, g, e);
}

static int open_images(struct agent *g, struct err *e)
{
    const struct options *o = g->options;
    CLEANUP(freep) char *swarm_image = agent_program("swarm-image");
    const char *offline = getenv("DOCKER_SERVICE_PREFER_OFFLINE_IMAGE"); /* as dockerd reads it */
    CLEANUP(json_decrefp) json_t *limits = agent_image_limits(o);
    struct image_store_options opt = {
        .data_root = o->data_root,
        .swarm_image_path = swarm_image,
        .insecure_registries = o->insecure_registries,
        .registry_mirrors = o->registry_mirrors,
        .certs_dir = CERTS_DIR,
        .docker_certs_dir = DOCKER_CERTS_DIR,
        .proxies = {.http = o->http_proxy, .https = o->https_proxy, .no_proxy = o->no_proxy},
        .limits = limits,
        .prefers_offline = offline != NULL && strcmp(offline, "1") == 0,
        .in_use = runner_image_in_use,
        .in_use_arg = g->runner};
    const struct managed_options plugins = {.runtime = g->runtime,
                                            .images = opt,
                                            .exec_root = o->exec_root,
                                            .api_hosts = o->hosts,
                                            .changed = agent_on_plugins,
                                            .arg = g};
    if (image_store_open(&g->images, g->loop, &opt, e) < 0 ||
        managed_open(&g->plugins, g->loop, &plugins, e) < 0)
        return e->code;
    agent_on_plugins(g);
    return 0;
}

static int64_t kernel_limit(const char *path)
{
    CLEANUP(buf_done) struct buf text = {0};
    (void)fs_read_file(AT_FDCWD, path, 64, &text, NULL); /* else 0, which is no limit */
    return strtoll(buf_str(&text), NULL, 10);
}

/* A default that the kernel cannot keep would fail every container; a service's own limit does. */
static struct limits possible_limits(const struct agent *g)
{
    struct limits l = g->options->limits;
    l.init = g->options->init;
    /* A container that leaks threads or zombies must leave some to its neighbours and to sshd. */
    if (g->options->pids_limit == NULL && runtime_can_limit_pids(g->runtime)) {
        int64_t pids = kernel_limit("/proc/sys/kernel/pid_max");
        int64_t threads = kernel_limit("/proc/sys/kernel/threads-max");
        l.pids = (pids < threads ? pids : threads) / 4 * 3;
    }
    if (l.pids > 0 && !runtime_can_limit_pids(g->runtime)) {
        log_warn("this host has no pids controller -> --default-pids-limit has no effect");
        l.pids = 0;
    }
    return l;
}

static struct container_defaults container_defaults_of(const struct agent *g)
{
    const struct options *o = g->options;
    return (struct container_defaults){.ulimits = o->ulimits,
                                       .n_ulimits = o->n_ulimits,
                                       .shm_bytes = o->shm_bytes,
                                       .nvidia = g->host.defaults_to_nvidia,
                                       .userns_fallback_host = o->userns_fallback_host,
                                       .no_new_privileges = o->no_new_privileges};
}

static void on_grace_kill(void *arg, struct id task)
{
    agent_report_act(arg, NODE_ACT__KIND__GRACE_KILL, task,
                     "it did not stop within its grace period");
}

static int open_parts(struct agent *g, struct err *e)
{
    const struct options *o = g->options;
    CLEANUP(freep) char *volumes = below(o->data_root, "volumes");
    CLEANUP(freep) char *tasks = below(o->data_root, "agent/tasks");
    CLEANUP(freep) char *agent = below(o->data_root, "agent");
    CLEANUP(freep) char *audit = below(o->data_root, "audit");
    fs_sweep_unfinished(agent); /* keys may lie there; once the parts run, they write there */
    if (open_runtime(g, e) < 0)
        return err_wrap(e, "runtime");
    if (open_network(g, e) < 0)
        return err_wrap(e, "network");
    if (open_overlay(g, e) < 0)
        return err_wrap(e, "overlay networks");
    if (agent_open_firewall(g, e) < 0)
        return err_wrap(e, "firewall");
    g->description.esp_life = overlay_esp_life(g->overlay);
    g->description.has_wireguard = wireguard_is_supported();
    g->description.tunnels_networks = true;
    g->description.fills_variables = true;
    agent_probe_network_policy(g);
    g->description.balances_sticky = ingress_table_can_hash();
    g->listeners = listeners_new(g->loop, o->cgroup_parent, agent_on_listeners, g);
    g->resolver = resolver_new(g->loop, &agent_resolver_ops, g);
    if (volumes_open(&g->volumes, volumes, e) < 0)
        return err_wrap(e, "volumes");
    volumes_read_expected(g->volumes, o->data_root);
    g->secrets = secrets_new();
    CLEANUP(freep) char *swarm_probe = agent_program("swarm-probe");
    g->runner = runner_new(g->loop,
                           &(struct runner_options){.runtime = g->runtime,
                                                    .network = g->network,
                                                    .overlay = g->overlay,
                                                    .resolver = g->resolver,
                                                    .volumes = g->volumes,
                                                    .data_root = o->data_root,
                                                    .api_hosts = o->hosts,
                                                    .bridge = o->bridge,
                                                    .resources = &o->generic,
                                                    .swarm_probe_path = swarm_probe,
                                                    .make_room = agent_make_room,
                                                    .make_room_arg = g,
                                                    .defaults = container_defaults_of(g),
                                                    .dns = {g->options->dns, g->options->dns_search,
                                                            g->options->dns_options},
                                                    .host_gateway = g->options->host_gateway_ip,
                                                    .limits = possible_limits(g)});
    if (open_images(g, e) < 0)
        return err_wrap(e, "images");
    runner_set_images(g->runner, g->images);
    agent_open_peers(g);
    agent_open_trust(g);
    g->standalones = standalones_new(g->runner, agent_call_for_container, g);
    standalones_set_address_pools(g->standalones, o->address_pools);
    struct executor *executor =
        task_executor_new(g->runner, g->secrets, standalones_attachments(g->standalones));
    g->reporter = reporter_new(g->loop);
    if (tasks_new(&g->tasks, g->loop, executor, g->reporter, tasks, e) < 0)
        return err_wrap(e, "tasks");
    tasks_set_ops(g->tasks, &agent_tasks_ops, g);
    g->log_server = log_server_new(g->loop, g->runner, agent_send_logs, g);
    g->session = session_new(g->loop, agent, &agent_session_ops, g);
    g->host_check = host_check_new(g);
    g->host.bridge_gateway = network_gateway(g->network);
    g->host.bridge_has_icc = !g->options->no_icc;
    g->host.bridge_name = g->options->bridge;
    g->host.bridge_mtu = network_bridge_mtu(g->network);
    g->host.bridge_prefix = network_prefix(g->network);
    agent_open_builder(g);
    g->api = api_new(&(struct api_options){.loop = g->loop,
                                           .ops = &agent_api_ops,
                                           .ops_arg = g,
                                           .images = g->images,
                                           .volumes = g->volumes,
                                           .runner = g->runner,
                                           .standalones = g->standalones,
                                           .builder = g->builder,
                                           .plugins = g->plugins,
                                           .audit_dir = audit,
                                           .host = g->host});
    runner_on_event(g->runner, agent_on_container_event, g);
    g->runner->on_grace_kill = on_grace_kill;
    g->runner->on_cleanup = agent_report_cleanup;
    runner_on_other_event(g->runner, agent_on_other_event, g);
    return 0;
}

static void on_adopted(void *arg, int rv, const struct err *e);

int agent_open(struct agent **ret, struct loop *loop, const struct options *o,
               void (*failed)(void *arg, const struct err *e), void *arg, struct err *e)
{
    struct agent *g = *ret = xcalloc(1, sizeof(*g));
    g->loop = loop;
    g->options = o;
    g->lock_fd = -1;
    g->failed = failed;
    g->failed_arg = arg;
    startup_trim_init(&g->trim, loop);
    if (migrations_check(o->data_root, e) < 0)
        return e->code;
    ballast_drop_if_full(o->data_root);
    if (roots_check(o->data_root, o->exec_root, e) < 0 || make_dirs(o, e) < 0 ||
        take_lock(g, e) < 0 || netns_lock_take(&g->netns_lock, loop, e) < 0 ||
        migrations_run(o->data_root, e) < 0 || host_description_init(g, e) < 0 ||
        open_parts(g, e) < 0)
        return e->code;
    g->shutdown = shutdown_new(g);
    runtime_adopt_all(g->runtime, on_adopted, g);
    return 0;
}

/* ---- opening, on the loop: adopted ─► plugins ─► loaded ─► node ─► listening ---- */

static void on_containers_known(void *arg, int rv, const struct err *e);

static void on_adopted(void *arg, int rv, const struct err *e)
{
    struct agent *g = arg;
    if (g->closing)
        return;
    if (rv < 0)
        g->failed(g->failed_arg, e);
    else
        runner_open(g->runner, on_containers_known, g);
}

static int open_node(struct agent *g, struct err *e)
{
    const struct options *o = g->options;
    CLEANUP(freep) char *manager = agent_program("swarm-manager");
    struct node_options opt = {.data_root = o->data_root,
                               .exec_root = o->exec_root,
                               .manager_path = manager,
                               .default_advertise_addr = o->default_advertise_addr,
                               .log_level = o->log_level,
                               .log_json = strcmp(o->log_format, "json") == 0};
    if (node_open(&g->node, g->loop, &opt, &agent_node_ops, g, e) < 0)
        return e->code;
    if (node_has_no_swarm(g->node)) /* swarmd may have stopped just as it left */
        agent_drop_trust_policy(g);
    return 0;
}

static void on_plugins_started(void *arg);

static void on_containers_known(void *arg, int rv, const struct err *e)
{
    struct agent *g = arg;
    struct err failure;
    if (g->closing)
        return;
    if (rv == 0) {
        agent_open_leases(g);
        g->fallback = fallback_new(g->loop, g->options->exec_root, g->resolver, g->overlay);
    }
    if (rv < 0)
        g->failed(g->failed_arg, e);
    else if (api_sockets_open_early(g->api, g->options, &failure) < 0)
        g->failed(g->failed_arg, &failure);
    else
        managed_start(g->plugins, on_plugins_started, g);
}

static void on_plugins_started(void *arg)
{
    struct agent *g = arg;
    struct err failure;
    if (g->closing)
        return;
    agent_open_transfers(g);
    agent_open_image_links(g);
    runner_load_node_labels(g->runner);
    if (tasks_load(g->tasks, &failure) < 0 || open_node(g, &failure) < 0 ||
        api_sockets_open(g->api, g->options, &failure) < 0) {
        g->failed(g->failed_arg, &failure);
        return;
    }
    agent_open_proxy(g);
    runner_rebind_api_socket(g->runner);
    runner_sweep(g->runner);
    agent_open_disk_collector(g);
    agent_watch_faults(g);
    g->self_upgrade = self_upgrade_new(g);
    g->plugin_watch = plugin_watch_new(g->loop, g->volumes, &g->engine, agent_on_description, g);
    log_info("swarmd " SWARM_VERSION " on %s: %zu tasks adopted", g->hostname,
             tasks_count(g->tasks));
    host_description_watch(g);
    g->is_serving = true;
    g->serving_since_ms = loop_now_ms(g->loop);
}

/* ---- closing: a step at a time, each of parts that do not need each other ---- */

static void on_part_closed(void *arg)
{
    struct agent *g = arg;
    assert(g->parts_closing > 0);
    if (--g->parts_closing == 0)
        g->next_step(g);
}

/* on_part_closed() never comes from inside the calls that close: the one part counted here holds
 * the step until all of them are under way. */
static void step_begin(struct agent *g, void (*next)(struct agent *g))
{
    g->next_step = next;
    g->parts_closing = 1;
}

static void step_go(struct agent *g)
{
    on_part_closed(g);
}

#define CLOSE(g, part, close)                                                                      \
    do {                                                                                           \
        if ((g)->part != NULL) {                                                                   \
            (g)->parts_closing++;                                                                  \
            close(STEAL((g)->part), on_part_closed, g);                                            \
        }                                                                                          \
    } while (0)

static void close_last(struct agent *g)
{
    volumes_free(g->volumes);
    secrets_free(g->secrets);
    reporter_free(g->reporter);
    netns_lock_release(g->netns_lock); /* first: a successor waits for the other lock */
    if (g->lock_fd >= 0)
        close(g->lock_fd);
    strv_free(g->engine.log_drivers);
    buf_done(&g->unsent_acts);
    free(g->engine_id);
    free(g->labels);
    free(g->label_ptrs);
    free(g->description.host_networks.data);
    free(g->label_texts);
    void (*closed)(void *arg) = g->closed;
    void *arg = g->closed_arg;
    free(g);
    closed(arg);
}

static void close_runtime(struct agent *g)
{
    step_begin(g, close_last);
    CLOSE(g, plugins, managed_close);
    CLOSE(g, runtime, runtime_close);
    CLOSE(g, lsm_watch, lsm_watch_close);
    CLOSE(g, network, network_close);
    CLOSE(g, overlay, overlay_close);
    CLOSE(g, firewall, firewall_close);
    CLOSE(g, listeners, listeners_close);
    step_go(g);
}

static void close_tasks(struct agent *g)
{
    step_begin(g, close_runtime);
    CLOSE(g, tasks, tasks_close);
    CLOSE(g, peers, peers_close);
    CLOSE(g, trust, trust_close);
    CLOSE(g, images, image_store_close);
    fallback_free(STEAL(g->fallback));
    CLOSE(g, resolver, resolver_close); /* the overlay answers what it waits for */
    step_go(g);
}

static void close_runner(struct agent *g)
{
    step_begin(g, close_tasks);
    g->standalones = NULL;
    CLOSE(g, lease_links, agent_close_leases);
    CLOSE(g, runner, runner_close);
    CLOSE(g, plugin_watch, plugin_watch_close);
    step_go(g);
}

/* The requests in hand at the API are the node's to answer: both together. */
static void close_api(struct agent *g)
{
    step_begin(g, close_runner);
    if (g->is_serving)
        timer_stop(&g->description_check);
    route_report_close(STEAL(g->route_report));
    agent_stop_offsite_job(g);
    agent_stop_acme_jobs(g);
    agent_forget_reboot(g);
    CLOSE(g, api, api_close);
    CLOSE(g, builder, builder_close);
    CLOSE(g, transfers, transfers_close);
    CLOSE(g, log_server, log_server_close);
    CLOSE(g, node, node_close);
    step_go(g);
}

void agent_finish_polls(struct agent *g, void (*finished)(void *arg), void *arg)
{
    g->is_stopping = true;
    if (g->is_serving)
        api_finish_polls(g->api, finished, arg);
    else
        finished(arg);
}

void agent_close(struct agent *g, void (*closed)(void *arg), void *arg)
{
    assert(!g->closing);
    g->closing = true;
    g->closed = closed;
    g->closed_arg = arg;
    startup_trim_done(&g->trim);
    shutdown_free(STEAL(g->shutdown));
    if (g->peers != NULL)
        peers_stop(g->peers);
    image_inventory_free(STEAL(g->image_inventory));
    step_begin(g, close_api);
    CLOSE(g, session, session_close);
    CLOSE(g, proxy, route_proxy_close);
    CLOSE(g, host_check, host_check_close);
    CLOSE(g, image_keeping, image_keeping_close);
    CLOSE(g, disk_collector, disk_collector_close);
    CLOSE(g, self_upgrade, self_upgrade_close);
    agent_unwatch_faults(g);
    CLOSE(g, selftest, selftest_close);
    step_go(g);
}

/* --- status ----------------------------------------------------------------------------------- */

#define MANAGER_WAIT_MS 20000 /* after this, the host's own part of the API counts as ready */

bool agent_has_autolock(const struct agent *g)
{
    return node_has_autolock(g->node);
}

char *agent_status(const struct agent *g)
{
    if (!g->is_serving || g->closing)
        return NULL;
    if (node_is_starting(g->node) && loop_now_ms(g->loop) - g->serving_since_ms < MANAGER_WAIT_MS)
        return NULL;
    struct node_info node;
    node_info(g->node, &node);
    switch (node.state) {
    case NODE_INACTIVE:
        return xstrdup("Not in a swarm");
    case NODE_PENDING:
        return xstrdup("Joining a swarm");
    case NODE_LOCKED:
        return xstrdup("The swarm is locked: run `swarm unlock`");
    case NODE_ERROR:
    case NODE_ACTIVE:
        break;
    }
    if (node.state == NODE_ERROR || node.error[0] != '\0')
        return xasprintf("Swarm error: %s", node.error);
    return xasprintf(
        "Swarm %s, %s%s%s", node.is_manager ? "manager" : "worker",
        session_is_attached(g->session) ? "connected to the leader" : "not connected to a leader",
        leases_have_writer(g->leases) ? "; a sole writer runs here, and is killed if swarmd stops "
                                        "for its lease (30 s by default): drain the node first"
                                      : "",
        network_is_relaying(g->network)
            ? "; a restart ends the IPv6 connections that it now relays to containers"
            : "");
}
