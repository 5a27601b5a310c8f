/* address_book_test.c - tests manager/membership/address_book.c. */
#include "manager/membership/address_book.h"

#include "tests/lib/unit.h"

#define STORED "10.0.0.1:2377"

static struct address_book book;

START_TEST(a_peer_that_has_not_moved_is_dialled_where_the_store_says)
{
    book = (struct address_book){0};
    ck_assert_str_eq(address_book_next(&book, 7, STORED), STORED);
    ck_assert(!address_book_announce(&book, 7, STORED, STORED));
    ck_assert(!address_book_suggest(&book, 7, STORED, STORED));
    ck_assert_str_eq(address_book_next(&book, 7, STORED), STORED);
    ck_assert_str_eq(address_book_next(&book, 7, STORED), STORED);
}
END_TEST

START_TEST(the_latest_news_is_tried_first_and_the_others_in_turn)
{
    book = (struct address_book){0};
    ck_assert(address_book_announce(&book, 7, "10.0.0.2:2377", STORED));
    ck_assert(!address_book_announce(&book, 7, "10.0.0.2:2377", STORED));
    ck_assert_str_eq(address_book_next(&book, 7, STORED), "10.0.0.2:2377");
    ck_assert(address_book_suggest(&book, 7, "10.0.0.3:2377", STORED));
    ck_assert_str_eq(address_book_next(&book, 7, STORED), "10.0.0.3:2377");
    ck_assert_str_eq(address_book_next(&book, 7, STORED), "10.0.0.2:2377");
    ck_assert_str_eq(address_book_next(&book, 7, STORED), STORED);
    ck_assert_str_eq(address_book_best(&book, 7, STORED), "10.0.0.2:2377");
    ck_assert_str_eq(address_book_best(&book, 8, STORED), STORED);
}
END_TEST

START_TEST(an_older_version_or_a_malformed_address_leaves_the_stored_one)
{
    book = (struct address_book){0};
    ck_assert(address_book_announce(&book, 7, "10.0.0.2:2377", STORED));
    ck_assert(!address_book_announce(&book, 7, "", STORED));
    ck_assert(!address_book_announce(&book, 7, "[::1", STORED));
    ck_assert(!address_book_suggest(&book, 7, "host:0", STORED));
    ck_assert_str_eq(address_book_best(&book, 7, STORED), STORED);
    ck_assert_str_eq(address_book_next(&book, 7, ""), "");
}
END_TEST

START_TEST(a_full_book_forgets_the_oldest_peer)
{
    book = (struct address_book){0};
    for (uint64_t id = 1; id <= ADDRESS_BOOK_PEERS + 1; id++)
        ck_assert(address_book_announce(&book, id, "10.0.0.2:2377", STORED));
    ck_assert_str_eq(address_book_best(&book, 1, STORED), STORED);
    ck_assert_str_eq(address_book_best(&book, 2, STORED), "10.0.0.2:2377");
}
END_TEST

UNIT_MAIN("manager/membership/address_book",
          a_peer_that_has_not_moved_is_dialled_where_the_store_says,
          the_latest_news_is_tried_first_and_the_others_in_turn,
          an_older_version_or_a_malformed_address_leaves_the_stored_one,
          a_full_book_forgets_the_oldest_peer)
