/* exec_test.c - exec over the API: a client on a socket, and a process that the test plays. What a
 * real one does is told in tests/unit/agent/swarm-shim/exec_test.c and
 * tests/e2e/containers/test_exec.py.
 */
#include "agent/swarmd/api/api.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "common/json.h"
#include "tests/unit/common/net/net_fixture.h"

static struct api *api;
static struct heard client;
static enum container_state state;

/* What was asked to run, as the process would see it. */
static struct {
    const struct runtime_exec *exec;
    runtime_exec_cb ended;
    void *arg;
    int stdio[3];
} process;

static int the_container(void *arg, const char *ref, struct container_view *ret, struct err *e)
{
    (void)arg;
    if (strcmp(ref, "box") != 0 && strcmp(ref, "0123") != 0)
        return err_set(e, ERR_NOT_FOUND, "No such container: %s", ref);
    *ret = (struct container_view){.id = "0123", .name = "box", .image = "i", .state = state};
    return 0;
}

static void take_process(void *arg, const char *id, const struct runtime_exec *exec,
                         runtime_exec_cb cb, void *cb_arg)
{
    (void)arg;
    ck_assert_str_eq(id, "0123");
    process.exec = exec;
    process.ended = cb;
    process.arg = cb_arg;
    for (int i = 0; i < 3; i++)
        process.stdio[i] = exec->tty ? -1 : dup(exec->stdio[i]);
}

static void when_it_begins(int terminal)
{
    process.exec->begun(process.arg, 42, terminal);
}

static void when_it_ends(int code)
{
    const struct runtime_exec_result result = {.exit_code = code};
    for (int i = 0; i < 3; i++)
        closep(&process.stdio[i]);
    process.ended(process.arg, 0, &result, NULL);
}

static const char *no_manager(void *arg)
{
    (void)arg;
    return NULL;
}

static void no_swarm(void *arg, struct node_info *ret)
{
    (void)arg;
    *ret = (struct node_info){.state = NODE_INACTIVE};
}

static void connect_client(void)
{
    int fds[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    client = (struct heard){0};
    client.s = stream_from_fd(loop, fds[0], NULL, &heard_ops, &client);
    api_add(api, stream_from_fd(loop, fds[1], NULL, NULL, NULL));
}

static void given_api(void)
{
    static const struct api_ops ops = {.find_container = the_container,
                                       .exec = take_process,
                                       .manager_socket = no_manager,
                                       .node_info = no_swarm};
    net_start();
    state = CONTAINER_RUNNING;
    api = api_new(&(struct api_options){.loop = loop, .ops = &ops, .host = {.name = "h"}});
    connect_client();
}

static void close_api(void)
{
    bool closed = false;
    api_close(api, net_note_true, &closed);
    run_until(closed);
}

static void done(void)
{
    close_api();
    heard_done(&client);
    net_stop();
}

static bool heard(const char *text)
{
    return client.data.len > 0 &&
           memmem(client.data.data, client.data.len, text, strlen(text)) != NULL;
}

static void post(const char *path, const char *headers, const char *body)
{
    CLEANUP(freep)
    char *text = xasprintf("POST %s HTTP/1.1\r\nHost: x\r\n%sContent-Type: application/json\r\n"
                           "Content-Length: %zu\r\n\r\n%s",
                           path, headers, strlen(body), body);
    client.data.len = 0;
    stream_write(client.s, text, strlen(text));
}

/* POST create; the path of the new exec, the caller's. */
static char *given_exec(const char *body)
{
    post("/containers/box/exec", "", body);
    run_until(heard("\"}\n"));
    ck_assert(heard("HTTP/1.1 201 "));
    const char *id = strstr(buf_str(&client.data), "\"Id\":\"");
    return xasprintf("/exec/%.64s", id + 6);
}

static void start(const char *exec, const char *headers, const char *body)
{
    CLEANUP(freep) char *path = xasprintf("%s/start", exec);
    post(path, headers, body);
}

#define UPGRADE "Connection: Upgrade\r\nUpgrade: tcp\r\n"
#define ALL     "{\"Cmd\":[\"a\"],\"AttachStdin\":true,\"AttachStdout\":true,\"AttachStderr\":true}"

START_TEST(what_a_process_says_comes_in_frames_after_the_head)
{
    given_api();
    CLEANUP(freep) char *exec = given_exec(ALL);
    stream_pause_read(client.s); /* it does not look yet */
    start(exec, UPGRADE, "{}");
    run_until(process.arg != NULL);
    when_it_begins(-1);
    ck_assert_int_eq(write(process.stdio[1], "out", 3), 3);
    run_for(50);
    stream_resume_read(client.s);
    run_until(heard("\r\n\r\n"));
    ck_assert(heard("101 UPGRADED") && heard("vnd.docker.multiplexed-stream"));
    ck_assert(!heard("out")); /* whoever reads the head with a large buffer loses nothing */
    run_until(client.data.len >= 11 &&
              memcmp(client.data.data + client.data.len - 11, "\1\0\0\0\0\0\0\3out", 11) == 0);
    ck_assert_int_eq(write(process.stdio[2], "err", 3), 3);
    run_until(memcmp(client.data.data + client.data.len - 11, "\2\0\0\0\0\0\0\3err", 11) == 0);
    when_it_ends(0);
    run_until(client.n_eofs == 1);
    done();
}
END_TEST

START_TEST(the_end_of_what_the_client_says_is_the_end_of_stdin)
{
    char text[16];
    given_api();
    CLEANUP(freep) char *exec = given_exec(ALL);
    start(exec, "", "{}");
    run_until(heard("200 OK") && process.arg != NULL);
    when_it_begins(-1);
    stream_write(client.s, "in", 2);
    stream_shutdown_write(client.s);
    ck_assert_int_eq(fcntl(process.stdio[0], F_SETFL, O_NONBLOCK), 0);
    ssize_t n = -1;
    run_until((n = read(process.stdio[0], text, sizeof(text))) == 2);
    run_until((n = read(process.stdio[0], text, sizeof(text))) == 0);
    ck_assert_int_eq(write(process.stdio[1], "late", 4), 4); /* it may still speak */
    run_until(heard("late"));
    when_it_ends(0);
    done();
}
END_TEST

START_TEST(who_does_not_read_holds_back_the_process)
{
    static char zeros[65536];
    size_t taken = 0;
    given_api();
    CLEANUP(freep) char *exec = given_exec(ALL);
    start(exec, UPGRADE, "{}");
    run_until(heard("\r\n\r\n"));
    when_it_begins(-1);
    stream_pause_read(client.s);
    ck_assert_int_eq(fcntl(process.stdio[1], F_SETFL, O_NONBLOCK), 0);
    for (int quiet = 0; quiet < 20; quiet++) {
        ssize_t n = write(process.stdio[1], zeros, sizeof(zeros));
        taken += n > 0 ? (size_t)n : 0;
        quiet = n > 0 ? 0 : quiet;
        ck_assert_uint_lt(taken, 4 << 20);
        run_for(5);
    }
    client.data.len = 0;
    stream_resume_read(client.s);
    when_it_ends(0);
    run_until(client.n_eofs == 1);
    ck_assert_uint_gt(client.data.len, taken); /* all of it, and the frames */
    done();
}
END_TEST

START_TEST(a_process_that_cannot_run_says_why_to_who_waits)
{
    struct err e;
    given_api();
    CLEANUP(freep) char *exec = given_exec(ALL);
    start(exec, UPGRADE, "{}");
    run_until(heard("\r\n\r\n"));
    err_set(&e, ERR_NOT_FOUND, "exec a: No such file or directory");
    for (int i = 0; i < 3; i++)
        closep(&process.stdio[i]);
    process.ended(process.arg, e.code, NULL, &e);
    run_until(client.n_eofs == 1);
    ck_assert(heard("exec: \"a\": executable file not found in $PATH"));
    done();
}
END_TEST

START_TEST(a_detached_start_is_answered_when_it_runs)
{
    given_api();
    CLEANUP(freep) char *exec = given_exec(ALL);
    CLEANUP(freep) char *look = xasprintf("GET %s/json HTTP/1.1\r\nHost: x\r\n\r\n", exec);
    start(exec, "", "{\"Detach\":true}");
    run_until(process.arg != NULL);
    run_for(20);
    ck_assert(!heard("HTTP"));
    when_it_begins(-1);
    run_until(heard("200 OK"));
    stream_write(client.s, look, strlen(look));
    run_until(heard("\"Running\":true,\"ExitCode\":null"));
    ck_assert(heard("\"Pid\":42"));
    when_it_ends(7);
    stream_write(client.s, look, strlen(look));
    run_until(heard("\"Running\":false,\"ExitCode\":7"));
    start(exec, "", "{\"Detach\":true}");
    run_until(heard("has already run"));
    ck_assert(heard("HTTP/1.1 409 "));
    start(exec, "", "{}");
    run_until(client.n_eofs == 1);
    ck_assert(heard("HTTP/1.1 200 ") && heard("has already run\r\n"));
    done();
}
END_TEST

/* The manager is started from this process, and is another user's. */
static void no_child_inherits(int fd)
{
    struct stat want, st;
    ck_assert_int_eq(fstat(fd, &want), 0);
    for (int i = 0; i < 256; i++)
        if (fstat(i, &st) == 0 && st.st_dev == want.st_dev && st.st_ino == want.st_ino)
            ck_assert_int_eq(fcntl(i, F_GETFD) & FD_CLOEXEC, FD_CLOEXEC);
}

START_TEST(an_api_that_closes_hangs_up_and_forgets)
{
    int ends[2];
    char byte;
    given_api();
    CLEANUP(freep) char *exec = given_exec("{\"Cmd\":[\"sh\"],\"Tty\":true}");
    start(exec, UPGRADE, "{\"Tty\":true}");
    run_until(heard("vnd.docker.raw-stream"));
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    when_it_begins(ends[0]);
    no_child_inherits(ends[0]);
    ck_assert_int_eq(write(ends[1], "$ ", 2), 2);
    run_until(heard("\r\n\r\n$ "));
    close_api();
    ck_assert_int_eq(read(ends[1], &byte, 1), 0);
    close(ends[1]);
    when_it_ends(129); /* the runtime tells it all the same, later */
    heard_done(&client);
    net_stop();
}
END_TEST

static bool has_hung_up(int far)
{
    char byte;
    return read(far, &byte, 1) == 0;
}

/* The first is a detached one, which nobody could leave; the clients of the others die. */
START_TEST(terminals_whose_clients_left_make_room)
{
    enum { SHELLS = 57 };
    int far[SHELLS];
    void *args[SHELLS];
    given_api();
    for (int i = 0; i < SHELLS; i++) {
        int ends[2];
        CLEANUP(freep) char *exec = given_exec("{\"Cmd\":[\"sh\"],\"Tty\":true}");
        if (i == SHELLS - 1)
            ck_assert(!has_hung_up(far[1])); /* people detach from shells, and they run on */
        process.arg = NULL;
        start(exec, "", i == 0 ? "{\"Tty\":true,\"Detach\":true}" : "{\"Tty\":true}");
        run_until(process.arg != NULL);
        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
        ck_assert_int_eq(fcntl(ends[1], F_SETFL, O_NONBLOCK), 0);
        when_it_begins(ends[0]);
        far[i] = ends[1];
        args[i] = process.arg;
        run_until(heard("200 OK"));
        heard_done(&client);
        connect_client();
    }
    run_until(has_hung_up(far[1]));
    ck_assert(!has_hung_up(far[0]) && !has_hung_up(far[2]));
    for (int i = 0; i < SHELLS; i++) {
        process.arg = args[i];
        when_it_ends(0);
        close(far[i]);
    }
    done();
}
END_TEST

/* 240 KiB each: the first is forgotten for the last, though they are few. */
START_TEST(long_commands_are_cut_in_events_and_forgotten_earlier)
{
    enum { LONG = 240 << 10, COUNT = 140 };
    char *word = xmalloc(LONG + 1);
    given_api();
    for (size_t i = 0; i < LONG; i += 2)
        memcpy(word + i, "\xc3\xa4", 2); /* a-umlaut */
    word[LONG] = '\0';
    CLEANUP(freep) char *body = xasprintf("{\"Cmd\":[\"%s\"]}", word);
    CLEANUP(freep) char *first = given_exec(body);
    for (int i = 1; i < COUNT; i++)
        free(given_exec(body));
    start(first, "", "{}");
    run_until(heard("No such exec instance"));
    client.data.len = 0;
    static const char events[] = "GET /events?since=1&until=2000000000 HTTP/1.1\r\nHost: x\r\n\r\n";
    stream_write(client.s, events, strlen(events));
    run_until(heard("...\""));
    run_for(100);
    ck_assert_uint_lt(client.data.len, COUNT * 4096);
    free(word);
    done();
}
END_TEST

START_TEST(only_what_runs_takes_commands)
{
    given_api();
    state = CONTAINER_EXITED;
    post("/containers/box/exec", "", ALL);
    run_until(heard("container 0123 is not running"));
    ck_assert(heard("HTTP/1.1 409 "));
    post("/containers/nope/exec", "", ALL);
    run_until(heard("No such container: nope"));
    post("/exec/nope/start", "", "{}");
    run_until(heard("No such exec instance: nope"));
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/api/exec", what_a_process_says_comes_in_frames_after_the_head,
          the_end_of_what_the_client_says_is_the_end_of_stdin,
          who_does_not_read_holds_back_the_process, a_process_that_cannot_run_says_why_to_who_waits,
          a_detached_start_is_answered_when_it_runs, an_api_that_closes_hangs_up_and_forgets,
          terminals_whose_clients_left_make_room,
          long_commands_are_cut_in_events_and_forgotten_earlier, only_what_runs_takes_commands)
