/* clients_test.c - client certificates, and what the leader lets their holders do. */
#include "common/crypto/x509.h"
#include "common/json.h"
#include "common/text/hex.h"
#include "manager/ca/ca.h"
#include "tests/unit/manager/api/two_managers.h"

#define CERTS "/swarm.v1/client-certs"

static struct world *w;
static char key[2 * X509_DIGEST_BYTES + 1]; /* of the last one made */

static void given_swarm(void)
{
    w = given_two_managers();
    while (store_cluster(w->store) == NULL)
        uv_run(&w->uv, UV_RUN_ONCE);
    Cluster *cluster = cluster_copy(store_cluster(w->store));
    ck_assert_int_eq(ca_new_root(w->loop, loop_wall_ns(w->loop), &cluster->ca, NULL), 0);
    Change *c = change_new(loop_wall_ns(w->loop));
    change_put_cluster(c, cluster);
    store_update(w->store, c, NULL, NULL);
    while (store_cluster(w->store)->ca == NULL)
        uv_run(&w->uv, UV_RUN_ONCE);
}

/* Through the follower. */
static int status_of(const char *method, const char *target, const char *body)
{
    ask(w, 1, method, target, body);
    return w->status;
}

static int create(const char *name, const char *role)
{
    CLEANUP(freep) char *pem = NULL;
    CLEANUP(freep) uint8_t *csr = NULL;
    uint8_t digest[X509_DIGEST_BYTES];
    size_t n;
    ck_assert_int_eq(x509_key_new(&pem, NULL), 0);
    ck_assert_int_eq(x509_csr_new(pem, &csr, &n, NULL), 0);
    ck_assert_int_eq(x509_csr_digest(csr, n, digest, NULL), 0);
    CLEANUP(freep) char *request = hex_text(csr, n);
    CLEANUP(freep) char *digest_text = hex_text(digest, sizeof(digest));
    CLEANUP(freep)
    char *body =
        xasprintf("{\"Name\":\"%s\",\"Role\":\"%s\",\"Request\":\"%s\"}", name, role, request);
    snprintf(key, sizeof(key), "%s", digest_text);
    return status_of("POST", CERTS "/create", body);
}

/* `task` and `container`: further members, each with a comma before it. */
static int put_service(const char *verb, const char *image, const char *container, const char *task)
{
    const struct service *svc = store_service_named(w->store, "web");
    CLEANUP(freep)
    char *target = xasprintf("/services/%sversion=%llu", verb,
                             svc != NULL ? (unsigned long long)svc->o->version : 0);
    CLEANUP(freep)
    char *body =
        xasprintf("{\"Name\":\"web\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"%s\"%s}%s}}",
                  image, container, task);
    return status_of("POST", target, body);
}

START_TEST(a_key_counts_from_its_creation_to_its_revocation)
{
    given_swarm();
    ck_assert_int_eq(create("ci", "read"), 201);
    ck_assert_ptr_nonnull(strstr(buf_str(&w->body), "\"Certificate\":\"-----BEGIN CERT"));
    w->client_key = key;
    ck_assert_int_eq(status_of("GET", "/services", NULL), 200);
    w->client_key = NULL;
    ck_assert_int_eq(status_of("DELETE", CERTS "/ci", NULL), 204);
    ck_assert_int_eq(status_of("DELETE", CERTS "/ci", NULL), 404);
    w->client_key = key;
    ck_assert_int_eq(status_of("GET", "/services", NULL), 403);
    ck_assert_int_eq(put_service("create?", "a", "", ""), 403);
    w->client_key = "";
    ck_assert_int_eq(status_of("GET", "/services", NULL), 403);
    done(w);
}
END_TEST

START_TEST(what_cannot_be_a_client_is_refused)
{
    given_swarm();
    ck_assert_int_eq(create("ci", "root"), 400);
    ck_assert_int_eq(create("uid=0", "read"), 400);
    ck_assert_int_eq(create("", "read"), 400);
    ck_assert_int_eq(status_of("POST", CERTS "/create",
                               "{\"Name\":\"a\",\"Role\":\"read\",\"Request\":\"3000\"}"),
                     400);
    ck_assert_int_eq(create("ci", "read"), 201);
    ck_assert_int_eq(create("ci", "admin"), 409);
    ck_assert_uint_eq(store_cluster(w->store)->n_clients, 1);
    done(w);
}
END_TEST

#define BIND ",\"Mounts\":[{\"Type\":\"bind\",\"Source\":\"/\",\"Target\":\"/h\"}]"

START_TEST(deploy_makes_no_service_that_reaches_into_its_host)
{
    static const char *const ways[] = {
        BIND,
        ",\"mounts\":[{\"type\":\"BIND\",\"source\":\"/\",\"target\":\"/h\"}]",
        ",\"Mounts\":[{\"Type\":\"volume\",\"Source\":\"v\",\"Target\":\"/h\",\"VolumeOptions\":"
        "{\"DriverConfig\":{\"Options\":{\"o\":\"bind\",\"device\":\"/\"}}}}]",
        ",\"Privileged\":true",
        ",\"UsernsMode\":\"host\"",
        ",\"CapabilityAdd\":[\"CAP_CHOWN\",\"sys_admin\"]",
        ",\"CapabilityAdd\":[\"ALL\"]",
        ",\"Privileges\":{\"Seccomp\":{\"Mode\":\"unconfined\"}}",
        ",\"Privileges\":{\"Seccomp\":{\"Mode\":\"custom\",\"Profile\":"
        "\"eyJkZWZhdWx0QWN0aW9uIjoiYSJ9\"}}",
        ",\"Mounts\":[{\"Type\":\"npipe\",\"Source\":\"/p\",\"Target\":\"/p\"}]",
        ",\"OomScoreAdj\":-1000"};
    given_swarm();
    ck_assert_int_eq(create("ci", "deploy"), 201);
    w->client_key = key;
    for (size_t i = 0; i < ARRAY_SIZE(ways); i++)
        ck_assert_msg(put_service("create?", "a", ways[i], "") == 403, "%s", ways[i]);
    ck_assert_int_eq(put_service("create?", "a", "", ",\"Networks\":[{\"Target\":\"host\"}]"), 403);
    ck_assert_int_eq(
        put_service("create?", "a", "",
                    ",\"LogDriver\":{\"Options\":{\"syslog-address\":\"unix:///run/x\"}}"),
        403);
    ck_assert_int_eq(put_service("create?", "a", ",\"CapabilityAdd\":[\"CAP_CHOWN\"]", ""), 201);
    ck_assert_int_eq(put_service("web/update?", "a", BIND, ""), 403);
    done(w);
}
END_TEST

START_TEST(nor_does_it_touch_one_or_roll_back_to_one)
{
    given_swarm();
    ck_assert_int_eq(create("ci", "deploy"), 201);
    ck_assert_int_eq(put_service("create?", "a", BIND, ""), 201);
    w->client_key = key;
    ck_assert_int_eq(put_service("web/update?", "b", "", ""), 403);
    ck_assert_int_eq(status_of("DELETE", "/services/web", NULL), 403);
    w->client_key = NULL;
    ck_assert_int_eq(put_service("web/update?", "b", "", ""), 200);
    w->client_key = key;
    ck_assert_int_eq(put_service("web/update?", "fails", "", ""), 403); /* and would go back */
    UpdateStatus completed = UPDATE_STATUS__INIT;
    completed.state = UPDATE_STATUS__STATE__COMPLETED;
    Change *c = change_new(loop_wall_ns(w->loop));
    change_update_status(c, store_service_named(w->store, "web")->id, &completed);
    store_update(w->store, c, NULL, NULL);
    ck_assert_int_eq(status_of("GET", "/services/web", NULL), 200); /* by then it is applied */
    ck_assert_int_eq(put_service("web/update?rollback=previous&", "b", "", ""), 403);
    ck_assert_int_eq(status_of("DELETE", "/services/web", NULL), 200);
    done(w);
}
END_TEST

static const char *login_after(const char *verb, const char *image)
{
    ck_assert_int_eq(put_service(verb, image, "", ""), 200);
    return store_service_named(w->store, "web")->o->registry_auth;
}

START_TEST(a_stored_login_does_not_follow_deploy_to_another_registry)
{
    given_swarm();
    ck_assert_int_eq(create("ci", "deploy"), 201);
    w->auth = "login";
    ck_assert_int_eq(put_service("create?", "ours.lan/a:1", "", ""), 201);
    w->auth = NULL;
    w->client_key = key;
    ck_assert_str_eq(login_after("web/update?", "ours.lan/a:2"), "login");
    ck_assert_str_eq(login_after("web/update?", "ours.lan.evil/a:2"), "");
    ck_assert_str_eq(login_after("web/update?rollback=previous&", "a"), "login");
    ck_assert_str_eq(login_after("web/update?", "evil.lan/a"), "");
    ck_assert_str_eq(login_after("web/update?registryAuthFrom=previous-spec&", "evil.lan/b"), "");
    done(w);
}
END_TEST

UNIT_MAIN("manager/api/clients", a_key_counts_from_its_creation_to_its_revocation,
          what_cannot_be_a_client_is_refused, deploy_makes_no_service_that_reaches_into_its_host,
          nor_does_it_touch_one_or_roll_back_to_one,
          a_stored_login_does_not_follow_deploy_to_another_registry)
