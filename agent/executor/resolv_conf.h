/* resolv_conf.h - how a container finds names: its /etc/resolv.conf, and whom its own name server
 * asks for it. Pure.
 *
 *     on the host's network      what the host has
 *     on the bridge alone        the host's servers that can be reached from there
 *     on a network of the swarm  127.0.0.11 (agent/resolver), which knows the swarm's names and
 *                                asks the host's servers for the rest
 *
 * Servers, search domains and options of the spec stand in for the host's. */
#ifndef AGENT_EXECUTOR_RESOLV_CONF_H
#define AGENT_EXECUTOR_RESOLV_CONF_H

#include <stddef.h>

#include "agent/resolver/resolver.h"
#include "common/ip.h"
#include "proto/node.pb-c.h"

/* `host_text` is the host's file. The caller's to free. */
char *resolv_conf_text(const AssignedSpec *s, const char *host_text);

/* For a container on a network of the swarm; at least one. */
size_t resolv_conf_servers(const AssignedSpec *s, const char *host_text,
                           struct ip ret[RESOLVER_SERVERS_MAX]);

#endif
