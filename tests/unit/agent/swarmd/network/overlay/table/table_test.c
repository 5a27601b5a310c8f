/* table_test.c - tests agent/swarmd/network/overlay/table/table.c: what the leader sends, whole or
 * not at all.
 */
#include "agent/swarmd/network/overlay/table/table.h"

#include "tests/unit/agent/swarmd/network/overlay/leader.h"

static struct leader leader;
static struct table *table;
static struct table_change change;

static void given(void)
{
    leader_init(&leader);
    table = table_new(id_of(1000));
    leader_service(&leader, 1, "web", 2);
    leader_service(&leader, 2, "db", 3);
    leader_task(&leader, 11, 1, HERE, 5);
    leader_task(&leader, 12, 1, THERE, 6);
}

static int take(const Endpoints *m)
{
    struct err e = {0};
    table_change_done(&change);
    int rv = table_take(table, m, &change, &e);
    ck_assert(rv == 0 || strncmp(e.msg, "endpoints of network ", 21) == 0);
    return rv;
}

static void given_taken(void)
{
    given();
    ck_assert_int_eq(take(leader_send(&leader, FULL)), 0);
}

static void then_equal(void)
{
    ck_assert_uint_eq(table_checksum(table), leader_checksum(&leader));
    ck_assert_uint_eq(table->version, leader.version);
}

static void then_changed(const struct numbers *n, size_t count, uint32_t first)
{
    ck_assert_uint_eq(n->n, count);
    if (count > 0)
        ck_assert_uint_eq(n->v[0], first);
}

static void done(void)
{
    table_change_done(&change);
    table_free(table);
}

START_TEST(a_full_set_is_the_table)
{
    given();
    ck_assert(!table_is_whole(table));
    ck_assert_int_eq(take(leader_send(&leader, FULL)), 0);
    then_equal();
    ck_assert_str_eq(table->head.name, "net");
    ck_assert_uint_eq(rows_task_at(&table->rows, 6)->host.b[3], THERE);
    ck_assert_str_eq(rows_service_at(&table->rows, 2)->row->name, "web");
    ck_assert(change.is_all && change.has_new_service && change.has_new_head);
    done();
}
END_TEST

START_TEST(a_difference_says_what_has_changed_and_no_more)
{
    given_taken();
    leader_serves(&leader, 12, false);
    ck_assert_int_eq(take(leader_send(&leader, DIFFERENCE)), 0);
    then_equal();
    then_changed(&change.tasks, 1, 6);
    then_changed(&change.services, 1, 2);
    ck_assert(!change.has_new_service && !change.has_new_head);

    leader_remove(&leader, 12);
    leader_task(&leader, 13, 2, ELSEWHERE, 7);
    ck_assert_int_eq(take(leader_send(&leader, DIFFERENCE)), 0);
    then_equal();
    then_changed(&change.tasks, 2, 6);
    then_changed(&change.services, 2, 2);
    ck_assert_ptr_null(rows_task_at(&table->rows, 6));

    leader_remove(&leader, 2); /* its task is still there */
    ck_assert_int_eq(take(leader_send(&leader, DIFFERENCE)), 0);
    then_equal();
    ck_assert_ptr_null(rows_service_at(&table->rows, 3));
    ck_assert_ptr_null(rows_task(&table->rows, id_of(13))->service->row);
    leader_remove(&leader, 13);
    ck_assert_int_eq(take(leader_send(&leader, DIFFERENCE)), 0);
    ck_assert_uint_eq(table->rows.services.len, 1);
    done();
}
END_TEST

START_TEST(a_full_set_over_an_old_table_changes_what_differs)
{
    given_taken();
    leader_task(&leader, 12, 1, ELSEWHERE, 6); /* another host */
    leader_remove(&leader, 2);
    ck_assert_int_eq(take(leader_send(&leader, FULL)), 0);
    then_equal();
    then_changed(&change.tasks, 1, 6);
    then_changed(&change.services, 2, 2);
    ck_assert(!change.has_new_head);
    done();
}
END_TEST

/* The full message in two: services first, then tasks. */
static void split(const Endpoints *whole, Endpoints *first, Endpoints *second)
{
    *first = *second = *whole;
    first->more = true;
    first->n_tasks = 0;
    second->n_services = 0;
    second->network = NULL;
    second->name = (char *)"";
}

START_TEST(nothing_of_a_set_counts_before_its_last_part)
{
    Endpoints first, second;
    given_taken();
    leader_remove(&leader, 11);
    split(leader_send(&leader, FULL), &first, &second);
    ck_assert_int_eq(take(&first), 0);
    ck_assert_uint_eq(table->version, 1);
    then_changed(&change.tasks, 0, 0);
    ck_assert_ptr_nonnull(rows_task_at(&table->rows, 5));
    ck_assert_int_eq(take(&first), 0); /* another session, and it begins again */
    ck_assert_int_eq(take(&second), 0);
    then_equal();
    ck_assert_ptr_null(rows_task_at(&table->rows, 5));
    done();
}
END_TEST

START_TEST(what_changes_while_a_set_is_sent_comes_with_a_later_part)
{
    Endpoints first, second;
    given_taken();
    split(leader_send(&leader, FULL), &first, &second);
    ck_assert_int_eq(take(&first), 0);
    uint64_t version = leader.version;
    leader_remove(&leader, 2); /* was in the first part */
    leader.network.mtu = 1400;
    leader_serves(&leader, 11, false);
    second = *leader_send(&leader, DIFFERENCE);
    TaskRow *tasks[] = {&leader.rows[11].t, &leader.rows[12].t};
    second.full = true;
    second.version = version;
    second.network = &leader.network;
    second.port = 4789;
    second.tasks = tasks;
    second.n_tasks = 2;
    ck_assert_int_eq(take(&second), 0);
    ck_assert_uint_eq(table_checksum(table), leader_checksum(&leader));
    ck_assert_ptr_null(rows_service_at(&table->rows, 3));
    ck_assert_uint_eq(table->head.network->mtu, 1400);
    done();
}
END_TEST

START_TEST(a_difference_in_parts_counts_at_once_but_its_version_with_the_last)
{
    Endpoints first, second;
    given_taken();
    leader_remove(&leader, 2);
    leader_task(&leader, 12, 1, ELSEWHERE, 6);
    first = second = *leader_send(&leader, DIFFERENCE);
    first.more = true;
    first.removed.len = 0;
    second.n_tasks = 0;
    ck_assert_int_eq(take(&first), 0);
    then_changed(&change.tasks, 1, 6);
    ck_assert_uint_eq(table->version, 1);
    ck_assert_int_eq(take(&first), 0); /* another session, and it begins again */
    ck_assert_int_eq(take(&second), 0);
    then_changed(&change.services, 1, 3);
    then_equal();
    done();
}
END_TEST

START_TEST(what_does_not_fit_changes_nothing)
{
    Endpoints m, first, second;
    given_taken();
    uint64_t before = table_checksum(table);
    leader_remove(&leader, 12);
    (void)leader_send(&leader, DIFFERENCE); /* lost */
    leader_remove(&leader, 11);
    ck_assert_int_eq(take(leader_send(&leader, DIFFERENCE)), ERR_CORRUPT);
    m = *leader_send(&leader, FULL);
    m.checksum++;
    ck_assert_int_eq(take(&m), ERR_CORRUPT);
    split(leader_send(&leader, FULL), &first, &second);
    ck_assert_int_eq(take(&second),
                     ERR_PRECONDITION); /* its beginning was for an earlier session */
    ck_assert_uint_eq(table_checksum(table), before);
    ck_assert_uint_eq(table->rows.tasks.len, 2);
    then_changed(&change.tasks, 0, 0);
    ck_assert_int_eq(take(leader_send(&leader, FULL)), 0); /* and all is well */
    then_equal();
    done();
}
END_TEST

START_TEST(a_difference_to_nothing_is_refused)
{
    given();
    ck_assert_int_eq(take(leader_send(&leader, DIFFERENCE)), ERR_PRECONDITION);
    done();
}
END_TEST

static void then_refused(Endpoints *m)
{
    ck_assert_int_eq(take(m), ERR_CORRUPT);
    ck_assert_uint_eq(table->version, 1);
}

START_TEST(junk_is_refused)
{
    given_taken();
    TaskRow *t = leader_task(&leader, 14, 1, THERE, 256); /* beyond the subnet */
    then_refused(leader_send(&leader, DIFFERENCE));
    t->address = 0;
    then_refused(leader_send(&leader, FULL));
    t->address = 9;
    t->host.len = 3;
    then_refused(leader_send(&leader, FULL));
    t->host.len = 4;
    t->node_id.len = 0;
    then_refused(leader_send(&leader, FULL));
    leader_remove(&leader, 14);
    leader_service(&leader, 3, "", 9);
    then_refused(leader_send(&leader, FULL));
    leader_remove(&leader, 3);
    leader.subnet.prefix = 33;
    then_refused(leader_send(&leader, FULL));
    leader.subnet.prefix = 24;
    leader.network.vni = 0;
    then_refused(leader_send(&leader, FULL));
    leader.network.vni = 4097;
    Endpoints *m = leader_send(&leader, DIFFERENCE);
    m->removed.len = 15;
    then_refused(m);
    done();
}
END_TEST

START_TEST(an_address_may_pass_from_one_task_to_the_next_in_one_message)
{
    given_taken();
    leader_remove(&leader, 12);
    leader_task(&leader, 10, 2, ELSEWHERE, 6);
    ck_assert_int_eq(take(leader_send(&leader, DIFFERENCE)), 0);
    then_equal();
    ck_assert(id_equal(rows_task_at(&table->rows, 6)->id, id_of(10)));
    leader_remove(&leader, 10);
    leader_task(&leader, 15, 2, ELSEWHERE, 6);
    ck_assert_int_eq(take(leader_send(&leader, FULL)), 0);
    ck_assert(id_equal(rows_task_at(&table->rows, 6)->id, id_of(15)));
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/table/table", a_full_set_is_the_table,
          a_difference_says_what_has_changed_and_no_more,
          a_full_set_over_an_old_table_changes_what_differs,
          nothing_of_a_set_counts_before_its_last_part,
          what_changes_while_a_set_is_sent_comes_with_a_later_part,
          a_difference_in_parts_counts_at_once_but_its_version_with_the_last,
          what_does_not_fit_changes_nothing, a_difference_to_nothing_is_refused, junk_is_refused,
          an_address_may_pass_from_one_task_to_the_next_in_one_message)
