/* reply.c - the common ways to read a request and to answer it. */
#include <assert.h>
#include <string.h>
#include <strings.h>
#include <uv.h>

#include "agent/api/request/context.h"
#include "common/api/api_version.h"
#include "common/api/base64_header.h"
#include "common/api/json_shape.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/thread_work.h"
#include "proto/filters.h"

unsigned api_minor(const struct http_request *r)
{
    unsigned minor = API_MINOR;
    const char *rest;
    (void)api_version_split(r->path, &minor, &rest, NULL); /* checked when the head came */
    return minor;
}

/* ---- answers ---- */

void api_reply_json(struct http_request *r, int status, json_t *take)
{
    CLEANUP(json_decrefp) json_t *j = take;
    CLEANUP(freep) char *text = json_text(j);
    http_reply(r, status, API_JSON, text, strlen(text));
}

void api_reply_err(struct http_request *r, const struct err *e)
{
    http_reply_error(r, err_http_status(e->code), e->msg);
}

void api_reply_empty(struct http_request *r, int status)
{
    http_reply(r, status, NULL, NULL, 0);
}

/* ---- bodies ---- */

static bool is_json_type(const char *type)
{
    size_t n = strcspn(type, "; \t");
    return n == strlen(API_JSON) && strncasecmp(type, API_JSON, n) == 0;
}

json_t *api_body(struct http_request *r)
{
    return api_body_as(r, NULL);
}

json_t *api_body_as(struct http_request *r, const struct shape *shape)
{
    const char *type = http_header_get(&r->headers, "Content-Type");
    struct err e;
    if ((r->body.len > 0 && type == NULL) || (type != NULL && !is_json_type(type))) {
        err_set(&e, ERR_INVALID,
                "unsupported Content-Type header (%.100s): must be 'application/json'",
                type != NULL ? type : "");
        api_reply_err(r, &e);
        return NULL;
    }
    if (r->body.len == 0)
        return json_object();
    CLEANUP(json_decrefp)
    json_t *j = json_parse_request((const char *)r->body.data, r->body.len, &e);
    if (json_is_object(j) && shape_check(j, shape, &e) == 0)
        return STEAL(j);
    if (j != NULL && !json_is_object(j))
        err_set(&e, ERR_INVALID, "invalid JSON: an object is expected");
    api_reply_err(r, &e);
    return NULL;
}

bool api_time(struct http_request *r, const char *name, int64_t *ret)
{
    const char *text = http_param_get(&r->query, name);
    if (time_parse_query(text, ret))
        return true;
    CLEANUP(freep) char *why = xasprintf("invalid value for \"%s\": %.60s", name, text);
    http_reply_error(r, 400, why);
    return false;
}

static bool read_length(struct http_request *r, const char *name, uint16_t *ret)
{
    const char *text = http_param_get(&r->query, name);
    char *end = NULL;
    unsigned long n = text != NULL ? strtoul(text, &end, 10) : 0;
    if (text == NULL || end == text || *end != '\0' || n > UINT16_MAX) {
        CLEANUP(freep)
        char *why = xasprintf("invalid size of a terminal: %.100s", text != NULL ? text : "none");
        http_reply_error(r, 400, why);
        return false;
    }
    *ret = (uint16_t)n;
    return true;
}

bool api_terminal_size(struct http_request *r, uint16_t *ret_rows, uint16_t *ret_cols)
{
    return read_length(r, "h", ret_rows) && read_length(r, "w", ret_cols);
}

bool api_filters(struct http_request *r, const char *const *known, struct filters *ret)
{
    struct err e;
    *ret = (struct filters){0};
    if (filters_parse(http_param_get(&r->query, "filters"), known, ret, &e) == 0)
        return true;
    api_reply_err(r, &e);
    return false;
}

/* ---- credentials ---- */

char *api_registry_auth(const struct http_request *r)
{
    return api_base64_header(r, "X-Registry-Auth");
}

char *api_base64_header(const struct http_request *r, const char *name)
{
    return base64_header_text(http_header_get(&r->headers, name));
}

/* ---- work in other threads ---- */

struct api_work {
    uv_work_t req;
    struct api *api;
    void (*work)(void *arg);
    void (*done)(void *arg);
    void *arg;
};

static void on_work(uv_work_t *req)
{
    struct api_work *w = CONTAINER_OF(req, struct api_work, req);
    w->work(w->arg);
}

static void finish_work(void *arg)
{
    struct api_work *w = arg;
    struct api *a = w->api;
    w->done(w->arg);
    free(w);
    api_unref(a);
}

static void on_work_done(uv_work_t *req, int status)
{
    assert(status == 0); /* nobody cancels it */
    finish_work(CONTAINER_OF(req, struct api_work, req));
}

static struct api_work *work_new(struct api *a, void (*work)(void *arg), void (*done)(void *arg),
                                 void *arg)
{
    struct api_work *w = xcalloc(1, sizeof(*w));
    w->api = a;
    w->work = work;
    w->done = done;
    w->arg = arg;
    a->pending++;
    return w;
}

void api_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg)
{
    struct api_work *w = work_new(a, work, done, arg);
    int rv = uv_queue_work(loop_uv(a->loop), &w->req, on_work, on_work_done);
    assert(rv == 0); /* fails only without a callback */
}

static void run_on_thread(void *arg)
{
    struct api_work *w = arg;
    w->work(w->arg);
}

void api_thread_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg)
{
    thread_work_start(a->loop, run_on_thread, finish_work, work_new(a, work, done, arg));
}
