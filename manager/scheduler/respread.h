/* respread.h - spreads stateless replicas again, after they have piled up on some nodes.
 *
 *     an event, or a node becomes steady -> a sweep over the services, in bounded passes
 *          -> rebalance.h plans the moves of an uneven one -> manager/rules/relocation.h makes them
 *
 * It judges by where tasks are, not by how they came there, so a new leader needs no history.
 * Without events, and with nothing to wait for, it has no timer.
 *
 * Lives on the leader only. */
#ifndef MANAGER_SCHEDULER_RESPREAD_H
#define MANAGER_SCHEDULER_RESPREAD_H

#define RESPREAD_MOVES_MAX 200U /* under way at once, in the whole swarm */

struct loop;
struct node_calls;
struct respread;
struct scheduler;
struct store;

/* Borrows its arguments, which must outlive it. */
struct respread *respread_new(struct loop *loop, struct store *store, struct scheduler *scheduler,
                              struct node_calls *calls);
void respread_free(struct respread *r);

#endif
