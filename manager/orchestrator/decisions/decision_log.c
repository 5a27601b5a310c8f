/* decision_log.c - see decision_log.h. */
#include "manager/orchestrator/decisions/decision_log.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/mem.h"

#define PERIOD_MS 1000

static void on_summary(struct timer *t)
{
    struct decision_log *l = CONTAINER_OF(t, struct decision_log, summary);
    log_info("orchestrator: %" PRIu64 " more tasks were replaced, restarted or stopped in the last "
             "second; `swarm service ps` shows each",
             l->left_out);
    l->left_out = 0;
}

void decision_log_init(struct decision_log *l, struct loop *loop)
{
    *l = (struct decision_log){0};
    timer_init(&l->summary, loop, on_summary);
}

void decision_log_done(struct decision_log *l)
{
    timer_stop(&l->summary);
}

static bool admits(struct decision_log *l)
{
    if (l->left_out == 0) {
        uint64_t now_ms = loop_now_ms(l->summary.loop);
        if (now_ms - l->since_ms >= PERIOD_MS) {
            l->since_ms = now_ms;
            l->written = 0;
        }
        if (l->written++ < DECISION_LOG_LINES)
            return true;
        timer_start(&l->summary, l->since_ms + PERIOD_MS - now_ms);
    }
    l->left_out++;
    return false;
}

void decision_log(struct decision_log *l, enum log_level level, const struct cell *cell,
                  const char *fmt, ...)
{
    if (!log_enabled(level) || !admits(l))
        return;
    char name[CELL_NAME_BYTES], text[STORE_TEXT_BYTES_MAX + 128]; /* a task's error, and ours */
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    log_line(level, "%s: %s", cell_name(cell->svc, cell->key, name), text);
}
