/* task_template.c - see task_template.h. Follows swarmkit's template package: its fields, and an
 * error where a label is missing. */
#include "proto/spec/task_template.h"

#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/utf8.h"

#define OPEN       "{{"
#define HEAD_CHARS 64 /* of a text, in an error */

/* ---------------------------------------------------------------- what names stand for */

static json_t *text_or_empty(const char *s)
{
    json_t *v = json_string(s != NULL ? s : "");
    return v != NULL ? v : json_string(""); /* a host's name may be no UTF-8 */
}

static json_t *labels_of(const struct task_facts *f)
{
    json_t *labels = json_object();
    for (size_t i = 0; i < f->n_service_labels; i++)
        json_object_set_new(labels, f->service_labels[i]->key,
                            text_or_empty(f->service_labels[i]->value));
    return labels;
}

/* As swarmkit's Context. */
static json_t *context(const struct task_facts *f)
{
    return json_pack("{s{so so s{so so}} s{so so so} s{so so so}}", "Node", "ID",
                     text_or_empty(f->node_id), "Hostname", text_or_empty(f->node_hostname),
                     "Platform", "OS", text_or_empty(f->node_os), "Architecture",
                     text_or_empty(f->node_architecture), "Service", "ID",
                     text_or_empty(f->service_id), "Name", text_or_empty(f->service_name), "Labels",
                     labels_of(f), "Task", "ID", text_or_empty(f->task_id), "Name",
                     text_or_empty(f->task_name), "Slot", text_or_empty(f->task_slot));
}

int task_template_fill(const struct task_template *t, struct buf *out, struct err *e)
{
    const struct template_use use = {
        .missing = TEMPLATE_MISSING_IS_ERROR, .work_max = t->bytes_max, .arg = t->arg};
    CLEANUP(template_freep) struct template *parsed = NULL;
    int rv = template_parse(&parsed, t->text, t->lookups, e);
    if (rv < 0)
        return rv;
    CLEANUP(json_decrefp) json_t *dot = context(t->facts);
    return template_run(parsed, dot, &use, out, e);
}

/* ---------------------------------------------------------------- a whole spec */

typedef int text_fn(char **text, const struct task_facts *facts, struct err *e);

static int expand(const char *text, const struct task_facts *facts, struct buf *out, struct err *e)
{
    const struct task_template t = {
        .text = text, .facts = facts, .bytes_max = TASK_TEMPLATE_BYTES_MAX};
    int rv = strstr(text, OPEN) != NULL ? task_template_fill(&t, out, e) : 0;
    if (rv == 0 && (strlen(buf_str(out)) != out->len || !utf8_is_whole(buf_str(out))))
        rv = err_set(e, ERR_INVALID, "its result contains a NUL byte or is not valid UTF-8");
    return rv < 0 ? err_wrap(e, "invalid template %.*s", HEAD_CHARS, text) : 0;
}

static int fill(char **text, const struct task_facts *facts, struct err *e)
{
    struct buf out = {0};
    int rv = expand(*text, facts, &out, e);
    if (rv == 0 && strstr(*text, OPEN) != NULL) {
        free(*text);
        *text = buf_steal_str(&out);
    }
    buf_done(&out);
    return rv;
}

static int check(char **text, const struct task_facts *facts, struct err *e)
{
    struct buf out = {0};
    int rv = expand(*text, facts, &out, e);
    buf_done(&out);
    return rv;
}

static int each_value(KeyValue *const *pairs, size_t n, text_fn *fn, const struct task_facts *facts,
                      struct err *e)
{
    for (size_t i = 0; i < n; i++)
        if (fn(&pairs[i]->value, facts, e) < 0)
            return err_wrap(e, "%s", pairs[i]->key);
    return 0;
}

static int each_text(ContainerSpec *c, text_fn *fn, const struct task_facts *facts, struct err *e)
{
    int rv = fn(&c->hostname, facts, e);
    if (rv < 0)
        return err_wrap(e, "hostname");
    for (size_t i = 0; i < c->n_env; i++)
        if ((rv = fn(&c->env[i], facts, e)) < 0)
            return err_wrap(e, "environment");
    for (size_t i = 0; i < c->n_mounts && rv == 0; i++) {
        Mount *m = c->mounts[i];
        rv = fn(&m->source, facts, e);
        if (rv == 0)
            rv = fn(&m->target, facts, e);
        if (rv == 0)
            rv = each_value(m->labels, m->n_labels, fn, facts, e);
        if (rv == 0)
            rv = each_value(m->driver_options, m->n_driver_options, fn, facts, e);
        if (rv < 0)
            return err_wrap(e, "mount %s", m->target);
    }
    return 0;
}

int task_template_expand_spec(ContainerSpec *c, const struct task_facts *facts, struct err *e)
{
    return each_text(c, fill, facts, e);
}

int task_template_check_spec(const ContainerSpec *c, const struct task_facts *facts, struct err *e)
{
    return each_text((ContainerSpec *)(uintptr_t)c, check, facts, e); /* check() changes nothing */
}
