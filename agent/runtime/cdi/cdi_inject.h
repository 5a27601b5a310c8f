/* cdi_inject.h - a container's spec with what its CDI devices add to it.
 *
 * The files are read for each start, as Docker does: a driver's upgrade rewrites them. A container
 * without such devices costs a copy of the struct. */
#ifndef AGENT_RUNTIME_CDI_INJECT_H
#define AGENT_RUNTIME_CDI_INJECT_H

#include "agent/runtime/cdi/cdi_edits.h"
#include "agent/runtime/cdi/cdi_files.h"

struct cdi_container {
    struct container_spec spec; /* the result */
    json_t *injected;           /* the devices and files whose edits it has, as keys */
    struct cdi_files files;
    struct cdi_edits edits;
};

/* Borrows `spec` until cdi_container_done(), which is needed after a failure too. Blocks. */
int cdi_inject(struct cdi_container *ret, char *const *dirs, const struct container_spec *spec,
               struct err *e);
void cdi_container_done(struct cdi_container *c);

#endif
