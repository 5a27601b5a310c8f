/* main.c - swarmd: one per host, root. See agent.h for what it does, options.h for its flags.
 *
 * SIGTERM and SIGINT stop it and leave containers and the manager running; a second one ends it at
 * once. SIGHUP reloads daemon.json. Exit codes: 0 stopped, 1 could not run, 2 wrong flags. */
#include <assert.h>
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "agent/swarmd/agent.h"
#include "agent/swarmd/containers/lifecycle/freeze.h"
#include "agent/swarmd/network/resolver/wiring/fallback.h"
#include "agent/swarmd/network/routes/lego_child.h"
#include "agent/swarmd/node/health/doctor_command.h"
#include "agent/swarmd/node/health/last_exit.h"
#include "agent/swarmd/node/health/wiring/host_check.h"
#include "agent/swarmd/node/host/shutdown_command.h"
#include "agent/swarmd/node/options/options.h"
#include "agent/swarmd/node/selftest/full_test.h"
#include "agent/swarmd/node/selftest/scratch.h"
#include "agent/swarmd/notify.h"
#include "agent/swarmd/shutdown.h"
#include "agent/swarmd/storage/backup/restic_child.h"
#include "agent/swarmd/storage/leases/watchdog.h"
#include "agent/swarmd/storage/volumes/transfer/helper.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/linux/crash.h"
#include "common/linux/oom_score.h"
#include "common/linux/spawn.h"
#include "common/linux/standard_fds.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/stop_deadline.h"

/* Mounts, disk and volumes block in libuv's pool: its four threads would queue behind one another.
 */
#define POOL_THREADS "16"
/* glibc would give each of them a heap of its own, though they seldom run at the same time. */
#define MALLOC_ARENAS 2
/* Clients get 4 s of it, and systemd waits twice as long. */
#define SWARMD_STOP_S 15

struct program {
    int argc;
    char **argv;
    struct options options;
    uv_loop_t uv;
    uv_signal_t term, interrupt, hangup;
    struct loop *loop;
    struct agent *agent;
    struct notify *notify;
    bool closing, has_pidfile;
    bool is_for_shutdown;            /* the daemon runs only to empty the host */
    char *successor, *notify_socket; /* for a restart; NULL: swarmd exits */
    int exit_code;
    struct stop_deadline deadline;
};

static void on_agent_closed(void *arg)
{
    struct program *p = arg;
    uv_close((uv_handle_t *)&p->term, NULL);
    uv_close((uv_handle_t *)&p->interrupt, NULL);
    uv_close((uv_handle_t *)&p->hangup, NULL);
}

static void close_agent(void *arg)
{
    struct program *p = arg;
    stop_deadline_start(&p->deadline, p->loop, "swarmd", SWARMD_STOP_S);
    agent_close(p->agent, on_agent_closed, p);
}

/* `reason` and `detail`: as for last_exit_save(). */
static void stop(struct program *p, int exit_code, const char *reason, const char *detail)
{
    if (p->closing)
        return;
    (void)alarm(SWARMD_STOP_S); /* the disk may hang; the deadline replaces this alarm */
    last_exit_save(&p->options, reason, detail);
    p->closing = true;
    p->exit_code = exit_code;
    notify_free(STEAL(p->notify));
    agent_finish_polls(p->agent, close_agent, p);
}

static void on_failed(void *arg, const struct err *e)
{
    log_error("cannot start: %s", e->msg);
    stop(arg, EXIT_FAILURE, "could not start", e->msg);
}

static void on_signal(uv_signal_t *handle, int signum)
{
    struct program *p = handle->data;
    if (p->successor != NULL) { /* the restart becomes a stop */
        free(STEAL(p->successor));
        return;
    }
    if (p->closing) {
        log_warn("signal %d again -> exiting immediately", signum);
        _exit(EXIT_FAILURE);
    }
    log_info("signal %d -> stopping; containers keep running", signum);
    stop(p, EXIT_SUCCESS, "was stopped", NULL);
}

static void log_warnings(struct options *o)
{
    const char *line = buf_str(&o->warnings);
    for (size_t n; *line != '\0'; line += n + 1) {
        n = strcspn(line, "\n");
        log_warn("%.*s", (int)n, line);
    }
}

/* A pipe was drained at the start: it would now read as an empty file, or block. */
static int check_rereadable(const char *path, struct err *e)
{
    struct stat st;
    if (stat(path, &st) == 0 && S_ISFIFO(st.st_mode))
        return err_set(e, ERR_INVALID, "%s is a pipe and cannot be read again", path);
    return 0;
}

static void on_hangup(uv_signal_t *handle, int signum)
{
    (void)signum;
    struct program *p = handle->data;
    struct options fresh = {0};
    struct err e = {0};
    if (p->closing)
        return;
    if (check_rereadable(p->options.config_file, &e) < 0 ||
        options_parse(&fresh, p->argc, p->argv, &e) < 0 ||
        agent_reload(p->agent, &p->options, &fresh, &e) < 0)
        log_error("cannot reload, the configuration is unchanged: %s", e.msg);
    else
        log_warnings(&fresh);
    options_done(&fresh);
}

static char *status_line(void *arg)
{
    const struct program *p = arg;
    return agent_status(p->agent);
}

/* With autolock, a restart takes the manager out of the quorum until somebody enters the key,
 * whereas it votes on under a hung swarmd. One stall of a shared disk could lock every manager. */
static bool may_restart(void *arg)
{
    const struct program *p = arg;
    return !agent_has_autolock(p->agent);
}

static void on_shut_down(void *arg, bool is_complete)
{
    stop(arg, is_complete ? EXIT_SUCCESS : EXIT_FAILURE, "was stopped",
         "the host was shutting down");
}

static void on_restart(void *arg)
{
    struct program *p = arg;
    p->successor = realpath("/proc/self/exe", NULL);
    if (p->successor == NULL)
        return;
    p->notify_socket = notify_hand_over(STEAL(p->notify));
    stop(p, EXIT_SUCCESS, "was stopped", "it restarted after an update of a library");
}

/* The process stays the same, so a restart needs nothing of systemd. Returns after a failure. */
static int become_successor(const struct program *p)
{
    if (p->notify_socket != NULL)
        setenv("NOTIFY_SOCKET", p->notify_socket, 1);
    spawn_in_place(p->successor, p->argv);
    log_error("cannot restart %s: %m", p->successor);
    return EXIT_FAILURE;
}

static void begin(struct program *p)
{
    if (!p->is_for_shutdown && p->options.n_passed_sockets == 0 &&
        check_rereadable(p->options.config_file, &(struct err){0}) == 0)
        agent_allow_restart(p->agent, p->argv, on_restart, p);
    last_exit_clear(&p->options, loop_wall_ns(p->loop));
    if (p->is_for_shutdown)
        agent_shut_down(p->agent, on_shut_down, p);
    else
        shutdown_save_arguments(p->options.exec_root, p->argc, p->argv);
}

static void raise_file_limit(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files); /* as many as we may: clients, logs, containers */
    }
}

static int write_pidfile(struct program *p, struct err *e)
{
    CLEANUP(freep) char *text = xasprintf("%d\n", (int)getpid());
    if (p->options.pidfile[0] == '\0')
        return 0;
    struct stat st; /* it is replaced now and removed in the end: not so /dev/null */
    if (lstat(p->options.pidfile, &st) == 0 && !S_ISREG(st.st_mode))
        return err_set(e, ERR_EXISTS, "--pidfile %s exists and is not a regular file",
                       p->options.pidfile);
    if (fs_write_file(AT_FDCWD, p->options.pidfile, text, strlen(text), 0644, e) < 0)
        return err_wrap(e, "--pidfile");
    p->has_pidfile = true;
    return 0;
}

/* No child may inherit them, whether or not -H names them. */
static void keep_passed_sockets(const struct options *o)
{
    for (int i = 0; i < o->n_passed_sockets; i++) /* one that is not open fails when it is used */
        (void)fcntl(OPTIONS_FIRST_PASSED_FD + i, F_SETFD, FD_CLOEXEC);
}

/* To be called once the options are good. */
static int run(struct program *p)
{
    struct err e;
    enum log_level level;
    if (log_level_parse(p->options.log_level, &level))
        log_set_level(level);
    log_set_json(strcmp(p->options.log_format, "json") == 0);
    crash_set_log_format(strcmp(p->options.log_format, "json") == 0, log_is_journal());
    log_warnings(&p->options);
    (void)mallopt(M_ARENA_MAX, MALLOC_ARENAS);     /* cannot fail: it is in range */
    setenv("UV_THREADPOOL_SIZE", POOL_THREADS, 1); /* before the pool's first use */
    signal(SIGPIPE, SIG_IGN);
    umask(0022);
    raise_file_limit();
    oom_score_protect_self();
    keep_passed_sockets(&p->options);
    uv_loop_init(&p->uv);
    p->loop = loop_uv_new(&p->uv);
    uv_signal_init(&p->uv, &p->term);
    uv_signal_init(&p->uv, &p->interrupt);
    uv_signal_init(&p->uv, &p->hangup);
    p->term.data = p->interrupt.data = p->hangup.data = p;
    uv_signal_start(&p->term, on_signal, SIGTERM);
    uv_signal_start(&p->interrupt, on_signal, SIGINT);
    uv_signal_start(&p->hangup, on_hangup, SIGHUP);
    p->notify = notify_new(p->loop, status_line, may_restart, p);

    if (agent_open(&p->agent, p->loop, &p->options, on_failed, p, &e) < 0 ||
        write_pidfile(p, &e) < 0)
        on_failed(p, &e);
    else
        begin(p);
    uv_run(&p->uv, UV_RUN_DEFAULT); /* returns once agent_close() has closed every handle */

    if (p->has_pidfile) /* else it may be that of another swarmd, which would not let us run */
        (void)unlink(p->options.pidfile);
    if (!stop_deadline_finish(&p->deadline))
        _exit(p->successor != NULL ? become_successor(p) : EXIT_FAILURE);
    loop_free(p->loop);
    int rv = uv_loop_close(&p->uv);
    assert(rv == 0); /* a leaked handle is a bug: here we hear of it */
    return p->successor != NULL ? become_successor(p) : p->exit_code;
}

/* Becomes the daemon for the shutdown, with p->argv. */
static int take_over(struct program *p)
{
    struct err e;
    options_done(&p->options);
    if (options_parse(&p->options, p->argc, p->argv, &e) < 0) {
        log_error("cannot stop the containers: swarmd is not running, and cannot start: %s", e.msg);
        return EXIT_FAILURE;
    }
    shutdown_evict_daemon(p->options.data_root);
    p->is_for_shutdown = true;
    return run(p);
}

/* --shutdown. The options may be only partly read: a daemon.json that has become invalid does not
 * keep the running daemon from being asked. */
static int shut_down(struct program *p)
{
    const char *given = p->options.exec_root;
    const char *exec_root = given != NULL && given[0] != '\0' ? given : OPTIONS_DEFAULT_EXEC_ROOT;
    if (geteuid() != 0) {
        log_error("--shutdown needs root");
        return EXIT_FAILURE;
    }
    signal(SIGPIPE, SIG_IGN);
    enum shutdown_answer answer = shutdown_ask(exec_root);
    if (answer != SHUTDOWN_NOT_ANSWERED)
        return answer == SHUTDOWN_IS_COMPLETE ? EXIT_SUCCESS : EXIT_FAILURE;
    if (!shutdown_has_work(exec_root)) {
        log_info("no swarmd has used %s since boot -> nothing to stop", exec_root);
        return EXIT_SUCCESS;
    }
    char **saved = shutdown_load_arguments(exec_root);
    if (saved != NULL) {
        p->argv = saved;
        p->argc = (int)strv_len(saved);
    }
    int code = take_over(p);
    strv_free(saved);
    return code;
}

static bool are_arguments_valid(int argc, char **argv)
{
    bool set[OPTIONS_MAX] = {false};
    struct options o = {0};
    struct err e;
    bool are_valid = options_parse_args(&o, argc, argv, set, &e) == 0;
    options_done(&o);
    return are_valid;
}

/* restic and lego share the volumes' command. */
static int run_helper(int argc, char **argv)
{
    prctl(PR_SET_NAME, HELPER_COMMAND);
    prctl(PR_SET_DUMPABLE, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (argc >= 4 && strcmp(argv[2], "restic") == 0)
        return restic_child_run(argv[3], argv + 4);
    if (argc >= 4 && strcmp(argv[2], "lego") == 0)
        return lego_child_run(); /* argv[3] is the host name, for ps */
    return helper_main(argc, argv);
}

int main(int argc, char **argv)
{
    struct program p = {.argc = argc, .argv = argv};
    struct options *o = &p.options;
    struct err e;
    crash_install("swarmd");
    standard_fds_hold();
    if (argc > 1 && strcmp(argv[1], HELPER_COMMAND) == 0)
        return run_helper(argc, argv);
    if (argc > 1 && strcmp(argv[1], FREEZE_GUARD_COMMAND) == 0)
        return freeze_guard_main(argc, argv);
    if (argc > 1 && strcmp(argv[1], WATCHDOG_COMMAND) == 0)
        return watchdog_main(argc, argv);
    if (argc > 1 && strcmp(argv[1], FALLBACK_COMMAND) == 0)
        return fallback_main();
    prctl(PR_SET_DUMPABLE,
          0); /* no core file: the node's key and the data keys are in our memory */
    /* Secrets go through templates as JSON. */
    json_wipe_freed();
    log_detect_journal();
    int code = EXIT_SUCCESS;
    int rv = options_parse(o, argc, argv, &e);
    /* A mistake in the arguments themselves is no reason to stop or to check anything. */
    bool runs_command = (o->shutdown || o->doctor) && !o->help && !o->version && !o->man_page &&
                        !o->validate && (rv == 0 || are_arguments_valid(argc, argv));
    if (runs_command) {
        code = o->doctor ? doctor_command(argc, argv) : shut_down(&p);
    } else if (rv < 0) {
        if (log_is_journal())
            log_error("%s", e.msg);
        else
            fprintf(stderr, "swarmd: %s\nSee 'swarmd --help'.\n", e.msg);
        code = 2;
    } else if (o->help) {
        options_usage(stdout);
    } else if (o->version) {
        printf("swarmd %s\n", SWARM_VERSION);
    } else if (o->man_page) {
        options_manual(stdout);
        code = fflush(stdout) == 0 && !ferror(stdout) ? EXIT_SUCCESS : EXIT_FAILURE;
    } else if (o->validate) {
        fprintf(stderr, "%sconfiguration OK\n", buf_str(&o->warnings));
    } else if (o->self_test) {
        code = full_test_command(o);
    } else if (o->scratch) {
        code = scratch_command(o);
    } else {
        code = run(&p);
    }
    options_done(o);
    return code;
}
