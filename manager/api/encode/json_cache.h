/* json_cache.h - JSON of objects, kept as long as they stay as they are.
 *
 * A client that waits for an update asks for its service, its tasks and all nodes five times a
 * second. Nothing of that is made anew unless it has changed: services and nodes are kept by
 * generation, task specs by version. What a pointer shows is good until the next call. */
#ifndef MANAGER_API_JSON_CACHE_H
#define MANAGER_API_JSON_CACHE_H

#include "manager/store/store.h"

struct json_cache;

struct json_cache *json_cache_new(const struct store *s);
void json_cache_free(struct json_cache *t);

/* As encode_service_open(), encode_node_open() and encode_attached_network(). */
const char *json_cache_service(struct json_cache *t, const struct service *svc);
const char *json_cache_node(struct json_cache *t, const struct node *n);
const char *json_cache_attached_network(struct json_cache *t, const struct resource *r);
/* The TaskTemplate that the task was made from: the client's own if it is still the service's. */
const char *json_cache_task_spec(struct json_cache *t, const struct task *task);
const char *json_cache_tls_info(struct json_cache *t);

#endif
