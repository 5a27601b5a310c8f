/* host_finding.h - a finding of `swarm doctor` as the API shows it. */
#ifndef PROTO_HOST_FINDING_H
#define PROTO_HOST_FINDING_H

#include <jansson.h>

#include "proto/health.pb-c.h"

/* The findings of at least level `least`: [{"Check", "Level": "ok"|"warning"|"error", "Message",
 * "Remedy"}], the caller's. */
json_t *host_findings_json(const HostChecked *m, HostFinding__Level least);

#endif
