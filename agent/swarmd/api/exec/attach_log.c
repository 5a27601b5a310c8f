/* attach_log.c - see attach_log.h. */
#include "agent/swarmd/api/exec/attach_log.h"

#include "common/mem.h"

struct replay {
    struct attach *attach;
    struct loop *loop;
    struct log_reader_options options; /* owns the path */
    struct log_reader *reader;         /* NULL until the client may hear something */
    bool is_closing;
};

static void on_closed(void *arg)
{
    struct replay *p = arg;
    attach_prelude_end(p->attach);
    free((char *)p->options.path);
    free(p);
}

static void replay_close(struct replay *p)
{
    p->is_closing = true;
    log_reader_close(p->reader, on_closed, p);
}

static void on_record(void *arg, const struct log_record *r)
{
    struct replay *p = arg;
    if (!attach_prelude_add(p->attach, r->stream == LOG_STDERR, r->text, r->len))
        log_reader_pause(p->reader);
}

static void on_end(void *arg, int rv, const struct err *e)
{
    struct replay *p = arg;
    if (p->is_closing)
        return;
    if (rv < 0) {
        CLEANUP(freep) char *text = xasprintf("error reading the log: %s\n", e->msg);
        (void)attach_prelude_add(p->attach, true, text, strlen(text)); /* the last */
    }
    replay_close(p);
}

static void on_more(void *arg)
{
    struct replay *p = arg;
    if (p->is_closing)
        return;
    if (p->reader == NULL)
        p->reader = log_reader_new(p->loop, &p->options, on_record, on_end, p);
    else
        log_reader_resume(p->reader);
    if (!attach_has_client(p->attach))
        replay_close(p);
}

void attach_log(struct attach *a, struct loop *loop, const struct log_reader_options *options)
{
    struct replay *p = xmalloc(sizeof(*p));
    *p = (struct replay){.attach = a, .loop = loop, .options = *options};
    p->options.path = xstrdup(options->path);
    attach_prelude(a, on_more, p);
}
