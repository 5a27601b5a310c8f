/* waste.h - the files in an image's layers that later layers overwrite or delete. Every node
 * downloads and stores them, and no container sees them. */
#ifndef AGENT_SWARM_IMAGE_SCAN_WASTE_H
#define AGENT_SWARM_IMAGE_SCAN_WASTE_H

#include "common/err.h"
#include "proto/image_scan.pb-c.h"

#define WASTE_FILES_LISTED 20

/* Sets the report's sizes and `most_wasted`. `layers` are the unpacked layers, topmost first; those
 * from `n_visible` on lie below one that hides everything. Opens no file. */
int waste_measure(char *const *layers, size_t n_visible, ScanReport *report, struct err *e);

#endif
