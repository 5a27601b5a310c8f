/* repeat_test.c - tests manager/api/request/repeat.c where a lab would take too long. */
#include "manager/api/request/request.h"
#include "tests/lib/given.h"
#include "tests/unit/manager/api/two_managers.h"

#define WEB(image)                                                                                 \
    "{\"Name\":\"web\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"" image "\"}}}"

static void when_all_verdicts_are_forgotten(struct world *w)
{
    for (unsigned i = 0; i < STORE_VERDICTS_MAX; i++) {
        Change *c = change_new(1);
        change_request_id(c, id_new(w->loop).b);
        store_update(w->store, c, NULL, NULL);
    }
    ask(w, 0, "GET", "/services", NULL);
}

START_TEST(a_service_is_not_made_over_by_a_repeat_that_has_outlived_its_verdict)
{
    struct world *w = given_two_managers();
    w->key = "k";
    ask(w, 1, "POST", "/services/create", WEB("old"));
    CLEANUP(freep) char *first = xstrdup(buf_str(&w->body));
    const struct service *svc = store_service_named(w->store, "web");
    CLEANUP(freep)
    char *path =
        xasprintf("/services/web/update?version=%llu", (unsigned long long)svc->o->version);
    ask(w, 0, "POST", path, WEB("new"));
    when_all_verdicts_are_forgotten(w);
    int code;
    uint64_t index;
    ck_assert(!store_verdict(w->store, svc->id, &code, &index));

    ask(w, 0, "POST", "/services/create", WEB("old"));

    ck_assert_str_eq(buf_str(&w->body), first);
    svc = store_service_named(w->store, "web");
    ck_assert_ptr_nonnull(strstr(svc->o->spec->task->container->image, "new"));
    done(w);
}
END_TEST

/* Sends a create under the name "n", and returns when the leader has it. The answer will be in
 * `answer`, of which no more than status, body, done and client are used. */
static void when_sent_by_name(struct world *w, const char *spec, struct world *answer)
{
    const struct list *requests = &w->managers[0].api->requests, *last = requests->prev;
    struct http_fields headers = {0};
    http_fields_add(&headers, "Content-Type", "application/json");
    http_fields_add(&headers, API_NAME_HEADER, "n");
    struct http_client_request q = {.method = "POST",
                                    .target = "/services/create",
                                    .headers = &headers,
                                    .body = spec,
                                    .body_len = strlen(spec)};
    answer->client =
        http_client_new(stream_connect_unix(w->loop, w->managers[0].path, NULL, NULL, NULL));
    http_client_request(answer->client, &q, &client_ops, answer);
    http_fields_done(&headers);
    while (requests->prev == last && !answer->done)
        uv_run(&w->uv, UV_RUN_ONCE);
}

static void then_answered(struct world *w, struct world *answer, int status, const char *part)
{
    while (!answer->done)
        uv_run(&w->uv, UV_RUN_ONCE);
    ck_assert_int_eq(answer->status, status);
    ck_assert_ptr_nonnull(strstr(buf_str(&answer->body), part));
    http_client_close(answer->client);
    buf_done(&answer->body);
}

START_TEST(of_two_at_once_under_one_name_the_second_hears_that_it_is_a_repeat)
{
    struct world *w = given_two_managers(), first = {0}, second = {0};
    ask(w, 0, "GET", "/services", NULL);
    loopback_hold(w->loopback, true);
    when_sent_by_name(w, WEB("first"), &first);
    when_sent_by_name(w, WEB("second"), &second);

    loopback_hold(w->loopback, false);

    then_answered(w, &first, 201, "\"ID\"");
    then_answered(w, &second, 200, "\"Done\":true");
    const struct service *svc = store_service_named(w->store, "web");
    ck_assert_ptr_nonnull(strstr(svc->o->spec->task->container->image, "first"));
    done(w);
}
END_TEST

START_TEST(the_second_is_judged_by_itself_if_the_first_is_refused)
{
    struct world *w = given_two_managers(), first = {0}, second = {0};
    ask(w, 0, "POST", "/services/create", WEB("old"));
    loopback_hold(w->loopback, true);
    when_sent_by_name(w, WEB("first"), &first);
    when_sent_by_name(w, "{\"Name\":\"db\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"x\"}}}",
                      &second);

    loopback_hold(w->loopback, false);

    then_answered(w, &first, 409, "already exists");
    then_answered(w, &second, 201, "\"ID\"");
    ck_assert_ptr_nonnull(store_service_named(w->store, "db"));
    done(w);
}
END_TEST

UNIT_MAIN("manager/api/repeat", of_two_at_once_under_one_name_the_second_hears_that_it_is_a_repeat,
          the_second_is_judged_by_itself_if_the_first_is_refused,
          a_service_is_not_made_over_by_a_repeat_that_has_outlived_its_verdict)
