/* names.h - what the names of a network mean, by its endpoint table.
 *
 *     web              the service, by its name or an alias: its virtual address, or its tasks'
 *     tasks.web        the tasks of it that serve
 *     web.1.<task id>  one task, as its container is called; of a global service with the node's id
 *                      for the slot
 *     box              the standalone containers that serve, by name, alias or short id
 *
 * and each with ".NETWORK" behind. Any node may call its containers what it likes: so a name is
 * theirs only if it means none of the first three, with the network's name or without. Names in
 * lower case, without a dot at the end. Pure. */
#ifndef AGENT_NETWORK_OVERLAY_NAMES_H
#define AGENT_NETWORK_OVERLAY_NAMES_H

#include "agent/network/overlay/table.h"

#define NAME_BYTES 256

/* Address numbers, in no order. */
struct names_found {
    struct numbers services; /* virtual ones */
    struct numbers tasks;
    bool of_containers; /* standalone ones: a service on another network has the better right */
    /* Theirs, and with a dot, but not below the network's name: "api.example.com". That is told to
     * standalone containers alone, or any node could lead services' calls outside to itself. */
    bool is_foreign;
};
void names_found_done(struct names_found *f);

/* False: nothing here has the name. True and empty: it has, and nobody serves. */
bool names_find(const struct table *t, const char *name, struct names_found *ret);

/* Is it a standalone container that has this address? */
bool names_is_container(const struct table *t, uint32_t number);

/* "web.1.<task id>.NETWORK", "web.NETWORK" for a virtual address, "box.NETWORK"; "" if nobody has
 * it. */
void names_of(const struct table *t, uint32_t number, char ret[NAME_BYTES]);

#endif
