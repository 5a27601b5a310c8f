/* plan_test.c - what `swarm setup` decides from the hosts' facts. */
#include "cli/setup/plan.h"

#include <fnmatch.h>
#include <stdio.h>

#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define EMPTY                "kernel=6.1.0-9\narchitecture=amd64\nfree_mib=9000\nhas_systemd=yes\n"
#define SEES_ALL             "key=10.0.0.1 A\nkey=10.0.0.2 B\nkey=10.0.0.3 C\nkey=10.0.0.4 D\n"
#define MEMBER(n)            "has_swarmd=yes\nstate=active\nnode_id=n" #n "\nnode_address=10.0.0." #n "\n"
#define NODE(n, role, state) "node=n" #n " " role " " state " 10.0.0." #n " h" #n "\n"
#define THREE(third)                                                                               \
    NODE(1, "manager", "ready") NODE(2, "manager", "ready") NODE(3, "manager", third)

struct world {
    struct facts hosts[5];
    size_t n;
    struct plan plan;
};

static void world_done(struct world *w)
{
    for (size_t i = 0; i < w->n; i++)
        facts_done(&w->hosts[i]);
    plan_done(&w->plan);
}

#define WORLD(w) CLEANUP(world_done) struct world w = {0}

/* Host N is hN, at 203.0.113.N and 10.0.0.N. */
static struct facts *given_host(struct world *w, const char *more)
{
    struct facts *f = &w->hosts[w->n++];
    CLEANUP(freep)
    char *text =
        xasprintf("Welcome!\n" EMPTY "hostname=h%zu\naddress=203.0.113.%zu\naddress=10.0.0.%zu\n%s",
                  w->n, w->n, w->n, more);
    (void)snprintf(f->name, sizeof(f->name), "h%zu", w->n);
    f->is_named = true;
    facts_read(f, text);
    return f;
}

static struct facts *given_in_context(struct world *w, const char *more)
{
    struct facts *f = given_host(w, more);
    f->is_named = false;
    f->is_in_context = true;
    return f;
}

/* All hosts have probed. Until given_path(), nothing has left any of them. */
static void given_probes(struct world *w)
{
    for (size_t i = 0; i < w->n; i++) {
        json_object_clear(w->hosts[i].probes);
        facts_read(&w->hosts[i], "probe=watched\nprobe=has sent\n");
    }
}

/* What becomes of the probes from host `from` to host `to` at `network`.N, on each port. Some
 * machine always answers. */
static void given_path(struct world *w, int from, int to, const char *network, enum path fate)
{
    static const int ports[] = {2377, 7946, 4788, 4789};
    for (size_t i = 0; i < ARRAY_SIZE(ports); i++) {
        CLEANUP(freep) char *id = xasprintf("%d-%s-%d", from, network, ports[i]);
        CLEANUP(freep) char *target = xasprintf("%s.%d %d", network, to, ports[i]);
        CLEANUP(freep)
        char *sent = xasprintf("probe=sent %s %s\nprobe=answered %s", target, id, target);
        CLEANUP(freep)
        char *seen = xasprintf("probe=%s %s\nprobe=%s %s", fate > PATH_LOST ? "arrived" : "", id,
                               fate == PATH_OPEN ? "received" : "", id);
        facts_read(&w->hosts[from - 1], sent);
        facts_read(&w->hosts[to - 1], seen);
    }
}

static void given_network(struct world *w, const char *network, enum path fate)
{
    given_path(w, 1, 2, network, fate);
    given_path(w, 2, 1, network, fate);
}

static void make_plan(struct world *w)
{
    plan_done(&w->plan);
    plan_make(w->hosts, w->n, &w->plan);
}

static void then_plan(struct world *w, const char *wanted)
{
    static const char *const verbs[] = {"out", "away", "stays", "creates", "joins"};
    CLEANUP(buf_done) struct buf b = {0};
    make_plan(w);
    CLEANUP(freep) char *obstacles = json_joined(w->plan.obstacles, "\n");
    ck_assert_str_eq(obstacles, "");
    for (const struct host_plan *h = w->plan.hosts; h < w->plan.hosts + w->n; h++)
        buf_addf(&b, "%s%s%s%s%s%s; ", h->installs ? "installs " : "", verbs[h->membership],
                 plan_includes(h) ? " " : "", plan_includes(h) ? ip_text(h->address).s : "",
                 h->is_manager ? " manager" : "", h->is_saved ? " saved" : "");
    buf_adds(&b, w->plan.encrypts ? "encrypts" : "");
    ck_assert_msg(fnmatch(wanted, buf_str(&b), 0) == 0, "%s", buf_str(&b));
}

static void then_obstacles(struct world *w, size_t count, const char *wanted)
{
    make_plan(w);
    CLEANUP(freep) char *obstacles = json_joined(w->plan.obstacles, "\n");
    ck_assert_msg(json_array_size(w->plan.obstacles) == count && fnmatch(wanted, obstacles, 0) == 0,
                  "%s", obstacles);
}

START_TEST(the_first_three_hosts_are_managers_on_their_private_network)
{
    WORLD(w);
    given_host(&w, SEES_ALL);
    then_plan(&w, "installs creates 203.0.113.1 manager saved; ");
    given_host(&w, SEES_ALL);
    then_plan(&w,
              "installs creates 10.0.0.1 manager saved; installs joins 10.0.0.2 manager saved; ");
    given_host(&w, SEES_ALL "has_swarmd=yes\nstate=inactive\n");
    given_host(&w, SEES_ALL "has_swarmd=yes\nis_half_installed=yes\n");
    then_plan(&w, "*saved; joins 10.0.0.3 manager saved; installs joins 10.0.0.4; ");
}
END_TEST

START_TEST(an_address_at_which_another_machine_answers_is_no_shared_network)
{
    WORLD(w);
    given_host(&w, SEES_ALL);
    given_host(&w, SEES_ALL "key=10.0.0.1 stranger\n");
    then_plan(&w, "*creates 203.0.113.1 *joins 203.0.113.2 *; encrypts");
}
END_TEST

START_TEST(the_providers_network_is_preferred_to_a_vpn)
{
    WORLD(w);
    const char *keys = "key=100.64.0.1 A\nkey=100.64.0.2 B\nkey=192.168.0.1 A\nkey=192.168.0.2 B\n";
    facts_read(given_host(&w, "address=100.64.0.1\naddress=192.168.0.1\n"), keys);
    facts_read(given_host(&w, "address=192.168.0.2\naddress=100.64.0.2\n"), keys);
    then_plan(&w, "*creates 192.168.0.1 *joins 192.168.0.2 manager saved; ");
}
END_TEST

START_TEST(a_host_behind_a_nat_needs_its_login_address_or_a_given_one)
{
    WORLD(w);
    given_host(&w, "");
    struct facts *natted = given_host(&w, "");
    natted->addresses[0] = natted->addresses[--natted->n_addresses];
    then_obstacles(&w, 1, "*--advertise-addr*");
    ck_assert(ip_parse("198.51.100.2", &natted->login_address));
    then_plan(&w, "*joins 198.51.100.2 *; encrypts");
    ck_assert(ip_parse("198.51.100.9", &natted->given_address));
    then_plan(&w, "*joins 198.51.100.9 *; encrypts");
}
END_TEST

START_TEST(all_obstacles_are_reported_together)
{
    WORLD(w);
    given_host(&w, "kernel=5.4.0\nfree_mib=10\n");
    given_host(&w, "hostname=H1\narchitecture=armv7l\n");
    given_host(&w, "has_docker=yes\ntaken_ports=2377/tcp (dockerd) \ndocker_isolates=yes\n");
    given_host(&w, "has_swarmd=yes\n");
    given_host(&w, "")->failure = xstrdup("no ssh");
    then_obstacles(&w, 8,
                   "h4: swarmd is installed*h5: no ssh*5.4.0*10 MiB*also that of "
                   "h1*armv7l*(dockerd). *swarm migrate*icc=false*");
}
END_TEST

START_TEST(a_second_run_changes_nothing)
{
    WORLD(w);
    given_host(&w, MEMBER(1) THREE("ready") "firewall=ufw\nis_half_installed=yes\n");
    given_host(&w, MEMBER(1) THREE("ready"));
    then_plan(&w, "stays 10.0.0.1 manager saved; out; ");
    ck_assert(!w.plan.hosts[0].opens_to_nodes && !w.plan.hosts[0].opens_web);
}
END_TEST

START_TEST(swarms_are_never_merged_or_replaced)
{
    WORLD(w);
    struct facts *first = given_in_context(&w, MEMBER(1));
    struct facts *second = given_host(&w, "");
    then_obstacles(&w, 1, "no manager of the context answers*");
    facts_read(second, MEMBER(2) NODE(2, "manager", "ready"));
    then_obstacles(&w, 1, "h1: it is in another swarm*");
    first->failure = xstrdup("no ssh");
    facts_read(first, "state=\nnode_id=\n");
    then_obstacles(&w, 1, "no manager of the context answers*");
    first->is_named = true;
    facts_read(second, "state=locked\nnode_id=\n");
    then_obstacles(&w, 2, "h1: no ssh\nh2: *swarm unlock");
}
END_TEST

START_TEST(a_context_of_a_docker_host_is_not_taken_over)
{
    WORLD(w);
    given_in_context(&w, SEES_ALL "has_docker=yes\n");
    given_host(&w, SEES_ALL);
    then_obstacles(&w, 1, "the context leads to h1*--name*");
}
END_TEST

START_TEST(no_host_joins_while_a_workers_firewall_would_shut_it_out)
{
    WORLD(w);
    struct facts *manager = given_in_context(&w, SEES_ALL MEMBER(1) NODE(1, "manager", "ready")
                                                     NODE(3, "worker", "ready"));
    given_host(&w, SEES_ALL);
    then_obstacles(&w, 0, "");
    facts_read(manager, "firewall=ufw\n");
    then_obstacles(&w, 1, "the node h3 *name it too");
    given_host(&w, SEES_ALL MEMBER(3) "firewall=ufw\n");
    then_obstacles(&w, 0, "");
    ck_assert(w.plan.hosts[2].opens_to_nodes);
}
END_TEST

START_TEST(a_new_host_replaces_a_dead_manager_of_the_context)
{
    WORLD(w);
    given_in_context(&w, MEMBER(1) THREE("down") SEES_ALL "firewall=ufw\nmissing_helpers=lego\n");
    given_in_context(&w, MEMBER(2) THREE("down") SEES_ALL);
    given_in_context(&w, "")->failure = xstrdup("no ssh");
    struct facts *new = given_host(&w, SEES_ALL "firewall=ufw\ntaken_web_ports=80/tcp (nginx)\n");
    then_plan(&w, "stays*; stays*; away saved; installs joins 10.0.0.4 manager saved; ");
    ck_assert(w.plan.hosts[0].opens_to_nodes && !w.plan.hosts[0].installs_helpers);
    ck_assert(w.plan.hosts[3].opens_to_nodes && !w.plan.hosts[3].opens_web);
    facts_read(new, "hostname=h3\n");
    then_obstacles(&w, 1, "*a node named h3*swarm node rm n3*");
}
END_TEST

START_TEST(a_host_that_cannot_reach_a_private_swarm_does_not_join_it)
{
    WORLD(w);
    given_in_context(&w, MEMBER(1) NODE(1, "manager", "ready") "key=10.0.0.1 A\n");
    struct facts *new = given_host(&w, "key=10.0.0.2 B\n");
    then_obstacles(&w, 1, "*--advertise-addr*");
    ck_assert(ip_parse("10.0.0.2", &new->given_address));
    then_plan(&w, "stays 10.0.0.1 manager saved; installs joins 10.0.0.2 manager saved; ");
}
END_TEST

START_TEST(encryption_is_turned_on_with_the_second_public_host)
{
    WORLD(w);
    struct facts *first =
        given_host(&w, MEMBER(1) NODE(1, "manager", "ready") "node_address=203.0.113.1\n" SEES_ALL);
    given_host(&w, SEES_ALL);
    then_plan(&w, "stays 203.0.113.1 *joins 203.0.113.2 *; encrypts");
    facts_read(first, "is_encrypted=yes\n");
    then_plan(&w, "*saved; ");
}
END_TEST

START_TEST(a_network_is_shared_only_if_the_probes_arrive)
{
    WORLD(w);
    given_host(&w, SEES_ALL); /* as with host keys of one image */
    given_host(&w, SEES_ALL);
    given_probes(&w);
    given_network(&w, "203.0.113", PATH_OPEN);
    given_network(&w, "10.0.0", PATH_LOST);
    then_plan(&w, "*creates 203.0.113.1 *; encrypts");
    ck_assert(ip_parse("10.0.0.1", &w.hosts[0].given_address));
    ck_assert(ip_parse("10.0.0.2", &w.hosts[1].given_address));
    then_obstacles(&w, 2, "h2 does not reach h1 at 10.0.0.1 on 2377/tcp*: *provider's*");
    w.hosts[0].given_address = w.hosts[1].given_address = (struct ip){0};
    given_network(&w, "10.0.0", PATH_OPEN);
    then_plan(&w, "*creates 10.0.0.1 *saved; ");
}
END_TEST

START_TEST(a_hosts_own_firewall_is_an_obstacle_unless_the_plan_opens_it)
{
    WORLD(w);
    given_host(&w, "");
    given_host(&w, "firewall=ufw\n");
    given_probes(&w);
    given_network(&w, "10.0.0", PATH_BLOCKED);
    then_obstacles(&w, 1, "*h1 at 10.0.0.1 on 2377/tcp, 7946/tcp, 4789/udp: *own firewall of h1*");
    given_path(&w, 2, 1, "10.0.0", PATH_OPEN);
    then_plan(&w, "*creates 10.0.0.1 *saved; ");
    w.plan.hosts[1].opens_to_nodes = false;
    plan_check_paths(w.hosts, w.n, &w.plan);
    ck_assert_uint_eq(json_array_size(w.plan.obstacles), 1);
    given_path(&w, 1, 2, "10.0.0", PATH_OPEN);
    json_object_del(w.hosts[0].probes, "answered 10.0.0.2 2377");
    then_obstacles(&w, 1, "*h2 at 10.0.0.2 on 2377/tcp: *provider's*");
}
END_TEST

START_TEST(a_firewall_may_renumber_the_connections_that_it_lets_through)
{
    WORLD(w);
    given_host(&w, "");
    given_host(&w, "");
    given_probes(&w);
    given_network(&w, "10.0.0", PATH_OPEN);
    json_object_del(w.hosts[1].probes, "arrived 1-10.0.0-2377");
    json_object_del(w.hosts[1].probes, "received 1-10.0.0-2377");
    facts_read(&w.hosts[0], "probe=wrote 10.0.0.2 2377 40000-2377\n");
    /* So far, it may be a firewall that has answered with a reset. */
    then_obstacles(&w, 1, "*h2 at 10.0.0.2 on 2377/tcp: *provider's*");
    facts_read(&w.hosts[1], "probe=received 40000-2377\n");
    then_plan(&w, "*creates 10.0.0.1 *saved; ");
    json_object_del(w.hosts[0].probes, "answered 10.0.0.2 2377");
    then_obstacles(&w, 1, "*h2 at 10.0.0.2 on 2377/tcp: *provider's*");
}
END_TEST

START_TEST(a_probe_that_ipsec_hides_from_its_sender_counts_if_it_is_received)
{
    WORLD(w);
    given_host(&w, "");
    given_host(&w, "");
    given_probes(&w);
    given_network(&w, "10.0.0", PATH_OPEN);
    ck_assert_int_eq(json_object_del(w.hosts[0].probes, "sent 10.0.0.2 4789 1-10.0.0-4789"), 0);
    facts_read(&w.hosts[0], "probe=wrote 10.0.0.2 4789 abc\n");
    then_obstacles(&w, 1, "*on 4789/udp: the packets do not leave*");
    facts_read(&w.hosts[1], "probe=received abc\n");
    then_plan(&w, "*creates 10.0.0.1 *saved; ");
}
END_TEST

START_TEST(a_swarm_on_other_ports_needs_no_default_one)
{
    WORLD(w);
    given_host(&w, MEMBER(1) NODE(1, "manager", "ready") "has_own_ports=yes\n");
    given_host(&w, "");
    given_probes(&w);
    given_network(&w, "10.0.0", PATH_BLOCKED);
    then_plan(&w, "stays *joins 10.0.0.2 *");
}
END_TEST

START_TEST(wireguard_is_needed_only_for_encryption)
{
    WORLD(w);
    given_host(&w, SEES_ALL);
    struct facts *second = given_host(&w, SEES_ALL "lacks_wireguard=yes\n");
    then_plan(&w, "*saved; ");
    facts_read(second, "key=10.0.0.1 stranger\n");
    then_obstacles(&w, 1, "h2: its kernel has no WireGuard*");
}
END_TEST

START_TEST(a_given_address_moves_a_node_and_a_public_one_brings_encryption)
{
    WORLD(w);
    struct facts *first =
        given_host(&w, MEMBER(1) NODE(1, "manager", "ready") NODE(2, "worker", "ready"));
    ck_assert(ip_parse("203.0.113.1", &first->given_address));
    then_obstacles(&w, 1, "the node h2 *name it too");
    struct facts *second = given_host(&w, MEMBER(2));
    then_obstacles(&w, 1, "*--advertise-addr*");
    ck_assert(ip_parse("203.0.113.2", &second->given_address));
    then_plan(&w, "stays 203.0.113.1 manager saved; stays 203.0.113.2; encrypts");
    ck_assert(w.plan.hosts[0].moves && w.plan.hosts[1].moves);
}
END_TEST

UNIT_MAIN("cli/setup/plan", the_first_three_hosts_are_managers_on_their_private_network,
          an_address_at_which_another_machine_answers_is_no_shared_network,
          the_providers_network_is_preferred_to_a_vpn,
          a_host_behind_a_nat_needs_its_login_address_or_a_given_one,
          all_obstacles_are_reported_together, a_second_run_changes_nothing,
          swarms_are_never_merged_or_replaced, a_context_of_a_docker_host_is_not_taken_over,
          no_host_joins_while_a_workers_firewall_would_shut_it_out,
          a_new_host_replaces_a_dead_manager_of_the_context,
          a_host_that_cannot_reach_a_private_swarm_does_not_join_it,
          encryption_is_turned_on_with_the_second_public_host,
          a_network_is_shared_only_if_the_probes_arrive,
          a_hosts_own_firewall_is_an_obstacle_unless_the_plan_opens_it,
          a_firewall_may_renumber_the_connections_that_it_lets_through,
          a_probe_that_ipsec_hides_from_its_sender_counts_if_it_is_received,
          a_swarm_on_other_ports_needs_no_default_one, wireguard_is_needed_only_for_encryption,
          a_given_address_moves_a_node_and_a_public_one_brings_encryption)
