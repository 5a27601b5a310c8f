/* screen.h - takes over the terminal for a view that is redrawn, and gives it back as it was: at
 * the end, on a signal that ends the program, and while the program is suspended. */
#ifndef CLI_TOP_SCREEN_H
#define CLI_TOP_SCREEN_H

#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <termios.h>

#include "cli/top/view.h"
#include "common/err.h"

struct screen {
    FILE *out;
    int signal_fd; /* readable when screen_wait() has something to say */
    sigset_t old_mask;
    struct termios old_modes;
    bool has_keys; /* stdin is a terminal, and `old_modes` are its */
    int ended_by;  /* a signal, or 0 */
};

/* What screen_wait() returns, besides a key. */
enum { SCREEN_TIMEOUT = -1, SCREEN_REDRAW = -2, SCREEN_END = -3 };

int screen_open(struct screen *s, FILE *out, struct err *e);
void screen_close(struct screen *s);

struct top_size screen_size(const struct screen *s);
/* `text` has lines that fit into screen_size(). */
void screen_draw(const struct screen *s, const char *text);
int screen_wait(struct screen *s, int timeout_ms);

#endif
