/* log.h - one line per decision, on stderr: subject, what happened, -> what we did.
 *
 * The level and the format are the only mutable globals of a program. Lines are written with
 * one write(2), so that lines of several threads do not mix. */
#ifndef COMMON_LOG_H
#define COMMON_LOG_H

#include <stdbool.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };

void log_set_level(enum log_level level); /* at any time */

/* The format is set once, by main, before threads start. */
void log_set_json(bool json); /* {"time":...,"level":...,"msg":...} instead of text */
/* If stderr is systemd's journal ($JOURNAL_STREAM), lines begin with their syslog priority, and
 * text lines leave the time to the journal. */
void log_detect_journal(void);
bool log_is_journal(void);

/* "debug", "info", "warn", "error" -> level; false if the word is none of them. */
bool log_level_parse(const char *word, enum log_level *ret);

void log_line(enum log_level level, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
bool log_enabled(enum log_level level);

#define log_debug(...)                                                                             \
    do {                                                                                           \
        if (log_enabled(LOG_DEBUG))                                                                \
            log_line(LOG_DEBUG, __VA_ARGS__);                                                      \
    } while (0)
#define log_info(...)  log_line(LOG_INFO, __VA_ARGS__)
#define log_warn(...)  log_line(LOG_WARN, __VA_ARGS__)
#define log_error(...) log_line(LOG_ERROR, __VA_ARGS__)

/* For a program whose supervisor shows users why it ended: from now on log_record_failure() and
 * fail_stop() write "<err code> <message>" to LOG_FAILURE_FILE in `dir`. Call it once, early. */
#define LOG_FAILURE_FILE "failure"
void log_set_failure_dir(const char *dir);
void log_record_failure(int code, const char *msg);

/* Says why and aborts the process: for a broken disk, or state that cannot be true. */
void fail_stop(const char *fmt, ...) __attribute__((format(printf, 1, 2), noreturn));

#endif
