/* tasks_test.c - assignments in, tasks on disk, and a restart in between. */
#include "agent/swarmd/task/tasks.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/swarmd/task/reporter.h"
#include "common/fs.h"
#include "common/time_units.h"
#include "proto/node/assignment_sums.h"
#include "proto/task_state.h"
#include "tests/unit/agent/swarmd/task/fake_executor.h"

static struct loop *loop;
static struct fake fake;
static struct reporter *reporter;
static struct tasks *tasks;
static char dir[] = "/tmp/tasks_test-XXXXXX";

static struct id id_of(uint8_t n)
{
    return (struct id){{n}};
}

static enum start_right right = START_AT_ANY_TIME;
static bool is_serving;

static enum start_right start_right(void *arg, const struct executor_task *t)
{
    (void)arg, (void)t;
    return right;
}

static void on_serving(void *arg, struct id task, bool is_serving_now)
{
    (void)arg, (void)task;
    is_serving = is_serving_now;
}

static void open_tasks(void)
{
    static const struct tasks_ops ops = {.start_right = start_right, .on_serving = on_serving};
    struct err e = {0};
    fake_init(&fake);
    reporter = reporter_new(loop);
    ck_assert_msg(tasks_new(&tasks, loop, &fake.x, reporter, dir, &e) == 0, "%s", e.msg);
    tasks_set_ops(tasks, &ops, NULL);
}

static void given_node(void)
{
    loop = loop_manual_new(1, INT64_C(1000000000) * 1000);
    ck_assert_ptr_nonnull(mkdtemp(dir));
    open_tasks();
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

static void close_tasks(void)
{
    bool closed = false;
    tasks_close(tasks, on_closed, &closed);
    loop_manual_run_deferred(loop);
    ck_assert(closed);
    reporter_free(reporter);
    buf_done(&fake.story);
}

static void done(void)
{
    close_tasks();
    loop_free(loop);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, NULL), 0);
}

/* "swarmd" ends and starts again; containers are as `found` says. */
static void restart(enum executor_found found)
{
    struct err e = {0};
    close_tasks();
    open_tasks();
    fake.found = found;
    ck_assert_msg(tasks_load(tasks, &e) == 0, "%s", e.msg);
    loop_manual_run_deferred(loop);
}

struct set {
    Assignments a;
    AssignedTask tasks[8], *task_ptrs[8];
    AssignedSpec spec, *spec_ptrs[1];
    TaskSpec task_spec;
    ContainerSpec container;
    ProtobufCBinaryData removed[8];
    struct id ids[16];
    size_t n_ids;
    struct id service;
};

static void set_init(struct set *s, bool full, uint64_t base, uint64_t sequence)
{
    *s = (struct set){.a = ASSIGNMENTS__INIT,
                      .spec = ASSIGNED_SPEC__INIT,
                      .task_spec = TASK_SPEC__INIT,
                      .container = CONTAINER_SPEC__INIT,
                      .service = id_of(99)};
    s->container.image = (char *)"busybox";
    s->task_spec.container = &s->container;
    s->spec.spec = &s->task_spec;
    s->spec.service_id = (ProtobufCBinaryData){ID_BYTES, s->service.b};
    s->spec.service_name = (char *)"web";
    s->spec.spec_version = 5;
    s->spec_ptrs[0] = &s->spec;
    s->a.specs = s->spec_ptrs;
    s->a.n_specs = 1;
    s->a.full = full;
    s->a.base_sequence = base;
    s->a.sequence = sequence;
    s->a.tasks = s->task_ptrs;
    s->a.removed = s->removed;
}

static ProtobufCBinaryData bytes_of(struct set *s, uint8_t n)
{
    s->ids[s->n_ids] = id_of(n);
    return (ProtobufCBinaryData){ID_BYTES, s->ids[s->n_ids++].b};
}

static void set_task(struct set *s, uint8_t n, TaskState desired)
{
    AssignedTask *t = &s->tasks[s->a.n_tasks];
    assigned_task__init(t);
    t->id = bytes_of(s, n);
    t->service_id = s->spec.service_id;
    t->spec_version = 5;
    t->slot = n;
    t->desired = desired;
    s->task_ptrs[s->a.n_tasks++] = t;
}

static void set_removed(struct set *s, uint8_t n)
{
    s->removed[s->a.n_removed++] = bytes_of(s, n);
}

static void assign(struct set *s)
{
    struct err e = {0};
    ck_assert_msg(tasks_assign(tasks, &s->a, &e) == 0, "%s", e.msg);
    loop_manual_run_deferred(loop);
}

static void assign_one(uint8_t n, uint64_t sequence)
{
    struct set s;
    set_init(&s, sequence == 1, sequence - 1, sequence);
    set_task(&s, n, TASK_STATE__RUNNING);
    assign(&s);
}

/* As its file says, which is written at each step. */
static const char *state_of(uint8_t n)
{
    char path[128];
    struct buf b = {0};
    snprintf(path, sizeof(path), "%s/%s.status", dir, id_text(id_of(n)).s);
    if (fs_read_file(AT_FDCWD, path, 1 << 20, &b, NULL) < 0)
        return "unknown";
    TaskStatus *s = task_status__unpack(NULL, b.len, b.data);
    ck_assert_ptr_nonnull(s);
    const char *name = task_state_name(s->state);
    task_status__free_unpacked(s, NULL);
    buf_done(&b);
    return name;
}

static size_t files(const char *suffix)
{
    size_t n = 0;
    DIR *d = opendir(dir);
    for (struct dirent *e; (e = readdir(d)) != NULL;)
        n += strlen(e->d_name) > strlen(suffix) &&
             strcmp(e->d_name + strlen(e->d_name) - strlen(suffix), suffix) == 0;
    closedir(d);
    return n;
}

START_TEST(assigned_tasks_begin_and_lie_on_disk)
{
    given_node();
    assign_one(1, 1);
    ck_assert_str_eq(state_of(1), "preparing");
    ck_assert_uint_eq(files(".task"), 1);
    ck_assert_uint_eq(files(".status"), 1);
    done();
}
END_TEST

START_TEST(a_difference_uses_specs_that_came_before)
{
    given_node();
    assign_one(1, 1);
    struct set s;
    set_init(&s, false, 1, 2);
    s.a.n_specs = 0;
    set_task(&s, 2, TASK_STATE__RUNNING);
    assign(&s);
    ck_assert_str_eq(state_of(2), "preparing");
    done();
}
END_TEST

START_TEST(a_difference_on_another_sequence_is_refused_and_changes_nothing)
{
    given_node();
    assign_one(1, 1);
    struct set s;
    struct err e = {0};
    set_init(&s, false, 7, 8);
    set_task(&s, 2, TASK_STATE__RUNNING);
    set_removed(&s, 1);
    ck_assert_int_eq(tasks_assign(tasks, &s.a, &e), ERR_CONFLICT);
    loop_manual_run_deferred(loop);
    ck_assert_str_eq(state_of(1), "preparing");
    ck_assert_str_eq(state_of(2), "unknown");
    assign_one(2, 2); /* what fits is taken as before */
    ck_assert_str_eq(state_of(2), "preparing");
    done();
}
END_TEST

START_TEST(a_task_whose_spec_never_came_is_refused)
{
    given_node();
    struct set s;
    struct err e = {0};
    set_init(&s, true, 0, 1);
    s.a.n_specs = 0;
    set_task(&s, 1, TASK_STATE__RUNNING);
    ck_assert_int_eq(tasks_assign(tasks, &s.a, &e), ERR_CONFLICT);
    ck_assert_uint_eq(tasks_count(tasks), 0);
    done();
}
END_TEST

START_TEST(what_a_full_set_does_not_name_is_removed)
{
    given_node();
    assign_one(1, 1);
    assign_one(2, 2);
    struct set s;
    set_init(&s, true, 0, 9);
    set_task(&s, 2, TASK_STATE__RUNNING);
    assign(&s);
    loop_manual_advance(loop, TASKS_SETTLE_MS);
    fake_end(&fake, 0, NULL); /* shutdown of 1, */
    fake_end(&fake, 0, NULL); /* and its removal */
    ck_assert_str_eq(state_of(1), "unknown");
    ck_assert_str_eq(state_of(2), "preparing");
    ck_assert_uint_eq(files(".task"), 1);
    done();
}
END_TEST

START_TEST(a_restarted_agent_sums_what_it_was_told_and_keeps_those_buckets)
{
    given_node();
    struct set s;
    set_init(&s, true, 0, 1);
    set_task(&s, 1, TASK_STATE__READY);
    s.tasks[0].not_before_ns = 77;
    s.tasks[0].renewals = 2;
    assign(&s);
    restart(FOUND_NOTHING);
    struct assignment_sums told = {0}, held = {0};
    assignment_sums_add(&told, &s.tasks[0]);
    ck_assert_uint_ne(assignment_sums_compare(&told, &held), UINT32_MAX);
    tasks_sum(tasks, &held);
    ck_assert_uint_eq(assignment_sums_compare(&told, &held), UINT32_MAX);

    set_init(&s, true, 0, 1);
    s.a.kept_buckets = UINT32_MAX;
    assign(&s);
    loop_manual_advance(loop, TASKS_SETTLE_MS);
    held = (struct assignment_sums){0};
    tasks_sum(tasks, &held);
    ck_assert_uint_eq(assignment_sums_compare(&told, &held), UINT32_MAX);
    ck_assert_int_eq(fake.sweeps, 1);
    done();
}
END_TEST

START_TEST(what_no_task_has_asked_for_is_swept_once_all_are_named)
{
    given_node();
    loop_manual_advance(loop, 10 * TASKS_SETTLE_MS);
    struct set s;
    set_init(&s, true, 0, 9);
    set_task(&s, 1, TASK_STATE__RUNNING);
    assign(&s);
    loop_manual_advance(loop, TASKS_SETTLE_MS - 1);
    ck_assert_int_eq(fake.sweeps, 0);
    loop_manual_advance(loop, 1);
    ck_assert_int_eq(fake.sweeps, 1);
    done();
}
END_TEST

START_TEST(a_full_set_in_several_messages_stops_nothing)
{
    given_node();
    assign_one(1, 1);
    assign_one(2, 2);
    struct set s;
    set_init(&s, true, 0, 9);
    set_task(&s, 2, TASK_STATE__RUNNING);
    assign(&s);
    loop_manual_advance(loop, TASKS_SETTLE_MS - 1);
    set_init(&s, false, 9, 10);
    set_task(&s, 1, TASK_STATE__RUNNING);
    assign(&s);
    loop_manual_advance(loop, 2 * TASKS_SETTLE_MS);
    ck_assert_str_eq(buf_str(&fake.story), "prepare prepare ");
    ck_assert_uint_eq(tasks_count(tasks), 2);
    done();
}
END_TEST

START_TEST(half_a_full_set_before_the_line_breaks_stops_nothing)
{
    given_node();
    assign_one(1, 1);
    struct set s;
    set_init(&s, true, 0, 9);
    assign(&s);
    tasks_on_detached(tasks);
    loop_manual_advance(loop, 10 * TASKS_SETTLE_MS);
    ck_assert_str_eq(state_of(1), "preparing");
    ck_assert_str_eq(buf_str(&fake.story), "prepare ");
    done();
}
END_TEST

START_TEST(removed_tasks_leave_no_file)
{
    given_node();
    assign_one(1, 1);
    struct set s;
    set_init(&s, false, 1, 2);
    set_removed(&s, 1);
    set_removed(&s, 77); /* never heard of it: nothing to do */
    assign(&s);
    fake_end(&fake, 0, NULL);
    fake_end(&fake, 0, NULL);
    ck_assert_uint_eq(tasks_count(tasks), 0);
    ck_assert_uint_eq(files(".task") + files(".status"), 0);
    done();
}
END_TEST

START_TEST(a_restarted_agent_adopts_what_runs)
{
    given_node();
    assign_one(1, 1);
    fake_finish(&fake, 0, NULL);
    fake_finish(&fake, 0, NULL);
    ck_assert_str_eq(state_of(1), "running");

    restart(FOUND_RUNNING);
    fake_finish(&fake, 0, NULL);
    ck_assert_str_eq(buf_str(&fake.story), "adopt wait ");
    ck_assert_str_eq(state_of(1), "running");
    ck_assert_uint_eq(reporter_waiting(reporter), 1); /* and is told what we have */

    fake_exit(&fake, 0, 0, false);
    ck_assert_str_eq(state_of(1), "complete");
    restart(FOUND_EXITED);
    ck_assert_str_eq(state_of(1), "complete");
    done();
}
END_TEST

static void note_addresses(struct executor *x, const struct executor_task *t,
                           struct executor_req *req)
{
    (void)x, (void)req;
    ck_assert_uint_eq(t->n_addresses, 2);
    ck_assert_uint_eq(t->addresses[1], 9);
    ck_assert_int_eq(fake.sweeps++, 0);
}

START_TEST(a_task_s_addresses_are_known_after_a_restart)
{
    struct set s;
    uint32_t addresses[] = {5, 9};
    given_node();
    set_init(&s, true, 0, 1);
    set_task(&s, 1, TASK_STATE__RUNNING);
    s.tasks[0].addresses = addresses;
    s.tasks[0].n_addresses = 2;
    assign(&s);
    close_tasks();
    open_tasks();
    fake.x.adopt = note_addresses;
    ck_assert_int_eq(tasks_load(tasks, NULL), 0);
    loop_manual_run_deferred(loop);
    ck_assert_int_eq(fake.sweeps, 1);
    done();
}
END_TEST

static bool is_on_disk(const char *text)
{
    bool found = false;
    DIR *d = opendir(dir);
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        struct buf b = {0};
        if (e->d_name[0] != '.' && fs_read_file(dirfd(d), e->d_name, 1 << 20, &b, NULL) == 0)
            found = found || memmem(b.data, b.len, text, strlen(text)) != NULL;
        buf_done(&b);
    }
    closedir(d);
    return found;
}

static void assign_with_credentials(uint8_t n, uint64_t sequence, TaskState desired)
{
    struct set s;
    set_init(&s, sequence == 1, sequence - 1, sequence);
    s.spec.registry_auth = (char *)"top secret";
    set_task(&s, n, desired);
    assign(&s);
}

START_TEST(credentials_lie_on_disk_until_the_image_is_here)
{
    given_node();
    assign_with_credentials(1, 1, TASK_STATE__RUNNING);
    ck_assert(is_on_disk("top secret")); /* a restarted agent pulls with them */
    fake_finish(&fake, 0, NULL);
    ck_assert(!is_on_disk("top secret"));
    ck_assert(is_on_disk("busybox"));
    assign_with_credentials(1, 2, TASK_STATE__SHUTDOWN);
    ck_assert(!is_on_disk("top secret"));
    done();
}
END_TEST

START_TEST(a_wish_to_end_survives_a_restart)
{
    given_node();
    assign_one(1, 1);
    struct set s;
    set_init(&s, false, 1, 2);
    set_task(&s, 1, TASK_STATE__SHUTDOWN);
    assign(&s);
    restart(FOUND_NOTHING);
    fake_finish(&fake, 0, NULL);
    ck_assert_str_eq(buf_str(&fake.story), "adopt shutdown ");
    done();
}
END_TEST

START_TEST(junk_on_disk_is_moved_aside)
{
    given_node();
    assign_one(1, 1);
    char path[128];
    snprintf(path, sizeof(path), "%s/%s.task", dir, id_text(id_of(2)).s);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, path, "\xff\xff junk", 7, 0600, NULL), 0);
    snprintf(path, sizeof(path), "%s/%s.status", dir, id_text(id_of(1)).s);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, path, "\xff\xff junk", 7, 0600, NULL), 0);
    restart(FOUND_NOTHING);
    ck_assert_uint_eq(tasks_count(tasks), 1);
    ck_assert_uint_eq(files(".bad"), 2);
    fake_finish(&fake, 0, NULL);
    ck_assert_str_eq(buf_str(&fake.story), "adopt prepare "); /* from the beginning */
    done();
}
END_TEST

START_TEST(a_state_on_disk_that_there_is_none_of_is_junk)
{
    given_node();
    assign_one(1, 1);
    char path[128];
    snprintf(path, sizeof(path), "%s/%s.status", dir, id_text(id_of(1)).s);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, path, "\x08\x63", 2, 0600, NULL), 0); /* state 99 */
    restart(FOUND_NOTHING);
    ck_assert_uint_eq(tasks_count(tasks), 1);
    ck_assert_uint_eq(files(".bad"), 1);
    fake_finish(&fake, 0, NULL);
    ck_assert_str_eq(buf_str(&fake.story), "adopt prepare ");
    done();
}
END_TEST

START_TEST(a_file_that_cannot_be_read_is_no_task_that_is_gone)
{
    given_node();
    assign_one(1, 1);
    char path[128];
    struct err e = {0};
    snprintf(path, sizeof(path), "%s/%s.task", dir, id_text(id_of(2)).s);
    ck_assert_int_eq(mkdir(path, 0700),
                     0); /* reading it is EISDIR: of no passing kind, but an error */
    close_tasks();
    open_tasks();
    ck_assert_int_lt(tasks_load(tasks, &e), 0);
    ck_assert_ptr_nonnull(strstr(e.msg, id_text(id_of(2)).s));
    ck_assert_uint_eq(files(".bad"), 0);
    done();
}
END_TEST

START_TEST(a_node_that_leaves_clears_everything)
{
    given_node();
    assign_one(1, 1);
    bool cleared = false;
    tasks_clear(tasks, on_closed, &cleared);
    loop_manual_run_deferred(loop);
    ck_assert(!cleared);
    struct set s;
    set_init(&s, true, 0, 2);
    ck_assert_int_lt(tasks_assign(tasks, &s.a, NULL), 0);
    fake_end(&fake, 0, NULL);
    fake_end(&fake, 0, NULL);
    loop_manual_run_deferred(loop);
    ck_assert(cleared);
    ck_assert_uint_eq(files(".task"), 0);
    done();
}
END_TEST

/* ---- without a leader ---- */

static void pass(uint64_t ms)
{
    loop_manual_advance(loop, ms);
    loop_manual_run_deferred(loop);
}

static void finish_start(void)
{
    fake_finish(&fake, 0, NULL);
    ck_assert_str_eq(state_of(1), "starting");
    ck_assert(!is_serving);
    fake_finish(&fake, 0, NULL);
    ck_assert_str_eq(state_of(1), "running");
    ck_assert(is_serving);
}

static void given_running_task(RestartPolicy *policy, uint32_t attempt)
{
    struct set s;
    given_node();
    tasks_on_attached(tasks);
    set_init(&s, true, 0, 1);
    set_task(&s, 1, TASK_STATE__RUNNING);
    s.task_spec.restart = policy;
    s.tasks[0].attempt = attempt;
    assign(&s);
    finish_start();
}

static bool prepares_within(uint64_t ms)
{
    pass(ms);
    return fake.tasks[0].step != NULL && strcmp(fake.tasks[0].step_name, "prepare") == 0;
}

static void given_restart_under_way(void)
{
    given_running_task(NULL, 0);
    fake_exit(&fake, 0, 1, false);
    ck_assert(!prepares_within(60000)); /* there is a leader */
    tasks_on_detached(tasks);
    ck_assert(!prepares_within(TASKS_LEADER_WAIT_MS - 1));
    ck_assert(prepares_within(TASKS_REVIEW_MS));
}

START_TEST(restarts_keep_to_the_delay_the_attempts_and_the_window)
{
    RestartPolicy policy = RESTART_POLICY__INIT;
    policy.has_delay = true;
    policy.delay_ns = 20 * SECOND_NS;
    policy.window_ns = 100 * SECOND_NS;
    policy.max_attempts = 2;
    given_running_task(&policy, 1);
    tasks_on_detached(tasks);
    const uint64_t lives_ms[] = {0, 100000, 0};
    for (size_t i = 0; i < ARRAY_SIZE(lives_ms); i++) {
        pass(lives_ms[i]);
        fake_exit(&fake, 0, 1, false);
        ck_assert(!prepares_within(19999));
        ck_assert(prepares_within(TASKS_REVIEW_MS));
        finish_start();
    }
    restart(FOUND_RUNNING);
    fake_finish(&fake, 0, NULL);
    fake_exit(&fake, 0, 1, false);
    ck_assert(!prepares_within(200000));
    done();
}
END_TEST

START_TEST(an_unhealthy_task_is_stopped_and_restarted)
{
    given_running_task(NULL, 0);
    tasks_on_detached(tasks);
    fake.tasks[0].step->on_unhealthy(fake.tasks[0].step, "unhealthy");
    ck_assert(!is_serving);
    pass(TASKS_LEADER_WAIT_MS);
    fake_end(&fake, 0, NULL);
    ck_assert(prepares_within(TASKS_REVIEW_MS));
    finish_start();
    done();
}
END_TEST

START_TEST(a_writer_is_restarted_only_if_no_leader_can_know_of_its_end)
{
    right = START_UNFENCED;
    given_running_task(NULL, 0);
    tasks_on_detached(tasks);
    fake_exit(&fake, 0, 1, false);
    ck_assert(prepares_within(60000));
    finish_start();
    fake_exit(&fake, 0, 1, false);
    tasks_on_attached(tasks);
    tasks_on_detached(tasks);
    right = START_LEASED;
    ck_assert(!prepares_within(60000));
    restart(FOUND_EXITED);
    fake_finish(&fake, 0, NULL);
    ck_assert(!prepares_within(60000));
    done();
}
END_TEST

static void note_sent_state(void *arg, StatusUpdate **updates, size_t n)
{
    *(TaskState *)arg = updates[n - 1]->status->state;
}

START_TEST(a_writer_s_end_is_sent_only_to_a_leader_that_has_answered_since)
{
    TaskState sent = TASK_STATE__NEW;
    right = START_UNFENCED;
    given_running_task(NULL, 0);
    for (int answers = 0; answers <= 1; answers++) {
        tasks_on_attached(tasks);
        reporter_online(reporter, note_sent_state, &sent);
        fake_exit(&fake, 0, 1, false);
        pass(REPORTER_GATHER_MS);
        if (answers)
            reporter_sent(reporter, 0, NULL);
        pass(REPORTER_GATHER_MS);
        ck_assert_int_eq(task_state_is_over(sent), answers);
        reporter_offline(reporter);
        tasks_on_detached(tasks);
        ck_assert_int_eq(prepares_within(60000), !answers);
        if (!answers)
            finish_start();
    }
    done();
}
END_TEST

START_TEST(after_a_reboot_a_writer_needs_its_lease_up_to_the_start)
{
    right = START_UNFENCED;
    given_running_task(NULL, 0);
    restart(FOUND_LOST);
    fake_finish(&fake, 0, NULL);
    ck_assert(!prepares_within(60000));
    ck_assert(tasks_may_run(tasks, id_of(1)));
    right = START_LEASED;
    ck_assert(prepares_within(TASKS_REVIEW_MS));
    right = START_BARRED;
    fake_finish(&fake, 0, NULL);
    fake_end(&fake, 0, NULL);
    ck_assert_str_eq(buf_str(&fake.story), "adopt prepare shutdown ");
    right = START_LEASED;
    ck_assert(prepares_within(60000));
    finish_start();
    done();
}
END_TEST

START_TEST(a_first_start_waits_for_its_lease)
{
    right = START_BARRED;
    given_node();
    tasks_on_attached(tasks);
    assign_one(1, 1);
    fake_finish(&fake, 0, NULL);
    pass(60000);
    ck_assert_str_eq(state_of(1), "ready");
    right = START_LEASED;
    pass(TASKS_REVIEW_MS);
    ck_assert_str_eq(state_of(1), "starting");
    done();
}
END_TEST

START_TEST(a_returning_leader_takes_over_a_restart_that_has_not_started)
{
    given_restart_under_way();
    tasks_on_attached(tasks);
    pass(0);
    fake_end(&fake, 0, NULL);
    ck_assert(!prepares_within(60000));
    ck_assert_str_eq(state_of(1), "failed");
    done();
}
END_TEST

START_TEST(a_successor_waits_for_the_task_that_was_restarted_in_vain)
{
    struct set s;
    given_restart_under_way();
    finish_start();
    tasks_on_attached(tasks);
    set_init(&s, true, 0, 1);
    set_task(&s, 1, TASK_STATE__SHUTDOWN);
    set_task(&s, 2, TASK_STATE__RUNNING);
    s.tasks[1].slot = 1;
    assign(&s);
    fake_finish(&fake, 1, NULL);
    pass(60000);
    ck_assert_str_eq(state_of(2), "ready");
    fake_end(&fake, 0, NULL);
    pass(0);
    ck_assert_str_eq(state_of(2), "starting");
    tasks_on_detached(tasks);
    fake_finish(&fake, 1, "failed");
    ck_assert(!prepares_within(60000)); /* the leader has ended the first for good */
    done();
}
END_TEST

START_TEST(a_restart_that_the_disk_has_missed_is_adopted)
{
    given_restart_under_way();
    restart(FOUND_RUNNING);
    finish_start();
    ck_assert_str_eq(buf_str(&fake.story), "adopt start wait ");
    done();
}
END_TEST

START_TEST(what_a_shutdown_stopped_without_a_leader_starts_after_the_boot)
{
    given_running_task(NULL, 0);
    tasks_on_detached(tasks);
    ck_assert_uint_eq(tasks_stop_all(tasks), 1);
    pass(0);
    fake_end(&fake, 0, NULL);
    ck_assert(!prepares_within(60000));
    restart(FOUND_EXITED);
    fake_finish(&fake, 0, NULL);
    ck_assert(!prepares_within(TASKS_FIRST_LEADER_WAIT_MS - 1));
    ck_assert(prepares_within(TASKS_REVIEW_MS));
    finish_start();
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/task/tasks", assigned_tasks_begin_and_lie_on_disk,
          a_difference_uses_specs_that_came_before,
          a_difference_on_another_sequence_is_refused_and_changes_nothing,
          a_task_whose_spec_never_came_is_refused, what_a_full_set_does_not_name_is_removed,
          what_no_task_has_asked_for_is_swept_once_all_are_named,
          a_restarted_agent_sums_what_it_was_told_and_keeps_those_buckets,
          a_full_set_in_several_messages_stops_nothing,
          half_a_full_set_before_the_line_breaks_stops_nothing, removed_tasks_leave_no_file,
          a_restarted_agent_adopts_what_runs, a_task_s_addresses_are_known_after_a_restart,
          credentials_lie_on_disk_until_the_image_is_here, a_wish_to_end_survives_a_restart,
          junk_on_disk_is_moved_aside, a_state_on_disk_that_there_is_none_of_is_junk,
          a_file_that_cannot_be_read_is_no_task_that_is_gone, a_node_that_leaves_clears_everything,
          restarts_keep_to_the_delay_the_attempts_and_the_window,
          an_unhealthy_task_is_stopped_and_restarted,
          a_writer_is_restarted_only_if_no_leader_can_know_of_its_end,
          after_a_reboot_a_writer_needs_its_lease_up_to_the_start,
          a_first_start_waits_for_its_lease,
          a_writer_s_end_is_sent_only_to_a_leader_that_has_answered_since,
          a_returning_leader_takes_over_a_restart_that_has_not_started,
          a_successor_waits_for_the_task_that_was_restarted_in_vain,
          a_restart_that_the_disk_has_missed_is_adopted,
          what_a_shutdown_stopped_without_a_leader_starts_after_the_boot)
