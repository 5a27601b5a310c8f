/* screen.c - see screen.h. The escape sequences are xterm's. */
#include "cli/top/screen.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"

#define ENTER       "\x1b[?1049h\x1b[?25l" /* the alternate screen, without a cursor */
#define LEAVE       "\x1b[?25h\x1b[?1049l"
#define HOME        "\x1b[H"
#define CLEAR_BELOW "\x1b[J"

static void take(struct screen *s)
{
    s->has_keys = tcgetattr(STDIN_FILENO, &s->old_modes) == 0;
    struct termios modes = s->old_modes;
    modes.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    modes.c_cc[VMIN] = 1;
    modes.c_cc[VTIME] = 0;
    s->has_keys = s->has_keys && tcsetattr(STDIN_FILENO, TCSADRAIN, &modes) == 0;
    (void)fputs(ENTER, s->out);
}

static void give_back(const struct screen *s)
{
    (void)fputs(LEAVE, s->out);
    (void)fflush(s->out);
    if (s->has_keys)
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &s->old_modes); /* it may have hung up */
}

int screen_open(struct screen *s, FILE *out, struct err *e)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP, SIGWINCH};
    sigset_t set;
    *s = (struct screen){.out = out};
    sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_SIZE(signals); i++)
        sigaddset(&set, signals[i]);
    s->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (s->signal_fd < 0)
        return err_errno(e, errno, "watch for signals");
    sigprocmask(SIG_BLOCK, &set, &s->old_mask);
    take(s);
    return 0;
}

void screen_close(struct screen *s)
{
    give_back(s);
    closep(&s->signal_fd);
    sigprocmask(SIG_SETMASK, &s->old_mask, NULL);
}

struct top_size screen_size(const struct screen *s)
{
    struct winsize size;
    if (ioctl(fileno(s->out), TIOCGWINSZ, &size) < 0 || size.ws_row == 0 || size.ws_col == 0)
        return (struct top_size){.rows = 24, .columns = 80};
    return (struct top_size){.rows = size.ws_row, .columns = size.ws_col};
}

/* In one write, so that it does not flicker; without the last newline, which would scroll. */
void screen_draw(const struct screen *s, const char *text)
{
    size_t n = strlen(text);
    CLEANUP(freep) char *all = xasprintf(HOME CLEAR_BELOW "%.*s", (int)(n > 0 ? n - 1 : 0), text);
    (void)fflush(s->out);
    (void)fs_write_all(fileno(s->out), all, strlen(all), NULL); /* a hang-up comes as a signal */
}

static int take_signal(struct screen *s)
{
    struct signalfd_siginfo info;
    if (read(s->signal_fd, &info, sizeof(info)) != sizeof(info) || info.ssi_signo == SIGWINCH)
        return SCREEN_REDRAW;
    if (info.ssi_signo != SIGTSTP) {
        s->ended_by = (int)info.ssi_signo;
        return SCREEN_END;
    }
    give_back(s);
    (void)raise(SIGSTOP);
    take(s);
    return SCREEN_REDRAW;
}

int screen_wait(struct screen *s, int timeout_ms)
{
    struct pollfd fds[] = {{.fd = s->signal_fd, .events = POLLIN},
                           {.fd = s->has_keys ? STDIN_FILENO : -1, .events = POLLIN}};
    unsigned char key = 0;
    int n = poll(fds, ARRAY_SIZE(fds), timeout_ms);
    if (n <= 0)
        return n == 0 ? SCREEN_TIMEOUT : SCREEN_REDRAW;
    if (fds[0].revents != 0)
        return take_signal(s);
    return read(STDIN_FILENO, &key, 1) == 1 ? key : SCREEN_END;
}
