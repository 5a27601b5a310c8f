/* series.c - see series.h. */
#include "manager/history/series.h"

#include <inttypes.h>
#include <math.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

#define STACK_BYTES 7

enum { KIND_SERVICE = 1, KIND_NODE = 2 };
enum combination { MEAN, SUM, HIGHEST, LOWEST };

/* Over time, a peak of memory and a dip of replicas are kept: they explain an outage. */
static const struct {
    const char *name;
    enum combination over_time;
} values[SERIES_VALUES] = {
    [SERIES_NANO_CPUS] = {"NanoCPUs", MEAN},
    [SERIES_MEMORY] = {"MemoryBytes", HIGHEST},
    [SERIES_RX] = {"RxBytesPerSecond", MEAN},
    [SERIES_TX] = {"TxBytesPerSecond", MEAN},
    [SERIES_READ] = {"ReadBytesPerSecond", MEAN},
    [SERIES_WRITTEN] = {"WrittenBytesPerSecond", MEAN},
    [SERIES_RUNNING] = {"RunningTasks", LOWEST},
    [SERIES_DESIRED] = {"DesiredTasks", LOWEST},
    [SERIES_RESTARTS] = {"Restarts", SUM},
    [SERIES_DISK_USED] = {"DiskUsedBytes", HIGHEST},
    [SERIES_DISK_SIZE] = {"DiskSizeBytes", HIGHEST},
};

static void append_hash(struct series_prefix *p, const char *text, size_t n)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];
    SHA256((const uint8_t *)text, strlen(text), hash);
    memcpy(p->key + p->len, hash, n);
    p->len += n;
}

struct series_prefix series_of_service(const char *stack, const char *name)
{
    struct series_prefix p = {{KIND_SERVICE}, 1};
    append_hash(&p, stack, STACK_BYTES);
    if (name != NULL)
        append_hash(&p, name, SERIES_KEY_BYTES - p.len);
    return p;
}

struct series_prefix series_of_node(struct id node)
{
    struct series_prefix p = {{KIND_NODE}, SERIES_KEY_BYTES};
    memcpy(p.key + 1, node.b, SERIES_KEY_BYTES - 1);
    return p;
}

void series_add(struct series_rows *rows, const struct series_row *row)
{
    if (rows->n == rows->cap) {
        rows->cap = 2 * rows->cap + 16;
        rows->v = xreallocarray(rows->v, rows->cap, sizeof(*rows->v));
    }
    rows->v[rows->n++] = *row;
}

void series_done(struct series_rows *rows)
{
    free(rows->v);
    *rows = (struct series_rows){0};
}

static int by_key(const void *a, const void *b)
{
    return memcmp(a, b, SERIES_KEY_BYTES);
}

void series_sort(struct series_rows *rows)
{
    if (rows->n > 1)
        qsort(rows->v, rows->n, sizeof(*rows->v), by_key);
}

static float combine(const struct series_row *v, size_t n, size_t value, enum combination how)
{
    double result = NAN;
    unsigned known = 0;
    for (size_t i = 0; i < n; i++) {
        double x = v[i].values[value];
        if (isnan(x))
            continue;
        if (known++ == 0 || (how == HIGHEST && x > result) || (how == LOWEST && x < result))
            result = x;
        else if (how == MEAN || how == SUM)
            result += x;
    }
    return (float)(how == MEAN && known > 0 ? result / known : result);
}

void series_condense(struct series_rows *rows)
{
    size_t kept = 0;
    series_sort(rows);
    for (size_t first = 0, end = 0; first < rows->n; first = end) {
        struct series_row row = rows->v[first];
        while (end < rows->n && by_key(&rows->v[end], &row) == 0)
            end++;
        for (size_t i = 0; i < SERIES_VALUES; i++)
            row.values[i] = combine(&rows->v[first], end - first, i, values[i].over_time);
        rows->v[kept++] = row;
    }
    rows->n = kept;
}

struct series_row series_sum(const struct series_rows *rows)
{
    struct series_row sum = {0};
    for (size_t i = 0; i < SERIES_VALUES; i++)
        sum.values[i] = combine(rows->v, rows->n, i, SUM);
    return sum;
}

void series_write_json(const struct series_rows *points, int64_t first_s, uint32_t step_s,
                       struct buf *out)
{
    buf_addf(out, "{\"StepSeconds\":%u,\"Times\":[", step_s);
    for (size_t i = 0; i < points->n; i++)
        buf_addf(out, "%s%" PRId64, i > 0 ? "," : "", first_s + (int64_t)i * step_s);
    for (size_t value = 0; value < SERIES_VALUES; value++) {
        buf_addf(out, "],\"%s\":[", values[value].name);
        for (size_t i = 0; i < points->n; i++) {
            double x = points->v[i].values[value];
            if (i > 0)
                buf_adds(out, ",");
            if (x >= 0 && x < 0x1p62) /* not NAN, and what every client can read as an integer */
                buf_addf(out, "%.0f", x);
            else
                buf_adds(out, "null");
        }
    }
    buf_adds(out, "]}\n");
}
