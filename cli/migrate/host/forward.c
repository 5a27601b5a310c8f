/* forward.c - a host's steps from Docker to us. See steps.h. */
#include <fcntl.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/migrate/host/boot.h"
#include "cli/migrate/host/channel.h"
#include "cli/migrate/host/daemon.h"
#include "cli/migrate/host/fence.h"
#include "cli/migrate/host/journal.h"
#include "cli/migrate/host/step.h"
#include "cli/migrate/import/failing.h"
#include "cli/migrate/import/import_host.h"
#include "cli/migrate/import/inventory.h"
#include "cli/spec/edit/spec.h"
#include "common/disk/disk_space.h"
#include "common/fs.h"
#include "common/time_units.h"

#define LEADER_MS       60000
#define POLL_US         200000
#define PROBE_MS        1000
#define NO_ROOM_BYTES   ((uint64_t)16 << 20)
#define STATE_BYTES_MAX 65536

static int probe(const struct open_port *port, struct err *e)
{
    CLEANUP(closep)
    int fd = channel_dial(port->address, (int)port->number, PROBE_MS, e);
    return fd < 0 ? fd : 0;
}

static void record_if_open(struct step *s, const char *address, int64_t number)
{
    if (address[0] == '\0' || strcmp(address, "0.0.0.0") == 0)
        address = s->request->host.address;
    const struct open_port port = {xstrdup(address), number};
    if (strcmp(address, "::") != 0 && probe(&port, NULL) == 0)
        *RECORD_APPEND(s->journal->ports, s->journal->n_ports) = port;
    else
        free(port.address);
}

/* A container's port counts only if its number was chosen: a random one changes with each start. */
static void record_container_ports(struct step *s, const struct host_inventory *host)
{
    RECORD_FOR_EACH(container, host, containers) {
        if (failing_container(host, container))
            continue;
        json_t *bindings = spec_get(container->json, "HostConfig.PortBindings");
        for (void *it = json_object_iter(bindings); it != NULL;
             it = json_object_iter_next(bindings, it)) {
            const json_t *first = json_array_get(json_object_iter_value(it), 0);
            char *end;
            long number = strtol(spec_text(first, "HostPort"), &end, 10);
            if (number > 0 && *end == '\0' && strstr(json_object_iter_key(it), "/udp") == NULL)
                record_if_open(s, spec_text(first, "HostIp"), number);
        }
    }
}

static void record_ports(struct step *s, const struct host_inventory *host)
{
    while (s->journal->n_ports > 0)
        free(s->journal->ports[--s->journal->n_ports].address);
    RECORD_FOR_EACH(port, s->request->ports, items)
        record_if_open(s, "", port->value);
    record_container_ports(s, host);
}

/* Docker's applications may share the disk, so a copy that has filled it does not stay. */
static void drop_if_disk_is_full(struct step *s)
{
    struct disk_space space;
    if (disk_space_read(s->swarmd->root, &space, NULL) == 0 && space.free_bytes < NO_ROOM_BYTES)
        volumes_drop(s);
}

int step_copy(struct step *s, struct err *e)
{
    CLEANUP(host_inventory_done) struct host_inventory host = {0};
    int rv = daemon_start(s->swarmd, e);
    if (rv == 0 && s->journal->phase == PHASE_MOVED) {
        rv = volumes_copy_back(s, COPY_IN_USE, e);
    } else if (rv == 0 && (rv = step_read_inventory(s, &host, e)) == 0) {
        rv = import_images(s->docker, s->ours, &host, e);
        if (rv == 0)
            rv = volumes_copy_here(s, &host, COPY_IN_USE, e);
        if (rv < 0)
            drop_if_disk_is_full(s);
        else if (s->request->ports != NULL)
            record_ports(s, &host);
    }
    int saved = journal_save(s->journal, rv == 0 ? e : NULL);
    return rv < 0 ? rv : saved;
}

int step_arm(struct step *s, struct err *e)
{
    CLEANUP(host_inventory_done) struct host_inventory host = {0};
    CLEANUP(json_decrefp) json_t *config = NULL;
    int rv = step_read_inventory(s, &host, e);
    if (rv < 0 || (rv = step_make_config(s, &host, &config, e)) < 0)
        return rv;
    /* Either daemon may have been started in another way since this host was prepared. */
    if (daemon_describe(s->dockerd->socket, DAEMON_DOCKER, &s->journal->docker, e) < 0 ||
        daemon_describe(s->swarmd->socket, DAEMON_SWARMD, &s->journal->swarmd, e) < 0 ||
        boot_enable(s->swarmd, e) < 0)
        return e->code;
    struct journal armed = *s->journal;
    armed.host = &host;
    armed.config = config;
    return journal_save(&armed, e);
}

/* swarmd reads its new settings and takes Docker's socket only when it starts. */
static int restart_swarmd(struct step *s, struct err *e)
{
    CLEANUP(freep) char *text = json_dumps(s->journal->config, JSON_INDENT(2));
    int rv = fence_replace_file(s->swarmd->config, text, e);
    if (rv == 0)
        rv = daemon_stop(s->swarmd, e);
    if (rv < 0 || (rv = daemon_start(s->swarmd, e)) < 0)
        return rv;
    json_decref(STEAL(s->journal->config));
    return journal_save(s->journal, e);
}

/* The fence comes before the stop: otherwise a reboot or a socket unit could start Docker again,
 * and its containers would write to volumes that were copied already. The last copy waits until
 * neither side runs a container, or it could be torn. The phase changes last, because from then on
 * a rollback overwrites Docker's volumes with ours. */
static int take_over(struct step *s, struct err *e)
{
    int rv = journal_enter(s->journal, PHASE_STOPPING, e);
    const struct host_inventory *host = s->journal->host;
    if (rv == 0)
        rv = fence_raise(s->dockerd, e);
    if (rv == 0)
        rv = daemon_stop(s->dockerd, e);
    if (rv == 0)
        rv = daemon_await_no_containers(e);
    if (rv == 0)
        rv = fence_clear_network(s->dockerd, host, e);
    s->journal->stopped_ns = app_now_ns();
    if (rv == 0 && (rv = daemon_start(s->swarmd, e)) == 0)
        rv = step_clear_swarmd(s, e); /* after a reboot, it has had Docker's socket */
    if (rv == 0 && (rv = volumes_copy_here(s, host, COPY_AT_REST, e)) < 0)
        drop_if_disk_is_full(s);
    return rv < 0 ? rv : journal_enter(s->journal, PHASE_MOVED, e);
}

int step_stop(struct step *s, struct err *e)
{
    if (s->journal->host == NULL)
        return err_set(e, ERR_PRECONDITION, "it has no inventory: run `swarm migrate` again");
    int rv = s->journal->phase == PHASE_MOVED ? 0 : take_over(s, e);
    return rv == 0 && s->journal->config != NULL ? restart_swarmd(s, e) : rv;
}

/* The addresses that Docker's node was given, which its API does not return. */
static void set_addresses(struct step *s, json_t *body)
{
    static const char *const keys[] = {"ListenAddr", "AdvertiseAddr", "DataPathAddr"};
    CLEANUP(freep)
    char *path = xasprintf("%s/swarm/docker-state.json", s->dockerd->root);
    CLEANUP(buf_done) struct buf text = {0};
    (void)fs_read_file(AT_FDCWD, path, STATE_BYTES_MAX, &text, NULL);
    CLEANUP(json_decrefp) json_t *state = json_parse(buf_str(&text), text.len, NULL);
    spec_set(body, "ListenAddr", json_string("0.0.0.0:2377"));
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (spec_text(state, keys[i])[0] != '\0')
            json_object_set(body, keys[i], json_get(state, keys[i]));
    if (s->request->host.manager_address[0] != '\0')
        spec_set(body, "AdvertiseAddr", json_string(s->request->host.manager_address));
}

static int enter_swarm(struct step *s, struct err *e)
{
    const json_t *init = s->request->init;
    const char *token = s->request->host.manager_address[0] != '\0' ? s->request->tokens.manager
                                                                    : s->request->tokens.worker;
    CLEANUP(json_decrefp)
    json_t *body = init != NULL ? json_deep_copy(init)
                                : json_pack("{s[s] ss}", "RemoteAddrs", s->request->manager_address,
                                            "JoinToken", token);
    set_addresses(s, body);
    return client_json(s->ours, "POST", init != NULL ? "/swarm/init" : "/swarm/join", body, NULL,
                       e);
}

/* After a power cut, the managers need a moment to elect a leader. */
static int add_join_tokens(struct step *s, struct err *e)
{
    CLEANUP(json_decrefp) json_t *swarm = NULL;
    int64_t deadline_ms = app_monotonic_ms() + LEADER_MS;
    int rv;
    while ((rv = client_json(s->ours, "GET", "/swarm", NULL, &swarm, e)) < 0 &&
           app_monotonic_ms() < deadline_ms)
        usleep(POLL_US);
    s->result->tokens.worker = xstrdup(spec_text(swarm, "JoinTokens.Worker"));
    s->result->tokens.manager = xstrdup(spec_text(swarm, "JoinTokens.Manager"));
    return rv;
}

int step_join(struct step *s, struct err *e)
{
    CLEANUP(json_decrefp) json_t *before = NULL, *info = NULL;
    const struct host_inventory *host = s->journal->host;
    int rv = daemon_start(s->swarmd, e);
    if (rv == 0)
        rv = import_plugins(s->ours, host, e);
    if (rv == 0)
        rv = import_networks(s->ours, host, e);
    if (rv == 0)
        rv = client_json(s->ours, "GET", "/info", NULL, &before, e);
    if (rv == 0 && spec_says(before, "Swarm.LocalNodeState", "inactive"))
        rv = enter_swarm(s, e);
    if (rv == 0)
        rv = client_json(s->ours, "GET", "/info", NULL, &info, e);
    s->result->node_id = xstrdup(spec_text(info, "Swarm.NodeID"));
    return rv == 0 && s->request->init != NULL ? add_join_tokens(s, e) : rv;
}

int step_start(struct step *s, struct err *e)
{
    int rv = import_containers(s->ours, s->journal->host, (enum import_round)s->request->round, e);
    s->journal->started_ns = app_now_ns();
    return rv < 0 ? rv : journal_save(s->journal, e);
}

/* A job that was started again needs at least about as long as it had run under Docker. A program
 * that exits with 0 much sooner has given up. */
static bool has_done_its_work(const struct step *s, const struct docker_container *before,
                              const struct docker_container *now)
{
    int64_t under_docker_ns =
        docker_time_ns(s->journal->host->system_time) - docker_time_ns(before->started_at);
    int64_t here_ns = docker_time_ns(now->finished_at) - docker_time_ns(now->started_at);
    return strcmp(now->status, "exited") == 0 && now->exit_code == 0 &&
           here_ns >= under_docker_ns / 2;
}

static int verify_container(struct step *s, const struct docker_container *before, struct err *e)
{
    CLEANUP(json_decrefp) json_t *inspected = NULL;
    CLEANUP(docker_container_done) struct docker_container now = {0};
    const char *name = docker_container_name(before);
    if (strcmp(before->status, "running") != 0 || failing_container(s->journal->host, before))
        return 0;
    CLEANUP(freep) char *path = xasprintf("/containers/%s/json", name);
    int rv = client_json(s->ours, "GET", path, NULL, &inspected, e);
    if (rv < 0)
        return err_wrap(e, "the container %s has ended, or is gone", name);
    rv = json_record_read(&docker_container_record, inspected, &now, e);
    if (rv < 0 || has_done_its_work(s, before, &now))
        return rv;
    if (strcmp(now.status, "running") != 0)
        return err_set(e, ERR_PRECONDITION, "the container %s is %s, with the exit code %lld", name,
                       now.status, (long long)now.exit_code);
    if (app_now_ns() - docker_time_ns(now.started_at) < s->request->steady_ms * MS_NS)
        return err_set(e, ERR_PRECONDITION, "the container %s keeps restarting", name);
    if (strcmp(before->health, "healthy") == 0 && strcmp(now.health, "healthy") != 0)
        return err_set(e, ERR_PRECONDITION, "the container %s is not healthy", name);
    return 0;
}

int step_verify(struct step *s, struct err *e)
{
    RECORD_FOR_EACH(container, s->journal->host, containers)
        if (verify_container(s, container, e) < 0)
            return e->code;
    RECORD_FOR_EACH(port, s->journal, ports)
        if (probe(port, e) < 0)
            return err_wrap(e, "a port that answered under Docker does not");
    return 0;
}
