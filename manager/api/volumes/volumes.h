/* volumes.h - /swarm.v1/volumes: the volumes of all nodes. Docker's /volumes is each host's own. */
#ifndef MANAGER_API_VOLUMES_H
#define MANAGER_API_VOLUMES_H

struct request;
struct volume_reports;

/* NULL where the manager has none. */
const struct volume_reports *volumes_reported(const struct request *q);

/* volumes.c */
void volumes_list(struct request *q); /* all, or those of the name q->word */
void volumes_delete(struct request *q);

/* volume_steer.c */
void volumes_move(struct request *q);
void volumes_release(struct request *q);

#endif
