/* names.h - what the names of a network mean to a container on it, by its endpoint table.
 *
 *     web              the service, by its name or an alias: its virtual IP, or its tasks'
 *     tasks.web        its tasks
 *     web.1.<task id>  one task, as its container is called; of a global service with the node's id
 *                      for the slot
 *     box              the standalone containers that serve, by name, alias or short id
 *     mq-1             the tasks and standalone containers with this hostname or short id
 *
 * and each with ".NETWORK" behind. Where a name has several meanings, enum names_rank decides.
 *
 * A caller sees the tasks that serve, itself, and the starting tasks of its own service. By
 * hostname it also sees the starting tasks of its peer group (ServiceRow.peer_group), and members
 * of a cluster by all their names. While no task serves, a service's name means these tasks, or the
 * caller itself, and not the virtual IP.
 *
 * Names in lower case, without a dot at the end. Pure. */
#ifndef AGENT_NETWORK_OVERLAY_NAMES_H
#define AGENT_NETWORK_OVERLAY_NAMES_H

#include "agent/swarmd/network/overlay/table/table.h"

#define NAME_BYTES 256

/* The first meaning wins, on one network and among all of a container's networks. Any node may call
 * its containers what it likes, so they come after every service. */
enum names_rank {
    NAMES_OWN_SERVICE,  /* a service of the caller's stack, by name or alias */
    NAMES_SERVICE,      /* another one by its name, or one that is in no stack by an alias */
    NAMES_OWN_HOSTNAME, /* tasks of the caller's stack */
    NAMES_OWN_RESERVED, /* a hostname of the caller's stack, and no task has it now */
    NAMES_STACK_ALIAS,  /* a service of another stack, by an alias */
    NAMES_CONTAINER,    /* standalone containers, by name or alias */
    NAMES_HOSTNAME,     /* other tasks */
    NAMES_CONTAINER_HOSTNAME,
    NAMES_NONE,
};

/* Address numbers, in no order. */
struct names_found {
    struct numbers services; /* virtual ones */
    struct numbers tasks;
    enum names_rank rank;
    /* A standalone container's, and with a dot, but not below the network's name:
     * "api.example.com". That is told to standalone containers alone, or any node could lead
     * services' calls outside to itself. */
    bool is_foreign;
};
void names_found_done(struct names_found *f);

/* `caller` is the address number of the container that asks. False: nothing here has the name. True
 * and empty: it has, and the caller sees none of its tasks. */
bool names_find(const struct table *t, uint32_t caller, const char *name, struct names_found *ret);

/* Is `name` this alias, with or without ".NETWORK" behind it? */
bool names_is_alias(const struct table *t, const char *name, const char *alias);

/* Is this network one of that stack's own ("shop_default" of "shop")? Members of a stack find each
 * other there rather than on a network that it shares with others. */
bool names_is_stack_network(const char *network, const char *stack);

/* The stack of the task with this address; "" if it is in none. */
const char *names_stack_at(const struct table *t, uint32_t number);

/* Is it a standalone container that has this address? */
bool names_is_container(const struct table *t, uint32_t number);

/* "web.1.<task id>.NETWORK", "web.NETWORK" for a virtual address, "box.NETWORK"; "" if nobody has
 * it. */
void names_of(const struct table *t, uint32_t number, char ret[NAME_BYTES]);

#endif
