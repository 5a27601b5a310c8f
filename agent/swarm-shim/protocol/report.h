/* report.h - how a child that sets itself up tells the shim how far it came.
 *
 * A socketpair (SOCK_SEQPACKET, close-on-exec) joins the two. The child sends one report per event;
 * the shim answers with single bytes ("go on"). When exec succeeds the child's end closes without a
 * last word: that is the good news. */
#ifndef AGENT_SHIM_REPORT_H
#define AGENT_SHIM_REPORT_H

#include <stdint.h>
#include <sys/types.h>

#define REPORT_TEXT_MAX 500

enum report_kind {
    REPORT_FAILED = 1,   /* `what` failed with `error`; the child is gone */
    REPORT_READY = 2,    /* set up; waits for the word to exec. With a terminal, its master comes */
    REPORT_PID = 3,      /* the exec helper: `pid` is the process that will exec */
    REPORT_LISTENER = 4, /* the seccomp listener (intercept.h) comes with it */
};

struct report {
    uint32_t kind;
    int32_t error; /* errno value */
    int32_t pid;
    char what[REPORT_TEXT_MAX]; /* "mount /proc" */
};

void report_send(int sync, enum report_kind kind, pid_t pid, int fd); /* fd -1 = none */

/* Sends REPORT_FAILED for `verb` `object` with errno and ends the process: 127 if something was not
 * found, else 126, as shells do. */
_Noreturn void report_fail(int sync, const char *verb, const char *object);

/* Waits for the shim's byte. Ends the process silently if the shim has gone. */
void report_wait(int sync);

/* The shim's side: 1 and a report, 0 if nothing is there yet, -1 if the child's end has closed.
 * `*ret_fd` is -1 or a descriptor that came along, the caller's to close. */
int report_receive(int sync, struct report *ret, int *ret_fd);

#endif
