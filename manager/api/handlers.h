/* handlers.h - what the route table points to: a function per path, a file per noun. Each ends its
 * request as request.h says. */
#ifndef MANAGER_API_HANDLERS_H
#define MANAGER_API_HANDLERS_H

struct request;

/* swarm.c */
void swarm_inspect(struct request *q);
void swarm_update(struct request *q);
void swarm_unlock_key(struct request *q);
void swarm_info(struct request *q); /* the Swarm member of GET /info, which swarmd answers */

/* nodes.c */
void nodes_list(struct request *q);
void nodes_inspect(struct request *q);
void nodes_update(struct request *q);
void nodes_delete(struct request *q);

/* services.c */
void services_list(struct request *q);
void services_create(struct request *q);
void services_inspect(struct request *q);
void services_update(struct request *q);
void services_delete(struct request *q);

/* steer.c */
void services_pause(struct request *q);
void services_resume(struct request *q);
void services_promote(struct request *q);
void services_abort(struct request *q);

/* history.c */
void services_history(struct request *q);

/* explain.c */
void services_explain(struct request *q);

/* rebalance.c */
void rebalance_show(struct request *q);
void services_move(struct request *q);

/* stack_*.c: beyond Docker; stack.h */
void stacks_history(struct request *q);
void stacks_forget(struct request *q);
void stacks_plan(struct request *q);
void stacks_turn_begin(struct request *q);
void stacks_turn_renew(struct request *q);
void stacks_turn_end(struct request *q);
void stacks_record(struct request *q);
void stacks_file_put(struct request *q);
void stacks_file_retire(struct request *q);

/* metrics.c: beyond Docker */
void metrics_show(struct request *q);

/* tasks.c */
void tasks_list(struct request *q);
void tasks_inspect(struct request *q);

/* logs.c */
void services_logs(struct request *q);
void tasks_logs(struct request *q);
void stacks_logs(struct request *q); /* beyond Docker: of all its services, always in frames */

/* events.c */
void events_stream(struct request *q);

/* resources.c: secrets and configs */
void secrets_list(struct request *q);
void secrets_create(struct request *q);
void secrets_inspect(struct request *q);
void secrets_update(struct request *q);
void secrets_delete(struct request *q);
void configs_list(struct request *q);
void configs_create(struct request *q);
void configs_inspect(struct request *q);
void configs_update(struct request *q);
void configs_delete(struct request *q);

/* rotate.c: beyond Docker */
void secrets_set(struct request *q);
void configs_set(struct request *q);

/* networks.c */
void networks_list(struct request *q);
void networks_prune(struct request *q);
void networks_inspect(struct request *q);
void networks_delete(struct request *q);

/* network_new.c */
void networks_create(struct request *q);
void networks_extend(struct request *q); /* beyond Docker: another subnet */

/* verify.c: beyond Docker */
void networks_verify(struct request *q);

/* probe.c: beyond Docker */
void networks_probe(struct request *q);
void doctor_nodes(struct request *q);

#endif
