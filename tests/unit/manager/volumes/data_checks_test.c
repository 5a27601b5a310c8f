/* data_checks_test.c - tests manager/volumes/spec/data_checks.c through the API. */
#include "common/json.h"
#include "tests/unit/manager/api/two_managers.h"

struct db {
    const char *name, *constraint, *avoids, *env;
    int replicas;
    bool is_on_nfs;
};

/* Creates or updates the service. */
static void send_db(struct world *w, struct db db, const char *query)
{
    const struct service *old = store_service_named(w->store, db.name);
    json_t *nfs = db.is_on_nfs ? json_pack("{s{s{ss ss ss}}}", "DriverConfig", "Options", "type",
                                           "nfs", "o", "addr=nas.test", "device", ":/pg")
                               : NULL;
    json_t *mount = json_pack("{ss ss ss so*}", "Type", "volume", "Source", "data", "Target",
                              "/var/lib/postgresql/data", "VolumeOptions", nfs);
    json_t *task =
        json_pack("{s{ss s[s*] s[o]} s{s[s*]}}", "ContainerSpec", "Image", "postgres", "Env",
                  db.env, "Mounts", mount, "Placement", "Constraints", db.constraint);
    CLEANUP(json_decrefp)
    json_t *spec =
        json_pack("{ss s{ss*} so s{s{si}}}", "Name", db.name, "Labels", "swarm.anti-affinity",
                  db.avoids, "TaskTemplate", task, "Mode", "Replicated", "Replicas", db.replicas);
    CLEANUP(freep) char *body = json_dumps(spec, 0);
    CLEANUP(freep)
    char *target = old == NULL ? xstrdup("/services/create")
                               : xasprintf("/services/%s/update?version=%llu%s", db.name,
                                           (unsigned long long)old->o->version, query);
    ask(w, 1, "POST", target, body);
}

static void then_answered(struct world *w, bool is_accepted, const char *text)
{
    ck_assert_msg((w->status < 300) == is_accepted && strstr(buf_str(&w->body), text) != NULL,
                  "%d, expected \"%s\": %s", w->status, text, buf_str(&w->body));
}

START_TEST(one_export_outweighs_signs_of_a_cluster_and_constraints)
{
    for (int is_on_nfs = 0; is_on_nfs <= 1; is_on_nfs++) {
        struct world *w = given_two_managers();
        struct db db = {"db", "node.hostname==a", NULL, "REPLICATION_USER=r", 1, is_on_nfs};
        send_db(w, db, "");
        db.replicas = 2;
        send_db(w, db, "");
        then_answered(w, !is_on_nfs, is_on_nfs ? "cannot scale" : "");
        send_db(w, (struct db){"new", "node.hostname==b", NULL, NULL, 1, is_on_nfs}, "");
        then_answered(w, !is_on_nfs, is_on_nfs ? "second server" : "");
        done(w);
    }
}
END_TEST

START_TEST(anti_affinity_counts_only_between_the_two_services)
{
    struct world *w = given_two_managers();
    send_db(w, (struct db){"db", .replicas = 1}, "");
    send_db(w, (struct db){"new", .avoids = "web", .replicas = 1}, "");
    then_answered(w, false, "second server");
    send_db(w, (struct db){"new", .avoids = "db", .replicas = 1}, "");
    then_answered(w, true, "");
    done(w);
}
END_TEST

START_TEST(new_replicas_a_rollback_and_a_restore_get_a_warning)
{
    struct world *w = given_two_managers();
    send_db(w, (struct db){"db", .replicas = 3}, "");
    then_answered(w, true, "a second replica");
    send_db(w, (struct db){"db", .replicas = 1}, "");
    send_db(w, (struct db){"db", .replicas = 1}, "&rollback=previous");
    then_answered(w, true, "a second replica");
    send_db(w, (struct db){"db", .replicas = 0}, "");
    send_db(w, (struct db){"db", .replicas = 2}, "");
    then_answered(w, true, "a second replica");
    send_db(w, (struct db){"other", .replicas = 0}, "");
    send_db(w, (struct db){"other", .replicas = 1}, "");
    then_answered(w, false, "second server");
    send_db(w, (struct db){"other", .replicas = 1}, "&restore=true");
    then_answered(w, true, "second server");
    done(w);
}
END_TEST

UNIT_MAIN("manager/volumes/data_checks", one_export_outweighs_signs_of_a_cluster_and_constraints,
          anti_affinity_counts_only_between_the_two_services,
          new_replicas_a_rollback_and_a_restore_get_a_warning)
