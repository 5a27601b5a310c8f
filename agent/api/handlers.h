/* handlers.h - the handlers that the table in route.c names, by the file they are in. */
#ifndef AGENT_API_HANDLERS_H
#define AGENT_API_HANDLERS_H

#include "agent/api/route.h"

/* system.c */
api_handler api_ping, api_version, api_info;
/* disk_usage.c */
api_handler api_disk_usage;
/* swarm.c */
api_handler api_swarm_init, api_swarm_join, api_swarm_leave, api_swarm_unlock;
/* rejoin.c */
api_handler api_swarm_rejoin;
/* restore.c */
api_handler api_swarm_restore;
/* images.c */
api_handler api_image_list, api_image_inspect, api_image_history, api_image_tag, api_image_remove,
    api_image_prune;
/* transfer.c */
api_handler api_image_create, api_image_load, api_image_push, api_distribution, api_auth;
/* build.c */
api_handler api_build;
/* save.c */
api_handler api_image_save;
/* containers.c */
api_handler api_container_list, api_container_inspect;
/* container_life.c */
api_handler api_container_create, api_container_start, api_container_stop, api_container_restart,
    api_container_kill, api_container_wait, api_container_remove, api_container_pause,
    api_container_unpause, api_container_rename, api_container_update, api_network_connect,
    api_network_disconnect;
/* container_attach.c */
api_handler api_container_attach, api_container_resize;
/* container_files.c */
api_handler api_archive_stat, api_archive_get, api_archive_put, api_container_changes,
    api_container_export, api_commit;
/* container_prune.c */
api_handler api_container_prune;
/* logs.c */
api_handler api_container_logs;
/* stats.c */
api_handler api_container_stats;
/* top.c */
api_handler api_container_top;
/* exec.c */
api_handler api_exec_create, api_exec_start, api_exec_inspect, api_exec_resize;
/* volumes.c */
api_handler api_volume_list, api_volume_create, api_volume_inspect, api_volume_remove,
    api_volume_prune;

/* volume_archive.c */
api_handler api_volume_backup, api_volume_restore;
/* networks.c */
api_handler api_network_list, api_network_inspect, api_network_remove, api_network_create,
    api_network_prune;
/* events.c */
api_handler api_events;
/* system.c: no plugins, nothing built */
api_handler api_plugin_list, api_build_prune;

/* doctor.c */
api_handler api_doctor_host, api_doctor_data_path;

#endif
