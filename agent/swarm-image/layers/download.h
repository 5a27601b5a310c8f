/* download.h - one layer's blob on its way from the fetcher into the store, hashed as it arrives.
 *
 * Only the digest decides whether it is the right one. Wrong bytes from a mirror are fetched again
 * from the next endpoint. A layer that the registry lacks comes from the `urls` in its manifest.
 * A download from another node that ends early leaves its bytes for the next. */
#ifndef AGENT_SWARM_IMAGE_DOWNLOAD_H
#define AGENT_SWARM_IMAGE_DOWNLOAD_H

#include "agent/swarm-image/registry/fetcher.h"

struct download;

/* Requests a layer of `manifest`; its index is the id of its events. Borrows the pointers. */
int download_start(struct download **ret, const struct job *job, struct fetcher *fetcher,
                   const struct manifest *manifest, size_t layer, struct err *e);

/* Takes one of its events. 1: the blob is in the store. 0: more events follow. */
int download_advance(struct download *d, const struct fetch_event *ev, struct err *e);

/* After the fetcher has stopped, or the download has ended. */
void download_free(struct download *d);

#endif
