/* shim_plan_fuzz.c - the shim's reader of plans: what plan_open() lets through can be read to its
 * end. The first bytes, magic, version and size, are put right, or nothing would get further. */
#include <assert.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/swarm-shim/protocol/plan.h"
#include "common/mem.h"

#define FDS 4

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static size_t read_text(const struct plan *plan, struct plan_ref r)
{
    const char *s = plan_text(plan, r);
    return s != NULL ? strlen(s) : 0;
}

static size_t read_list(const struct plan *plan, struct plan_ref r)
{
    size_t sum = 0;
    char **list = plan_list(plan, r);
    for (size_t i = 0; list != NULL && list[i] != NULL; i++)
        sum += strlen(list[i]);
    return sum;
}

static void read_all(const struct plan *plan)
{
    size_t sum = read_list(plan, plan->process.args) + read_list(plan, plan->process.env) +
                 read_text(plan, plan->process.cwd) + read_text(plan, plan->hostname) +
                 read_text(plan, plan->domainname) + read_list(plan, plan->sysctls) +
                 read_list(plan, plan->masked) + read_list(plan, plan->readonly) +
                 read_text(plan, plan->log_name) + read_text(plan, plan->log_attrs);
    const struct plan_mount *mounts = plan_at(plan, plan->mounts);
    for (size_t i = 0; mounts != NULL && i < plan_count(plan->mounts, sizeof(*mounts)); i++) {
        assert(mounts[i].fd >= -1 && mounts[i].fd < FDS);
        sum += read_text(plan, mounts[i].target) + read_text(plan, mounts[i].fstype) +
               read_list(plan, mounts[i].options);
    }
    const struct plan_hook *hooks = plan_at(plan, plan->hooks);
    for (size_t i = 0; hooks != NULL && i < plan_count(plan->hooks, sizeof(*hooks)); i++)
        sum += read_text(plan, hooks[i].path) + read_list(plan, hooks[i].args) +
               read_list(plan, hooks[i].env) + read_text(plan, plan->hook_state);
    assert(sum < (size_t)PLAN_BYTES_MAX * plan->size + 1); /* and so everything was read */
    assert(plan->root_fd >= -1 && plan->root_fd < FDS);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    size_t size = n < sizeof(struct plan) ? sizeof(struct plan) : n;
    CLEANUP(freep) uint8_t *bytes = xcalloc(1, size + 8);
    if (n > 0)
        memcpy(bytes, p, n);
    const uint32_t head[] = {PLAN_MAGIC, PLAN_VERSION, (uint32_t)(size + 8), FDS};
    memcpy(bytes, head, sizeof(head));

    CLEANUP(closep) int fd = memfd_create("plan", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    ssize_t wrote = write(fd, bytes, size + 8);
    assert(wrote == (ssize_t)(size + 8));
    fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL);
    struct plan *plan = NULL;
    const char *why = plan_open(fd, FDS, &plan);
    assert((why == NULL) == (plan != NULL));
    if (plan != NULL) {
        read_all(plan);
        plan_close(plan);
    }
    return 0;
}
