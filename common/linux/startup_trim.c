/* startup_trim.c - see startup_trim.h. */
#include "common/linux/startup_trim.h"

#include <malloc.h>

static void on_timer(struct timer *timer)
{
    (void)timer;
    (void)malloc_trim(0); /* it says only whether there was anything */
}

void startup_trim_init(struct startup_trim *t, struct loop *loop)
{
    timer_init(&t->timer, loop, on_timer);
    startup_trim_restart(t);
}

void startup_trim_restart(struct startup_trim *t)
{
    timer_start(&t->timer, STARTUP_TRIM_DELAY_MS);
}

void startup_trim_done(struct startup_trim *t)
{
    timer_stop(&t->timer);
}
