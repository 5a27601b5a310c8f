/* instant.c - see instant.h. */
#include "agent/swarmd/transfer/instant.h"

#include "agent/swarmd/container/freeze.h"
#include "agent/swarmd/transfer/backup_source.h"
#include "agent/swarmd/transfer/context.h"
#include "agent/swarmd/transfer/relay.h"
#include "agent/swarmd/volume/volume_move.h"
#include "common/api/offsite.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"

#define ROUNDS_MAX    3
#define SHORT_PASS_MS 2000 /* then little changes before the next one */

/* What was begun last. An error skips to CLOSING. */
enum stage { OPENING, COPYING_LIVE, FREEZING, COPYING_FROZEN, THAWING, CLOSING };

struct instant {
    struct transfer_context *context;
    struct id id;
    uint32_t pause_ms_max;
    char **names, **paths; /* a volume with a path is held */
    struct backup_source **sources;
    enum stage stage;
    size_t next; /* the volume that this round copies next */
    unsigned rounds;
    uint64_t round_began_ms;
    struct relay *relay;
    struct freeze *freeze;
    bool is_working;
    struct err error, warning;
    struct err disk_error; /* these two: a thread's while is_working */
    bool discards;
    void (*done)(void *arg, const struct err *result);
    void *arg;
};

static void advance(struct instant *in);

static void fail(struct instant *in, const struct err *e)
{
    if (in->error.code == 0)
        in->error = *e;
    if (in->relay != NULL)
        relay_kill(in->relay);
    if (in->freeze != NULL)
        in->context->opt.ops->freeze_end(in->freeze);
}

/* ---- on a thread ---- */

static void open_volumes(void *arg)
{
    struct instant *in = arg;
    struct volumes *vs = in->context->opt.volumes;
    volumes_delete_instants(vs);
    for (size_t i = 0; in->names[i] != NULL; i++) {
        if (backup_source_open(in->sources[i], in->id, &in->context->is_closing, &in->paths[i],
                               &in->disk_error) < 0)
            return;
        CLEANUP(freep) char *dir = volume_instant_dir(vs, in->id, in->names[i]);
        CLEANUP(freep) char *data = xasprintf("%s/_data", dir);
        if (fs_mkdirs(data, 0700, &in->disk_error) < 0)
            return;
    }
}

static void close_volumes(void *arg)
{
    struct instant *in = arg;
    struct volumes *vs = in->context->opt.volumes;
    for (size_t i = 0; in->paths[i] != NULL; i++)
        backup_source_close(in->sources[i], in->id);
    if (in->discards)
        volumes_delete_instants(vs);
}

static void on_work_done(void *arg)
{
    struct instant *in = arg;
    in->is_working = false;
    if (in->disk_error.code < 0)
        fail(in, &in->disk_error);
    advance(in);
}

static void work(struct instant *in, enum stage stage, void (*run)(void *arg))
{
    in->stage = stage;
    in->is_working = true;
    in->discards = in->error.code < 0;
    context_work(in->context, run, on_work_done, in);
}

/* ---- copying ---- */

static void on_copied(void *arg, const struct relay_result *result)
{
    struct instant *in = arg;
    struct err e = result->error;
    in->relay = NULL;
    if (in->stage == COPYING_FROZEN && result->is_partial)
        (void)err_set(&e, ERR_IO, "not all files could be copied: %s", result->error.msg);
    if (e.code < 0)
        fail(in, &e);
    else if (in->stage == COPYING_FROZEN && e.msg[0] != '\0')
        in->warning = e;
    advance(in);
}

static void copy_next(struct instant *in)
{
    const struct transfers_options *opt = &in->context->opt;
    CLEANUP(freep) char *dir = volume_instant_dir(opt->volumes, in->id, in->names[in->next]);
    const char *const words[] = {"mirror", dir, in->paths[in->next],
                                 in->stage == COPYING_FROZEN ? "frozen" : "live", NULL};
    in->next++;
    in->relay = relay_start(opt, words, NULL, on_copied, in);
}

static void begin_round(struct instant *in, enum stage stage)
{
    in->stage = stage;
    in->next = 0;
    in->rounds++;
    in->round_began_ms = loop_now_ms(in->context->opt.loop);
    copy_next(in);
}

static void on_frozen(void *arg)
{
    begin_round(arg, COPYING_FROZEN);
}

static void on_freeze_failed(void *arg, const struct err *e)
{
    const struct instant *in = arg;
    struct err why = *e;
    if (e->code == ERR_TIMEOUT && in->stage == COPYING_FROZEN)
        (void)err_set(&why, e->code,
                      "the last changes were not copied within a pause of %u ms: raise the "
                      "service's label " OFFSITE_PAUSE_LABEL,
                      in->pause_ms_max);
    fail(arg, &why);
}

static void on_freeze_ended(void *arg)
{
    struct instant *in = arg;
    in->freeze = NULL;
    advance(in);
}

/* Begins one operation. */
static void step(struct instant *in)
{
    static const struct freeze_ops ops = {
        .frozen = on_frozen, .failed = on_freeze_failed, .ended = on_freeze_ended};
    uint64_t took_ms = loop_now_ms(in->context->opt.loop) - in->round_began_ms;
    if (in->stage != OPENING && in->names[in->next] != NULL) {
        copy_next(in);
    } else if (in->stage == COPYING_FROZEN) {
        if (in->context->opt.ops->freeze_check(in->freeze, &in->error) == 0)
            log_info("volume %s: copied for a backup, with a pause of %llu ms", in->names[0],
                     (unsigned long long)took_ms);
        in->stage = THAWING;
        in->context->opt.ops->freeze_end(in->freeze);
    } else if (in->stage == OPENING || (took_ms > SHORT_PASS_MS && in->rounds < ROUNDS_MAX)) {
        begin_round(in, COPYING_LIVE);
    } else {
        in->stage = FREEZING;
        in->freeze = in->context->opt.ops->freeze_begin(in->context->opt.arg, in->names,
                                                        in->pause_ms_max, &ops, in);
    }
}

static void advance(struct instant *in)
{
    if (in->is_working || in->relay != NULL)
        return;
    if (in->error.code == 0 && in->stage < THAWING) {
        step(in);
    } else if (in->stage != CLOSING) {
        if (in->freeze == NULL)
            work(in, CLOSING, close_volumes);
    } else {
        in->done(in->arg, in->error.code < 0 ? &in->error : &in->warning);
        for (size_t i = 0; in->names[i] != NULL; i++)
            backup_source_free(in->sources[i]);
        free((void *)in->sources);
        strv_free(in->names);
        strv_free(in->paths);
        free(in);
    }
}

struct instant *instant_take(struct transfer_context *c, const TransferRequest *q,
                             void (*done)(void *arg, const struct err *result), void *arg)
{
    struct instant *in = xmalloc(sizeof(*in));
    *in = (struct instant){.context = c,
                           .pause_ms_max = q->pause_ms_max,
                           .names = xcalloc(q->n_together + 1, sizeof(char *)),
                           .paths = xcalloc(q->n_together + 1, sizeof(char *)),
                           .sources = xcalloc(q->n_together + 1, sizeof(struct backup_source *)),
                           .done = done,
                           .arg = arg};
    (void)id_from_bytes(q->instant.data, q->instant.len, &in->id); /* the caller has checked it */
    for (size_t i = 0; i < q->n_together; i++) {
        in->names[i] = xstrdup(q->together[i]);
        in->sources[i] = backup_source_new(c, in->names[i]);
    }
    work(in, OPENING, open_volumes);
    return in;
}

void instant_cancel(struct instant *in)
{
    fail(in, &(struct err){ERR_CANCELED, "canceled"});
}
