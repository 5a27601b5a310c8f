/* jail.h - a file system of its own, for a target that makes files at paths of the input's choice.
 *
 *     /tree           empty at jail_enter(), and the only place that the code under test may use
 *     /outside/file   for a path that escapes to hit: jail_leave() asserts that none did
 *
 * It is a tmpfs without a mount point, so it ends with the process, and its devices cannot be
 * opened. Between the two calls it is the process's root. That needs root's rights. */
#ifndef TESTS_FUZZ_JAIL_H
#define TESTS_FUZZ_JAIL_H

#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"

#define JAIL_TREE      "/tree"
#define JAIL_FIRST_FD  100 /* the helpers under test use fixed low descriptors */
#define JAIL_TIMEOUT_S 500

static struct {
    int root, real_root, real_cwd;
    int watch; /* inotify, of everything but the tree */
    timer_t timeout;
    struct sigaction fuzzers_abort;
} jail;

/* Moves `fd` out of the way. */
static inline int jail_fd(int fd)
{
    int high = fcntl(fd, F_DUPFD_CLOEXEC, JAIL_FIRST_FD);
    assert(high >= 0);
    close(fd);
    return high;
}

static inline void jail_change_root(int fd)
{
    if (fchdir(fd) < 0 || chroot(".") < 0)
        abort();
}

static inline void jail_restore_root(void)
{
    if (jail.real_cwd > 0 &&
        (fchdir(jail.real_root) < 0 || chroot(".") < 0 || fchdir(jail.real_cwd) < 0))
        _exit(EXIT_FAILURE);
}

/* A crash leaves the jail first, or its report would have no symbols and libFuzzer would save the
 * input in the jail. ASan calls these two; with abort_on_error UBSan's reports end in SIGABRT. */
const char *__asan_default_options(void)
{
    return "abort_on_error=1";
}

void __asan_on_error(void)
{
    jail_restore_root();
}

static inline void jail_on_abort(int number)
{
    jail_restore_root();
    sigaction(number, &jail.fuzzers_abort, NULL);
    raise(number);
}

static inline void jail_make(void)
{
    CLEANUP(closep) int fs = fsopen("tmpfs", FSOPEN_CLOEXEC);
    bool is_made = fsconfig(fs, FSCONFIG_SET_STRING, "size", "128m", 0) == 0 &&
                   fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0;
    assert(is_made);
    jail.root = jail_fd(fsmount(fs, FSMOUNT_CLOEXEC, MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC));
    jail.real_root = jail_fd(open("/", O_PATH));
    jail.real_cwd = jail_fd(open(".", O_PATH));
    jail.watch = jail_fd(inotify_init1(IN_NONBLOCK));
    struct sigevent expiry = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGABRT};
    struct sigaction on_abort = {.sa_handler = jail_on_abort, .sa_flags = SA_NODEFER};
    const uint32_t changes = IN_MODIFY | IN_ATTRIB | IN_CREATE | IN_DELETE | IN_MOVE;
    jail_change_root(jail.root);
    is_made = timer_create(CLOCK_MONOTONIC, &expiry, &jail.timeout) == 0 &&
              sigaction(SIGABRT, &on_abort, &jail.fuzzers_abort) == 0 &&
              mkdir("/outside", 0755) == 0 &&
              fs_write_file(AT_FDCWD, "/outside/file", "{}", 2, 0644, NULL) == 0 &&
              inotify_add_watch(jail.watch, "/", changes) >= 0 &&
              inotify_add_watch(jail.watch, "/outside", IN_ALL_EVENTS) >= 0 &&
              inotify_add_watch(jail.watch, "/outside/file", IN_ALL_EVENTS) >= 0;
    assert(is_made);
}

/* libFuzzer's timeout, SIGALRM, would save the input in the jail: SIGABRT takes its place. */
static inline void jail_set_timeout(time_t seconds)
{
    sigset_t alarms;
    sigemptyset(&alarms);
    sigaddset(&alarms, SIGALRM);
    sigprocmask(seconds > 0 ? SIG_BLOCK : SIG_UNBLOCK, &alarms, NULL);
    timer_settime(jail.timeout, 0, &(struct itimerspec){.it_value.tv_sec = seconds}, NULL);
}

static inline void jail_enter(void)
{
    if (jail.root == 0)
        jail_make();
    jail_set_timeout(JAIL_TIMEOUT_S);
    jail_change_root(jail.root);
    int rv = mkdir(JAIL_TREE, 0755);
    assert(rv == 0);
}

static inline void jail_leave(void)
{
    _Alignas(struct inotify_event) char events[4096];
    int rv = fs_remove_tree(AT_FDCWD, JAIL_TREE, NULL);
    assert(rv == 0);
    for (ssize_t n; (n = read(jail.watch, events, sizeof(events))) > 0;) {
        for (const char *at = events; at < events + n;) {
            const struct inotify_event *event = (const void *)at;
            bool is_about_tree =
                event->wd == 1 && event->len > 0 && strcmp(event->name, "tree") == 0;
            assert(is_about_tree);
            at += sizeof(*event) + event->len;
        }
    }
    jail_restore_root();
    jail_set_timeout(0);
}

/* A file without a name that holds these bytes, to be read from its start. */
static inline int jail_memory_file(const void *p, size_t n)
{
    int fd = jail_fd(memfd_create("fuzz", MFD_ALLOW_SEALING));
    bool is_written = fs_write_all(fd, p, n, NULL) == 0 && lseek(fd, 0, SEEK_SET) == 0;
    assert(is_written);
    return fd;
}

/* Puts `fd` in the place of the descriptor `number`, and returns what jail_restore_fd() needs. */
static inline int jail_replace_fd(int number, int fd)
{
    int saved = fcntl(number, F_DUPFD_CLOEXEC, JAIL_FIRST_FD);
    int rv = dup2(fd, number);
    assert(rv == number);
    return saved;
}

static inline void jail_restore_fd(int number, int saved)
{
    close(number);
    if (saved >= 0 && dup2(saved, number) < 0)
        abort();
    closep(&saved);
}

#endif
