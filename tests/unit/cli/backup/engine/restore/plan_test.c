/* plan_test.c - what a restore takes from a backup whose index has format 1, and where it goes. */
#include "cli/backup/engine/restore/mounts.h"
#include "cli/backup/engine/restore/plan.h"
#include "cli/spec/edit/spec.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define NOON            "2026-12-30T12:00:00.5Z"
#define MOUNT(name)     "{'Type':'volume','Source':'" name "','Target':'/" name "'}"
#define ENTRY(name, on) "{'Name':'" name "','Node':'" on "','NodeID':'" on "','TakenAt':'" NOON "'}"
#define COPY(name, on)  "{'Name':'" name "','NodeID':'" on "','State':'current','Kind':'directory'}"
#define NODE(id)        "{'ID':'" id "','Status':{'State':'ready'},'Spec':{'Availability':'active'}}"
#define SERVICE(name, mode, mounts)                                                                \
    "{'Spec':{'Name':'" name "','Mode':{'" mode                                                    \
    "':{}},'TaskTemplate':{'ContainerSpec':{'Mounts':[" mounts "]}}}}"
#define DB "{'Kind':'service','Names':['db']}"

static json_t *parsed(const char *quoted)
{
    CLEANUP(freep) char *text = xstrdup(quoted);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    json_t *value = json_parse(text, strlen(text), NULL);
    ck_assert_msg(value != NULL, "%s", text);
    return value;
}

/* db has two members, and a global agent writes to volumes of db and web. */
static struct restore_plan swarm(void)
{
    /* clang-format off */
    json_t *services = parsed("["
        SERVICE("db", "Replicated", MOUNT("d{{.Task.Slot}}") "," MOUNT("l{{.Task.Slot}}")) ","
        SERVICE("web", "Replicated", MOUNT("www")) ","
        SERVICE("agent", "Global", MOUNT("www") "," MOUNT("d1")) "]");
    return (struct restore_plan){
        .services = services,
        .state = json_pack("{sO}", "Services", services),
        .index = parsed("{'Volumes':[" ENTRY("d1", "a") "," ENTRY("l1", "a") "," ENTRY("d2", "b") ","
                        ENTRY("l2", "b") "," ENTRY("www", "a") "]}"),
        .nodes = parsed("[" NODE("a") "," NODE("b") "," NODE("c") "]"),
        .copies = json_object()};
    /* clang-format on */
}

/* `expected` is a part of "[VOLUME@NODE ...] GAPS.", or of the error. Takes `p`. */
static void then_planned(struct restore_plan p, const char *request, const char *expected)
{
    CLEANUP(json_decrefp)
    json_t *asked = parsed(request), *backup = parsed("{'CreatedAt':'" NOON "'}");
    CLEANUP(buf_done) struct buf out = {0};
    struct err e = {0};
    p.request = asked;
    p.backup = backup;
    int rv = restore_plan_select(&p, &e) < 0 ? e.code : restore_plan_place(&p, &e);
    for (size_t i = 0; i < json_array_size(p.items); i++)
        buf_addf(&out, "%s%s@%s", i > 0 ? " " : "[",
                 spec_text(json_array_get(p.items, i), "Volume"),
                 spec_text(json_array_get(p.items, i), "To.ID"));
    CLEANUP(freep) char *gaps = json_joined(p.gaps, "; ");
    buf_addf(&out, "] %s.", gaps);
    const char *got = rv < 0 ? e.msg : buf_str(&out);
    ck_assert_msg(strstr(got, expected) != NULL, "%s", got);
    restore_plan_done(&p);
}

START_TEST(a_task_and_a_cluster_go_back_whole)
{
    then_planned(swarm(), DB, "[d1@a l1@a d2@b l2@b] .");
    then_planned(swarm(), "{'Kind':'volume','Names':['d1']}",
                 "only a part of the data of service db");
    then_planned(swarm(), "{'Kind':'volume','Names':['d1'],'Partial':true}", "[d1@a l1@a] .");
    then_planned(swarm(), "{'Kind':'volume','Names':['www']}", "[www@a] .");
    then_planned(swarm(), "{'Kind':'volume','Names':['d1'],'As':'peek'}", "[peek@a] .");
    then_planned(swarm(), "{'Kind':'stack','Names':['db']}", "has no stack db");
}
END_TEST

START_TEST(a_member_follows_its_volume_or_leaves_a_dead_node_for_a_free_one)
{
    struct restore_plan p = swarm();
    spec_set(p.copies, "Volumes", parsed("[" COPY("l1", "c") "]"));
    then_planned(p, DB, "[d1@c l1@c d2@b l2@b] .");
    p = swarm();
    json_array_remove(p.nodes, 1);
    then_planned(p, DB, "[d1@a l1@a d2@c l2@c] .");
}
END_TEST

START_TEST(data_of_another_time_is_a_gap)
{
    struct restore_plan p = swarm();
    spec_set(p.copies, "Volumes", parsed("[" COPY("d30", "c") "]"));
    then_planned(p, DB, "volume d30 of service db");
    p = swarm();
    spec_set(p.index, "Missing", parsed("['volume other of node c','volume l3 of node c']"));
    then_planned(p, DB, "] the backup lacks volume l3 of node c.");
    p = swarm();
    spec_set(json_array_get(json_get(p.index, "Volumes"), 2), "TakenAt",
             json_string("2026-12-29T12:00:00Z"));
    then_planned(p, DB, "could not read d2");
}
END_TEST

START_TEST(a_day_means_that_day_and_a_time_the_last_backup_until_then)
{
    static const struct {
        const char *at;
        int rv;
    } rows[] = {{"", 0},
                {"2026-12-30", 0},
                {"2026-12-30T12:00", 0},
                {"2026-12-30T12:00:00Z", 0},
                {"2026-12-31T00:00", 0},
                {"2026-12-31", ERR_NOT_FOUND},
                {"2026-12-30T12:30:00+01:00", ERR_NOT_FOUND},
                {"monday", ERR_INVALID}};
    CLEANUP(json_decrefp) json_t *backups = parsed("[{'CreatedAt':'" NOON "'}]");
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        CLEANUP(json_decrefp) json_t *found = NULL;
        struct err e;
        ck_assert_msg(restore_candidates(backups, rows[i].at, &found, &e) == rows[i].rv, "%s",
                      rows[i].at);
    }
}
END_TEST

START_TEST(a_copy_keeps_nothing_that_leads_to_the_original)
{
    CLEANUP(json_decrefp) json_t *request = parsed("{'Kind':'service','As':'copy'}");
    CLEANUP(json_decrefp)
    json_t *spec = parsed(
        "{'Name':'db','Labels':{'swarm.route':'LIVE','traefik.enable':'LIVE'},'EndpointSpec':{'"
        "Ports':['LIVE']},"
        "'TaskTemplate':{'ContainerSpec':{'Mounts':[{'Type':'bind','Source':'/"
        "LIVE'},{'Type':'bind','Source':'/LIVE.sock','ReadOnly':true},"
        "{'Type':'volume','Source':'nfs','VolumeOptions':{'DriverConfig':{'Name':'LIVE'}}}]}}}");
    CLEANUP(json_decrefp) json_t *copy = restore_copy_spec(spec, request, NULL, NULL);
    CLEANUP(freep) char *text = json_text(copy);
    ck_assert_msg(strstr(text, "LIVE") == NULL && strstr(text, "copy_nfs") != NULL, "%s", text);
}
END_TEST

START_TEST(all_but_the_newest_quorum_are_late)
{
    CLEANUP(json_decrefp) json_t *request = parsed(DB);
    CLEANUP(restore_plan_done) struct restore_plan p = swarm();
    struct err e;
    p.request = request;
    json_array_clear(json_get(p.index, "Volumes"));
    for (char slot[] = "1"; slot[0] <= '5'; slot[0]++) {
        json_t *both = json_pack("{ss+ ss+ ss++}", "Name", "d", slot, "User", "db.", slot,
                                 "TakenAt", "2026-12-30T12:00:0", slot, "Z");
        json_array_append(spec_array(p.state, "Claims"), both);
        json_array_append_new(json_get(p.index, "Volumes"), both);
    }
    ck_assert_int_eq(restore_plan_select(&p, &e), 0);
    for (size_t i = 0; i < 5; i++)
        ck_assert((json_get(json_array_get(p.items, i), "IsLate") != NULL) == (i < 2));
}
END_TEST

START_TEST(changes_since_the_backup_are_named_without_secret_values)
{
    static const struct {
        const char *at, *name, *then, *now, *said;
    } cases[] = {
        {"2026-12-30T23:00", "web", "{'Env':['A=1','B=2'],'Args':[]}",
         "{'Env':['B=2','A=1'],'Init':true}", ""},
        {"2026-12-31T01:00", "web", "{}", "{}", "from 2026-12-30, an older day"},
        {"", "web", "{'Image':'pg:16'}", "{'Image':'pg:17'}", "image was pg:16 and is pg:17"},
        {"", "web", "{}", "{'User':'70'}", "user was not set and is 70"},
        {"", "web", "{'Env':['KEY=hush']}", "{'Env':['KEY=hush2']}", "variable KEY has changed"},
        {"", "web", "{'Env':['KEY=hush']}", "{}", "variable KEY is gone"},
        {"", "web", "{}", "{'Args':['hush']}", "command is new"},
        {"", "web", "{'Secrets':[{'SecretName':'pw','SecretID':'1'}]}",
         "{'Secrets':[{'SecretName':'pw','SecretID':'2'}]}", "secret pw has changed"},
        {"", "web", "{}", "{'Mounts':[{'Source':'www','Target':'/new'}]}",
         "mount at /www was www and is not set"},
        {"", "site", "{'User':'1'}", "{'User':'2'}", "name was web and is site; the user was 1"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(json_decrefp)
        json_t *request =
                   json_pack("{ss s[s] ss}", "Kind", "volume", "Names", "www", "At", cases[i].at),
               *backup = parsed("{'CreatedAt':'" NOON "'}");
        CLEANUP(restore_plan_done) struct restore_plan p = swarm();
        json_object_set_new(p.state, "Services", json_deep_copy(p.services));
        json_t *then = json_array_get(json_get(p.state, "Services"), 1),
               *now = json_array_get(p.services, 1);
        json_object_update_new(spec_get(then, "Spec.TaskTemplate.ContainerSpec"),
                               parsed(cases[i].then));
        json_object_update_new(spec_get(now, "Spec.TaskTemplate.ContainerSpec"),
                               parsed(cases[i].now));
        spec_set(now, "Spec.Name", json_string(cases[i].name));
        p.request = request;
        p.backup = backup;
        ck_assert_int_eq(restore_plan_select(&p, &(struct err){0}), 0);
        restore_plan_note_changes(&p, NULL);
        CLEANUP(freep) char *said = json_joined(p.notes, "\n");
        ck_assert_msg(json_array_size(p.notes) == (cases[i].said[0] != '\0') &&
                          strstr(said, cases[i].said) != NULL && strstr(said, "hush") == NULL,
                      "case %zu: %s", i, said);
    }
}
END_TEST

START_TEST(only_a_service_that_is_created_loses_a_stray_label)
{
    CLEANUP(json_decrefp)
    json_t *spec =
        json_pack("{s{ss ss}}", "Labels", "swarm.route", "a.test", "swarm.routes", "b.test");
    restore_adapt_spec(spec, NULL, NULL);
    ck_assert_uint_eq(json_object_size(json_get(spec, "Labels")), 2);
    restore_drop_stray_labels(spec, NULL);
    ck_assert_uint_eq(json_object_size(json_get(spec, "Labels")), 1);
}
END_TEST

UNIT_MAIN("cli/backup/engine/restore", changes_since_the_backup_are_named_without_secret_values,
          all_but_the_newest_quorum_are_late, a_task_and_a_cluster_go_back_whole,
          a_member_follows_its_volume_or_leaves_a_dead_node_for_a_free_one,
          data_of_another_time_is_a_gap, a_day_means_that_day_and_a_time_the_last_backup_until_then,
          a_copy_keeps_nothing_that_leads_to_the_original,
          only_a_service_that_is_created_loses_a_stray_label)
