/* update_seeds_test.c - what every update keeps to, over seeds of failures and leader changes. */
#include "proto/message.h"
#include "tests/lib/unit.h"
#include "tests/unit/manager/orchestrator/updating.h"

static uint64_t dice;

static uint32_t roll(uint32_t sides)
{
    dice = dice * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(dice >> 33) % sides;
}

/* Each at a pace of its own. A task of "fails" never comes up in some slots, one of "hangs" does
 * not even say so. */
static void agents_stumble(uint64_t bad_from_slot)
{
    struct id ids[256];
    size_t n = 0;
    for (const struct task *t = store_next_task(g->store, NULL); t != NULL && n < ARRAY_SIZE(ids);
         t = store_next_task(g->store, t))
        if (agent_goes_to(g, t) > task_state(t) && roll(3) == 0)
            ids[n++] = t->id;
    for (size_t i = 0; i < n; i++) {
        const struct task *t = store_task(g->store, ids[i]);
        TaskState next = t != NULL ? agent_goes_to(g, t) : TASK_STATE__NEW;
        bool is_bad = next == TASK_STATE__RUNNING && t->slot >= bad_from_slot;
        if (t == NULL || next <= task_state(t) || (is_bad && strcmp(image_of(t), "hangs") == 0))
            continue;
        given_report(g, t->id,
                     is_bad && strcmp(image_of(t), "fails") == 0 ? TASK_STATE__FAILED : next);
    }
    given_wait(g, 200);
}

static ServiceSpec *some_update(uint64_t replicas, uint64_t parallelism, bool start_first)
{
    static const char *const images[] = {"new", "newer", "fails", "hangs"};
    ServiceSpec *spec = spec_of(images[roll(4)], replicas, (UpdateConfig__FailureAction)roll(3));
    spec->update->parallelism = parallelism;
    spec->update->order = (UpdateConfig__Order)start_first;
    spec->update->max_failure_ratio = roll(2) * 0.3;
    spec->strategy->deadline_ns = 20 * SECOND_NS;
    spec->rollback = message_copy(&spec->update->base);
    spec->rollback->failure_action = UPDATE_CONFIG__FAILURE_ACTION__PAUSE;
    return roll(3) == 0 ? with_step(spec, 1 + roll(100), 10, 1 + roll(3)) : spec;
}

static void one_seed(uint64_t seed)
{
    dice = seed;
    uint64_t replicas = 2 + roll(7), parallelism = 1 + roll(2), bad_from_slot = 1 + roll(4);
    bool start_first = roll(2);
    unsigned changes_at = roll(2) == 0 ? roll(40) : ~0u;
    given_running(replicas);
    ServiceSpec *first = some_update(replicas, parallelism, start_first);
    field_set(&first->task->container->image, "old"); /* for the config of its rollback */
    given_update_service(g, first);
    given_update_service(g, some_update(replicas, parallelism, start_first));
    for (unsigned turn = 0; rollout_is_under_way(web()); turn++) {
        ck_assert_msg(turn < 2000, "seed %d: the update does not end", (int)seed);
        if (turn == changes_at)
            given_update_service(g, some_update(replicas, parallelism, start_first));
        if (roll(20) == 0)
            another_leads();
        agents_stumble(bad_from_slot);
        ck_assert_msg(serving(NULL) + (start_first ? 0 : parallelism) >= replicas,
                      "seed %d, turn %u: %u of %d serve\n%s", (int)seed, turn, serving(NULL),
                      (int)replicas, tasks_text(g));
    }
    if (!rollout_is_paused(web()))
        ck_assert_msg(serving(web()->spec->task->container->image) == replicas,
                      "seed %d: %s, but\n%s", (int)seed, web()->update_status->message,
                      tasks_text(g));
    done();
}

START_TEST(every_update_ends_and_never_takes_more_away_than_its_parallelism)
{
    for (uint64_t seed = 1; seed <= (getenv("SWARM_TEST_LONG") != NULL ? 5000 : 400); seed++)
        one_seed(seed);
}
END_TEST

UNIT_MAIN("manager/orchestrator/update_seeds",
          every_update_ends_and_never_takes_more_away_than_its_parallelism)
