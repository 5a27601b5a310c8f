/* log.h - writes what a container says into Docker's json-file format, one object per line:
 *
 *     {"log":"hello\n","stream":"stdout","time":"2026-11-23T20:41:46.123456789Z"}
 *
 * A line longer than LOG_LINE_MAX becomes several objects; only the last one's "log" ends in \n,
 * and all have the time of the first, by which log shippers know that they belong together.
 * Bytes that are not UTF-8 become U+FFFD. When the file would pass its size it is renamed to
 * NAME.1 (.1 to .2 and so on) and a new one begins; where none can be begun the old one grows.
 * If the disk refuses a write, those lines are lost and the container runs on: a full disk must not
 * stop it. What is in the file stays whole, and a line says how many are missing once it takes some
 * again. */
#ifndef AGENT_SHIM_LOG_H
#define AGENT_SHIM_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOG_LINE_MAX 16384

#define LOG_NAME_MAX 128

/* The texts are borrowed for the log's life. */
struct log_settings {
    const char *name;   /* of the newest file, shorter than LOG_NAME_MAX */
    const char *attrs;  /* a JSON object, each line's "attrs"; NULL: none */
    bool numbered;      /* each line has "seq", from 1: a reader can count what it has missed */
    uint64_t max_bytes; /* 0: never rotate */
    uint32_t max_files; /* the newest included; 0 counts as 1 */
};

struct log {
    struct log_settings settings;
    int dir, fd; /* dir -1: nothing is kept */
    uint64_t size, seq;
    uint64_t whole;      /* the file's size without an object that is still being written */
    uint64_t lost, told; /* objects: not written and not told of; in the notice in `out` */
    bool skip;           /* the rest of an object whose beginning is lost */
    size_t out_len;
    char out[16384];
};

struct log_stream {
    const char *name; /* "stdout" */
    int fd;           /* where it comes from, -1 = ended */
    uint64_t taken;   /* bytes read so far */
    char *copy;       /* LOG_LINE_MAX bytes that get each read as it is, or NULL */
    size_t len;       /* bytes of an unfinished line in buf */
    int64_t began_ns; /* the time of that line's first object; 0: it has none yet */
    char buf[LOG_LINE_MAX];
};

/* Borrows `dir`. A log that cannot be opened is as good as none: returns false with errno. */
bool log_open(struct log *l, int dir, const struct log_settings *settings);

enum log_pumped { LOG_MORE, LOG_IDLE, LOG_ENDED };

/* Reads once from the stream and logs the lines that are complete. LOG_IDLE if nothing was there;
 * LOG_ENDED once it has ended: what was left of a line is logged then. */
enum log_pumped log_pump(struct log *l, struct log_stream *s);

#endif
