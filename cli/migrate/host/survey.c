/* survey.c - what a host reports for the plan. Changes nothing. See steps.h. */
#include <sys/stat.h>

#include "cli/base/client.h"
#include "cli/migrate/host/daemon.h"
#include "cli/migrate/host/journal.h"
#include "cli/migrate/host/rehearsal.h"
#include "cli/migrate/host/step.h"
#include "cli/migrate/import/daemon_config.h"
#include "cli/migrate/import/findings.h"
#include "cli/migrate/import/image_pins.h"
#include "cli/migrate/import/import_host.h"
#include "cli/migrate/import/inventory.h"
#include "cli/migrate/import/written_files.h"
#include "cli/spec/edit/spec.h"
#include "common/disk/disk_space.h"
#include "common/json.h"
#include "common/linux/command.h"
#include "common/mem.h"
#include "common/text/units.h"

/* A manager's log and ballast, and the free space without which it does not start. */
#define MANAGER_BYTES    (128 << 20)
#define OUTPUT_BYTES_MAX (16 << 20)
#define COMMAND_MS       120000

int step_read_inventory(struct step *s, json_t **ret, struct err *e)
{
    return inventory_of_host(s->docker, spec_text(s->dockerd, "Config"), ret, e);
}

/* Runs swarmd with its own flags, because a setting may not be both a flag and a key. */
static int validate(const json_t *swarmd, const json_t *config, struct err *e)
{
    CLEANUP(freep)
    const char **argv =
        daemon_command(swarmd, (const char *[]){"--validate", "--config-file=/dev/stdin", NULL});
    CLEANUP(freep) char *text = json_text(config);
    return daemon_run(argv, text, e);
}

/* Stack files name the host by the address of docker0, so our bridge takes it over. */
static void keep_bridge_address(struct step *s, json_t *config)
{
    CLEANUP(json_decrefp) json_t *bridge = NULL;
    struct err e = {0};
    (void)inventory_get(s->docker, "/networks/bridge", &bridge, &e); /* it may have none */
    if (spec_says(json_array_get(spec_get(bridge, "IPAM.Config"), 0), "Subnet", "172.17.0.0/16"))
        json_fill(config, "bip", json_string("172.17.0.1/16"));
}

int step_make_config(struct step *s, const json_t *host, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *present = NULL, *config = NULL;
    const char *ours = spec_text(s->swarmd, "Config"), *dockers = spec_text(s->dockerd, "Config");
    int rv = daemon_config_read(ours, &present, e);
    if (rv < 0 || (rv = import_daemon_config(host, dockers, present, &config, e)) < 0)
        return rv;
    keep_bridge_address(s, config);
    if (validate(s->swarmd, config, e) < 0)
        return err_wrap(e, "swarmd refuses the settings of %s and %s together; change one of them",
                        dockers, ours);
    *ret = STEAL(config);
    return 0;
}

static bool is_writable_directory(const json_t *mount)
{
    struct stat st;
    return spec_says(mount, "Type", "bind") && json_is_true(json_get(mount, "RW")) &&
           stat(spec_text(mount, "Source"), &st) == 0 && S_ISDIR(st.st_mode);
}

/* A task's container is /SERVICE.SLOT.TASK, with its node's id for a slot in a global service. */
static json_int_t slot_of(const json_t *container)
{
    const char *name = json_string_value(json_array_get(json_get(container, "Names"), 0));
    const char *dot = name != NULL ? strchr(name, '.') : NULL;
    char *end = NULL;
    long slot = dot != NULL ? strtol(dot + 1, &end, 10) : 0;
    return slot > 0 && *end == '.' ? slot : 0;
}

void step_add_mounts(struct step *s, struct client *serving, const json_t *containers)
{
    json_t *found = spec_array(s->result, "Mounts");
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *c = json_array_get(containers, i), *mounts = json_get(c, "Mounts");
        json_t *service = json_get(json_get(c, "Labels"), "com.docker.swarm.service.name");
        for (size_t k = 0; service != NULL && k < json_array_size(mounts); k++) {
            const json_t *m = json_array_get(mounts, k);
            if (is_writable_directory(m) || volumes_has_files(serving, spec_text(m, "Name")))
                json_array_append_new(found, json_pack("{sO sI ss ss}", "Service", service, "Slot",
                                                       slot_of(c), "Volume", spec_text(m, "Name"),
                                                       "Target", spec_text(m, "Destination")));
        }
    }
}

static int list_mounts(struct step *s, struct client *serving, struct err *e)
{
    CLEANUP(json_decrefp) json_t *containers = NULL;
    int rv = inventory_get(serving, "/containers/json", &containers, e);
    if (rv == 0)
        step_add_mounts(s, serving, containers);
    return rv;
}

static void add_block(json_t *findings, const char *text)
{
    json_array_append_new(findings, json_pack("{ss ss}", "Kind", "blocks", "Text", text));
}

static int check_swarmd_is_unused(struct step *s, json_t *findings, struct err *e)
{
    CLEANUP(json_decrefp) json_t *info = NULL, *all = NULL;
    int rv = client_json(s->ours, "GET", "/info", NULL, &info, e);
    if (rv < 0 || (rv = client_json(s->ours, "GET", "/containers/json?all=1", NULL, &all, e)) < 0)
        return rv;
    if (!spec_says(info, "SwarmVersion", SWARM_VERSION))
        add_block(findings, "swarmd is not of the release " SWARM_VERSION
                            ": install that release, and restart swarmd");
    if (!spec_says(info, "Swarm.LocalNodeState", "inactive"))
        add_block(findings, "swarmd is in a swarm already: run `swarm leave --force`");
    else if (json_array_size(all) > 0)
        add_block(findings, "swarmd has containers of its own: remove those of `swarm ps -a`");
    if (json_get(s->dockerd, "Unit") != NULL && json_get(s->swarmd, "Unit") == NULL)
        add_block(findings, "systemd does not run swarmd, so nothing would start after a reboot: "
                            "stop swarmd, run `systemctl start swarmd`, and prepare again");
    if (daemon_run((const char *[]){"rsync", "--version", NULL}, NULL, e) < 0)
        add_block(findings, e->msg);
    return 0;
}

/* swarmd takes no tasks on a disk that is full by its measure, so that much must stay free. */
static int check_disk(struct step *s, const json_t *host, json_t *findings, struct err *e)
{
    CLEANUP(json_decrefp) json_t *usage = NULL;
    struct copy_need need = {0};
    struct disk_space space;
    struct disk_threshold full;
    if (volumes_measure(s, host, &need, e) < 0)
        add_block(findings, e->msg);
    int rv = client_json(s->ours, "GET", "/system/df?type=image", NULL, &usage, e);
    if (rv < 0 || (rv = disk_space_read(spec_text(s->swarmd, "Root"), &space, e)) < 0 ||
        (rv = disk_threshold_parse(DISK_FULL_BELOW_DEFAULT, &full, e)) < 0)
        return rv;
    int64_t image_bytes = (int64_t)findings_image_bytes(host) - spec_number(usage, "LayersSize");
    int64_t needed = need.growth_bytes + need.spare_bytes + (image_bytes > 0 ? image_bytes : 0);
    if (json_is_true(spec_get(host, "Info.Swarm.ControlAvailable")))
        needed += MANAGER_BYTES;
    int64_t lacking =
        needed + (int64_t)disk_threshold_bytes(full, &space) - (int64_t)space.free_bytes;
    spec_set(s->result, "NeededBytes", json_integer(needed));
    spec_set(s->result, "FreeBytes", json_integer((json_int_t)space.free_bytes));
    spec_set(s->result, "ChangedBytes", json_integer(need.changed_bytes));
    if (lacking > 0) {
        CLEANUP(freep) char *size = units_size_text(lacking);
        CLEANUP(freep)
        char *text = xasprintf("the disk of %s is too small for the copies: free %s more",
                               spec_text(s->swarmd, "Root"), size);
        add_block(findings, text);
    }
    return 0;
}

/* Docker's fence and its restart know only docker.service, or a dockerd without a unit. */
static void check_docker_can_be_stopped(const struct step *s, json_t *findings)
{
    if (strncmp(spec_text(s->dockerd, "Program"), "/snap/", strlen("/snap/")) == 0 ||
        strncmp(spec_text(s->dockerd, "Root"), "/var/snap/", strlen("/var/snap/")) == 0)
        add_block(findings, "Docker is a snap, which snapd would start again beside swarmd: run "
                            "`snap disable docker`, copy its data root to /var/lib/docker, and "
                            "install Docker from a package first");
    else if (json_get(s->dockerd, "OtherUnit") != NULL)
        findings_add(findings, "blocks",
                     "Docker runs as %s, which systemd would start again beside swarmd: run it as "
                     "docker.service first",
                     spec_text(s->dockerd, "OtherUnit"));
}

static int run_for_output(const char *const *argv, struct buf *output, struct err *e)
{
    return command_run(&(struct command){argv, NULL, OUTPUT_BYTES_MAX, COMMAND_MS, -1}, output, e);
}

static void run_self_test(const struct step *s, json_t *findings)
{
    CLEANUP(freep)
    const char **argv = daemon_command(s->swarmd, (const char *[]){"--self-test", NULL});
    CLEANUP(buf_done) struct buf warnings = {0};
    struct err e = {0};
    if (run_for_output(argv, &warnings, &e) < 0)
        add_block(findings, e.msg);
    for (char *rest = (char *)buf_str(&warnings), *line; (line = strsep(&rest, "\n")) != NULL;)
        if (line[0] != '\0')
            findings_add(findings, "differs", "%s", line);
}

/* Adds "Listeners": {"80/tcp": program}, for the ports that others than dockerd have open to the
 * network. Docker's routing mesh takes such a port's traffic; ours is refused. */
static void list_listeners(struct step *s)
{
    CLEANUP(buf_done) struct buf sockets = {0};
    (void)run_for_output((const char *[]){"ss", "-Hlntup", NULL}, &sockets, NULL);
    for (char *rest = (char *)buf_str(&sockets), *line; (line = strsep(&rest, "\n")) != NULL;) {
        /* The columns: protocol, state, two queues, address, peer, and the program in quotes. */
        char *columns = strsep(&line, "\""), *position = NULL;
        const char *program = strsep(&line, "\""), *protocol = strtok_r(columns, " ", &position);
        const char *address = protocol;
        for (int column = 0; address != NULL && column < 4; column++)
            address = strtok_r(NULL, " ", &position);
        if (program == NULL || address == NULL || strchr(address, ':') == NULL ||
            strcmp(program, "dockerd") == 0 || strncmp(address, "127.", 4) == 0 ||
            strncmp(address, "[::ffff:127.", 12) == 0 || strncmp(address, "[::1]", 5) == 0)
            continue;
        CLEANUP(freep) char *port = xasprintf("%s/%s", strrchr(address, ':') + 1, protocol);
        json_object_set_new(spec_object(s->result, "Listeners"), port, json_string(program));
    }
}

int step_survey(struct step *s, struct err *e)
{
    json_object_set(s->result, "Phase", json_get(s->journal, "Phase"));
    const bool lists_drops = json_get(s->request, "Drops") != NULL;
    if (journal_is(s->journal, "moved") && (lists_drops || json_get(s->request, "Binds") != NULL))
        leftovers_in_docker(s);
    if (journal_is(s->journal, "moved") && lists_drops)
        leftovers_in_swarmd(s);
    if (json_is_true(json_get(s->request, "Binds")))
        return binds_check(s, s->ours, e);
    if (!journal_is(s->journal, "prepared")) {
        /* The way back must work also where swarmd does not. */
        if (journal_is(s->journal, "moved") && list_mounts(s, s->ours, e) == 0)
            volumes_list_current(s);
        return 0;
    }
    if (json_is_true(json_get(s->request, "Brief")))
        return 0;
    CLEANUP(json_decrefp) json_t *host = NULL, *config = NULL;
    json_t *findings = spec_array(s->result, "Findings");
    int rv = step_read_inventory(s, &host, e);
    if (rv < 0)
        return rv;
    spec_set(s->result, "NodeID", json_string(spec_text(host, "Info.Swarm.NodeID")));
    spec_set(s->result, "Release", json_string(SWARM_VERSION));
    findings_of_host(host, findings);
    const json_t *containers = json_get(host, "Containers");
    for (size_t i = 0; i < json_array_size(containers); i++)
        if (written_files_check(json_array_get(containers, i), e) < 0)
            add_block(findings, e->msg);
    if (binds_check(s, s->docker, e) < 0)
        add_block(findings, e->msg);
    if (step_make_config(s, host, &config, e) < 0)
        add_block(findings, e->msg);
    findings_of_flags(json_get(s->dockerd, "Argv"), json_get(s->swarmd, "Argv"), config, findings);
    binds_add_findings(s, host, findings);
    check_docker_can_be_stopped(s, findings);
    list_listeners(s);
    if (json_is_true(json_get(s->request, "SelfTest")))
        run_self_test(s, findings);
    if (json_is_true(json_get(s->request, "Rehearse")))
        rehearsal_of_host(s->swarmd, host, findings);
    rv = check_swarmd_is_unused(s, findings, e);
    if (rv == 0)
        rv = check_disk(s, host, findings, e);
    if (rv == 0)
        rv = image_pins_observe(s->ours, host, spec_array(s->result, "TaskImages"), e);
    return rv < 0 ? rv : list_mounts(s, s->docker, e);
}
