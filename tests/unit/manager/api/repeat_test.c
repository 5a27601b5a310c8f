/* repeat_test.c - tests manager/api/repeat.c where a lab would take too long. */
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

UNIT_MAIN("manager/api/repeat",
          a_service_is_not_made_over_by_a_repeat_that_has_outlived_its_verdict)
