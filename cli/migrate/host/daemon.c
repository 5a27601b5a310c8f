/* daemon.c - see daemon.h. */
#include "cli/migrate/host/daemon.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/base/address.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/migrate/import/inventory.h"
#include "cli/spec/edit/spec.h"
#include "common/fs.h"
#include "common/linux/command.h"
#include "common/linux/spawn.h"

#define POLL_US        20000
#define START_MS       120000
#define STOP_MS        900000 /* dockerd waits for the longest grace period of its containers */
#define CONTAINERS_MS  30000
#define TEXT_BYTES_MAX ((size_t)16 << 20)

#define RECORD struct daemon
const struct json_record daemon_record = JSON_RECORD(
    RECORD_STRING("Socket", socket, RECORD_REQUIRED), RECORD_STRING("Root", root, RECORD_REQUIRED),
    RECORD_STRINGS("Argv", argv, RECORD_REQUIRED),
    RECORD_STRING("Program", program, RECORD_REQUIRED),
    RECORD_STRING("Config", config, RECORD_REQUIRED),
    RECORD_STRING("Unit", unit, RECORD_OMIT_EMPTY),
    RECORD_STRING("OtherUnit", other_unit, RECORD_OMIT_EMPTY),
    RECORD_STRINGS("Environment", environment, RECORD_OMIT_EMPTY),
    RECORD_STRING("Log", log, RECORD_OMIT_EMPTY));
#undef RECORD

void daemon_done(struct daemon *daemon)
{
    json_record_done(&daemon_record, daemon);
}

/* The strings of /proc/PID/cmdline or environ; none if the process has ended. */
static json_t *read_strings(const char *process, const char *file)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", process, file);
    CLEANUP(buf_done) struct buf b = {0};
    json_t *strings = json_array();
    if (fs_read_file(AT_FDCWD, path, TEXT_BYTES_MAX, &b, NULL) < 0)
        return strings;
    const char *text = buf_str(&b);
    for (size_t at = 0; at < b.len; at += strlen(text + at) + 1)
        json_array_append_new(strings, json_string(text + at));
    return strings;
}

static void add_strings(char ***list, const char *process, const char *file)
{
    CLEANUP(json_decrefp) json_t *strings = read_strings(process, file);
    for (size_t i = 0; i < json_array_size(strings); i++)
        record_add_string(list, json_string_value(json_array_get(strings, i)));
}

static char *read_link(const char *process, const char *file)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", process, file);
    char target[PATH_MAX] = "";
    (void)!readlink(path, target, sizeof(target) - 1);
    char *replaced = strstr(target, " (deleted)"); /* by an upgrade */
    return xstrndup(target, replaced != NULL ? (size_t)(replaced - target) : strlen(target));
}

/* In clock ticks since boot: the 20th field of /proc/PID/stat after the program's name. */
static unsigned long long start_time_of(const char *process)
{
    CLEANUP(json_decrefp) json_t *stat = read_strings(process, "stat");
    CLEANUP(freep) char *line = json_joined(stat, "");
    const char *at = strrchr(line, ')');
    for (int field = 0; at != NULL && field < 20; field++)
        at = strchr(at + 1, ' ');
    return at != NULL ? strtoull(at, NULL, 10) : ULLONG_MAX;
}

/* The oldest process whose command line matches, or 0. A daemon's forks have its command line. */
static pid_t find_process(bool (*matches)(const json_t *argv, const struct daemon *daemon),
                          const struct daemon *daemon)
{
    glob_t all = {0};
    pid_t found = 0;
    unsigned long long oldest = ULLONG_MAX;
    (void)glob("/proc/[0-9]*", 0, NULL, &all);
    CLEANUP(freep) char *our_network = read_link("/proc/self", "ns/net");
    for (size_t i = 0; i < all.gl_pathc; i++) {
        CLEANUP(json_decrefp) json_t *argv = read_strings(all.gl_pathv[i], "cmdline");
        /* A Docker in a container is not the host's. */
        CLEANUP(freep) char *network = read_link(all.gl_pathv[i], "ns/net");
        if (strcmp(network, our_network) != 0 || !matches(argv, daemon))
            continue;
        const unsigned long long started = start_time_of(all.gl_pathv[i]);
        if (started < oldest) {
            oldest = started;
            found = (pid_t)strtol(all.gl_pathv[i] + strlen("/proc/"), NULL, 10);
        }
    }
    globfree(&all);
    return found;
}

static bool is_daemon(const json_t *argv, const struct daemon *daemon)
{
    CLEANUP(json_decrefp) json_t *wanted = json_strings(daemon->argv);
    return json_equal(argv, wanted);
}

static bool is_shim_of_docker(const json_t *argv, const struct daemon *unused)
{
    (void)unused;
    CLEANUP(freep) char *line = json_joined(argv, " ");
    return strstr(line, "containerd-shim") != NULL && strstr(line, " -namespace moby ") != NULL;
}

/* Sends `signum`, which may be 0, once to each process as it becomes the oldest that matches. */
static int await_end(bool (*matches)(const json_t *argv, const struct daemon *daemon),
                     const struct daemon *daemon, int signum, int timeout_ms, const char *what,
                     struct err *e)
{
    int64_t deadline_ms = app_monotonic_ms() + timeout_ms;
    for (pid_t pid, last = 0; (pid = find_process(matches, daemon)) != 0; last = pid) {
        if (pid != last && kill(pid, signum) < 0 && errno != ESRCH)
            return err_errno(e, errno, "stop %s", what);
        if (app_monotonic_ms() > deadline_ms)
            return err_set(e, ERR_TIMEOUT, "%s has not stopped within %d s: end process %d", what,
                           timeout_ms / 1000, (int)pid);
        usleep(5 * POLL_US);
    }
    return 0;
}

static pid_t main_process_of(const char *unit)
{
    const char *const argv[] = {"systemctl", "show", "--property=MainPID", "--value", unit, NULL};
    CLEANUP(buf_done) struct buf out = {0};
    if (access("/run/systemd/system", F_OK) != 0 ||
        command_run(&(struct command){argv, NULL, TEXT_BYTES_MAX, START_MS, -1}, &out, NULL) < 0)
        return 0;
    return (pid_t)strtol(buf_str(&out), NULL, 10);
}

/* The unit whose main process this is; "" if there is none. */
static char *unit_of(const char *process, pid_t pid)
{
    CLEANUP(json_decrefp) json_t *groups = read_strings(process, "cgroup");
    CLEANUP(freep) char *text = json_joined(groups, "");
    char *end = strstr(text, ".service\n");
    if (end == NULL)
        return xstrdup("");
    end[strlen(".service")] = '\0';
    const char *slash = strrchr(text, '/');
    return xstrdup(slash != NULL && main_process_of(slash + 1) == pid ? slash + 1 : "");
}

static int get_info(const char *socket, json_t **ret, struct err *e)
{
    struct client *c = NULL;
    int rv = client_new(&c, socket, e);
    if (rv == 0)
        rv = inventory_get(c, "/info", ret, e);
    client_free(c);
    return rv;
}

int daemon_describe(const char *socket, enum daemon_kind kind, struct daemon *ret, struct err *e)
{
    const char *unit = kind == DAEMON_DOCKER ? "docker.service" : "swarmd.service";
    const char *config =
        kind == DAEMON_DOCKER ? "/etc/docker/daemon.json" : "/etc/swarm/daemon.json";
    CLEANUP(json_decrefp) json_t *info = NULL;
    CLEANUP(closep) int fd = -1;
    struct address address;
    struct ucred peer = {0};
    if (address_parse(socket, &address, e) < 0 || address.path[0] == '\0' || address.is_ssh)
        return err_set(e, ERR_INVALID, "%s is no unix socket: run this on the host itself", socket);
    int rv = get_info(socket, &info, e);
    if (rv < 0 || (rv = address_connect(&address, 0, &fd, e)) < 0)
        return rv;
    if (spec_says(info, "DockerRootDir", ""))
        return err_set(e, ERR_PRECONDITION, "the daemon at %s reports no data root", socket);
    (void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
    pid_t of_unit = main_process_of(unit);
    bool is_unit = of_unit > 0 && (peer.pid == of_unit || peer.pid == 1); /* 1: a socket unit */
    if (!is_unit && peer.pid <= 1)
        return err_set(e, ERR_PRECONDITION,
                       "the daemon at %s is neither %s nor a process of this host", socket, unit);

    CLEANUP(freep) char *process = xasprintf("/proc/%d", (int)(is_unit ? of_unit : peer.pid));
    struct daemon d = {.socket = xstrdup(socket),
                       .root = xstrdup(spec_text(info, "DockerRootDir")),
                       .program = read_link(process, "exe"),
                       .unit = xstrdup(is_unit ? unit : ""),
                       .other_unit = is_unit ? xstrdup("") : unit_of(process, peer.pid),
                       .log = is_unit ? xstrdup("") : read_link(process, "fd/2")};
    add_strings(&d.argv, process, "cmdline");
    if (!is_unit)
        add_strings(&d.environment, process, "environ");
    d.config = xstrdup(daemon_flag(&d, "--config-file", config));
    daemon_done(ret);
    *ret = d;
    return 0;
}

const char *daemon_flag(const struct daemon *daemon, const char *flag, const char *otherwise)
{
    size_t n = strlen(flag);
    for (char *const *word = daemon->argv; word != NULL && *word != NULL; word++) {
        if (strncmp(*word, flag, n) == 0 && (*word)[n] == '=')
            return *word + n + 1;
        if (strcmp(*word, flag) == 0 && word[1] != NULL)
            return word[1];
    }
    return otherwise;
}

const char **daemon_command(const struct daemon *daemon, const char *const *more)
{
    const size_t n = strv_len(daemon->argv), n_more = strv_len((char *const *)more);
    const char **argv = xcalloc(n + n_more + 1, sizeof(*argv));
    for (size_t i = 0; i < n + n_more; i++)
        argv[i] = i < n ? daemon->argv[i] : more[i - n];
    argv[0] = daemon->program;
    return argv;
}

/* Units that require the daemon stay as they are: stopping one could run `docker compose down`. */
static int stop_unit(const char *unit, struct err *e)
{
    return daemon_run(
        (const char *[]){"systemctl", "stop", "--job-mode=ignore-requirements", unit, NULL}, NULL,
        e);
}

int daemon_stop(const struct daemon *daemon, struct err *e)
{
    const char *unit = daemon->unit;
    if (unit[0] != '\0') {
        int rv = stop_unit(unit, e);
        if (rv == 0 && strcmp(unit, "docker.service") == 0)
            (void)stop_unit("docker.socket", NULL); /* not every package has one */
        return rv;
    }
    return await_end(is_daemon, daemon, SIGTERM, STOP_MS, daemon->program, e);
}

static int launch(const struct daemon *daemon, struct err *e)
{
    const char *unit = daemon->unit;
    if (unit[0] != '\0') {
        (void)daemon_run((const char *[]){"systemctl", "reset-failed", unit, NULL}, NULL, NULL);
        return daemon_run((const char *[]){"systemctl", "start", unit, NULL}, NULL, e);
    }
    if (find_process(is_daemon, daemon) != 0)
        return 0;
    int rv = daemon_fork(daemon->log, -1, e);
    if (rv != 0)
        return rv < 0 ? rv : 0;
    if (strv_len(daemon->argv) > 0)
        (void)spawn_start(&(struct spawn){.argv = (const char *const *)daemon->argv,
                                          .program = daemon->program,
                                          .env = (const char *const *)daemon->environment,
                                          SPAWN_FDS(SPAWN_NULL, STDOUT_FILENO, STDERR_FILENO),
                                          .has_own_session = true});
    _exit(EXIT_DONE); /* daemon_start() sees whether it answers */
}

int daemon_start(const struct daemon *daemon, struct err *e)
{
    int rv = launch(daemon, e);
    for (int64_t deadline_ms = app_monotonic_ms() + START_MS; rv == 0; usleep(POLL_US)) {
        CLEANUP(json_decrefp) json_t *info = NULL;
        if (get_info(daemon->socket, &info, e) == 0 &&
            spec_says(info, "DockerRootDir", daemon->root))
            break;
        if (app_monotonic_ms() > deadline_ms)
            rv = err_set(e, ERR_TIMEOUT, "%s has not started: see its log", daemon->program);
    }
    return rv;
}

int daemon_await_no_containers(struct err *e)
{
    return await_end(is_shim_of_docker, NULL, 0, CONTAINERS_MS, "a container of Docker", e);
}

int daemon_run(const char *const *argv, const char *input, struct err *e)
{
    CLEANUP(buf_done) struct buf out = {0};
    return command_run(&(struct command){argv, input, TEXT_BYTES_MAX, INT_MAX, -1}, &out, e);
}

static void close_all_but(int keep_fd)
{
    DIR *fds = opendir("/proc/self/fd");
    for (const struct dirent *d; fds != NULL && (d = readdir(fds)) != NULL;) {
        int fd = (int)strtol(d->d_name, NULL, 10);
        if (fd > STDERR_FILENO && fd != keep_fd && fd != dirfd(fds))
            close(fd);
    }
    if (fds != NULL)
        closedir(fds);
}

int daemon_fork(const char *log, int keep_fd, struct err *e)
{
    (void)fflush(NULL);
    pid_t child = spawn_fork(0);
    if (child != 0)
        return child > 0 && spawn_wait(child) == 0
                   ? 1
                   : err_set(e, ERR_LIMIT, "cannot start another process on this host");
    (void)setsid();
    child = spawn_fork(0);
    if (child != 0)
        _exit(child < 0);
    struct stat st;
    int nothing = open("/dev/null", O_RDWR);
    int output = stat(log, &st) == 0 && S_ISREG(st.st_mode) ? open(log, O_WRONLY | O_APPEND) : -1;
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        (void)dup2(fd == STDIN_FILENO || output < 0 ? nothing : output, fd);
    close_all_but(keep_fd);
    (void)!chdir("/");
    umask(022);
    return 0;
}
