/* oom_score.c - see oom_score.h. */
#include "common/linux/oom_score.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"

int oom_score_read(int proc_fd)
{
    char text[16] = "";
    CLEANUP(closep) int fd = openat(proc_fd, "oom_score_adj", O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, text, sizeof(text) - 1) > 0 ? (int)strtol(text, NULL, 10) : 0;
}

void oom_score_write(int proc_fd, int score)
{
    CLEANUP(closep) int fd = openat(proc_fd, "oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)dprintf(fd, "%d", score);
}

int oom_score_own(void)
{
    CLEANUP(closep) int self = open("/proc/self", O_PATH | O_CLOEXEC);
    return self >= 0 ? oom_score_read(self) : 0;
}

void oom_score_protect_self(void)
{
    CLEANUP(closep) int self = open("/proc/self", O_PATH | O_CLOEXEC);
    if (self >= 0 && oom_score_read(self) > OOM_SCORE_DAEMON)
        oom_score_write(self, OOM_SCORE_DAEMON);
}
