/* offsite_links.c - makes the off-site backups that the leader orders. A child `swarm` does the
 * work, as a client of this swarmd: common/api/offsite.h. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include <uv.h>

#include "agent/swarmd/agent_internal.h"
#include "agent/swarmd/api/stacks/command.h"
#include "agent/swarmd/options/options.h"
#include "agent/swarmd/transfer/restic_child.h"
#include "common/api/offsite.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/linux/docker_paths.h"
#include "common/mem.h"

#define HOUR_MS UINT64_C(3600000)

/* Freed when its process is closed. */
struct offsite_job {
    struct agent *agent; /* NULL: it was stopped, and nobody waits for its result */
    uint64_t number;
    uv_process_t process;
    int result_fd;
    struct timer deadline;
};

static void answer(struct agent *g, uint64_t number, const char *result)
{
    OffsiteResult m = OFFSITE_RESULT__INIT;
    m.number = number;
    m.result = (char *)result;
    agent_send_answer(g, METHOD__OFFSITE_RESULT, &m.base);
}

static void answer_error(struct agent *g, uint64_t number, const struct err *e)
{
    CLEANUP(json_decrefp) json_t *result = json_pack("{ss}", "Error", e->msg);
    CLEANUP(freep) char *text = result != NULL ? json_text(result) : xstrdup("");
    answer(g, number, text);
}

static void on_closed(uv_handle_t *handle)
{
    struct offsite_job *j = CONTAINER_OF(handle, struct offsite_job, process);
    closep(&j->result_fd);
    free(j);
}

static void on_process_exit(uv_process_t *process, int64_t status, int signo)
{
    struct offsite_job *j = CONTAINER_OF(process, struct offsite_job, process);
    struct agent *g = j->agent;
    CLEANUP(buf_done) struct buf result = {0};
    struct err e = {0};
    timer_stop(&j->deadline);
    uv_close((uv_handle_t *)process, on_closed);
    if (g == NULL)
        return;
    g->offsite_job = NULL;
    if (status != 0 || signo != 0)
        (void)err_set(&e, ERR_IO, "its process ended with %s %d: see the log of swarmd",
                      signo != 0 ? "signal" : "code", signo != 0 ? signo : (int)status);
    else if (lseek(j->result_fd, 0, SEEK_SET) == 0)
        (void)fs_read_fd(j->result_fd, OFFSITE_RESULT_BYTES_MAX, &result, &e);
    if (e.code < 0)
        answer_error(g, j->number, &e);
    else
        answer(g, j->number, buf_str(&result));
}

void agent_stop_offsite_job(struct agent *g)
{
    struct offsite_job *j = STEAL(g->offsite_job);
    if (j == NULL)
        return;
    j->agent = NULL;
    timer_stop(&j->deadline);
    (void)uv_process_kill(&j->process, SIGKILL); /* restic then removes its lock, and ends */
}

static void on_deadline(struct timer *t)
{
    struct offsite_job *j = CONTAINER_OF(t, struct offsite_job, deadline);
    struct err e;
    (void)err_set(&e, ERR_TIMEOUT, "it did not end within %d hours", OFFSITE_JOB_HOURS_MAX);
    answer_error(j->agent, j->number, &e);
    agent_stop_offsite_job(j->agent);
}

/* The job holds secrets, so it goes through no file system. */
static int start(struct agent *g, const OffsiteOrder *order, struct err *e)
{
    CLEANUP(closep) int job_fd = memfd_create("offsite-job", MFD_CLOEXEC);
    if (job_fd < 0 || fs_write_all(job_fd, order->job, strlen(order->job), e) < 0 ||
        lseek(job_fd, 0, SEEK_SET) < 0)
        return err_errno(e, errno, "pass the job to its process");
    int result_fd = memfd_create("offsite-result", MFD_CLOEXEC); /* the job's */
    if (result_fd < 0)
        return err_errno(e, errno, "make a file for the job's result");
    const struct docker_paths paths = {.data_root = g->options->data_root};
    CLEANUP(freep)
    char *socket = docker_paths_resolve(&paths, DOCKER_SOCKET_PATH); /* whatever -H is */
    CLEANUP(freep) char *program = api_cli_path();
    char *args[] = {program, (char[]){OFFSITE_JOB_ARGUMENT}, socket, NULL};
    char *no_environment[] = {NULL};
    uv_stdio_container_t stdio[] = {{.flags = UV_INHERIT_FD, .data.fd = job_fd},
                                    {.flags = UV_INHERIT_FD, .data.fd = result_fd},
                                    {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO}};
    const uv_process_options_t options = {.exit_cb = on_process_exit,
                                          .file = program,
                                          .args = args,
                                          .env = no_environment,
                                          .stdio = stdio,
                                          .stdio_count = ARRAY_SIZE(stdio)};
    struct offsite_job *j = xmalloc(sizeof(*j));
    *j = (struct offsite_job){.agent = g, .number = order->number, .result_fd = result_fd};
    int rv = uv_spawn(loop_uv(g->loop), &j->process, &options);
    if (rv < 0) {
        uv_close((uv_handle_t *)&j->process, on_closed);
        return err_set(e, ERR_IO, "cannot start swarm: %s; install it together with swarmd",
                       uv_strerror(rv));
    }
    timer_init(&j->deadline, g->loop, on_deadline);
    timer_start(&j->deadline, OFFSITE_JOB_HOURS_MAX * HOUR_MS);
    g->offsite_job = j;
    return 0;
}

void agent_on_offsite_order(void *arg, const OffsiteOrder *order)
{
    struct agent *g = arg;
    struct err e = {0};
    agent_stop_offsite_job(g);
    if (order->job[0] != '\0' && !g->closing && start(g, order, &e) < 0)
        answer_error(g, order->number, &e);
    if (order->job[0] == '\0' && restic_child_program() == NULL) {
        OffsiteResult m = OFFSITE_RESULT__INIT;
        m.number = order->number;
        m.lacks_restic = true;
        agent_send_answer(g, METHOD__OFFSITE_RESULT, &m.base);
    }
}
