/* Containers as `docker ps` and `docker inspect` read them. */
#include "agent/swarmd/api/json/container_json.h"

#include <string.h>

#include "agent/swarmd/api/containers/container_filter.h"
#include "agent/swarmd/api/json/network_json.h"
#include "agent/swarmd/api/json/stats_json.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define SECOND INT64_C(1000000000)
#define NOW    (INT64_C(1795467600) * SECOND)

static char *args[] = {"/bin/sh", "-c", "sleep 1", NULL};
static KeyValue label = {.key = "tier", .value = "front"};
static KeyValue *labels[] = {&label};
static PortConfig port;
static PortConfig *ports[] = {&port};
static ContainerSpec container;
static TaskSpec task;

static struct container_view running(void)
{
    port = (PortConfig)PORT_CONFIG__INIT;
    port.target_port = 80;
    port.published_port = 8080;
    container = (ContainerSpec)CONTAINER_SPEC__INIT;
    task = (TaskSpec)TASK_SPEC__INIT;
    task.container = &container;
    return (struct container_view){.id = "27e63aed62ed636d",
                                   .name = "web.1.abc",
                                   .image = "nginx:latest",
                                   .image_id = "sha256:00",
                                   .task_id = "abc",
                                   .service_id = "s",
                                   .service_name = "web",
                                   .state = CONTAINER_RUNNING,
                                   .pid = 7,
                                   .error = "",
                                   .created_ns = NOW - 200 * SECOND,
                                   .started_ns = NOW - 180 * SECOND,
                                   .args = args,
                                   .n_entrypoint = 1,
                                   .cwd = "/",
                                   .user = "",
                                   .hostname = "h",
                                   .stop_signal = "",
                                   .labels = labels,
                                   .n_labels = 1,
                                   .ports = ports,
                                   .n_ports = 1,
                                   .network_mode = "swarm0",
                                   .ip = "172.30.0.2",
                                   .gateway = "172.30.0.1",
                                   .mac = "",
                                   .ip_prefix = 24,
                                   .log_path = "/log",
                                   .task = &task,
                                   .id_base = 165536,
                                   .upper_path = "/upper"};
}

static void then_status(const struct container_view *v, const char *expected)
{
    struct buf b = {0};
    container_status(&b, v, NOW);
    ck_assert_str_eq(buf_str(&b), expected);
    buf_done(&b);
}

static bool matches(const struct container_view *v, bool all, const char *text)
{
    struct container_filter f = {.all = all};
    ck_assert_int_eq(filters_parse(text, container_filter_keys, &f.given, NULL), 0);
    ck_assert_int_eq(container_filter_check(&f, NULL), 0);
    json_t *summary = container_summary_json(v, NOW);
    bool is = container_filter_matches(&f, v) && container_filter_exposes(&f, summary) &&
              container_filter_is_on_network(&f, summary);
    json_decref(summary);
    name_patterns_done(&f.names);
    filters_done(&f.given);
    return is;
}

START_TEST(a_status_is_told_as_people_say_it)
{
    struct container_view v = running();
    then_status(&v, "Up 3 minutes");
    v.health = HEALTH_HEALTHY;
    then_status(&v, "Up 3 minutes (healthy)");
    v.health = HEALTH_STARTING;
    then_status(&v, "Up 3 minutes (health: starting)");
    v.state = CONTAINER_EXITED;
    v.exit_code = 137;
    v.finished_ns = NOW - 7200 * SECOND;
    then_status(&v, "Exited (137) 2 hours ago");
    v.state = CONTAINER_CREATED;
    then_status(&v, "Created");
}
END_TEST

START_TEST(durations_round_as_dockers_do)
{
    static const struct {
        int64_t s;
        const char *text;
    } cases[] = {{0, "Less than a second"}, {1, "1 second"},         {59, "59 seconds"},
                 {60, "About a minute"},    {3599, "59 minutes"},    {3600, "About an hour"},
                 {47 * 3600, "47 hours"},   {3 * 86400, "3 days"},   {20 * 86400, "2 weeks"},
                 {90 * 86400, "3 months"},  {800 * 86400, "2 years"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf b = {0};
        container_duration(&b, cases[i].s * SECOND);
        ck_assert_str_eq(buf_str(&b), cases[i].text);
        buf_done(&b);
    }
}
END_TEST

START_TEST(a_summary_has_what_docker_ps_shows)
{
    struct container_view v = running();
    json_t *j = container_summary_json(&v, NOW);
    ck_assert_ptr_nonnull(j);
    char *text = json_dumps(j, JSON_COMPACT);
    ck_assert_ptr_nonnull(strstr(text, "\"Names\":[\"/web.1.abc\"]"));
    ck_assert_ptr_nonnull(strstr(text, "\"Command\":\"/bin/sh -c 'sleep 1'\""));
    ck_assert_ptr_nonnull(strstr(
        text, "{\"IP\":\"0.0.0.0\",\"PrivatePort\":80,\"PublicPort\":8080,\"Type\":\"tcp\"}"));
    ck_assert_ptr_nonnull(strstr(text, "\"HostConfig\":{\"NetworkMode\":\"bridge\"}"));
    free(text);
    json_decref(j);
}
END_TEST

START_TEST(a_command_cut_within_a_character_costs_no_container)
{
    static char word[5001];
    char *long_args[] = {word, NULL};
    struct container_view v = running();
    for (size_t i = 1; i + 2 < sizeof(word); i += 2)
        memcpy(word + i, "\xc3\xa9", 2);
    word[0] = 'x';
    v.args = long_args;
    json_t *j = container_summary_json(&v, NOW);
    ck_assert_ptr_nonnull(json_string_value(json_object_get(j, "Command")));
    json_decref(j);
}
END_TEST

START_TEST(inspect_parts_entrypoint_and_command)
{
    struct container_view v = running();
    json_t *j = container_inspect_json(&v);
    ck_assert_ptr_nonnull(j);
    char *text = json_dumps(j, JSON_COMPACT);
    ck_assert_ptr_nonnull(strstr(text, "\"Entrypoint\":[\"/bin/sh\"]"));
    ck_assert_ptr_nonnull(strstr(text, "\"Cmd\":[\"-c\",\"sleep 1\"]"));
    ck_assert_ptr_nonnull(strstr(text, "\"80/tcp\":[{\"HostIp\":\"0.0.0.0\",\"HostPort\":\"8080\"},"
                                       "{\"HostIp\":\"::\",\"HostPort\":\"8080\"}]"));
    ck_assert_ptr_nonnull(strstr(text, "\"FinishedAt\":\"0001-01-01T00:00:00Z\""));
    free(text);
    json_decref(j);
}
END_TEST

static void then_member(const json_t *in, const char *key, const char *expected)
{
    const json_t *v = json_object_get(in, key);
    char *text = v != NULL ? json_dumps(v, JSON_COMPACT | JSON_ENCODE_ANY) : NULL;
    ck_assert_msg(text != NULL && strcmp(text, expected) == 0, "%s: %s", key,
                  text != NULL ? text : "(none)");
    free(text);
}

START_TEST(the_swarm_s_networks_are_shown_and_the_way_out_is_not_one)
{
    char *aliases[] = {(char *)"www"};
    struct container_network nets[2] = {{.name = (char *)"front",
                                         .id = {"024q5bylddqo566k7npiubn5s"},
                                         .ip = {"10.0.1.5"},
                                         .gateway = {"10.0.1.1"},
                                         .ip_prefix = 24,
                                         .mac = "02:42:0a:00:01:05",
                                         .aliases = aliases,
                                         .n_aliases = 1},
                                        {.name = (char *)"back", .ip = {"10.0.2.9"}}};
    struct container_view v = running();
    v.networks = nets;
    v.n_networks = 2;
    CLEANUP(json_decrefp) json_t *j = container_inspect_json(&v);
    const json_t *settings = json_object_get(j, "NetworkSettings");
    const json_t *all = json_object_get(settings, "Networks");
    const json_t *front = json_object_get(all, "front");
    ck_assert_uint_eq(json_object_size(all), 2);
    ck_assert_str_eq(json_string_value(json_object_get(front, "IPAddress")), "10.0.1.5");
    ck_assert_str_eq(json_string_value(json_object_get(front, "Gateway")), "10.0.1.1");
    ck_assert_str_eq(json_string_value(json_object_get(front, "MacAddress")), "02:42:0a:00:01:05");
    ck_assert_str_eq(json_string_value(json_object_get(front, "NetworkID")), nets[0].id.s);
    ck_assert_uint_eq(json_array_size(json_object_get(front, "Aliases")), 1);
    ck_assert_str_eq(json_string_value(json_object_get(settings, "IPAddress")), "");
    then_member(settings, "EgressIPAddress", "\"172.30.0.2\"");
    then_member(front, "IPAMConfig", "{\"IPv4Address\":\"10.0.1.5\"}");
    then_member(front, "DNSNames", "[\"web.1.abc\",\"27e63aed62ed\",\"h\"]");
    ck_assert(matches(&v, false, "{\"network\":[\"024q5\"]}"));
    ck_assert(!matches(&v, false, "{\"network\":[\"bridge\"]}"));

    CLEANUP(json_decrefp)
    json_t *network = json_pack("{s:s s:s}", "Name", "front", "Id", nets[0].id.s);
    network_json_add_member(network, &v);
    const json_t *member = json_object_get(json_object_get(network, "Containers"), v.id);
    ck_assert_str_eq(json_string_value(json_object_get(member, "IPv4Address")), "10.0.1.5/24");
    CLEANUP(json_decrefp) json_t *other = json_pack("{s:s s:s}", "Name", "bridge", "Id", "x");
    network_json_add_member(other, &v);
    ck_assert_ptr_null(json_object_get(other, "Containers"));
}
END_TEST

START_TEST(what_a_container_may_is_told_under_host_config)
{
    struct container_view v = running();
    Resources limits = RESOURCES__INIT;
    LogDriver log = LOG_DRIVER__INIT;
    KeyValue size = KEY_VALUE__INIT, *options[] = {&size};
    Mount volume = MOUNT__INIT, *mounts[] = {&volume};
    char *add[] = {"CAP_NET_ADMIN"}, *drop[] = {"CAP_CHOWN"};
    char *sources[] = {"/var/lib/swarm/volumes/data/_data", NULL};
    limits.nano_cpus = 500000000;
    limits.memory_bytes = 1 << 20;
    limits.pids = 9;
    size.key = "max-size";
    size.value = "1m";
    log.name = "local";
    log.options = options;
    log.n_options = 1;
    volume.type = MOUNT__TYPE__VOLUME;
    volume.source = "data";
    volume.target = "/data";
    volume.read_only = true;
    container.mounts = mounts;
    container.n_mounts = 1;
    container.cap_add = add;
    container.n_cap_add = 1;
    container.cap_drop = drop;
    container.n_cap_drop = 1;
    container.read_only = true;
    task.limits = &limits;
    task.log_driver = &log;
    task.host_ports = ports;
    task.n_host_ports = 1;
    v.mounts = mounts;
    v.n_mounts = 1;
    v.mount_sources = sources;
    json_t *j = container_inspect_json(&v);
    json_t *host = json_object_get(j, "HostConfig");
    then_member(host, "NanoCpus", "500000000");
    then_member(host, "Memory", "1048576");
    then_member(host, "PidsLimit", "9");
    then_member(host, "CapAdd", "[\"CAP_NET_ADMIN\"]");
    then_member(host, "CapDrop", "[\"CAP_CHOWN\"]");
    then_member(host, "ReadonlyRootfs", "true");
    then_member(host, "Privileged", "false");
    then_member(host, "UsernsMode", "\"\"");
    then_member(host, "UsernsInEffect", "\"private\"");
    then_member(host, "SecurityOpt", "[\"no-new-privileges\"]");
    then_member(host, "LogConfig", "{\"Type\":\"local\",\"Config\":{\"max-size\":\"1m\"}}");
    then_member(host, "RestartPolicy", "{\"Name\":\"no\",\"MaximumRetryCount\":0}");
    then_member(host, "PortBindings", "{\"80/tcp\":[{\"HostIp\":\"\",\"HostPort\":\"8080\"}]}");
    then_member(host, "Mounts",
                "[{\"Type\":\"volume\",\"Target\":\"/data\",\"Source\":\"data\","
                "\"ReadOnly\":true}]");
    json_t *mount = json_array_get(json_object_get(j, "Mounts"), 0);
    then_member(mount, "Source", "\"/var/lib/swarm/volumes/data/_data\"");
    then_member(mount, "Name", "\"data\"");
    then_member(json_object_get(j, "Config"), "ExposedPorts", "{\"80/tcp\":{}}");
    json_decref(j);
}
END_TEST

START_TEST(the_host_s_user_ids_and_privileges_are_told)
{
    struct container_view v = running();
    v.id_base = 0;
    v.log_path = NULL;
    container.privileged = true;
    json_t *j = container_inspect_json(&v);
    json_t *host = json_object_get(j, "HostConfig");
    then_member(host, "Privileged", "true");
    then_member(host, "UsernsInEffect", "\"host\"");
    then_member(host, "MaskedPaths", "null");
    then_member(host, "SecurityOpt", "null");
    then_member(host, "PidsLimit", "null");
    then_member(host, "LogConfig", "{\"Type\":\"none\",\"Config\":{}}");
    json_decref(j);
}
END_TEST

START_TEST(health_is_told_with_its_check_and_its_log)
{
    struct container_view v = running();
    HealthConfig health = HEALTH_CONFIG__INIT;
    char *test[] = {"CMD-SHELL", "true"};
    const struct health_result log[] = {
        {.started_ns = NOW, .ended_ns = NOW + SECOND, .exit_code = 1, .output = "no"}};
    health.test = test;
    health.n_test = 2;
    health.retries = 4;
    container.health = &health;
    v.health = HEALTH_UNHEALTHY;
    v.failing_streak = 5;
    v.health_log = log;
    v.n_health_log = 1;
    json_t *j = container_inspect_json(&v);
    json_t *told = json_object_get(json_object_get(j, "State"), "Health");
    then_member(told, "Status", "\"unhealthy\"");
    then_member(told, "FailingStreak", "5");
    then_member(json_array_get(json_object_get(told, "Log"), 0), "Output", "\"no\"");
    json_t *config = json_object_get(json_object_get(j, "Config"), "Healthcheck");
    then_member(config, "Test", "[\"CMD-SHELL\",\"true\"]");
    then_member(config, "Retries", "4");
    json_decref(j);
}
END_TEST

START_TEST(a_name_that_nobody_chose_is_the_id_s_beginning)
{
    struct container_view v = running();
    v.hostname = "";
    json_t *j = container_inspect_json(&v);
    then_member(json_object_get(j, "Config"), "Hostname", "\"27e63aed62ed\"");
    json_decref(j);
}
END_TEST

START_TEST(stats_are_what_dockers_clients_reckon_with)
{
    static const char net[] =
        "Inter-|   Receive                |  Transmit\n"
        " face |bytes    packets errs drop fifo frame compressed multicast|bytes packets errs "
        "drop\n"
        "    lo:     100       1    0    0    0     0          0         0      100       1    0   "
        " 0"
        "    0     0       0          0\n"
        "  eth0: 1234       5    6    7    0     0          0         0     4321       8    9   10"
        "    0     0       0          0\n";
    struct container_view v = running();
    const struct stats_host host = {.cpus = 2, .memory_bytes = 1000};
    struct stats_sample now = {.at_ns = NOW,
                               .group = {.cpu_ns = 5000,
                                         .memory_bytes = 300,
                                         .memory_limit = UINT64_MAX,
                                         .memory_failures = 2,
                                         .memory_kinds = {{"rss", 40}},
                                         .n_memory_kinds = 1,
                                         .cpu_periods = 9,
                                         .cpu_throttled_periods = 4,
                                         .cpu_throttled_ns = 70,
                                         .per_cpu_ns = {1000, 4000},
                                         .n_cpus = 2,
                                         .disks = {{8, 16, 512, 1024, 1, 2, {0}, {0}}},
                                         .n_disks = 1,
                                         .pids = 3}},
                        none = {0};
    stats_read_links(net, &now);
    ck_assert_uint_eq(now.n_links, 1);
    now.system_ns = stats_read_system("cpu  10 0 20 70 0 0 0 0 9 0\ncpu0 1\n", 100);
    ck_assert_uint_eq(now.system_ns, 1000000000);
    json_t *j = stats_json(&v, &host, &now, &none);
    then_member(j, "name", "\"/web.1.abc\"");
    then_member(j, "pids_stats", "{\"current\":3}");
    then_member(j, "memory_stats",
                "{\"usage\":300,\"failcnt\":2,\"limit\":1000,\"stats\":{\"rss\":40,"
                "\"hierarchical_memsw_limit\":0,\"rss_huge\":0,\"total_rss_huge\":0}}");
    then_member(json_object_get(j, "cpu_stats"), "throttling_data",
                "{\"periods\":9,\"throttled_periods\":4,\"throttled_time\":70}");
    then_member(json_object_get(json_object_get(j, "cpu_stats"), "cpu_usage"), "percpu_usage",
                "[1000,4000]");
    then_member(json_object_get(j, "blkio_stats"), "io_serviced_recursive",
                "[{\"major\":8,\"minor\":16,\"op\":\"read\",\"value\":1},"
                "{\"major\":8,\"minor\":16,\"op\":\"write\",\"value\":2}]");
    then_member(json_object_get(j, "cpu_stats"), "system_cpu_usage", "1000000000");
    then_member(json_object_get(j, "cpu_stats"), "online_cpus", "2");
    then_member(json_object_get(json_object_get(j, "precpu_stats"), "cpu_usage"), "total_usage",
                "0");
    json_t *eth0 = json_object_get(json_object_get(j, "networks"), "eth0");
    then_member(eth0, "rx_bytes", "1234");
    then_member(eth0, "tx_dropped", "10");
    json_decref(j);

    now.group.disks[0].bytes = (struct cgroup_disk_sums){1500, 36, 0, 1536}; /* cgroup v1 */
    j = stats_json(&v, &host, &now, &none);
    json_t *bytes =
        json_object_get(json_object_get(j, "blkio_stats"), "io_service_bytes_recursive");
    then_member(json_array_get(bytes, 3), "value", "36");
    then_member(json_array_get(bytes, 5), "op", "\"total\"");
    json_decref(j);

    j = stats_json(&v, &host, &none, &none); /* it does not run */
    then_member(j, "read", "\"0001-01-01T00:00:00Z\"");
    then_member(j, "memory_stats", "{}");
    json_decref(j);
}
END_TEST

START_TEST(filters_in_both_shapes_and_keys_anded)
{
    struct container_view v = running();
    ck_assert(matches(&v, false, "{\"label\":{\"tier=front\":true}}"));
    ck_assert(matches(&v, false, "{\"label\":[\"tier\"],\"name\":[\"nope\",\"web\"]}"));
    ck_assert(!matches(&v, false, "{\"label\":[\"tier\",\"other\"]}"));
    ck_assert(!matches(&v, false, "{\"name\":[\"^/web$\"]}"));
    ck_assert(matches(&v, false, "{\"name\":[\"^/web.1.abc$\"],\"ancestor\":[\"nginx\"]}"));
    ck_assert(!matches(&v, false, "{\"status\":[\"exited\"]}"));
    ck_assert(matches(&v, false, "{\"publish\":[\"8080\"],\"expose\":[\"80/tcp\"]}"));
    v.state = CONTAINER_EXITED;
    ck_assert(!matches(&v, false, "{}"));
    ck_assert(matches(&v, true, "{}"));
    ck_assert(matches(&v, false, "{\"status\":[\"exited\"]}"));
}
END_TEST

static int is_named(const char *pattern, const char *name)
{
    CLEANUP(name_patterns_done) struct name_patterns p = {0};
    struct err e;
    int rv = name_patterns_add(&p, pattern, &e);
    return rv < 0 ? rv : name_patterns_match(&p, name);
}

START_TEST(a_name_is_a_pattern_and_a_costly_one_is_refused)
{
    static const char *const fit[] = {
        "",        "abc$",  "^/?web",      "^(db|web)\\.\\d+\\.[a-z]{3}$",
        "(?i)WEB", "w.*?c", "^/db$|^/web", "(?:x|b)[[:punct:]]\\w"};
    static const char *const differ[] = {"web$", "^eb", "WEB", "\\d{2}", "(web"};
    static const char *const refused[] = {"(a{60}){60}",
                                          "a{9}{9}",
                                          "a{1,9999}",
                                          "(a)\\1",
                                          "(((a+)+)+)+",
                                          "a++",
                                          "a?a?a?a?a?a?a?a?a?a?a?a?a?",
                                          "[\\d]",
                                          "[a",
                                          "a{",
                                          "a\\",
                                          "^^"};
    for (size_t i = 0; i < ARRAY_SIZE(fit); i++)
        ck_assert_msg(is_named(fit[i], "web.1.abc") == 1, "%s", fit[i]);
    for (size_t i = 0; i < ARRAY_SIZE(differ); i++)
        ck_assert_msg(is_named(differ[i], "web.1.abc") == 0, "%s", differ[i]);
    for (size_t i = 0; i < ARRAY_SIZE(refused); i++)
        ck_assert_msg(is_named(refused[i], "a") == ERR_INVALID, "%s", refused[i]);
}
END_TEST

START_TEST(a_pattern_that_is_slow_on_many_names_runs_out_of_time)
{
    CLEANUP(name_patterns_done) struct name_patterns p = {0};
    struct err e;
    char name[61] = "";
    ck_assert_int_eq(name_patterns_add(&p, ".*a.{64}", &e), 0);
    for (uint64_t i = 1; i < 20000; i++) {
        for (size_t k = 0; k < 60; k++)
            name[k] = "ab"[i * UINT64_C(0x9e3779b97f4a7c15) >> k & 1];
        ck_assert(!name_patterns_match(&p, name));
    }
    ck_assert_int_eq(name_patterns_verdict(&p, &e), ERR_INVALID);
}
END_TEST

START_TEST(an_unknown_status_is_an_error)
{
    struct container_filter f = {0};
    struct err e;
    const char *text = "{\"status\":[\"asleep\"]}";
    ck_assert_int_eq(filters_parse(text, container_filter_keys, &f.given, NULL), 0);
    ck_assert_int_eq(container_filter_check(&f, &e), ERR_INVALID);
    ck_assert_str_eq(e.msg, "invalid filter 'status=asleep'");
    filters_done(&f.given);
}
END_TEST

UNIT_MAIN("agent/swarmd/api/container_json", a_pattern_that_is_slow_on_many_names_runs_out_of_time,
          a_name_is_a_pattern_and_a_costly_one_is_refused, a_status_is_told_as_people_say_it,
          durations_round_as_dockers_do, a_summary_has_what_docker_ps_shows,
          a_command_cut_within_a_character_costs_no_container, inspect_parts_entrypoint_and_command,
          the_swarm_s_networks_are_shown_and_the_way_out_is_not_one,
          what_a_container_may_is_told_under_host_config,
          the_host_s_user_ids_and_privileges_are_told, health_is_told_with_its_check_and_its_log,
          a_name_that_nobody_chose_is_the_id_s_beginning,
          stats_are_what_dockers_clients_reckon_with, filters_in_both_shapes_and_keys_anded,
          an_unknown_status_is_an_error)
