/* template.h - Go's text/template: behind --format, in the specs of
 * services, and in configs and secrets that are templates.
 *
 *     {{.Name}} {{.Spec.Name}} {{json .}} {{index .Spec.Labels "k"}} {{len .Ports}} {{println .ID}}
 *     {{range .Mounts}}..{{else}}..{{end}}   {{range $k, $v := .Labels}}   {{if .X}}..{{else if}}..
 *     {{with .X}}   {{.ID | printf "%.12s"}}   {{- trims -}}   $x := , $ , and or not eq ne lt ...
 *     {{define "a"}}..{{end}} {{template "a" .}} {{block "b" .}}..{{end}} {{break}} {{continue}}
 *     slice html js urlquery, and Docker's upper lower title join split truncate pad
 *
 * Values are JSON. A template is parsed once and run for every row; parsing and running are pure.
 * Whoever wrote the template need not be trusted: nesting, variables, and what a run may work
 * through have limits. */
#ifndef COMMON_TEMPLATE_H
#define COMMON_TEMPLATE_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

struct template;

enum template_missing {
    TEMPLATE_MISSING_IS_ERROR, /* rows of a table: a wrong column is named, with those there are */
    TEMPLATE_MISSING_IS_NIL,   /* objects of the API, which leave out what is empty */
};

/* A function of one text that the caller adds: {{env "PATH"}}. */
struct template_lookup {
    const char *name; /* NULL ends a list */
    /* A new reference; NULL with `e` set. */
    json_t *(*get)(void *arg, const char *of, struct err *e);
};

#define TEMPLATE_WORK_MAX ((size_t)64 << 20)

struct template_use {
    enum template_missing missing;
    size_t work_max; /* bytes of output, and of values on the way to it; 0: TEMPLATE_WORK_MAX */
    void *arg;       /* for the lookups */
};

/* ERR_INVALID says what is wrong at which character. `lookups` may be NULL; they are borrowed until
 * template_free(). */
int template_parse(struct template **ret, const char *text, const struct template_lookup *lookups,
                   struct err *e);
void template_free(struct template *t);
void template_freep(struct template **t);

/* Appends what the template makes of `dot` to `out`. ERR_LIMIT: it is too much work. */
int template_run(const struct template *t, const json_t *dot, const struct template_use *use,
                 struct buf *out, struct err *e);

#endif
