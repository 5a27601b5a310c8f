/* steps.c - the table of steps, and the phases in which each is allowed. See steps.h. */
#include "cli/migrate/host/steps.h"

#include "cli/base/client.h"
#include "cli/migrate/host/journal.h"
#include "cli/migrate/host/step.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define ANY_PHASE "prepared stopping moved returning"

static int step_note(struct step *s, struct err *e)
{
    json_t *move = json_get(s->request, "Move");
    if (move != NULL)
        json_object_set(s->journal, "Move", move);
    else
        json_object_del(s->journal, "Move");
    return journal_save(s->journal, e);
}

static const struct {
    const char *name;
    int (*run)(struct step *s, struct err *e);
    const char *phases;
    const char *done_in; /* the phases in which it has nothing left to do */
    const char *activity;
} steps[] = {
    /* clang-format off */
    {"survey", step_survey, ANY_PHASE,           "",
     "is being checked"},
    {"note",   step_note,   ANY_PHASE,           "",
     "writes its journal"},
    {"copy",   step_copy,   "prepared moved",    "stopping returning",
     "copies images and volumes"},
    {"arm",    step_arm,    "prepared",          "stopping moved",
     "reads Docker's inventory"},
    {"stop",   step_stop,   "prepared stopping moved", "",
     "stops Docker, copies the last changes and restarts swarmd"},
    {"join",   step_join,   "moved",             "",
     "joins the swarm"},
    {"start",  step_start,  "moved",             "",
     "starts its containers"},
    {"verify", step_verify, "moved",             "",
     "checks containers and ports"},
    {"halt",   step_halt,   "stopping moved",    "prepared returning",
     "stops its containers and copies the last changes"},
    {"resume", step_resume, "returning",         "prepared",
     "starts Docker"},
    {"unlock", step_unlock, "prepared returning", "",
     "unlocks Docker"},
    {"tidy",   step_tidy,   "returning",         "prepared",
     "starts Docker's containers and removes our copies"},
    {"finish", step_finish, "prepared moved",    "",
     "deletes data"},
    /* clang-format on */
};

static int run_connected(int (*run)(struct step *s, struct err *e), struct step s, struct err *e)
{
    s.dockerd = json_get(s.journal, "Docker");
    s.swarmd = json_get(s.journal, "Swarmd");
    int rv = client_new(&s.docker, spec_text(s.dockerd, "Socket"), e);
    if (rv == 0)
        rv = client_new(&s.ours, spec_text(s.swarmd, "Socket"), e);
    if (rv == 0)
        rv = run(&s, e);
    client_free(s.docker);
    client_free(s.ours);
    return rv;
}

int steps_run(const json_t *request, json_t *result, struct err *e)
{
    CLEANUP(json_decrefp) json_t *journal = NULL;
    CLEANUP(closep) int lock = journal_lock(e);
    int rv = lock < 0 ? lock : journal_load(&journal, e);
    if (rv < 0)
        return rv;
    const char *name = spec_text(request, "Step"), *phase = spec_text(journal, "Phase");
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        if (strcmp(steps[i].name, name) != 0)
            continue;
        if (strstr(steps[i].phases, phase) != NULL)
            return run_connected(
                steps[i].run,
                (struct step){.journal = journal, .result = result, .request = request}, e);
        if (steps[i].run == step_halt && json_get(journal, "Halted") != NULL)
            json_object_set(result, "Mounts", json_get(journal, "Halted"));
        return strstr(steps[i].done_in, phase) != NULL
                   ? 0
                   : err_set(e, ERR_PRECONDITION,
                             "it is in the phase \"%s\", where it cannot %s: run `swarm migrate "
                             "rollback` on a manager",
                             phase, name);
    }
    return err_set(e, ERR_UNIMPLEMENTED, "it has no step \"%s\": install one release on all hosts",
                   name);
}

int steps_survey(json_t *journal, const json_t *request, json_t *result, struct err *e)
{
    return run_connected(
        step_survey, (struct step){.journal = journal, .result = result, .request = request}, e);
}

const char *steps_activity(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
        if (strcmp(steps[i].name, name) == 0)
            return steps[i].activity;
    return name;
}
