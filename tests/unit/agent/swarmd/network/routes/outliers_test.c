/* outliers_test.c - tests agent/swarmd/network/routes/outliers.c. */
#include "agent/swarmd/network/routes/outliers.h"

#include "tests/unit/agent/swarmd/network/routes/given.h"

/* Two replicas, and what HAProxy has counted for each. */
struct pair {
    struct outliers outliers;
    struct routing routing;
    unsigned good[2], bad[2], unanswered[2];
    uint64_t now_ms;
};

static void pair_done(struct pair *p)
{
    outliers_done(&p->outliers);
    routing_done(&p->routing);
}

/* Adds so many good and bad answers of each replica, two seconds later. */
static void then_weights(struct pair *p, const unsigned added[4], unsigned first, unsigned second)
{
    const struct served_route *s = map_gets(&p->routing.routes, "shop.test");
    CLEANUP(buf_done) struct buf answer = {0};
    for (size_t i = 0; i < 2; i++) {
        p->good[i] += added[2 * i];
        p->bad[i] += added[(2 * i) + 1];
        buf_addf(&answer, "r0,%s,0,0,0,0,0,%u,", s->tasks[i].name,
                 p->good[i] + p->bad[i] + p->unanswered[i]);
        for (int column = 8; column < 40; column++)
            buf_adds(&answer, "0,");
        buf_addf(&answer, "%u,0,0,%u,0\n", p->good[i], p->bad[i]);
    }
    (void)outliers_take(&p->outliers, (char *)buf_str(&answer), &p->routing, p->now_ms += 2000);
    outliers_apply(&p->outliers, &p->routing);
    ck_assert_uint_eq(s->tasks[0].weight, first);
    ck_assert_uint_eq(s->tasks[1].weight, second);
}

START_TEST(a_replica_is_avoided_only_while_it_fails_and_its_peer_succeeds)
{
    CLEANUP(freep) struct leader *leader = given_web("shop.test");
    CLEANUP(pair_done) struct pair p = {.routing = routing_of(leader)};
    then_weights(&p, (unsigned[]){0, 900, 900, 0}, 1, 1); /* of an unknown time */
    then_weights(&p, (unsigned[]){0, 4, 4, 0}, 1, 1);
    then_weights(&p, (unsigned[]){0, 4, 4, 0}, 1, 256);
    then_weights(&p, (unsigned[]){0, 0, 0, 0}, 1, 256);
    then_weights(&p, (unsigned[]){0, 0, 0, 50}, 1, 1); /* the database is down */
    then_weights(&p, (unsigned[]){0, 5, 90, 0}, 1, 256);
    then_weights(&p, (unsigned[]){20, 0, 90, 0}, 1, 1);
    then_weights(&p, (unsigned[]){70, 30, 100, 0}, 1, 1);
    then_weights(&p, (unsigned[]){0, 50, 70, 30}, 1, 1); /* the peer does not succeed either */
}
END_TEST

START_TEST(a_replica_is_avoided_only_while_it_answers_nothing_and_its_peer_succeeds)
{
    CLEANUP(freep) struct leader *leader = given_web("shop.test");
    CLEANUP(pair_done) struct pair p = {.routing = routing_of(leader)};
    then_weights(&p, (unsigned[]){9, 0, 9, 0}, 1, 1);
    then_weights(&p, (unsigned[]){9, 0, 9, 0}, 1, 1);
    p.unanswered[0] = 1; /* a long request, or a quiet site */
    for (int i = 0; i < 9; i++)
        then_weights(&p, (unsigned[]){0, 0, 1, 0}, 1, 1);
    p.unanswered[0] = 9; /* a burst, which may be answered soon */
    then_weights(&p, (unsigned[]){0, 0, 9, 0}, 1, 1);
    then_weights(&p, (unsigned[]){0, 0, 9, 0}, 1, 1);
    then_weights(&p, (unsigned[]){0, 0, 9, 0}, 1, 256);
    then_weights(&p, (unsigned[]){0, 0, 0, 0}, 1, 256);
    p.good[0] = p.good[1] = p.unanswered[0] = 0; /* HAProxy is reloaded */
    then_weights(&p, (unsigned[]){0, 0, 9, 0}, 1, 256);
    then_weights(&p, (unsigned[]){1, 0, 9, 0}, 1, 1);
    p.unanswered[0] = 5; /* long polls or uploads, or a locked database */
    p.unanswered[1] = 4;
    for (int i = 0; i < 9; i++)
        then_weights(&p, (unsigned[]){0, 0, i == 4, 0}, 1, 1);
    for (int i = 0; i < 9; i++) { /* long polls beside other requests */
        p.unanswered[0] += 9;
        then_weights(&p, (unsigned[]){1, 0, 9, 0}, 1, 1);
    }
}
END_TEST

START_TEST(an_update_sees_all_errors_of_its_new_version)
{
    CLEANUP(freep) struct leader *leader = given_web("shop.test");
    leader_task(leader, 12, 1, THERE, 6)->spec_version = 8;
    CLEANUP(pair_done) struct pair p = {.routing = routing_of(leader)};
    then_weights(&p, (unsigned[]){0, 0, 0, 0}, 1, 1);
    then_weights(&p, (unsigned[]){50, 0, 0, 50}, 1, 1);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/routes/outliers",
          a_replica_is_avoided_only_while_it_fails_and_its_peer_succeeds,
          a_replica_is_avoided_only_while_it_answers_nothing_and_its_peer_succeeds,
          an_update_sees_all_errors_of_its_new_version)
