/* oom_score.h - a process's oom_score_adj. Out of memory, the kernel kills the process for which
 * this score plus its share of the memory, in thousandths, is highest. Children inherit it. */
#ifndef COMMON_LINUX_OOM_SCORE_H
#define COMMON_LINUX_OOM_SCORE_H

#define OOM_SCORE_DAEMON (-900)
#define OOM_SCORE_MAX    1000

/* `proc_fd` is the process's directory in /proc. 0 if the score cannot be read. */
int oom_score_read(int proc_fd);
/* Does nothing if the process has ended, or if lowering its score is not permitted. */
void oom_score_write(int proc_fd, int score);

int oom_score_own(void);
/* Lowers this process's score to OOM_SCORE_DAEMON, where that is permitted. */
void oom_score_protect_self(void);

#endif
