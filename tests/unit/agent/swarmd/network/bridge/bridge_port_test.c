/* bridge_port_test.c - tests agent/swarmd/network/bridge/bridge_port.c by what a hostile container
 * may try with its neighbours and its host. Needs root. */
#include "tests/unit/agent/swarmd/network/lab.h"

#include "tests/lib/unit.h"

#define VICTIM  "172.17.0.2"
#define LIAR    "172.17.0.3"
#define GATEWAY "172.17.0.1"

/* A container with a published port, and another one that does what it likes. */
struct pair {
    struct lab lab;
    int victim, liar;
    int server;     /* the victim's, on port 80 */
    int host;       /* a server of the host, on port 5000 */
    struct rtnl *r; /* speaks of the liar's namespace */
    unsigned eth0;
};

static void given_pair(struct pair *p)
{
    struct rtnl_link link;
    const struct network_port port = {
        .proto = IPPROTO_UDP, .host_port = 8080, .container_port = 80};
    lab_start(&p->lab);
    p->victim = netns_new(&p->lab);
    p->liar = netns_new(&p->lab);
    lab_attach_ok(&p->lab, "victim", p->victim, &port, 1);
    lab_attach_ok(&p->lab, "liar", p->liar, NULL, 0);
    p->server = serve(&p->lab, p->victim, SOCK_DGRAM, "0.0.0.0", 80);
    p->host = serve(&p->lab, p->lab.host_ns, SOCK_DGRAM, "0.0.0.0", 5000);
    enter(p->liar);
    ck_assert_int_eq(rtnl_open(&p->r, NULL), 0);
    enter(p->lab.host_ns);
    ck_assert_int_eq(rtnl_link_find(p->r, "eth0", &link, NULL), 0);
    p->eth0 = link.index;
}

static void end_pair(struct pair *p)
{
    rtnl_free(p->r);
    close(p->server);
    close(p->host);
    close(p->victim);
    close(p->liar);
    lab_end(&p->lab);
}

static bool reaches(struct pair *p, int from, const char *to, uint16_t port, int server)
{
    return talks(&p->lab, from, SOCK_DGRAM, to, port, server, NULL);
}

/* Does the server hear what the liar sends there under this address? */
static bool hears(struct pair *p, int server, const char *to, uint16_t port, const char *from)
{
    int fd = socket_in(&p->lab, p->liar, SOCK_DGRAM);
    struct sockaddr_in sa = sockaddr_of(from, 0);
    char got[4];
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    sa = sockaddr_of(to, port);
    ck_assert_int_eq(sendto(fd, "ping", 4, 0, (struct sockaddr *)&sa, sizeof(sa)), 4);
    close(fd);
    return readable(server, 400) && recv(server, got, 4, 0) == 4;
}

static bool is_believed(struct pair *p, const char *from)
{
    return hears(p, p->host, GATEWAY, 5000, from);
}

START_TEST(containers_meet_by_published_ports_alone)
{
    struct pair p;
    uint8_t gateway[6];
    given_pair(&p);
    ck_assert(reaches(&p, p.liar, HOST_IP, 8080, p.server));
    ck_assert(!hears(&p, p.server, VICTIM, 80, LIAR));
    /* nor by way of the host */
    mac_of_addr(ip(GATEWAY), gateway);
    ck_assert_int_eq(rtnl_neighbour_set(p.r, p.eth0, ip_from_v4(ip(VICTIM)), gateway, NULL), 0);
    ck_assert(!hears(&p, p.server, VICTIM, 80, LIAR));
    ck_assert(reaches(&p, p.lab.host_ns, VICTIM, 80, p.server)); /* who may */
    end_pair(&p);
}
END_TEST

START_TEST(a_container_takes_nobodys_address)
{
    struct pair p;
    given_pair(&p);
    ck_assert(is_believed(&p, LIAR));
    ck_assert_int_eq(rtnl_addr_add(p.r, p.eth0, ip(VICTIM), 32, NULL), 0);
    ck_assert(!is_believed(&p, VICTIM));
    /* now it asks for the gateway's MAC, in the victim's name */
    ck_assert_int_eq(rtnl_link_down(p.r, p.eth0, NULL), 0);
    ck_assert_int_eq(rtnl_link_up(p.r, p.eth0, NULL), 0);
    ck_assert(!is_believed(&p, VICTIM));
    ck_assert(reaches(&p, p.lab.outside_ns, HOST_IP, 8080, p.server));
    end_pair(&p);
}
END_TEST

START_TEST(a_container_takes_nobodys_mac)
{
    struct pair p;
    uint8_t mac[6];
    given_pair(&p);
    ck_assert(reaches(&p, p.lab.outside_ns, HOST_IP, 8080, p.server));
    ck_assert(is_believed(&p, LIAR));
    mac_of_addr(ip(VICTIM), mac);
    ck_assert_int_eq(rtnl_link_set_mac(p.r, p.eth0, mac, NULL), 0);
    ck_assert(!is_believed(&p, LIAR));
    ck_assert(reaches(&p, p.lab.outside_ns, HOST_IP, 8080, p.server));
    end_pair(&p);
}
END_TEST

static void on_reconciled(void *arg, const char *id, const struct network_attachment *a,
                          const struct port_list *ports, int rv, const struct err *e)
{
    (void)a, (void)ports, (void)e;
    ck_assert_int_eq(rv, 0);
    *(bool *)arg = id == NULL;
}

/* An earlier version's swarmd has left them so. */
START_TEST(ports_that_were_open_are_closed)
{
    struct pair p;
    struct rtnl *r = NULL;
    struct rtnl_link links[2], bridge;
    const char *const names[] = {"swv-ac110002", "swv-ac110003"};
    bool fired = false;
    given_pair(&p);
    const struct network_live live[] = {{"victim", p.victim}, {"liar", p.liar}};
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(rtnl_link_find(r, "swarm0", &bridge, NULL), 0);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        ck_assert_int_eq(rtnl_link_find(r, names[i], &links[i], NULL), 0);
        ck_assert_int_eq(rtnl_port_set(r, links[i].index, bridge.index, RTNL_PORT_ANSWERS, NULL),
                         0);
    }
    ck_assert(!reaches(&p, p.liar, VICTIM, 80, p.server)); /* neither is a member */
    network_reconcile(p.lab.net, live, ARRAY_SIZE(live), on_reconciled, &fired);
    lab_wait(&p.lab, &fired);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        ck_assert_int_eq(rtnl_link_get(r, links[i].index, &links[i], NULL), 0);
        ck_assert(links[i].alone);
    }
    ck_assert(!reaches(&p, p.liar, VICTIM, 80, p.server));
    ck_assert(reaches(&p, p.lab.outside_ns, HOST_IP, 8080, p.server));
    rtnl_free(r);
    end_pair(&p);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/bridge/bridge_port", containers_meet_by_published_ports_alone,
          a_container_takes_nobodys_address, a_container_takes_nobodys_mac,
          ports_that_were_open_are_closed)
