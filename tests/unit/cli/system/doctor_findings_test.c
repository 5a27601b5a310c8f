/* doctor_findings_test.c - tests cli/system/doctor_findings.c. */
#include "cli/system/doctor_findings.h"

#include "cli/spec/spec.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static void then_found(const json_t *findings, const char *expected)
{
    CLEANUP(buf_done) struct buf text = {0};
    size_t i;
    json_t *f;
    json_array_foreach(findings, i, f) {
        buf_addf(&text, "%s %s: %s\n", spec_text(f, "Level"), spec_text(f, "Node"),
                 spec_text(f, "Message"));
    }
    ck_assert_str_eq(buf_str(&text), expected);
}

static json_t *node(const char *name, const char *version)
{
    return json_pack("{ss s{ss s{ss}} s{ss}}", "ID", name, "Description", "Hostname", name,
                     "Engine", "EngineVersion", version, "Status", "State", "ready");
}

START_TEST(older_versions_and_wrong_clocks_are_named)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    CLEANUP(json_decrefp)
    json_t *nodes =
        json_pack("[ooo]", node("a", "0.10.0"), node("b", "0.9.0"), node("c", "0.10.0"));
    CLEANUP(json_decrefp)
    json_t *hosts = json_pack("{s[{ss sb si} {ss sb} {ss sb si}]}", "Nodes", "ID", "a", "Answered",
                              1, "ClockOffsetMs", 2500, "ID", "b", "Answered", 0, "ID", "c",
                              "Answered", 1, "ClockOffsetMs", -3600000);
    doctor_judge_nodes(findings, nodes, 0);
    doctor_judge_hosts(findings, nodes, hosts, "a");
    then_found(findings, "ok : 3 of 3 are ready\n"
                         "warning b: runs 0.9.0, while other nodes run 0.10.0\n"
                         "warning a: its clock is 2s ahead of the leader's\n"
                         "warning b: was not checked: it did not answer, or runs an older version\n"
                         "error c: its clock is 1h0m0s behind the leader's\n");
}
END_TEST

START_TEST(the_message_of_a_ready_node_is_a_warning)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    CLEANUP(json_decrefp) json_t *nodes = json_pack("[oo]", node("a", "0.2.0"), node("b", "0.2.0"));
    json_object_set_new(json_object_get(json_array_get(nodes, 1), "Status"), "Message",
                        json_string("requests to published ports may fail"));
    doctor_judge_nodes(findings, nodes, 0);
    then_found(findings, "ok : 2 of 2 are ready\n"
                         "warning b: requests to published ports may fail\n"
                         "ok : all nodes run 0.2.0\n");
}
END_TEST

static json_t *manager(const char *name, const char *last_success, const char *last_error)
{
    return json_pack("{ss sb ss ss}", "Hostname", name, "Answers", 1, "LastSuccess", last_success,
                     "LastError", last_error);
}

START_TEST(a_failed_and_an_overdue_backup_are_named)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    CLEANUP(json_decrefp)
    json_t *backups = json_pack(
        "{s{sI} s[ooo]}", "Schedule", "Interval", (json_int_t)3600 * 1000000000, "Managers",
        manager("a", "2026-12-26T11:30:00Z", ""), manager("b", "2026-12-26T09:00:00Z", ""),
        manager("c", "2026-12-26T11:30:00Z", "No space left on device"));
    int64_t now_ns;
    ck_assert(time_parse_rfc3339("2026-12-26T12:00:00Z", &now_ns));
    doctor_judge_backups(findings, backups, now_ns);
    then_found(findings,
               "warning b: has no recent scheduled backup (the last one: 2026-12-26T09:00:00Z)\n"
               "error c: its last scheduled backup failed: No space left on device\n");
}
END_TEST

START_TEST(an_image_that_lacks_a_copy_is_a_warning_and_a_lost_one_an_error)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    CLEANUP(json_decrefp)
    json_t *images = json_pack("[{s[s] s[{}] s{si si ss}} {ss s[] s{}}]", "RepoDigests",
                               "web@sha256:1", "Nodes", "Held", "Copies", 1, "CopiesWanted", 2,
                               "Error", "no space", "Id", "sha256:2", "Nodes", "Held");
    doctor_judge_images(findings, images);
    then_found(findings,
               "warning : the image web@sha256:1 is in no registry, and is kept on 1 of 2 "
               "nodes: no space\n"
               "error : no node that is up has the image sha256:2, which a service or "
               "revision needs\n");
}
END_TEST

START_TEST(a_long_pause_is_named_with_its_cure)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    for (int pause_ms = 2000; pause_ms <= 5200; pause_ms += 3200) {
        CLEANUP(json_decrefp)
        json_t *volumes = json_pack("{s[{ss ss ss s{ss ss si}}]}", "Volumes", "Name", "pgdata",
                                    "Node", "a", "NodeState", "ready", "Standby", "Node", "b",
                                    "TakenAt", "2026-01-01T00:00:00Z", "PauseMs", pause_ms);
        doctor_judge_standbys(findings, volumes, 2);
        json_array_remove(findings, 0); /* the standby's age */
    }
    then_found(findings,
               "warning a: the last standby of volume pgdata paused its task for 5.2 s\n");
    ck_assert_ptr_nonnull(strstr(spec_text(json_array_get(findings, 0), "Remedy"), "XFS or btrfs"));
}
END_TEST

/* A letter for each manager, of which the first leads: v votes, s is a standby, x is not in Raft's
 * configuration, - does not answer. Capitals are behind; ? and ! are voters that the leader cannot
 * reach, and that have no leader. */
static void then_managers(const char *letters, const char *expected)
{
    CLEANUP(json_decrefp) json_t *findings = json_array(), *nodes = json_array();
    CLEANUP(json_decrefp) json_t *quorum = json_pack("{s[]}", "Managers");
    for (const char *c = letters; *c != '\0'; c++) {
        const char name[] = {(char)('a' + (c - letters)), '\0'};
        json_t *n = node(name, "0.3.0");
        spec_set(n, "Spec.Role", json_string("manager"));
        spec_set(n, "ManagerStatus.Leader", json_boolean(c == letters));
        spec_set(n, "ManagerStatus.Reachability",
                 json_string(*c == '?' ? "unreachable" : "reachable"));
        json_array_append_new(nodes, n);
        if (*c != 'x')
            json_array_append_new(json_get(quorum, "Managers"),
                                  json_pack("{ss sb sb sb si}", "ID", name, "Voter",
                                            *c != 's' && *c != 'S', "Answers", *c != '-',
                                            "HasLeader", *c != '!', "Index",
                                            *c == 'V' || *c == 'S' ? 7 : 90));
    }
    doctor_judge_managers(findings, quorum, nodes, doctor_leader_index(quorum, nodes));
    then_found(findings, expected);
}

START_TEST(a_manager_must_keep_up_and_only_one_of_an_even_number_may_not_vote)
{
    then_managers("v", "");
    then_managers("vs", "");
    then_managers("vvvs", "");
    then_managers("vv-", "");
    then_managers("vS", "error b: this manager does not vote or keep up: its log ends at entry 7, "
                        "and the leader's has reached 90\n");
    then_managers("vvV", "error c: this manager does not keep up: its log ends at entry 7, and the "
                         "leader's has reached 90\n");
    then_managers("v?!",
                  "error b: this manager does not keep up: the leader cannot replicate to it\n"
                  "error c: this manager does not keep up: it has no contact with the leader\n");
    then_managers(
        "vsx",
        "error b: this manager does not vote: 1 of 3 managers vote, where 3 should\n"
        "error c: this manager does not vote or keep up: it is no member of the Raft group\n");
}
END_TEST

START_TEST(services_of_an_older_leader_are_not_called_well)
{
    CLEANUP(json_decrefp) json_t *findings = json_array();
    CLEANUP(json_decrefp)
    json_t *services = json_pack("[{ss s{}}]", "Name", "web", "ServiceStatus");
    doctor_judge_services(findings, services);
    then_found(findings, "warning : were not checked: the leader runs an older version\n");
}
END_TEST

UNIT_MAIN("cli/doctor_findings", a_long_pause_is_named_with_its_cure,
          a_manager_must_keep_up_and_only_one_of_an_even_number_may_not_vote,
          services_of_an_older_leader_are_not_called_well,
          an_image_that_lacks_a_copy_is_a_warning_and_a_lost_one_an_error,
          older_versions_and_wrong_clocks_are_named, the_message_of_a_ready_node_is_a_warning,
          a_failed_and_an_overdue_backup_are_named)
