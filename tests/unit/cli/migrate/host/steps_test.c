/* steps_test.c - steps of one host between two fake daemons, with its own network, /etc and /run.
 */
#include "cli/migrate/host/steps.h"

#include <sched.h>
#include <signal.h>
#include <sys/mount.h>

#include "cli/migrate/host/channel.h"
#include "cli/migrate/host/daemon.h"
#include "cli/migrate/host/fence.h"
#include "cli/migrate/host/journal.h"
#include "cli/migrate/host/listener.h"
#include "cli/migrate/import/inventory.h"
#include "common/fs.h"
#include "common/linux/spawn.h"
#include "tests/lib/shell.h"
#include "tests/unit/cli/fake_daemon.h"

#define ANONYMOUS "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define HAS_FILES "{'Driver':'local','Mountpoint':'/run'}"
#define INFO(state)                                                                                \
    "{'DockerRootDir':'/run/ours','SwarmVersion':'" SWARM_VERSION                                  \
    "','Swarm':{'LocalNodeState':'" state "'}}"

struct host {
    struct fake_daemon *docker, *ours;
    struct journal journal;
};

static void host_done(struct host *h)
{
    fake_daemon_freep(&h->docker);
    fake_daemon_freep(&h->ours);
    journal_done(&h->journal);
}

static void describe(const struct fake_daemon *d, const char *root, struct daemon *ret)
{
    JSON json = json_pack("{ss ss ss+ ss s[ss]}", "Socket", d->host, "Root", root, "Config", root,
                          ".json", "Program", "/bin/true", "Argv", "true", d->dir);
    daemon_done(ret);
    ck_assert_int_eq(json_record_read(&daemon_record, json, ret, NULL), 0);
}

static void enter_namespaces(void)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS | CLONE_NEWNET), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("none", "/etc", "tmpfs", 0, NULL), 0);
    ck_assert_int_eq(mount("none", "/run", "tmpfs", 0, "size=100g"), 0);
    shell("mkdir -p /run/ours /run/docker/volumes/data/_data " JOURNAL_DIR);
}

static struct host given_host(void)
{
    enter_namespaces();
    struct host h = {fake_daemon_new(), fake_daemon_new(), {0}};
    journal_init(&h.journal);
    describe(h.docker, "/run/docker", &h.journal.docker);
    describe(h.ours, "/run/ours", &h.journal.swarmd);
    given_answer(h.docker, "GET *", 200, "[]");
    given_answer(h.docker, "GET /info", 200, "{'Swarm':{'ControlAvailable':true}}");
    given_answer(h.docker, "GET /volumes", 200,
                 "{'Volumes':[{'Name':'data','Driver':'local','Mountpoint':'/run/docker/volumes/"
                 "data/_data'}]}");
    given_answer(h.ours, "GET *", 200, "[]");
    given_answer(h.ours, "GET /info", 200, INFO("inactive"));
    h.journal.host = xcalloc(1, sizeof(*h.journal.host));
    ck_assert_int_eq(inventory_of_host(h.docker->client, "/none", h.journal.host, NULL), 0);
    return h;
}

static json_t *when_run(struct host *h, struct step_request request)
{
    CLEANUP(step_result_done) struct step_result result = {0};
    struct err e = {0};
    ck_assert_int_eq(journal_save(&h->journal, &e), 0);
    ck_assert_msg(steps_run(&request, &result, &e) == 0, "%s", e.msg);
    journal_done(&h->journal);
    ck_assert_int_eq(journal_load(&h->journal, &e), 0);
    return json_record_write(&step_result_record, &result);
}

static void then_blocks(struct host *h, const char *pattern)
{
    JSON result = when_run(h, (struct step_request){.step = STEP_SURVEY});
    CLEANUP(buf_done) struct buf blocks = {0};
    json_t *finding;
    size_t i;
    json_array_foreach(json_get(result, "Findings"), i, finding)
        if (spec_says(finding, "Kind", "blocks"))
            buf_addf(&blocks, "%s;", spec_text(finding, "Text"));
    assert_like(buf_str(&blocks), pattern);
}

START_TEST(the_survey_blocks_what_would_lose_data_or_fill_the_disk)
{
    CLEANUP(host_done) struct host h = given_host();
    then_blocks(&h, "");
    given_answer_once(h.ours, "GET /info", 200, INFO("active"));
    then_blocks(&h, "swarmd is in a swarm already*");
    given_answer_once(h.ours, "GET /volumes/data", 200, HAS_FILES);
    then_blocks(&h, "swarmd has a volume data with other files*");
    given_answer_once(h.docker, "GET /services", 200,
                      "[{'Spec':{'TaskTemplate':{'ContainerSpec':{'Mounts':[{'Type':'bind','Source'"
                      ":'/run/docker/volumes/data'}]}}}}]");
    then_blocks(&h, "*will be deleted: /run/docker/volumes/data*");
    ck_assert_int_eq(mount("none", "/run/ours", "tmpfs", 0, "size=1m"), 0);
    then_blocks(&h, "the disk of /run/ours is too small*");
}
END_TEST

START_TEST(the_rollback_keeps_our_copy_of_a_volume_that_docker_has_deleted)
{
    CLEANUP(host_done) struct host h = given_host();
    h.journal.phase = PHASE_RETURNING;
    RECORD_APPEND(h.journal.copies, h.journal.n_copies)->name = xstrdup("data");
    RECORD_APPEND(h.journal.copies, h.journal.n_copies)->name = xstrdup(ANONYMOUS);
    given_answer(h.ours, "GET /volumes/*", 200, HAS_FILES);
    JSON result = when_run(&h, (struct step_request){.step = STEP_TIDY});
    ck_assert_str_eq(spec_text(json_array_get(json_get(result, "Kept"), 0), "Name"), ANONYMOUS);
    ck_assert_uint_eq(times_asked(h.ours, "DELETE /volumes/" ANONYMOUS "*"), 0);
    ck_assert_uint_eq(times_asked(h.ours, "DELETE /volumes/data?discard=true"), 1);
    ck_assert(h.journal.phase == PHASE_PREPARED);
}
END_TEST

/* {phase: journal}, as that release's programs wrote them in a migration and its rollback. Paths,
 * environments, registries and the token were replaced afterwards. */
static json_t *journals_of(const char *release)
{
    CLEANUP(freep)
    char *path = xasprintf(SOURCE_ROOT "/tests/unit/cli/migrate/host/journals-%s.json", release);
    json_t *journals = json_load_file(path, 0, NULL);
    ck_assert_uint_eq(json_object_size(journals), 4);
    return journals;
}

static void then_file_has(const json_t *journal)
{
    JSON stored = json_load_file(JOURNAL_FILE, 0, NULL);
    ck_assert(json_equal(stored, journal));
}

START_TEST(the_journals_of_each_release_open_and_are_written_back_whole)
{
    JSON releases = json_pack("[oo]", journals_of("0.3"), journals_of("0.4"));
    const char *phase;
    json_t *written;
    enter_namespaces();
    for (size_t i = 0; i < json_array_size(releases); i++)
        json_object_foreach(json_array_get(releases, i), phase, written) {
            CLEANUP(journal_done) struct journal j = {0};
            struct err e = {0};
            json_fill(written, "Ports", parsed("[['192.0.2.1',80]]")); /* none was open then */
            ck_assert_int_eq(json_dump_file(written, JOURNAL_FILE, 0), 0);
            ck_assert_msg(journal_load(&j, &e) == 0, "%s", e.msg);
            ck_assert_str_eq(phase_names[j.phase], phase);
            json_decref(STEAL(j.json)); /* so that only the typed members are written */
            if (j.move != NULL)
                json_decref(STEAL(j.move->json));
            ck_assert_int_eq(journal_save(&j, &e), 0);
            then_file_has(written);
        }
}
END_TEST

START_TEST(a_damaged_journal_names_the_member_and_nothing_is_deleted)
{
    static const char *const damages[][2] = {
        {"Phase", "['move']"},      {"Phase", "[null]"},         {"Volumes", "[null]"},
        {"Volumes.named", "['1']"}, {"Host", "[null]"},          {"Docker.Argv", "[1]"},
        {"Ports", "[[['a']]]"},     {"Move.State", "[null]"},    {"Move.Hosts", "[[]]"},
        {"Move.AreTied", "['no']"}, {"Move.Mounts.db", "[[{}]]"}};
    const struct step_request finish = {
        .step = STEP_FINISH, .phase = PHASE_MOVED, .is_alone = true};
    CLEANUP(host_done) struct host h = given_host();
    for (size_t i = 0; i < ARRAY_SIZE(damages); i++) {
        JSON journals = journals_of("0.4"), *value = parsed(damages[i][1]);
        json_t *journal = json_get(journals, "moved");
        struct err e = {0};
        spec_set(journal, "Docker", json_record_write(&daemon_record, &h.journal.docker));
        spec_set(journal, "Swarmd", json_record_write(&daemon_record, &h.journal.swarmd));
        spec_set(journal, damages[i][0], json_incref(json_array_get(value, 0)));
        ck_assert_int_eq(json_dump_file(journal, JOURNAL_FILE, 0), 0);
        ck_assert_int_eq(steps_run(&finish, &(struct step_result){0}, &e), ERR_CORRUPT);
        ck_assert_msg(strstr(e.msg, damages[i][0]) != NULL, "%s", e.msg);
        then_file_has(journal);
    }
    shell("truncate -s 1000 " JOURNAL_FILE);
    ck_assert_int_eq(steps_run(&finish, &(struct step_result){0}, NULL), ERR_CORRUPT);
    shell("test -d /run/docker/volumes/data/_data");
}
END_TEST

START_TEST(the_move_is_kept_on_disk_until_it_is_over)
{
    CLEANUP(host_done) struct host h = given_host();
    JSON journals = journals_of("0.4");
    CLEANUP(move_done) struct move move = {0};
    ck_assert_int_eq(json_record_read(&move_record,
                                      json_get(json_get(journals, "stopping"), "Move"), &move,
                                      NULL),
                     0);
    json_decref(when_run(&h, (struct step_request){.step = STEP_SAVE_MOVE, .move = &move}));
    ck_assert_int_eq(h.journal.move->state, MOVE_CUTTING);
    json_decref(when_run(&h, (struct step_request){.step = STEP_SAVE_MOVE}));
    ck_assert_ptr_null(h.journal.move);
}
END_TEST

START_TEST(without_systemd_a_repeated_fence_gives_docker_its_settings_back)
{
    CLEANUP(host_done) struct host h = given_host();
    struct err e = {0};
    shell("echo settings >/run/docker.json");
    for (int i = 0; i < 2; i++)
        ck_assert_int_eq(fence_raise(&h.journal.docker, &e), 0);
    shell("grep -q 'migrate rollback' /run/docker.json");
    for (int i = 0; i < 2; i++)
        ck_assert_int_eq(fence_lift(&h.journal.docker, &e), 0);
    shell("grep -qx settings /run/docker.json");
}
END_TEST

START_TEST(a_daemon_has_not_started_while_the_other_one_answers_on_its_socket)
{
    CLEANUP(host_done) struct host h = given_host();
    given_answer_once(h.ours, "GET /info", 200, "{'DockerRootDir':'/run/docker'}");
    ck_assert_int_eq(daemon_start(&h.journal.swarmd, &(struct err){0}), 0);
    ck_assert_uint_eq(times_asked(h.ours, "GET /info"), 2);
}
END_TEST

START_TEST(one_process_goes_to_the_background)
{
    CLEANUP(buf_done) struct buf marks = {0};
    int ends[2];
    ck_assert_int_eq(pipe(ends), 0);
    int rv = daemon_fork("/dev/null", ends[1], NULL);
    if (rv == 0)
        _exit(write(ends[1], "x", 1) != 1);
    ck_assert_int_eq(rv, 1);
    close(ends[1]);
    ck_assert_int_eq(fs_read_fd(ends[0], sizeof("xx"), &marks, NULL), 0);
    ck_assert_str_eq(buf_str(&marks), "x");
    close(ends[0]);
}
END_TEST

START_TEST(docker_is_fenced_before_it_is_stopped)
{
    CLEANUP(host_done) struct host h = given_host();
    const struct step_request request = {.step = STEP_STOP};
    struct step_result result = {0};
    struct err e = {0};
    shell("printf '#!/bin/sh\\n[ $1 != stop ] || { cat /run/docker.json >&2; exit 1; }' "
          ">/run/systemctl && chmod +x /run/systemctl");
    ck_assert_int_eq(mount("/run", "/usr/local/sbin", NULL, MS_BIND, NULL), 0);
    record_set_string(&h.journal.docker.unit, "docker.service");
    ck_assert_int_eq(journal_save(&h.journal, &e), 0);
    ck_assert_int_lt(steps_run(&request, &result, &e), 0);
    assert_like(e.msg, "*this host has moved to Swarm*");
}
END_TEST

START_TEST(a_listener_that_runs_serves_only_its_own_migration)
{
    CLEANUP(freep) char *token = channel_new_token(), *other = channel_new_token();
    const struct journal journal = {.format = 1,
                                    .phase = PHASE_PREPARED,
                                    .token = token,
                                    .docker.root = "/run/docker",
                                    .swarmd.root = "/run/ours"};
    struct err e = {0};
    enter_namespaces();
    shell("ip link set lo up");
    ck_assert_int_eq(journal_save(&journal, &e), 0);
    int first = listener_ensure(token, &e), again = listener_ensure(token, &e);
    int foreign = listener_ensure(other, &e);
    ck_assert_int_eq(journal_remove(&e), 0); /* which ends the listener */
    ck_assert(first == 0 && again == 0 && foreign < 0);
}
END_TEST

START_TEST(dockers_snap_is_refused)
{
    CLEANUP(host_done) struct host h = given_host();
    record_set_string(&h.journal.docker.program, "/snap/docker/3265/bin/dockerd");
    then_blocks(&h, "Docker is a snap*");
}
END_TEST

START_TEST(a_daemon_stops_although_a_fork_has_its_command_line)
{
    const char *const argv[] = {"/bin/sh", "-c", "(echo; read -r x <&3) & wait", NULL};
    const struct daemon daemon = {.argv = (char **)argv, .program = "sh", .unit = ""};
    int never[2], output;
    char forked;
    enter_namespaces();
    ck_assert_int_eq(pipe(never), 0);
    pid_t pid = spawn_start(&(struct spawn){.argv = argv,
                                            SPAWN_FDS(SPAWN_NULL, SPAWN_PIPE, SPAWN_NULL, never[0]),
                                            .ret_pipe = &output});
    ck_assert_int_eq(read(output, &forked, 1), 1);
    ck_assert_int_eq(daemon_stop(&daemon, &(struct err){0}), 0);
    ck_assert_int_eq(spawn_signal(spawn_wait(pid)), SIGTERM);
}
END_TEST

START_TEST(the_survey_names_scripts_that_would_read_dockers_old_data)
{
    CLEANUP(host_done) struct host h = given_host();
    shell("mkdir /etc/cron.d; echo tar c /srv >/etc/cron.d/other");
    JSON before = when_run(&h, (struct step_request){.step = STEP_SURVEY});
    CLEANUP(freep) char *without = json_text(before);
    ck_assert_ptr_null(strstr(without, "/etc/cron.d"));
    shell("echo tar c /run/docker/volumes >/etc/cron.d/nightly");
    JSON after = when_run(&h, (struct step_request){.step = STEP_SURVEY});
    CLEANUP(freep) char *with = json_text(after);
    assert_like(with, "*/etc/cron.d/nightly names /run/docker,*point it to /run/ours*");
    then_blocks(&h, "");
}
END_TEST

UNIT_MAIN("cli/migrate/host/steps", the_survey_names_scripts_that_would_read_dockers_old_data,
          dockers_snap_is_refused, the_journals_of_each_release_open_and_are_written_back_whole,
          a_damaged_journal_names_the_member_and_nothing_is_deleted,
          a_daemon_stops_although_a_fork_has_its_command_line,
          the_survey_blocks_what_would_lose_data_or_fill_the_disk,
          the_rollback_keeps_our_copy_of_a_volume_that_docker_has_deleted,
          the_move_is_kept_on_disk_until_it_is_over,
          without_systemd_a_repeated_fence_gives_docker_its_settings_back,
          a_daemon_has_not_started_while_the_other_one_answers_on_its_socket,
          one_process_goes_to_the_background, docker_is_fenced_before_it_is_stopped,
          a_listener_that_runs_serves_only_its_own_migration)
