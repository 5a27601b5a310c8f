/* show.h - everything that a store holds, as a client would be shown it: whatever got in must come
 * out as JSON. */
#ifndef TESTS_FUZZ_SHOW_H
#define TESTS_FUZZ_SHOW_H

#include <assert.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "manager/api/encode/encode.h"

/* Checks what was written, and forgets it. */
static inline void shown(struct json_writer *w)
{
    CLEANUP(freep) char *text = jw_text(w);
    CLEANUP(json_decrefp) json_t *j = json_parse(text, strlen(text), NULL);
    assert(j != NULL);
}

static inline void show_everything(const struct store *s)
{
    struct json_writer w = {0};
    for (const struct node *n = store_next_node(s, NULL); n != NULL; n = store_next_node(s, n)) {
        encode_node_open(&w, n, "{}");
        encode_manager_status(&w, n, true, true);
        jw_end(&w, '}');
        shown(&w);
    }
    for (const struct service *svc = store_next_service(s, NULL); svc != NULL;
         svc = store_next_service(s, svc)) {
        encode_service_open(&w, s, svc, true);
        encode_service_status(&w, s, service_counts(s, svc), svc, svc->o->updated_at_ns);
        jw_end(&w, '}');
        shown(&w);
        encode_task_spec(&w, svc->spec->spec);
        shown(&w);
    }
    for (const struct task *t = store_next_task(s, NULL); t != NULL; t = store_next_task(s, t)) {
        encode_task_open(&w, t, "{}", NULL);
        jw_end(&w, '}');
        shown(&w);
    }
    for (const struct resource *r = store_next_resource(s, NULL); r != NULL;
         r = store_next_resource(s, r)) {
        if (r->o->network == NULL)
            continue;
        encode_network_open(&w, r);
        jw_end(&w, '}');
        shown(&w);
        encode_attached_network(&w, r);
        shown(&w);
    }
}

#endif
