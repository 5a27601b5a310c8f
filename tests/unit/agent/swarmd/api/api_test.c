/* The API over real sockets, with a fake node, and a fake manager that is an HTTP server of its
 * own. */
#include "agent/swarmd/api/api.h"

#include "agent/swarmd/api/system/info.h"
#include "common/http/http_server.h"
#include "common/json.h"
#include "tests/unit/common/net/net_fixture.h"

static struct node_info node;
static const char *manager_path;
static struct api *api;
static struct heard client;

static void fake_info(void *arg, struct node_info *ret)
{
    (void)arg;
    *ret = node;
}

static const char *fake_socket(void *arg)
{
    (void)arg;
    return manager_path;
}

static size_t fake_managers(void *arg, struct session_manager *out, size_t max)
{
    (void)arg, (void)out, (void)max;
    return 0;
}

static struct {
    size_t joins, leaves;
    bool forced;
    char addr[64];
} asked;

static void fake_init(void *arg, const struct node_init_request *q, node_cb cb, void *cb_arg)
{
    (void)arg, (void)q;
    node.node_id = "n1";
    cb(cb_arg, 0, NULL);
}

static void fake_join(void *arg, const struct node_join_request *q, node_cb cb, void *cb_arg)
{
    struct err e;
    (void)arg;
    asked.joins++;
    (void)snprintf(asked.addr, sizeof(asked.addr), "%s", q->remote_addrs[0]);
    cb(cb_arg, err_set(&e, ERR_SWARM_STATE, "This node is already part of a swarm."), &e);
}

static void fake_leave(void *arg, bool force, node_cb cb, void *cb_arg)
{
    (void)arg;
    asked.leaves++;
    asked.forced = force;
    cb(cb_arg, 0, NULL);
}

static void no_containers(void *arg, void (*each)(void *arg, const struct container_view *v),
                          void *each_arg)
{
    (void)arg, (void)each, (void)each_arg;
}

static int no_container(void *arg, const char *ref, struct container_view *ret, struct err *e)
{
    (void)arg, (void)ret;
    return err_set(e, ERR_NOT_FOUND, "No such container: %s", ref);
}

static unsigned fake_mtu(void *arg, struct id network)
{
    (void)arg, (void)network;
    return 1450;
}

static const struct api_ops ops = {.node_info = fake_info,
                                   .manager_socket = fake_socket,
                                   .managers = fake_managers,
                                   .init = fake_init,
                                   .join = fake_join,
                                   .leave = fake_leave,
                                   .each_container = no_containers,
                                   .find_container = no_container,
                                   .network_mtu = fake_mtu};

/* ---- the fake manager ---- */

static struct http_server *manager;
static struct listener *manager_listener;
static struct heard hijacked;
static char manager_file[64];

static enum { EVENTS_MANY, EVENTS_NEVER_END, EVENTS_FAIL } manager_events;

static void on_manager_abort(struct http_request *r, void *arg)
{
    (void)arg;
    http_drop(r);
}

static void send_events(struct http_request *r)
{
    static const struct http_watch watch = {.on_abort = on_manager_abort};
    CLEANUP(buf_done) struct buf lines = {0};
    for (int i = 0; i <= 4000; i++) /* more than the buffers on the way hold */
        buf_addf(&lines, "{\"n\":%d%1000s}\n", i, "");
    if (manager_events == EVENTS_NEVER_END)
        http_watch(r, &watch, NULL);
    else if (manager_events == EVENTS_FAIL)
        http_reply_error(r, 500, "no");
    else
        http_reply(r, 200, "application/json", lines.data, lines.len);
}

static void on_manager_request(struct http_request *r, void *arg)
{
    (void)arg;
    static const char swarm[] = "{\"Nodes\":3,\"NodeID\":\"a lie\",\"Managers\":1}";
    static const char networks[] = "[{\"Name\":\"web\",\"Id\":\"w\",\"Scope\":\"swarm\"},"
                                   "{\"Name\":\"bridge\",\"Id\":\"b\",\"Scope\":\"local\"}]";
    static const char network[] = "{\"Id\":\"4qvuz4ko70xaltuqbt8956gd1\"}";
    if (strcmp(r->path, "/swarm.v1/info-swarm") == 0) {
        http_reply(r, 200, "application/json", swarm, strlen(swarm));
    } else if (strcmp(r->path, "/networks") == 0) {
        http_reply(r, 200, "application/json", networks, strlen(networks));
    } else if (strcmp(r->path, "/networks/b") == 0) {
        http_reply(r, 200, "application/json", "{\"Name\":\"b\"}", 12);
    } else if (strcmp(r->path, "/networks/web") == 0) {
        http_reply(r, 200, "application/json", network, strlen(network));
    } else if (strcmp(r->path, "/networks/b77") == 0) {
        http_reply_error(r, 404, "network b77 not found");
    } else if (strcmp(r->path, "/events") == 0) {
        send_events(r);
    } else if (strcmp(r->path, "/services/attach") == 0) {
        hijacked.s =
            http_hijack(r, 101, "application/vnd.docker.raw-stream", &heard_ops, &hijacked);
    } else {
        struct buf b = {0};
        buf_addf(&b, "%s %s\n", r->method, r->target);
        http_fields_write(&r->headers, &b);
        buf_add(&b, r->body.data, r->body.len);
        http_reply(r, 200, "text/plain", b.data, b.len);
        buf_done(&b);
    }
}

static void on_manager_accept(struct listener *ln, void *arg, struct stream *s)
{
    (void)ln, (void)arg;
    http_server_add(manager, s);
}

static void given_manager(void)
{
    static const struct http_server_ops server_ops = {.on_request = on_manager_request};
    struct err e;
    manager = http_server_new(loop, NULL, &server_ops, NULL);
    (void)snprintf(manager_file, sizeof(manager_file), "/tmp/agent-api-test-%d.sock",
                   (int)getpid());
    manager_path = manager_file;
    ck_assert_int_eq(
        listener_new_unix(&manager_listener, loop, manager_path, NULL, on_manager_accept, NULL, &e),
        0);
    node.state = NODE_ACTIVE;
    node.control_available = node.is_manager = true;
    node.node_id = "n1";
}

/* ---- the stage ---- */

static void given_client(void)
{
    int fds[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    client = (struct heard){0};
    client.s = stream_from_fd(loop, fds[0], NULL, &heard_ops, &client);
    api_add(api, stream_from_fd(loop, fds[1], NULL, NULL, NULL));
}

static void given_api(void)
{
    net_start();
    node = (struct node_info){
        .state = NODE_INACTIVE, .node_id = "", .cluster_id = "", .node_addr = "", .error = ""};
    api = api_new(&(struct api_options){
        .loop = loop,
        .ops = &ops,
        .host = {.name = "h", .id = "i", .data_root = "/d", .facts = {.image_arch = "amd64"}}});
    given_client();
}

static void done(void)
{
    bool closed = false, manager_closed = false, listener_closed = false;
    api_close(api, net_note_true, &closed);
    heard_done(&client); /* or the API waits for it */
    run_until(closed);
    if (hijacked.s != NULL || hijacked.n_closes > 0)
        heard_done(&hijacked);
    if (manager != NULL) {
        listener_close(manager_listener, net_note_true, &listener_closed);
        http_server_close(manager, net_note_true, &manager_closed);
        run_until(manager_closed && listener_closed);
    }
    net_stop();
}

static void say(const char *text)
{
    stream_write(client.s, text, strlen(text));
}

static bool heard(const char *text)
{
    return strstr(buf_str(&client.data), text) != NULL;
}

#define GET(path) "GET " path " HTTP/1.1\r\nHost: x\r\n\r\n"

/* ---- */

START_TEST(a_ping_says_who_we_are)
{
    given_api();
    say(GET("/_ping"));
    run_until(heard("\r\n\r\nOK"));
    ck_assert(heard("HTTP/1.1 200 OK\r\n") && heard("Api-Version: 1.54\r\n"));
    ck_assert(heard("Ostype: linux\r\n") && heard("Builder-Version: 2\r\n"));
    ck_assert(heard("Swarm: inactive\r\n") && heard("Docker-Experimental: false\r\n"));
    done();
}
END_TEST

START_TEST(a_head_ping_has_no_body)
{
    given_api();
    say("HEAD /_ping HTTP/1.1\r\nHost: x\r\n\r\n" GET("/nope"));
    run_until(heard("page not found"));
    ck_assert(heard("Content-Length: 2\r\n\r\nHTTP/1.1 404 Not Found\r\n"));
    done();
}
END_TEST

START_TEST(errors_carry_the_version_too)
{
    given_api();
    say(GET("/v1.99/info"));
    run_until(heard("too new"));
    ck_assert(heard("HTTP/1.1 400 Bad Request\r\nApi-Version: 1.54\r\n"));
    done();
}
END_TEST

START_TEST(the_cluster_half_of_a_lone_host_is_503)
{
    given_api();
    say(GET("/v1.41/services"));
    run_until(heard("connect this node to swarm and try again."));
    ck_assert(heard("HTTP/1.1 503 "));
    done();
}
END_TEST

START_TEST(the_cluster_half_of_a_worker_is_503_in_other_words)
{
    given_api();
    node.state = NODE_ACTIVE;
    say(GET("/nodes"));
    run_until(heard("Worker nodes can't be used"));
    ck_assert(heard("HTTP/1.1 503 "));
    done();
}
END_TEST

START_TEST(the_manager_hears_who_asks_from_us_alone)
{
    given_api();
    given_manager();
    say("POST /v1.41/services/create?a=1 HTTP/1.1\r\nHost: x\r\nX-Swarm-Caller: uid=0 boss\r\n"
        "Content-Length: 2\r\n\r\n{}");
    CLEANUP(freep)
    char *caller = xasprintf("X-Swarm-Caller: uid=%u pid=%d\r\n", getuid(), (int)getpid());
    run_until(heard("{}"));
    ck_assert(heard("POST /v1.41/services/create?a=1\n") && heard(caller));
    ck_assert(!heard("boss"));
    done();
}
END_TEST

START_TEST(a_hijacked_stream_passes_through_with_half_close)
{
    given_api();
    given_manager();
    say("POST /services/attach HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n"
        "Content-Length: 0\r\n\r\n");
    run_until(heard("HTTP/1.1 101 "));
    say("in");
    stream_shutdown_write(client.s);
    run_until(hijacked.n_eofs == 1);
    ck_assert_str_eq(buf_str(&hijacked.data), "in");
    stream_write(hijacked.s, "out", 3);
    run_until(heard("out"));
    stream_shutdown_write(hijacked.s);
    run_until(client.n_closes == 1);
    done();
}
END_TEST

START_TEST(info_takes_the_managers_word_on_the_swarm_but_not_on_us)
{
    given_api();
    given_manager();
    say(GET("/info"));
    run_until(heard("\"Nodes\":3"));
    ck_assert(heard("\"NodeID\":\"n1\"") && !heard("a lie"));
    ck_assert(heard("\"ControlAvailable\":true"));
    done();
}
END_TEST

START_TEST(info_says_on_what_it_runs_and_what_to_beware_of)
{
    static char plain[] = "0.0.0.0:2375";
    char *addresses[] = {plain, NULL};
    const struct node_info none = {.node_id = "", .node_addr = "", .error = ""};
    const struct api_host host = {
        .name = "h", .id = "i", .data_root = "/d", .facts = {.image_arch = "amd64"}};
    struct info_input in = {
        .host = &host, .node = &none, .backing_fs = "xfs", .ip_forward = true, .limits_swap = true};
    json_t *j = info_json(&in);
    ck_assert(json_is_null(json_object_get(j, "Warnings")));
    char *text = json_dumps(json_object_get(j, "DriverStatus"), JSON_COMPACT);
    ck_assert_str_eq(text, "[[\"Backing Filesystem\",\"xfs\"],[\"Supports d_type\",\"true\"],"
                           "[\"driver-type\",\"io.containerd.snapshotter.v1\"]]");
    free(text);
    json_decref(j);

    in.plain_addresses = addresses;
    in.ip_forward = in.limits_swap = false;
    j = info_json(&in);
    text = json_dumps(json_object_get(j, "Warnings"), JSON_COMPACT);
    ck_assert_ptr_nonnull(strstr(text, "http://0.0.0.0:2375 without encryption"));
    ck_assert_ptr_nonnull(strstr(text, "No swap limit support"));
    ck_assert_ptr_nonnull(strstr(text, "IPv4 forwarding is disabled"));
    free(text);
    json_decref(j);
}
END_TEST

START_TEST(a_worker_that_knows_no_manager_says_so)
{
    struct node_info worker = {.state = NODE_ACTIVE, .node_id = "n", .node_addr = "", .error = ""};
    const struct session_manager known = {.addr = "h1:2377"};
    const struct api_host host = {.name = "h", .id = "i", .data_root = "/d"};
    struct info_input in = {.host = &host, .node = &worker, .backing_fs = "xfs"};
    for (in.n_managers = 0; in.n_managers < 2; in.n_managers++) {
        in.managers = &known;
        json_t *j = info_json(&in);
        const char *error =
            json_string_value(json_object_get(json_object_get(j, "Swarm"), "Error"));
        ck_assert_int_eq(strstr(error, "knows no manager") != NULL, in.n_managers == 0);
        json_decref(j);
    }
}
END_TEST

START_TEST(networks_are_ours_and_the_swarms_each_once)
{
    given_api();
    given_manager();
    say(GET("/networks"));
    run_until(heard("\"web\""));
    ck_assert(heard("\"bridge\"") && heard("\"host\"") && heard("\"none\""));
    ck_assert(!heard("\"Id\":\"b\""));
    done();
}
END_TEST

START_TEST(a_network_that_is_named_so_goes_before_one_whose_id_begins_so)
{
    given_api();
    given_manager();
    say(GET("/networks/b"));
    run_until(heard("{\"Name\":\"b\"}"));
    say(GET("/networks/b77"));
    run_until(heard("\"Name\":\"bridge\""));
    done();
}
END_TEST

#define POST_NETWORK                                                                               \
    "POST /networks/create HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"              \
    "Content-Length: "

START_TEST(who_wants_a_network_of_another_kind_hears_what_there_is)
{
    given_api();
    say(POST_NETWORK "30\r\n\r\n{\"Name\":\"n\",\"Driver\":\"calico\"}");
    run_until(heard("use bridge, macvlan or ipvlan"));
    ck_assert(heard("HTTP/1.1 501 ") && !heard("swarm init"));
    say(POST_NETWORK "31\r\n\r\n{\"Name\":\"n\",\"Driver\":\"overlay\"}");
    run_until(heard("connect this node to swarm and try again."));
    ck_assert(heard("HTTP/1.1 403 "));
    done();
}
END_TEST

START_TEST(a_network_is_shown_with_the_mtu_that_it_has_here)
{
    given_api();
    given_manager();
    say(GET("/networks/web"));
    run_until(heard("\"MTU\":1450"));
    done();
}
END_TEST

START_TEST(networks_without_a_managers_answer_say_that_some_are_missing)
{
    given_api();
    say(GET("/networks"));
    run_until(heard("\"bridge\""));
    ck_assert(!heard("x-swarm-warning"));
    manager_path = "@agent-api-test-nobody";
    say(GET("/networks"));
    run_until(heard("x-swarm-warning: the manager on this node does not answer"));
    done();
}
END_TEST

START_TEST(a_manager_that_is_not_there_leaves_info_whole)
{
    given_api();
    manager_path = "@agent-api-test-nobody";
    say(GET("/info"));
    run_until(heard("\"LocalNodeState\":\"inactive\""));
    ck_assert(heard("HTTP/1.1 200 OK"));
    done();
}
END_TEST

START_TEST(init_answers_with_the_nodes_id)
{
    given_api();
    say("POST /swarm/init HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
        "Content-Length: 2\r\n\r\n{}");
    run_until(heard("\"n1\"\n"));
    done();
}
END_TEST

START_TEST(keys_match_whatever_their_case_and_errors_keep_their_code)
{
    static const char body[] = "{\"remoteaddrs\":[\"10.0.0.1\"],\"JOINTOKEN\":\"t\"}";
    given_api();
    CLEANUP(freep)
    char *text = xasprintf("POST /swarm/join HTTP/1.1\r\nHost: x\r\nContent-Type: "
                           "application/json; charset=utf-8\r\nContent-Length: %zu\r\n\r\n%s",
                           strlen(body), body);
    say(text);
    run_until(heard("already part of a swarm"));
    ck_assert(heard("HTTP/1.1 503 "));
    ck_assert_str_eq(asked.addr, "10.0.0.1");
    done();
}
END_TEST

START_TEST(a_body_that_is_no_json_is_refused)
{
    given_api();
    say("POST /swarm/join HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nContent-Length: "
        "2\r\n\r\n{}");
    run_until(heard("unsupported Content-Type header (text/plain): must be 'application/json'"));
    say("POST /swarm/join HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: "
        "1\r\n\r\n{");
    run_until(heard("invalid JSON"));
    ck_assert_uint_eq(asked.joins, 0);
    done();
}
END_TEST

START_TEST(leave_hands_on_force)
{
    given_api();
    say("POST /swarm/leave?force=1 HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n");
    run_until(heard("HTTP/1.1 200 OK"));
    ck_assert(asked.leaves == 1 && asked.forced);
    done();
}
END_TEST

START_TEST(events_come_as_they_happen_and_the_headers_before_them)
{
    static const char *const attributes[] = {"name", "a:1", NULL};
    given_api();
    say(GET("/events?filters=%7B%22type%22%3A%5B%22image%22%5D%7D"));
    run_until(heard("\r\n\r\n"));
    api_event(api, "volume", "create", "v", NULL);
    api_event(api, "image", "pull", "a:1", attributes);
    run_until(heard("\"Action\":\"pull\""));
    ck_assert(!heard("volume"));
    ck_assert(heard("\"status\":\"pull\""));
    done(); /* closing ends the stream */
}
END_TEST

#define LAST_CHUNK "\r\n0\r\n\r\n"

static void ask_for_events_until(long long until_ns)
{
    CLEANUP(freep)
    char *get = xasprintf("GET /events?since=1&until=%lld.%09lld HTTP/1.1\r\nHost: x\r\n"
                          "Connection: close\r\n\r\n",
                          until_ns / 1000000000, until_ns % 1000000000);
    say(get);
}

static void ask_for_events(void)
{
    ask_for_events_until(loop_wall_ns(loop));
}

static bool ends_complete(void)
{
    run_until(client.n_eofs > 0 || client.s == NULL);
    return heard(LAST_CHUNK);
}

static void given_large_events(int n)
{
    CLEANUP(freep) char *label = xasprintf("%016000d", 0);
    for (int i = 0; i < n; i++)
        api_event(api, "volume", i < n - 1 ? "create" : "last", "v",
                  (const char *const[]){"label", label, NULL});
}

START_TEST(a_period_that_lacks_the_swarms_events_does_not_look_complete)
{
    for (int fault = 0; fault < 4; fault++) {
        given_api();
        given_manager();
        manager_events = fault == 0 ? EVENTS_NEVER_END : EVENTS_FAIL;
        manager_path = fault >= 2 ? NULL : manager_path;
        node.error = fault == 2 ? "it has crashed" : "";
        node.state = fault == 3 ? NODE_LOCKED : NODE_ACTIVE;
        node.is_manager = fault != 3;
        given_large_events(1);
        ask_for_events();
        ck_assert_msg(!ends_complete(), "fault %d", fault);
        ck_assert(heard("\"last\"") && !heard("\"message\""));
        done();
    }
}
END_TEST

START_TEST(a_period_with_the_manager_down_at_one_end_does_not_look_complete)
{
    for (int at_start = 0; at_start < 2; at_start++) {
        given_api();
        given_manager();
        manager_path = NULL;
        node.error = at_start ? "it has crashed" : "";
        ask_for_events_until(loop_wall_ns(loop) + 300000000);
        run_until(heard("\r\n\r\n"));
        node.error = at_start ? "" : "it cannot start";
        manager_path = at_start ? manager_file : NULL;
        if (at_start)
            api_on_manager(api);
        ck_assert_msg(!ends_complete(), "at_start %d", at_start);
        done();
    }
}
END_TEST

START_TEST(a_period_waits_for_a_manager_that_is_starting)
{
    given_api();
    given_manager();
    manager_path = NULL;
    ask_for_events();
    run_until(heard("\r\n\r\n"));
    run_for(50); /* the period is over */
    manager_path = manager_file;
    api_on_manager(api);
    ck_assert(ends_complete() && heard("{\"n\":4000 "));
    done();
}
END_TEST

START_TEST(a_period_of_the_hosts_own_events_needs_no_manager)
{
    given_api();
    given_manager();
    manager_events = EVENTS_FAIL;
    say("GET /events?until=2&filters=%7B%22type%22%3A%5B%22container%22%5D%7D HTTP/1.1\r\n"
        "Host: x\r\nConnection: close\r\n\r\n");
    ck_assert(ends_complete());
    done();
}
END_TEST

START_TEST(a_follower_of_the_hosts_own_events_needs_no_manager)
{
    given_api();
    given_manager();
    manager_events = EVENTS_FAIL;
    say(GET("/events?filters=%7B%22type%22%3A%5B%22container%22%5D%7D"));
    run_until(heard("\r\n\r\n"));
    run_for(50); /* in which the manager's refusal would end the stream */
    api_event(api, "container", "later", "c", NULL);
    run_until(heard("\"later\"") || heard(LAST_CHUNK));
    ck_assert(heard("\"later\""));
    done();
}
END_TEST

START_TEST(a_slow_reader_of_a_period_gets_all_of_the_past)
{
    given_api();
    given_manager();
    given_large_events(1);
    stream_pause_read(client.s);
    ask_for_events();
    run_for(2200); /* longer than a late manager is waited for */
    stream_resume_read(client.s);
    ck_assert(ends_complete());
    ck_assert(heard("\"last\"") && heard("{\"n\":4000 "));
    done();
}
END_TEST

START_TEST(a_period_whose_reader_has_missed_events_does_not_look_complete)
{
    given_api();
    given_large_events(200);
    ask_for_events();
    run_until(heard("\r\n\r\n"));
    given_large_events(256); /* they replace the kept ones that are still to be sent */
    ck_assert(!ends_complete());
    done();
}
END_TEST

static int times_heard(const char *text)
{
    int n = 0;
    for (const char *p = buf_str(&client.data); (p = strstr(p, text)) != NULL; p++)
        n++;
    return n;
}

START_TEST(a_period_has_all_kept_events_although_they_exceed_the_buffers)
{
    for (int with_manager = 0; with_manager < 2; with_manager++) {
        given_api();
        if (with_manager)
            given_manager();
        given_large_events(200);
        ask_for_events();
        ck_assert(ends_complete());
        ck_assert_int_eq(times_heard("\"Type\":\"volume\""), 200);
        ck_assert(heard("{\"n\":4000 ") == with_manager);
        done();
    }
}
END_TEST

START_TEST(a_reader_catches_up_with_a_burst_of_events)
{
    given_api();
    given_large_events(3); /* not asked for */
    say(GET("/events"));
    run_until(heard("\r\n\r\n"));
    given_large_events(200);
    run_until(heard("\"last\""));
    api_event(api, "volume", "later", "v", NULL);
    run_until(heard("\"later\""));
    ck_assert_int_eq(times_heard("\"Type\":\"volume\""), 201);
    done();
}
END_TEST

START_TEST(a_container_that_is_not_there_is_404)
{
    given_api();
    say(GET("/containers/nope/json") GET("/containers/nope/logs?stdout=1"));
    run_until(heard("404 Not Found") && heard("No such container: nope"));
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/api", a_ping_says_who_we_are, a_head_ping_has_no_body,
          errors_carry_the_version_too, the_cluster_half_of_a_lone_host_is_503,
          the_cluster_half_of_a_worker_is_503_in_other_words,
          the_manager_hears_who_asks_from_us_alone,
          a_hijacked_stream_passes_through_with_half_close,
          info_takes_the_managers_word_on_the_swarm_but_not_on_us,
          info_says_on_what_it_runs_and_what_to_beware_of, a_worker_that_knows_no_manager_says_so,
          networks_are_ours_and_the_swarms_each_once,
          a_network_that_is_named_so_goes_before_one_whose_id_begins_so,
          who_wants_a_network_of_another_kind_hears_what_there_is,
          a_network_is_shown_with_the_mtu_that_it_has_here,
          networks_without_a_managers_answer_say_that_some_are_missing,
          a_manager_that_is_not_there_leaves_info_whole, init_answers_with_the_nodes_id,
          keys_match_whatever_their_case_and_errors_keep_their_code,
          a_body_that_is_no_json_is_refused, leave_hands_on_force,
          events_come_as_they_happen_and_the_headers_before_them,
          a_period_that_lacks_the_swarms_events_does_not_look_complete,
          a_slow_reader_of_a_period_gets_all_of_the_past,
          a_period_with_the_manager_down_at_one_end_does_not_look_complete,
          a_period_waits_for_a_manager_that_is_starting,
          a_period_of_the_hosts_own_events_needs_no_manager,
          a_follower_of_the_hosts_own_events_needs_no_manager,
          a_period_whose_reader_has_missed_events_does_not_look_complete,
          a_period_has_all_kept_events_although_they_exceed_the_buffers,
          a_reader_catches_up_with_a_burst_of_events, a_container_that_is_not_there_is_404)
