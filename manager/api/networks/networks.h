/* networks.h - what the two files of /networks share. */
#ifndef MANAGER_API_NETWORKS_H
#define MANAGER_API_NETWORKS_H

struct request;
struct resource;

/* The network of the swarm that the path names; it has its `network`. NULL after answering. */
const struct resource *networks_asked_for(struct request *q);

#endif
