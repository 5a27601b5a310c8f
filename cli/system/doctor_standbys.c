/* doctor_standbys.c - see doctor_findings.h: the standby copies of volumes. */
#include <string.h>

#include "cli/spec/spec.h"
#include "cli/system/doctor_findings.h"
#include "cli/volume/volume.h"
#include "common/json.h"
#include "common/mem.h"

#define LONG_PAUSE_MS 2000

/* The service of the first user that is a slot: "db.1" gives "db". The caller's. */
static char *service_of(const json_t *volume)
{
    const char *user = json_string_value(json_array_get(json_get(volume, "Users"), 0));
    const char *dot = user != NULL ? strrchr(user, '.') : NULL;
    return dot != NULL ? xstrndup(user, (size_t)(dot - user)) : xstrdup("SERVICE");
}

static void judge_pause(json_t *findings, const json_t *volume)
{
    json_int_t pause_ms = json_integer_value(json_get(json_get(volume, "Standby"), "PauseMs"));
    const struct finding_head head = {
        spec_text(volume, "Node"), "standby", "warning",
        "put this node's data root on XFS or btrfs, with Linux 5.18 or later and free space for "
        "a snapshot: the manual's \"Standby copies\" has the other causes"};
    if (pause_ms > LONG_PAUSE_MS)
        doctor_add(findings, head, "the last standby of volume %s paused its task for %.1f s",
                   spec_text(volume, "Name"), (double)pause_ms / 1000);
}

static void judge_copy(json_t *findings, const json_t *volume)
{
    const json_t *standby = json_get(volume, "Standby");
    const char *name = spec_text(volume, "Name"), *keeper = spec_text(standby, "Node");
    struct finding_head head = {spec_text(volume, "Node"), "standby", "error", "swarm volume ls"};
    bool has_one = json_get(standby, "TakenAt") != NULL;
    CLEANUP(freep) char *age = volume_standby_age(standby);
    CLEANUP(freep) char *release = xasprintf("swarm volume release --to %s %s", keeper, name);
    if (has_one && !spec_says(volume, "NodeState", "ready")) {
        head.remedy = release;
        doctor_add(findings, head, "volume %s is out of reach; its standby on %s is %s old", name,
                   keeper, age);
    } else if (has_one && json_get(standby, "Problem") != NULL) {
        doctor_add(findings, head, "the standby of volume %s is %s old: %s", name, age,
                   spec_text(standby, "Problem"));
    } else if (json_get(standby, "Problem") != NULL) {
        doctor_add(findings, head, "volume %s has no usable standby: %s", name,
                   spec_text(standby, "Problem"));
    } else if (!has_one) {
        head.level = "warning";
        doctor_add(findings, head, "the first standby of volume %s, on %s, is not complete yet",
                   name, keeper);
    } else {
        doctor_add(findings, (struct finding_head){head.node, "standby", "ok", ""},
                   "the standby of volume %s on %s is %s old", name, keeper, age);
    }
    judge_pause(findings, volume);
}

static void judge_left_over(json_t *findings, const json_t *volume)
{
    const char *name = spec_text(volume, "Name"), *node = spec_text(volume, "Node");
    CLEANUP(freep) char *age = volume_standby_age(json_get(volume, "Standby"));
    CLEANUP(freep)
    char *remedy =
        xasprintf("if its data is not needed: swarm volume rm --standby --node %s %s", node, name);
    doctor_add(findings, (struct finding_head){node, "standby", "warning", remedy},
               "a standby of volume %s is %s old, and no longer renewed", name, age);
}

static void judge_database(json_t *findings, const json_t *volume)
{
    CLEANUP(freep) char *service = service_of(volume);
    CLEANUP(freep)
    char *remedy =
        xasprintf("swarm service update --label-add swarm.volume.standby=5m %s", service);
    doctor_add(findings,
               (struct finding_head){spec_text(volume, "Node"), "standby", "warning", remedy},
               "volume %s of the database %s has no standby, and is lost with this host",
               spec_text(volume, "Name"), service);
}

void doctor_judge_standbys(json_t *findings, const json_t *volumes, size_t n_nodes)
{
    size_t i;
    json_t *volume;
    json_array_foreach(json_get(volumes, "Volumes"), i, volume) {
        const json_t *standby = json_get(volume, "Standby");
        if (standby != NULL && !spec_says(volume, "State", "standby"))
            judge_copy(findings, volume);
        else if (json_is_false(json_get(standby, "IsRenewed")) &&
                 json_get(standby, "IsPromoting") == NULL)
            judge_left_over(findings, volume);
        else if (json_is_true(json_get(volume, "LacksStandby")) && n_nodes > 1)
            judge_database(findings, volume);
    }
}
