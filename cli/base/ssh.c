/* ssh.c - see ssh.h. */
#include "cli/base/ssh.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "common/fs.h"
#include "common/linux/spawn.h"
#include "common/mem.h"

#define SESSIONS_PER_LOGIN 8 /* sshd allows 10, and counts a closed one for a moment longer */
#define CONNECT_MS         30000
#define NEXT_ADDRESS_MS    4000
#define POLL_MS            100
#define CONFIG_BYTES_MAX   ((size_t)1 << 20)
#define GREETING_BYTES_MAX 65536
#define EXIT_SSH_FAILED    255
#define ARGS_MAX           20

struct ssh {
    struct address address;
    atomic_int refs;
    pthread_mutex_t lock; /* for what follows */
    bool has_stand_ins;   /* it is one of a context's several hosts */
    bool has_read_config, has_remote_command, has_several_addresses;
    bool runs_swarm;    /* on the host, in place of `docker` */
    char *sockets;      /* the control sockets' path, less a login's number; NULL: we share none */
    char *users_socket; /* the control socket of the user's own master, if that is used */
    pid_t *sessions;    /* SESSIONS_PER_LOGIN for each login; 0: free */
    size_t n_logins;
};

struct ssh *ssh_new(const struct address *a)
{
    struct ssh *s = xcalloc(1, sizeof(*s));
    s->address = *a;
    s->refs = 1;
    /* Our own socket is named where `docker` is another program, such as Podman. */
    s->runs_swarm = strcmp(a->path, ADDRESS_DEFAULT + strlen("unix://")) == 0;
    s->n_logins = 1;
    s->sessions = xcalloc(SESSIONS_PER_LOGIN, sizeof(pid_t));
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

struct ssh *ssh_ref(struct ssh *s)
{
    s->refs++;
    return s;
}

void ssh_unref(struct ssh *s)
{
    if (s == NULL || --s->refs > 0)
        return;
    ssh_logout(s);
    pthread_mutex_destroy(&s->lock);
    free(s->sessions);
    free(s->sockets);
    free(s->users_socket);
    free(s);
}

/* Runs ssh with `options`, the host, and `command` unless that is NULL. */
static pid_t run_ssh(const struct ssh *s, const char *const *options, const char *command,
                     struct spawn how)
{
    const struct address *a = &s->address;
    const char *argv[ARGS_MAX] = {"ssh"};
    size_t n = 1;
    while (*options != NULL)
        argv[n++] = *options++;
    if (a->user[0] != '\0') {
        argv[n++] = "-l";
        argv[n++] = a->user;
    }
    if (a->port_is_given) {
        argv[n++] = "-p";
        argv[n++] = a->port;
    }
    argv[n++] = "--";
    argv[n++] = a->host;
    argv[n] = command;
    how.argv = argv;
    how.env = SPAWN_OUR_ENV;
    return spawn_start(&how);
}

/* ---- the user's configuration ---- */

/* The value of `key` in the output of `ssh -G`, or "". The caller frees. */
static char *setting(const char *config, const char *key)
{
    CLEANUP(freep) char *start = xasprintf("\n%s ", key);
    const char *at = strstr(config, start);
    at = at != NULL ? at + strlen(start) : "";
    return xstrndup(at, strcspn(at, "\n"));
}

static bool resolves_to_several(const char *config)
{
    CLEANUP(freep) char *name = setting(config, "hostname");
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list;
    if (strstr(config, "\nproxycommand ") != NULL || strstr(config, "\nproxyjump ") != NULL ||
        name[0] == '\0' || getaddrinfo(name, NULL, &hints, &list) != 0)
        return false;
    bool has_several = list->ai_next != NULL;
    freeaddrinfo(list);
    return has_several;
}

/* A control socket is a login to the host, so its directory must be ours alone. Its name is
 * random: the same host name may mean another machine to another command. */
static char *new_socket_prefix(void)
{
    CLEANUP(freep) char *dir = xasprintf("/tmp/swarm-ssh-%u", geteuid());
    unsigned long long number;
    struct stat st;
    (void)mkdir(dir, 0700); /* lstat() tells */
    if (lstat(dir, &st) < 0 || st.st_mode != (S_IFDIR | 0700) || st.st_uid != geteuid() ||
        getrandom(&number, sizeof(number), 0) != sizeof(number))
        return NULL;
    return xasprintf("%s/%016llx-", dir, number);
}

/* A control master of the user's own is kept, since it may spare them a second factor. */
static void read_config(struct ssh *s)
{
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(closep) int output = -1;
    if (s->has_read_config)
        return;
    s->has_read_config = true;
    pid_t pid = run_ssh(s, (const char *[]){"-T", "-G", NULL}, NULL,
                        (struct spawn){SPAWN_FDS(SPAWN_NULL, SPAWN_PIPE), .ret_pipe = &output});
    if (pid < 0)
        return;
    (void)fs_read_fd(output, CONFIG_BYTES_MAX, &text, NULL); /* then it is no OpenSSH */
    closep(&output);
    (void)spawn_wait(pid);
    CLEANUP(freep) char *path = setting(buf_str(&text), "controlpath");
    CLEANUP(freep) char *persists = setting(buf_str(&text), "controlpersist");
    CLEANUP(freep) char *master = setting(buf_str(&text), "controlmaster");
    bool makes_one = strcmp(persists, "no") != 0 && strcmp(master, "false") != 0;
    bool has_own = path[0] != '\0' && (makes_one || access(path, F_OK) == 0);
    s->sockets = master[0] != '\0' && !has_own ? new_socket_prefix() : NULL;
    s->users_socket = has_own ? STEAL(path) : NULL;
    s->has_remote_command = strstr(buf_str(&text), "\nremotecommand ") != NULL;
    s->has_several_addresses = resolves_to_several(buf_str(&text));
}

/* ---- sessions ---- */

static bool is_logged_in(const struct ssh *s, size_t login)
{
    CLEANUP(freep) char *path = s->sockets != NULL ? xasprintf("%s%zu", s->sockets, login) : NULL;
    const char *socket = path != NULL ? path : s->users_socket;
    return socket != NULL && access(socket, F_OK) == 0;
}

/* If we are killed before ssh_logout(), the master ends by itself after ControlPersist. */
static pid_t start_session(const struct ssh *s, size_t login, int connect_ms, const char *command,
                           struct spawn how)
{
    CLEANUP(freep) char *timeout = xasprintf("ConnectTimeout=%d", connect_ms / 1000);
    CLEANUP(freep) char *path = s->sockets != NULL ? xasprintf("%s%zu", s->sockets, login) : NULL;
    const char *options[10] = {"-T", "-o", timeout};
    size_t n = 3;
    if (path != NULL) {
        options[n++] = "-S";
        options[n++] = path;
        options[n++] = "-oControlMaster=auto";
        options[n++] = "-oControlPersist=120";
    }
    if (s->has_remote_command) /* such as tmux, for the user's own logins */
        options[n++] = "-oRemoteCommand=none";
    if (s->has_stand_ins) /* so that a terminal or an upload ends when its host is dead */
        options[n++] = "-oServerAliveInterval=10";
    return run_ssh(s, options, command, how);
}

pid_t ssh_start(struct ssh *s, const char *command, int in, int out, int err_fd)
{
    pthread_mutex_lock(&s->lock);
    read_config(s);
    pthread_mutex_unlock(&s->lock);
    return start_session(s, 0, CONNECT_MS, command, (struct spawn){SPAWN_FDS(in, out, err_fd)});
}

void ssh_logout(struct ssh *s)
{
    pthread_mutex_lock(&s->lock);
    for (size_t login = 0; s->sockets != NULL && login < s->n_logins; login++) {
        if (!is_logged_in(s, login))
            continue;
        CLEANUP(freep) char *path = xasprintf("%s%zu", s->sockets, login);
        pid_t pid =
            run_ssh(s, (const char *[]){"-S", path, "-O", "exit", NULL}, NULL, (struct spawn){0});
        if (pid > 0)
            (void)spawn_wait(pid);
    }
    if (s->sockets != NULL) { /* a master that is ending still removes its socket */
        free(s->sockets);
        s->sockets = new_socket_prefix();
    }
    pthread_mutex_unlock(&s->lock);
}

/* Reaps sessions that have ended, and returns the index of a free one. */
static size_t free_session(struct ssh *s)
{
    size_t n = s->n_logins * SESSIONS_PER_LOGIN;
    for (size_t i = 0; i < n; i++)
        if (s->sessions[i] == 0 ||
            (s->sessions[i] > 0 && waitpid(s->sessions[i], NULL, WNOHANG) != 0))
            return i;
    s->sessions = xreallocarray(s->sessions, n + SESSIONS_PER_LOGIN, sizeof(pid_t));
    memset(s->sessions + n, 0, SESSIONS_PER_LOGIN * sizeof(pid_t));
    s->n_logins++;
    return n;
}

/* ---- a connection to the API ---- */

struct ping {
    const struct ssh *ssh;
    size_t login;
    int fd, patience_ms;
    bool has_timed_out;
};

/* The time counts only from the login on: before it, ssh may be waiting for a password. */
static bool receive_byte(struct ping *ping, char *ret)
{
    struct pollfd input = {.fd = ping->fd, .events = POLLIN};
    for (int waited_ms = 0; ping->patience_ms > 0 && poll(&input, 1, POLL_MS) <= 0;) {
        waited_ms += is_logged_in(ping->ssh, ping->login) ? POLL_MS : 0;
        ping->has_timed_out = waited_ms >= ping->patience_ms;
        if (ping->has_timed_out)
            return false;
    }
    return TEMP_FAILURE_RETRY(recv(ping->fd, ret, 1, 0)) == 1;
}

/* Reads up to the end of `text`, and no further. */
static bool skip_past(struct ping *ping, const char *text)
{
    CLEANUP(buf_done) struct buf seen = {0};
    const size_t n = strlen(text);
    for (char byte; seen.len < GREETING_BYTES_MAX && receive_byte(ping, &byte);) {
        buf_add(&seen, &byte, 1);
        if (seen.len >= n && memcmp(seen.data + seen.len - n, text, n) == 0)
            return true;
    }
    return false;
}

/* So that a refused login is a failure to connect, and not a lost response that is retried. What
 * the login shell prints before the response is dropped. */
static bool is_answered(struct ping *ping, const char *next)
{
    CLEANUP(freep)
    char *request = xasprintf("HEAD /_ping HTTP/1.1\r\nHost: docker\r\n\r\n%s", next);
    return send(ping->fd, request, strlen(request), MSG_NOSIGNAL) >= 0 &&
           skip_past(ping, "HTTP/1.") && skip_past(ping, "\r\n\r\n");
}

/* `swarm` is told the socket, because the user may have chosen a context on that host too. */
static char *dial_command(const struct ssh *s)
{
    const char *path = s->address.path;
    if (path[0] != '\0')
        return xasprintf("%s --host unix://%s system dial-stdio",
                         s->runs_swarm ? "swarm" : "docker", path);
    return xstrdup(s->runs_swarm ? "swarm --host " ADDRESS_DEFAULT " system dial-stdio"
                                 : "docker system dial-stdio");
}

/* Returns 0 with a connection, else ssh's exit code, or -1 if it has none. Called with the lock,
 * which it keeps during a login so that other threads share that login. */
static int dial(struct ssh *s, int connect_ms, int patience_ms, const char *first, int *ret_fd)
{
    CLEANUP(freep) char *command = dial_command(s);
    size_t session = free_session(s);
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return -1;
    struct ping ping = {s, session / SESSIONS_PER_LOGIN, pair[0], patience_ms, false};
    bool is_shared = is_logged_in(s, ping.login);
    /* Ctrl-C is ours to handle: `run` passes it on through this connection. */
    pid_t pid = start_session(
        s, ping.login, connect_ms, command,
        (struct spawn){SPAWN_FDS(pair[1], pair[1], STDERR_FILENO), .ends_with_us = true});
    closep(&pair[1]);
    if (pid < 0)
        dprintf(STDERR_FILENO, "cannot run ssh: install an OpenSSH client\n");
    s->sessions[session] = -1; /* taken, and ours to reap */
    if (is_shared)
        pthread_mutex_unlock(&s->lock);
    int code = pid > 0 && is_answered(&ping, first) ? 0 : -1;
    if (code == 0) {
        *ret_fd = pair[0];
    } else {
        closep(&pair[0]);
        if (pid > 0 && ping.has_timed_out)
            (void)kill(pid, SIGKILL);
        code = pid > 0 ? spawn_exit_code(spawn_wait(pid)) : -1;
        code = code != 0 ? code : -1;
    }
    if (is_shared)
        pthread_mutex_lock(&s->lock);
    s->sessions[session] = code == 0 ? pid : 0;
    return code;
}

int ssh_connect(struct ssh *s, int patience_ms, const char *first, int *ret_fd, struct err *e)
{
    pthread_mutex_lock(&s->lock);
    read_config(s);
    s->has_stand_ins = s->has_stand_ins || patience_ms > 0;
    /* ssh waits for its whole timeout at each address of a name. A short one skips a dead address,
     * and a host that is only slow gets the usual one afterwards. */
    bool hurries = patience_ms == 0 && s->has_several_addresses;
    int connect_ms = patience_ms > 0 ? patience_ms : CONNECT_MS;
    int64_t began_ms = app_monotonic_ms();
    int code = dial(s, hurries ? NEXT_ADDRESS_MS : connect_ms, patience_ms, first, ret_fd);
    if (code == EXIT_SSH_FAILED && hurries && app_monotonic_ms() - began_ms >= NEXT_ADDRESS_MS)
        code = dial(s, connect_ms, patience_ms, first, ret_fd);
    /* The host lacks that name, or the key may run only what docker's clients ask for. */
    if (s->runs_swarm ? code > 0 && code != EXIT_SSH_FAILED && code != EXIT_NO_MANAGER
                      : code == EXIT_NO_SUCH_COMMAND) {
        s->runs_swarm = !s->runs_swarm;
        if ((code = dial(s, connect_ms, patience_ms, first, ret_fd)) == EXIT_NO_SUCH_COMMAND)
            s->runs_swarm = !s->runs_swarm;
    }
    CLEANUP(freep) char *command = dial_command(s);
    pthread_mutex_unlock(&s->lock);
    if (code == 0)
        return 0;
    return err_set(e, ERR_UNAVAILABLE,
                   "cannot connect to %s: check that ssh logs in there, and that `%s` runs",
                   s->address.text, command);
}
