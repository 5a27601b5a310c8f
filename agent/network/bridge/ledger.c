/* ledger.c - see ledger.h. */
#include "agent/network/bridge/ledger.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/network/ports/port.h"
#include "common/disk/checksum.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define FILE_NAME      "network.json"
#define FILE_BYTES_MAX (64 << 20)
#define FILE_VERSION   1

struct ledger_record *ledger_record_new(const char *id, uint32_t addr,
                                        const struct network_port *ports, size_t n)
{
    struct ledger_record *r = xcalloc(1, sizeof(*r));
    r->id = xstrdup(id);
    r->addr = addr;
    r->netns_fd = -1;
    r->ports_len = n;
    r->ports = n > 0 ? xmemdup(ports, n * sizeof(*ports)) : NULL;
    r->held = n > 0 ? xcalloc(n, sizeof(*r->held)) : NULL;
    for (size_t i = 0; i < n; i++)
        r->held[i] = -1;
    return r;
}

int ledger_record_enter(struct ledger_record *r, int netns_fd, struct err *e)
{
    closep(&r->netns_fd);
    r->netns_fd = netns_fd < 0 ? -1 : fcntl(netns_fd, F_DUPFD_CLOEXEC, 0);
    return netns_fd >= 0 && r->netns_fd < 0
               ? err_errno(e, errno, "container %.12s: its network namespace", r->id)
               : 0;
}

void ledger_record_free(struct ledger_record *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->ports_len; i++)
        closep(&r->held[i]);
    closep(&r->netns_fd);
    free(r->held);
    free(r->ports);
    free(r->id);
    free(r);
}

void ledger_record_freep(struct ledger_record **r)
{
    ledger_record_free(*r);
}

static void free_value(void *r)
{
    ledger_record_free(r);
}

void ledger_init(struct ledger *rs)
{
    *rs = (struct ledger){0};
    map_init(&rs->by_id, 0);
}

void ledger_done(struct ledger *rs)
{
    map_done(&rs->by_id, free_value);
}

struct ledger_record *ledger_get(const struct ledger *rs, const char *id)
{
    return map_gets(&rs->by_id, id);
}

void ledger_add(struct ledger *rs, struct ledger_record *r)
{
    void *old = map_sets(&rs->by_id, r->id, r);
    assert(old == NULL);
}

void ledger_remove(struct ledger *rs, const char *id)
{
    ledger_record_free(map_dels(&rs->by_id, id));
}

static bool ports_collide(const struct network_port *a, const struct network_port *b)
{
    return a->proto == b->proto && a->host_port == b->host_port &&
           (a->host_ip.s_addr == INADDR_ANY || b->host_ip.s_addr == INADDR_ANY ||
            a->host_ip.s_addr == b->host_ip.s_addr);
}

const struct ledger_record *ledger_port_owner(const struct ledger *rs, const struct network_port *p)
{
    size_t it = 0;
    const struct ledger_record *r;
    while ((r = map_next(&rs->by_id, &it, NULL, NULL)) != NULL)
        for (size_t i = 0; i < r->ports_len; i++)
            if (ports_collide(&r->ports[i], p))
                return r;
    return NULL;
}

static json_t *json_addr(struct in_addr a)
{
    char text[INET_ADDRSTRLEN];
    inet_ntop(AF_INET, &a, text, sizeof(text));
    return json_string(text);
}

static json_t *port_to_json(const struct network_port *p)
{
    json_t *o = json_object();
    json_object_set_new(o, "proto", json_string(port_proto_name(p->proto)));
    json_object_set_new(o, "host_ip", json_addr(p->host_ip));
    json_object_set_new(o, "host_port", json_integer(p->host_port));
    json_object_set_new(o, "container_port", json_integer(p->container_port));
    if (!p->clients.are_limited)
        return o;
    json_t *clients = json_array();
    for (size_t i = 0; i < p->clients.n; i++)
        json_array_append_new(clients, json_string(cidr_text(p->clients.v[i]).s));
    json_object_set_new(o, "clients", clients);
    return o;
}

static json_t *record_to_json(const struct ledger_record *r)
{
    json_t *o = json_object(), *ports = json_array();
    json_object_set_new(o, "id", json_string(r->id));
    json_object_set_new(o, "addr", json_addr((struct in_addr){htonl(r->addr)}));
    for (size_t i = 0; i < r->ports_len; i++)
        json_array_append_new(ports, port_to_json(&r->ports[i]));
    json_object_set_new(o, "ports", ports);
    return o;
}

int ledger_save(const struct ledger *rs, const char *dir, struct err *e)
{
    CLEANUP(json_decrefp) json_t *file = json_object();
    json_t *attachments = json_array();
    size_t it = 0;
    const struct ledger_record *r;
    while ((r = map_next(&rs->by_id, &it, NULL, NULL)) != NULL)
        json_array_append_new(attachments, record_to_json(r));
    json_object_set_new(file, "version", json_integer(FILE_VERSION));
    if (rs->has_subnet)
        json_object_set_new(file, "subnet", json_string(subnet_text(rs->subnet).s));
    if (rs->forwards_since[0] != '\0')
        json_object_set_new(file, "forwards_since_boot", json_string(rs->forwards_since));
    json_object_set_new(file, "attachments", attachments);

    CLEANUP(freep) char *text = json_text(file);
    CLEANUP(closep) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_errno(e, errno, "open %s", dir);
    int rv = checksum_write_file(fd, FILE_NAME, CHECKSUM_JSON, text, strlen(text), e);
    return rv < 0 ? err_wrap(e, "save the network's state in %s", dir) : 0;
}

static int addr_from_json(const json_t *o, const char *key, struct in_addr *ret, struct err *e)
{
    const char *text = NULL;
    if (json_get_string(o, key, &text, e) < 0)
        return ERR_CORRUPT;
    if (text == NULL || inet_pton(AF_INET, text, ret) != 1)
        return err_set(e, ERR_CORRUPT, "%s is not an IPv4 address", key);
    return 0;
}

static int number_from_json(const json_t *o, const char *key, uint16_t *ret, struct err *e)
{
    uint64_t n = 0;
    if (json_get_uint64(o, key, &n, e) < 0)
        return ERR_CORRUPT;
    if (n == 0 || n > UINT16_MAX)
        return err_set(e, ERR_CORRUPT, "%s is not a valid port", key);
    *ret = (uint16_t)n;
    return 0;
}

static int port_from_json(const json_t *o, struct network_port *ret, struct err *e)
{
    const char *proto = NULL;
    char **clients = NULL;
    if (json_get_string(o, "proto", &proto, e) < 0 ||
        addr_from_json(o, "host_ip", &ret->host_ip, e) < 0 ||
        number_from_json(o, "host_port", &ret->host_port, e) < 0 ||
        number_from_json(o, "container_port", &ret->container_port, e) < 0)
        return ERR_CORRUPT;
    if (json_get_strings(o, "clients", &clients, e) < 0)
        return ERR_CORRUPT;
    if (clients != NULL) {
        ret->clients = clients_read(clients, strv_len(clients));
        ret->clients.are_limited = true;
    }
    strv_free(clients);
    if (proto == NULL || (strcmp(proto, "tcp") != 0 && strcmp(proto, "udp") != 0))
        return err_set(e, ERR_CORRUPT, "proto is neither tcp nor udp");
    ret->proto = strcmp(proto, "tcp") == 0 ? IPPROTO_TCP : IPPROTO_UDP;
    return 0;
}

static int record_from_json(struct ledger *rs, const json_t *o, struct err *e)
{
    const char *id = NULL;
    struct in_addr addr;
    json_t *ports = NULL;
    if (json_get_string(o, "id", &id, e) < 0 || addr_from_json(o, "addr", &addr, e) < 0 ||
        json_get_array(o, "ports", &ports, e) < 0)
        return ERR_CORRUPT;
    if (id == NULL || strlen(id) > NETWORK_ID_CHARS_MAX || ledger_get(rs, id) != NULL)
        return err_set(e, ERR_CORRUPT, "an attachment without a unique id");
    size_t n = json_array_size(ports);
    if (n > NETWORK_PORTS_MAX)
        return err_set(e, ERR_CORRUPT, "%zu ports of one container", n);
    CLEANUP(freep) struct network_port *list = xcalloc(n + 1, sizeof(*list));
    for (size_t i = 0; i < n; i++)
        if (port_from_json(json_array_get(ports, i), &list[i], e) < 0)
            return ERR_CORRUPT;
    ledger_add(rs, ledger_record_new(id, ntohl(addr.s_addr), list, n));
    return 0;
}

static int parse(struct ledger *rs, const struct buf *text, struct err *e)
{
    CLEANUP(json_decrefp) json_t *file = json_parse((const char *)text->data, text->len, e);
    int64_t version = 0;
    const char *subnet = NULL, *boot = NULL;
    json_t *attachments = NULL, *one;
    size_t i;
    if (file == NULL || json_get_int64(file, "version", &version, e) < 0 ||
        json_get_string(file, "subnet", &subnet, e) < 0 ||
        json_get_string(file, "forwards_since_boot", &boot, e) < 0 ||
        json_get_array(file, "attachments", &attachments, e) < 0)
        return ERR_CORRUPT;
    if (version != FILE_VERSION)
        return err_set(e, ERR_CORRUPT, "unsupported version %lld", (long long)version);
    rs->has_subnet = subnet != NULL && subnet_parse(subnet, &rs->subnet);
    if (boot != NULL && strlen(boot) == BOOT_ID_CHARS)
        memcpy(rs->forwards_since, boot, BOOT_ID_CHARS);
    json_array_foreach(attachments, i, one)
        if (record_from_json(rs, one, e) < 0)
            return ERR_CORRUPT;
    return 0;
}

int ledger_load(struct ledger *rs, const char *dir, struct err *e)
{
    CLEANUP(closep) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_errno(e, errno, "open %s", dir);
    fs_sweep_unfinished(dir);
    CLEANUP(buf_done) struct buf text = {0};
    int rv = checksum_read_file(fd, FILE_NAME, CHECKSUM_JSON, FILE_BYTES_MAX, &text, e);
    if (rv == ERR_NOT_FOUND)
        return 0;
    struct err why = {0};
    if (rv == ERR_CORRUPT)
        (void)err_set(&why, rv, "its checksum does not match");
    if (rv == ERR_CORRUPT || (rv == 0 && parse(rs, &text, &why) < 0))
        return err_set(e, ERR_CORRUPT,
                       "read %s/%s: %s; restore a copy of it, or " CHECKSUM_JSON_REMEDY
                       ". Move it away only if no container is left: it is the only record of "
                       "which addresses and ports are in use",
                       dir, FILE_NAME, why.msg);
    return rv < 0 ? err_wrap(e, "read %s/%s", dir, FILE_NAME) : 0;
}
