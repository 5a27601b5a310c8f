/* containers.h - the handlers of /containers, and what other folders need of a container. */
#ifndef AGENT_API_CONTAINERS_CONTAINERS_H
#define AGENT_API_CONTAINERS_CONTAINERS_H

#include "agent/swarmd/api/json/stats_json.h"
#include "agent/swarmd/api/request/context.h"

/* ---- containers.c ---- */

api_handler api_container_list, api_container_inspect;

/* ---- container_life.c ---- */

api_handler api_container_create, api_container_start, api_container_stop, api_container_restart,
    api_container_kill, api_container_wait, api_container_remove, api_container_pause,
    api_container_unpause, api_container_rename, api_container_update, api_network_connect,
    api_network_disconnect;

/* ---- container_files.c ---- */

api_handler api_archive_stat, api_archive_get, api_archive_put, api_container_changes,
    api_container_export, api_commit;

/* ---- container_prune.c ---- */

api_handler api_container_prune;

/* ---- container_ports.c ---- */

/* Add the ports that it only exposes to its JSON: of a list (the image's), and of inspect. */
void api_exposed_list(struct api *a, json_t *summary, const struct container_view *v);
void api_exposed_inspect(struct api *a, json_t *container, const struct container_view *v);

/* ---- container_references.c ---- */

/* Adds them to Config.Volumes of its inspect JSON. */
void api_add_image_volumes(struct api *a, json_t *container, const struct container_view *v);
/* Gives the networks of this host their names and ids in its JSON, of a list or of inspect. */
void api_name_networks(struct api *a, json_t *container, const struct container_view *v);

/* ---- container_size.c ---- */

/* Notes in `container`, its JSON of a list or of inspect, what api_sizes_fill() needs. */
void api_size_ask(struct api *a, json_t *container, const struct container_view *v);
/* Gives one such, or an array of them, SizeRw and SizeRootFs. Blocks: in a worker. */
void api_sizes_fill(json_t *containers);
/* Does that, and answers with them. */
void api_reply_sized(struct api *a, struct http_request *r, json_t *take);

/* ---- logs.c ---- */

api_handler api_container_logs;

/* ---- stats.c ---- */

api_handler api_container_stats;

/* What a container uses now (stats_json.h); zeroed if it does not run. */
struct stats_sample api_stats_sample(struct api *a, const struct container_view *v);

/* ---- top.c ---- */

api_handler api_container_top;

#endif
