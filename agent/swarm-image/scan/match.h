/* match.h - matches the packages of reports against the advisories, with osv-scanner.
 *
 * It runs once per ecosystem, for all reports together: loading the advisories is most of its time
 * and memory, and it drops a package if another ecosystem has one of the same name and version. */
#ifndef AGENT_SWARM_IMAGE_SCAN_MATCH_H
#define AGENT_SWARM_IMAGE_SCAN_MATCH_H

#include "agent/swarm-image/job/job.h"
#include "proto/image_scan.pb-c.h"

/* Replaces `findings` and `unmatched` of each report. */
int match_reports(const struct job *job, const ScannerState *state, ScanReport *const *reports,
                  size_t n, struct err *e);

#endif
