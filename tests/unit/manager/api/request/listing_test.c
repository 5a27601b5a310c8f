/* listing_test.c - tests manager/api/request/listing.c, over a socket pair and a list of numbers.
 */
#include "manager/api/request/listing.h"

#include "common/http/http_client.h"
#include "manager/api/request/request.h"
#include "tests/unit/common/net/net_fixture.h"

#define LONG_LIST 20000

struct answer {
    struct buf body;
    char length[32]; /* Content-Length, "" if it has none */
    bool done;
};

static struct api api;
static struct http_server *server;
static struct http_client *client;
static struct answer answer;
static size_t list_length, n_rendered, n_freed, rendered_this_turn, most_in_a_turn;
static unsigned cost;
static bool server_closed;
static struct defer other; /* somebody else on the loop, who wants every turn */
static size_t other_turns;

/* The list: the numbers 0, 1, 2, ... without those that end with 7, which are gone. */
static void add_number(struct request *q, const void *wanted, struct id id, struct json_writer *w)
{
    size_t i;
    (void)q, (void)wanted;
    memcpy(&i, id.b, sizeof(i));
    n_rendered++;
    rendered_this_turn++;
    if (i % 10 == 7)
        return;
    CLEANUP(freep) char *text = xasprintf("{\"Number\": \"%0100zu\"}", i);
    jw_raw(w, text);
}

static void free_wanted(void *wanted)
{
    free(wanted);
    n_freed++;
}

static struct listing_kind numbers = {.add = add_number, .free_wanted = free_wanted};

static void on_request(struct http_request *http, void *arg)
{
    (void)arg;
    struct request *q = xcalloc(1, sizeof(*q));
    q->api = &api;
    q->http = http;
    list_add_tail(&api.requests, &q->link);
    timer_init(&q->retry, loop, NULL);
    numbers.cost = cost;
    struct listing *l = listing_new(q, &numbers, xmalloc(1));
    for (size_t i = 0; i < list_length; i++) {
        struct id id = {0};
        memcpy(id.b, &i, sizeof(i));
        listing_add(l, id);
    }
    listing_send(l);
}

static void on_head(struct http_client *c, void *arg, const struct http_response *resp)
{
    (void)c, (void)arg;
    const char *length = http_header_get(&resp->headers, "Content-Length");
    snprintf(answer.length, sizeof(answer.length), "%s", length != NULL ? length : "");
}

static void on_data(struct http_client *c, void *arg, const uint8_t *p, size_t n)
{
    (void)c, (void)arg;
    buf_add(&answer.body, p, n);
}

static void on_end(struct http_client *c, void *arg, int rv, const struct err *e)
{
    (void)c, (void)arg, (void)e;
    answer.done = rv == 0;
}

static void on_other(struct defer *d)
{
    other_turns++;
    if (rendered_this_turn > most_in_a_turn)
        most_in_a_turn = rendered_this_turn;
    rendered_this_turn = 0;
    defer_call(d);
}

static const struct http_server_ops server_ops = {.on_request = on_request};
static const struct http_client_ops client_ops = {
    .on_head = on_head, .on_data = on_data, .on_end = on_end};

static void given(size_t length, unsigned cost_of_one)
{
    int fd[2];
    net_start();
    list_length = length;
    cost = cost_of_one;
    list_init(&api.requests);
    listings_init(&api.listings, loop);
    api.loop = loop;
    api.store = store_new();
    defer_init(&other, loop, on_other);
    server = http_server_new(loop, NULL, &server_ops, NULL);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fd), 0);
    http_server_add(server, stream_from_fd(loop, fd[0], NULL, NULL, NULL));
    client = http_client_new(stream_from_fd(loop, fd[1], NULL, NULL, NULL));
    const struct http_client_request q = {.method = "GET", .target = "/"};
    http_client_request(client, &q, &client_ops, NULL);
}

static void on_server_closed(void *arg)
{
    (void)arg;
    server_closed = true;
}

static void end(void)
{
    if (client != NULL)
        http_client_close(client);
    http_server_close(server, on_server_closed, NULL);
    run_until(server_closed);
    defer_cancel(&other);
    run_for(1);
    ck_assert(list_empty(&api.requests));
    ck_assert_uint_eq(n_freed, 1);
    listings_done(&api.listings);
    store_free(api.store);
    buf_done(&answer.body);
    net_stop();
}

static size_t count(const char *word)
{
    size_t n = 0, len = strlen(word);
    const char *at = buf_str(&answer.body), *end_of_body = at + answer.body.len;
    while ((at = memmem(at, (size_t)(end_of_body - at), word, len)) != NULL) {
        at += len;
        n++;
    }
    return n;
}

START_TEST(a_short_list_is_one_answer_with_its_length)
{
    given(20, 1);
    run_until(answer.done);
    ck_assert_str_ne(answer.length, "");
    ck_assert_uint_eq(count("Number"), 18); /* what is gone is left out */
    end();
}
END_TEST

START_TEST(an_empty_list_is_an_empty_list)
{
    given(0, 1);
    run_until(answer.done);
    ck_assert_str_eq(buf_str(&answer.body), "[]\n");
    end();
}
END_TEST

START_TEST(a_long_list_takes_many_turns_and_is_whole)
{
    given(LONG_LIST, 1);
    defer_call(&other);
    run_until(answer.done);
    ck_assert_str_eq(answer.length, "");
    ck_assert_uint_eq(count("Number"), LONG_LIST / 10 * 9);
    ck_assert_uint_eq(count("},{"), LONG_LIST / 10 * 9 - 1); /* a comma between any two */
    ck_assert_uint_le(most_in_a_turn, LISTING_TURN_COST);
    ck_assert_uint_ge(other_turns, LONG_LIST / LISTING_TURN_COST);
    end();
}
END_TEST

START_TEST(what_costs_more_comes_in_smaller_slices)
{
    given(1000, 16);
    defer_call(&other);
    run_until(answer.done);
    ck_assert_uint_eq(count("Number"), 900);
    ck_assert_uint_le(most_in_a_turn, LISTING_TURN_COST / 16);
    end();
}
END_TEST

START_TEST(a_client_that_does_not_read_holds_its_list_back)
{
    given(LONG_LIST * 5, 1);
    http_client_pause(client);
    run_for(300);
    size_t before = n_rendered;
    ck_assert_uint_lt(before, LONG_LIST * 5 / 2);
    run_for(20);
    ck_assert_uint_eq(n_rendered, before);
    http_client_resume(client);
    run_until(answer.done);
    ck_assert_uint_eq(count("Number"), LONG_LIST * 5 / 10 * 9);
    end();
}
END_TEST

START_TEST(a_client_that_goes_ends_its_list)
{
    given(LONG_LIST * 5, 1);
    run_until(n_rendered > 0);
    http_client_close(STEAL(client));
    run_until(list_empty(&api.requests));
    ck_assert_uint_lt(n_rendered, LONG_LIST * 5);
    end();
}
END_TEST

START_TEST(a_client_that_never_reads_is_not_waited_for_for_ever)
{
    given(LONG_LIST * 5, 1);
    api.listings.stall_ms = 20;
    http_client_pause(client);
    run_until(n_rendered > 0);
    run_until(list_empty(&api.requests));
    ck_assert_uint_lt(n_rendered, LONG_LIST * 5);
    end();
}
END_TEST

UNIT_MAIN("manager/api/listing", a_short_list_is_one_answer_with_its_length,
          an_empty_list_is_an_empty_list, a_long_list_takes_many_turns_and_is_whole,
          what_costs_more_comes_in_smaller_slices, a_client_that_does_not_read_holds_its_list_back,
          a_client_that_goes_ends_its_list, a_client_that_never_reads_is_not_waited_for_for_ever)
