/* names_test.c - tests agent/network/overlay/names.c: what a name means. */
#include "agent/network/overlay/names.h"

#include <stdio.h>

#include "common/buf.h"
#include "tests/unit/agent/network/overlay/leader.h"

static struct leader leader;
static struct table *table;

/* Its task has the number of its address. */
static ServiceRow *container(const char *name, uint8_t address)
{
    ServiceRow *row = leader_service(&leader, 100u + address, name, 0);
    row->is_container = true;
    leader_task(&leader, address, 100u + address, THERE, address);
    return row;
}

static void given_containers(void)
{
    static char *aliases[] = {(char *)"www", (char *)"0123456789ab", (char *)"idle"};
    ServiceRow *box = container("My_Box.1", 20);
    box->aliases = aliases;
    box->n_aliases = 3;
    container("twin", 21);
    container("twin", 22);
    container("db", 23);
    container("web.net", 24);
    container("tasks.web", 25);
}

static void given(void)
{
    static char *web_aliases[] = {(char *)"www", (char *)"front.end"};
    static char *old_aliases[] = {(char *)"www"};
    struct table_change change;
    struct err e = {0};
    leader_init(&leader);
    ServiceRow *web = leader_service(&leader, 1, "Web", 2);
    web->aliases = web_aliases;
    web->n_aliases = 2;
    ServiceRow *old = leader_service(&leader, 2, "old", 3);
    old->aliases = old_aliases;
    old->n_aliases = 1;
    leader_service(&leader, 3, "db", 0); /* DNSRR */
    leader_service(&leader, 4, "idle", 0);
    leader_task(&leader, 11, 1, HERE, 5);
    leader_task(&leader, 12, 1, THERE, 6)->serving = false;
    leader_task(&leader, 13, 3, THERE, 7);
    leader_task(&leader, 14, 3, THERE, 8);
    leader_task(&leader, 15, 3, THERE, 9)->slot = 0;
    given_containers();
    table = table_new(id_of(1000));
    ck_assert_msg(table_take(table, leader_send(&leader, FULL), &change, &e) == 0, "%s", e.msg);
    table_change_done(&change);
}

/* "services tasks": as numbers; "-" if it is no name of ours. */
static void then(const char *name, const char *expected)
{
    struct names_found f;
    struct buf b = {0};
    if (!names_find(table, name, &f))
        buf_adds(&b, "-");
    numbers_sort(&f.services);
    numbers_sort(&f.tasks);
    for (size_t i = 0; i < f.services.n; i++)
        buf_addf(&b, "s%u ", f.services.v[i]);
    for (size_t i = 0; i < f.tasks.n; i++)
        buf_addf(&b, "t%u ", f.tasks.v[i]);
    ck_assert_msg(strcmp(buf_str(&b), expected) == 0, "%s is %s", name, buf_str(&b));
    names_found_done(&f);
    buf_done(&b);
}

START_TEST(services_are_found_by_name_and_alias)
{
    given();
    then("web", "s2 ");
    then("web.net", "s2 ");
    then("front.end", "s2 ");
    then("www", "s2 s3 "); /* shared */
    then("db", "t7 t8 t9 ");
    then("idle", "");
    then("nobody", "-");
    then("web.other", "-");
    then("net", "-");
    then(".net", "-");
    then("", "-");
    table_free(table);
}
END_TEST

START_TEST(tasks_are_found_if_they_serve_and_each_by_its_container)
{
    char name[NAME_BYTES], other[NAME_BYTES];
    given();
    then("tasks.web", "t5 ");
    then("tasks.www.net", "t5 ");
    then("tasks.nobody", "-");
    snprintf(name, sizeof(name), "web.1.%s", id_text(id_of(12)).s);
    then(name, "t6 "); /* whether it serves or not */
    snprintf(name, sizeof(name), "web.1.%s.net", id_text(id_of(12)).s);
    then(name, "t6 ");
    snprintf(other, sizeof(other), "db.1.%s", id_text(id_of(12)).s);
    then(other, "-");
    snprintf(other, sizeof(other), "db.%s.%s", id_text(id_of(THERE)).s, id_text(id_of(15)).s);
    then(other, "t9 ");
    table_free(table);
}
END_TEST

START_TEST(addresses_have_names)
{
    char name[NAME_BYTES], expected[NAME_BYTES];
    given();
    names_of(table, 5, name);
    snprintf(expected, sizeof(expected), "Web.1.%s.net", id_text(id_of(11)).s);
    ck_assert_str_eq(name, expected);
    names_of(table, 2, name);
    ck_assert_str_eq(name, "Web.net");
    names_of(table, 77, name);
    ck_assert_str_eq(name, "");
    table_free(table);
}
END_TEST

START_TEST(containers_answer_to_names_that_mean_no_service)
{
    char name[NAME_BYTES];
    struct names_found f;
    given();
    then("my_box.1", "t20 ");
    then("my_box.1.net", "t20 ");
    then("0123456789ab", "t20 ");
    then("twin", "t21 t22 ");
    then("tasks.twin", "-");
    then("www", "s2 s3 ");
    then("db", "t7 t8 t9 ");
    then("tasks.db", "t7 t8 t9 ");
    then("idle", ""); /* a service's, though nobody serves */
    then("web.net", "s2 ");
    then("tasks.web", "t5 ");
    ck_assert(names_find(table, "twin", &f) && f.of_containers);
    names_found_done(&f);
    ck_assert(names_find(table, "db", &f) && !f.of_containers);
    names_found_done(&f);
    names_of(table, 20, name);
    ck_assert_str_eq(name, "My_Box.1.net");
    table_free(table);
}
END_TEST

UNIT_MAIN("agent/network/overlay/names", services_are_found_by_name_and_alias,
          tasks_are_found_if_they_serve_and_each_by_its_container, addresses_have_names,
          containers_answer_to_names_that_mean_no_service)
