/* check.h - may this change be done? Pure questions to the state, asked before anything is done.
 *
 * Once check_change() said yes, the change's operations cannot fail. */
#ifndef MANAGER_STORE_CHECK_H
#define MANAGER_STORE_CHECK_H

#include "common/err.h"
#include "manager/store/state.h"

/* ERR_UNIMPLEMENTED if a newer manager wrote something that we do not know. */
int check_entry_known(const Entry *entry, struct err *e);

/* The verdict: well-formed, every precondition holds (in order), and what must be true in any case
 * stays true (names of services and of resources of a kind are unique). */
int check_change(const struct store *s, const Change *c, struct err *e);

/* Precondition FILE_UNUSED: ERR_INVALID "secret 'key' is in use by the following service: web". */
int check_file_unused(const struct store *s, struct id id, struct err *e);

/* The parts of check_network.c. Preconditions NETWORK_FREE and NETWORK_UNUSED: */
int check_network_free(const struct store *s, const Network *wanted, struct id id, struct err *e);
int check_network_unused(const struct store *s, struct id id, struct err *e);
/* ERR_PRECONDITION: the address of a node is one of a network's. Every host would lead what is for
 * it into the network, and never reach the node. What is no address is fine. */
int check_host_address(const struct store *s, const char *host, struct err *e);
/* For what is put in place of a resource: a network's numbers go on meaning the same addresses. */
int check_network_kept(const Resource *old, const Resource *put, struct err *e);

/* The service, other than `but`, that publishes the port in ingress mode; NULL: none. */
const struct service *check_port_user(const struct store *s, const PortConfig *port, struct id but);
/* Adds those that check_port_user() would find in `svc`: as allocated, and as asked for. */
struct port_set;
void check_add_ingress_ports(struct port_set *set, const struct service *svc);

#endif
