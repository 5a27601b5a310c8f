/* log.c - see log.h. */
#include "common/log.h"

#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/utf8.h"

static _Atomic enum log_level min_level = LOG_INFO;
static bool as_json, to_journal;
static char failure_path[PATH_MAX];

static const char *const names[] = {"debug", "info", "warn", "error"};
static const char *const priorities[] = {"<7>", "<6>", "<4>", "<3>"}; /* sd-daemon(3) */

void log_set_level(enum log_level level)
{
    min_level = level;
}

void log_set_json(bool json)
{
    as_json = json;
}

void log_detect_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat st;
    if (stream == NULL || fstat(STDERR_FILENO, &st) < 0)
        return;
    CLEANUP(freep)
    char *ours =
        xasprintf("%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
    to_journal = strcmp(stream, ours) == 0;
}

bool log_is_journal(void)
{
    return to_journal;
}

bool log_level_parse(const char *word, enum log_level *ret)
{
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strcmp(word, names[i]) == 0) {
            *ret = (enum log_level)i;
            return true;
        }
    }
    return false;
}

bool log_enabled(enum log_level level)
{
    return level >= min_level;
}

/* A message that carries foreign text must not forge lines or move a terminal's cursor. */
static void make_printable(char *s)
{
    for (; *s != '\0'; s++)
        if ((unsigned char)*s < 0x20 || *s == 0x7f)
            *s = ' ';
}

static void log_va(enum log_level level, const char *fmt, va_list ap)
{
    CLEANUP(freep) char *given = xvasprintf(fmt, ap);
    CLEANUP(freep) char *msg = utf8_mend(given);
    make_printable(msg);

    struct timespec ts;
    clock_gettime(CLOCK_REALTIME, &ts);
    struct tm tm;
    gmtime_r(&ts.tv_sec, &tm);
    char when[32];
    strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%S", &tm);

    CLEANUP(freep) char *line = NULL;
    if (as_json) {
        json_t *o = json_pack("{s:s+, s:s, s:s%}", "time", when, "Z", "level", names[level], "msg",
                              msg, strlen(msg));
        CLEANUP(freep) char *text = o != NULL ? json_dumps(o, JSON_COMPACT) : NULL;
        json_decref(o);
        line = xasprintf("%s%s\n", to_journal ? priorities[level] : "",
                         text != NULL ? text : msg); /* else there is no memory */
    } else if (to_journal) {
        line = xasprintf("%s%-5s %s\n", priorities[level], names[level], msg);
    } else {
        line = xasprintf("%s.%03ldZ %-5s %s\n", when, ts.tv_nsec / 1000000, names[level], msg);
    }
    (void)!write(STDERR_FILENO, line, strlen(line)); /* nowhere left to complain to */
}

void log_line(enum log_level level, const char *fmt, ...)
{
    if (!log_enabled(level))
        return;
    va_list ap;
    va_start(ap, fmt);
    log_va(level, fmt, ap);
    va_end(ap);
}

void log_set_failure_dir(const char *dir)
{
    (void)snprintf(failure_path, sizeof(failure_path), "%s/" LOG_FAILURE_FILE, dir);
}

void log_record_failure(int code, const char *msg)
{
    if (failure_path[0] == '\0')
        return;
    CLEANUP(closep)
    int fd = open(failure_path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    CLEANUP(freep) char *text = xasprintf("%d %s", code, msg);
    if (fd >= 0)
        (void)!write(fd, text, strlen(text)); /* the log has it too */
}

void fail_stop(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    char *msg = xvasprintf(fmt, ap);
    va_end(ap);
    log_error("%s", msg);
    log_record_failure(ERR_IO, msg);
    abort();
}
