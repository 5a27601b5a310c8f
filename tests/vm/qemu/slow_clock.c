/* slow_clock.c - preloaded into qemu, it makes a guest's time pass SLOWDOWN times slower. qemu
 * derives the guest's timers from the monotonic clock, and waits for them with the other two calls.
 * libfaketime can do the same, but adds system calls to every reading, which stalls the guest. */
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef SLOWDOWN
#define SLOWDOWN 1
#endif
#define SECOND_NS INT64_C(1000000000)

static struct timespec scaled(const struct timespec *t, int64_t times, int64_t by)
{
    int64_t ns = (t->tv_sec * SECOND_NS + t->tv_nsec) * times / by;
    return (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    static int (*real)(clockid_t, struct timespec *);
    if (real == NULL)
        real = dlsym(RTLD_NEXT, "clock_gettime");
    int rv = real(clock_id, tp);
    if (rv == 0 && clock_id == CLOCK_MONOTONIC)
        *tp = scaled(tp, 1, SLOWDOWN);
    return rv;
}

int ppoll(struct pollfd *fds, nfds_t nfds, const struct timespec *timeout, const sigset_t *ss)
{
    struct timespec longer = timeout != NULL ? scaled(timeout, SLOWDOWN, 1) : (struct timespec){0};
    return (int)syscall(SYS_ppoll, fds, nfds, timeout != NULL ? &longer : NULL, ss,
                        sizeof(uint64_t));
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *abstime)
{
    struct timespec later = scaled(abstime, SLOWDOWN, 1);
    return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &later);
}
