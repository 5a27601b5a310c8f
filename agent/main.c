/* main.c - swarmd: one per host, root. See agent.h for what it does, options.h for its flags.
 *
 * SIGTERM and SIGINT stop it and leave containers and the manager running; a second one ends it at
 * once. Exit codes: 0 stopped, 1 could not run, 2 wrong flags. */
#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "agent/agent.h"
#include "agent/options.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/standard_fds.h"

/* Mounts, disk and volumes block in libuv's pool: its four threads would queue behind one another.
 */
#define POOL_THREADS "16"

struct program {
    struct options options;
    uv_loop_t uv;
    uv_signal_t term, interrupt;
    struct loop *loop;
    struct agent *agent;
    bool closing, has_pidfile;
    int exit_code;
};

static void on_agent_closed(void *arg)
{
    struct program *p = arg;
    uv_close((uv_handle_t *)&p->term, NULL);
    uv_close((uv_handle_t *)&p->interrupt, NULL);
}

static void stop(struct program *p, int exit_code)
{
    if (p->closing)
        return;
    p->closing = true;
    p->exit_code = exit_code;
    agent_close(p->agent, on_agent_closed, p);
}

static void on_failed(void *arg, const struct err *e)
{
    log_error("cannot start: %s", e->msg);
    stop(arg, EXIT_FAILURE);
}

static void on_signal(uv_signal_t *handle, int signum)
{
    struct program *p = handle->data;
    if (p->closing) {
        log_warn("signal %d again -> leaving at once", signum);
        _exit(EXIT_FAILURE);
    }
    log_info("signal %d -> stopping; containers run on", signum);
    stop(p, EXIT_SUCCESS);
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
        return err_set(e, ERR_EXISTS, "--pidfile %s is there, and is no plain file",
                       p->options.pidfile);
    if (fs_write_file(AT_FDCWD, p->options.pidfile, text, strlen(text), 0644, e) < 0)
        return err_wrap(e, "--pidfile");
    p->has_pidfile = true;
    return 0;
}

/* To be called once the options are good. */
static int run(struct program *p)
{
    struct err e;
    setenv("UV_THREADPOOL_SIZE", POOL_THREADS, 1); /* before the pool's first use */
    signal(SIGPIPE, SIG_IGN);
    umask(0022);
    raise_file_limit();
    uv_loop_init(&p->uv);
    p->loop = loop_uv_new(&p->uv);
    uv_signal_init(&p->uv, &p->term);
    uv_signal_init(&p->uv, &p->interrupt);
    p->term.data = p->interrupt.data = p;
    uv_signal_start(&p->term, on_signal, SIGTERM);
    uv_signal_start(&p->interrupt, on_signal, SIGINT);

    if (agent_open(&p->agent, p->loop, &p->options, on_failed, p, &e) < 0 ||
        write_pidfile(p, &e) < 0)
        on_failed(p, &e);
    uv_run(&p->uv, UV_RUN_DEFAULT); /* returns once agent_close() has closed every handle */

    if (p->has_pidfile) /* else it may be that of another swarmd, which would not let us run */
        (void)unlink(p->options.pidfile);
    loop_free(p->loop);
    int rv = uv_loop_close(&p->uv);
    assert(rv == 0); /* a leaked handle is a bug: here we hear of it */
    return p->exit_code;
}

static void log_warnings(struct options *o)
{
    const char *line = buf_str(&o->warnings);
    for (size_t n; *line != '\0'; line += n + 1) {
        n = strcspn(line, "\n");
        log_warn("%.*s", (int)n, line);
    }
}

int main(int argc, char **argv)
{
    struct program p = {0};
    struct options *o = &p.options;
    struct err e;
    standard_fds_hold();
    prctl(PR_SET_DUMPABLE,
          0); /* no core file: the node's key and the data keys are in our memory */
    /* Secrets go through templates as JSON. */
    json_wipe_freed();
    int code = EXIT_SUCCESS;
    enum log_level level;
    if (options_parse(o, argc, argv, &e) < 0) {
        fprintf(stderr, "swarmd: %s\nSee 'swarmd --help'.\n", e.msg);
        code = 2;
    } else if (o->help) {
        options_usage(stdout);
    } else if (o->version) {
        printf("swarmd %s\n", SWARM_VERSION);
    } else if (o->validate) {
        fprintf(stderr, "%sconfiguration OK\n", buf_str(&o->warnings));
    } else {
        if (log_level_parse(o->log_level, &level))
            log_set_level(level);
        log_set_json(strcmp(o->log_format, "json") == 0);
        log_warnings(o);
        code = run(&p);
    }
    options_done(o);
    return code;
}
