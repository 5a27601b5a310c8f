/* server.h - a server that says what the test tells it to, for those who ask one. */
#ifndef TESTS_UNIT_CLI_SERVER_H
#define TESTS_UNIT_CLI_SERVER_H

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

static char dir[32], path[64], host[80];
static int asked_fd; /* what it was asked, one request after the other */

/* Serves `answers`, one per connection, in a child; each ends with the connection. `sizes` are
 * theirs, or NULL if they are strings. */
static pid_t given_server_of_bytes(const char *const *answers, const size_t *sizes)
{
    (void)snprintf(dir, sizeof(dir), "/tmp/swarm-client-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    (void)snprintf(path, sizeof(path), "%s/s", dir);
    (void)snprintf(host, sizeof(host), "unix://%s", path);
    struct sockaddr_un sun = {.sun_family = AF_UNIX};
    memcpy(sun.sun_path, path, strlen(path) + 1);
    int s = socket(AF_UNIX, SOCK_STREAM, 0);
    ck_assert_int_eq(bind(s, (struct sockaddr *)&sun, sizeof(sun)), 0);
    ck_assert_int_eq(listen(s, 8), 0);
    asked_fd = memfd_create("asked", MFD_CLOEXEC);
    pid_t pid = fork();
    if (pid == 0) {
        for (; *answers != NULL; answers++) {
            char request[4096];
            int c = accept(s, NULL, NULL);
            ssize_t n = recv(c, request, sizeof(request), 0);
            if (n <= 0 || write(asked_fd, request, (size_t)n) != n)
                _exit(1);
            (void)!write(c, *answers, sizes != NULL ? *sizes++ : strlen(*answers));
            close(c);
        }
        _exit(0);
    }
    close(s);
    return pid;
}

static inline pid_t given_server(const char *const *answers)
{
    return given_server_of_bytes(answers, NULL);
}

/* After then_server_is_done(). */
static inline void then_asked(const char *text)
{
    char asked[8192];
    ssize_t n = pread(asked_fd, asked, sizeof(asked) - 1, 0);
    ck_assert_int_ge(n, 0);
    asked[n] = '\0';
    ck_assert_msg(strstr(asked, text) != NULL, "%s is not in: %s", text, asked);
}

static void then_server_is_done(pid_t pid)
{
    int status;
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert_int_eq(status, 0);
    unlink(path);
    rmdir(dir);
}

#endif
