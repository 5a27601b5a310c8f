/* plan_labels.h - a container's AppArmor profile and SELinux labels, in its plan and on the host's
 * files that it mounts. */
#ifndef AGENT_RUNTIME_PLAN_LABELS_H
#define AGENT_RUNTIME_PLAN_LABELS_H

#include "agent/runtime/security/lsm_labels.h"
#include "agent/runtime/setup/plan_writer.h"
#include "agent/runtime/spec/container_spec.h"

/* `etc_dir` has its hosts, hostname and resolv.conf. ERR_INVALID: the kernel does not know the
 * profile or a label, or a mount must not be relabeled. */
int plan_put_labels(struct plan_writer *w, const struct container_spec *spec,
                    const struct lsm_labels *labels, const char *etc_dir, struct err *e);

#endif
