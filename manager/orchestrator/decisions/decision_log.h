/* decision_log.h - one log line for each decision about a cell, unless there are too many.
 *
 * The loss of a thousand nodes must not write a line per task. Beyond DECISION_LOG_LINES in a
 * second, lines are left out, and one line says how many there were. */
#ifndef MANAGER_ORCHESTRATOR_DECISIONS_DECISION_LOG_H
#define MANAGER_ORCHESTRATOR_DECISIONS_DECISION_LOG_H

#include "common/log.h"
#include "manager/orchestrator/decisions/cell.h"

#define DECISION_LOG_LINES 100u

struct decision_log {
    uint64_t since_ms, written;
    uint64_t left_out;
    struct timer summary;
};

void decision_log_init(struct decision_log *l, struct loop *loop);
void decision_log_done(struct decision_log *l);

/* Writes the cell's name, ": " and the text. */
void decision_log(struct decision_log *l, enum log_level level, const struct cell *cell,
                  const char *fmt, ...) __attribute__((format(printf, 4, 5)));

#endif
