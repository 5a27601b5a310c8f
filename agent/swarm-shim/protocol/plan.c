/* plan.c - see plan.h. */
#include "agent/swarm-shim/protocol/plan.h"

#include <fcntl.h>
#include <linux/filter.h>
#include <linux/memfd.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEALS_NEEDED (F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW)

static bool is_absent(struct plan_ref r)
{
    return r.off == 0 && r.len == 0;
}

/* Inside the plan, behind its head, and with the bytes it claims. */
static bool is_inside(const struct plan *p, struct plan_ref r)
{
    return r.off >= sizeof(*p) && r.off < p->size && r.len > 0 && r.len <= p->size - r.off;
}

static bool text_ok(const struct plan *p, struct plan_ref r)
{
    if (is_absent(r))
        return true;
    const char *s = (const char *)p + r.off;
    return is_inside(p, r) && s[r.len - 1] == '\0' && strlen(s) == r.len - 1;
}

static bool array_ok(const struct plan *p, struct plan_ref r, size_t size)
{
    return is_absent(r) || (is_inside(p, r) && r.off % 8 == 0 && r.len % size == 0);
}

static bool fd_ok(const struct plan *p, int32_t fd)
{
    return fd >= -1 && fd < (int32_t)p->fd_count;
}

static bool join_ok(const struct plan *p, uint32_t flag, int32_t fd)
{
    return (p->flags & flag) == 0 || (fd >= 0 && fd_ok(p, fd));
}

/* Checks a list and turns its offsets into pointers. */
static bool relocate(struct plan *p, struct plan_ref r)
{
    if (is_absent(r))
        return true;
    if (!array_ok(p, r, sizeof(uint64_t)))
        return false;
    uint64_t *slots = (uint64_t *)(void *)((char *)p + r.off);
    size_t n = r.len / sizeof(uint64_t) - 1;
    if (slots[n] != 0)
        return false;
    for (size_t i = 0; i < n; i++) {
        if (slots[i] < sizeof(*p) || slots[i] >= p->size)
            return false;
        slots[i] = (uint64_t)(uintptr_t)((char *)p + slots[i]);
    }
    return true;
}

static const char *check_process(struct plan *p)
{
    struct plan_process *proc = &p->process;
    if (!relocate(p, proc->args) || proc->args.len < 2 * sizeof(uint64_t))
        return "plan: bad arguments";
    if (!relocate(p, proc->env))
        return "plan: bad environment";
    if (!text_ok(p, proc->cwd))
        return "plan: bad working directory";
    if (!array_ok(p, proc->groups, sizeof(uint32_t)))
        return "plan: bad groups";
    if (!array_ok(p, proc->seccomp, sizeof(struct sock_filter)) ||
        proc->seccomp.len / sizeof(struct sock_filter) > BPF_MAXINSNS)
        return "plan: bad system call filter";
    return NULL;
}

static const char *check_mounts(struct plan *p)
{
    if (!array_ok(p, p->mounts, sizeof(struct plan_mount)))
        return "plan: bad mounts";
    size_t n = plan_count(p->mounts, sizeof(struct plan_mount));
    if (n > PLAN_FDS_MAX)
        return "plan: too many mounts";
    struct plan_mount *mounts = (struct plan_mount *)(void *)((char *)p + p->mounts.off);
    for (size_t i = 0; i < n; i++) {
        struct plan_mount *m = &mounts[i];
        if (!text_ok(p, m->target) || is_absent(m->target) || !fd_ok(p, m->fd))
            return "plan: bad mount target";
        bool made = m->kind == PLAN_MOUNT_FS && !is_absent(m->fstype);
        bool given = m->kind == PLAN_MOUNT_FD && m->fd >= 0;
        if ((!made && !given) || !text_ok(p, m->fstype) || !relocate(p, m->options))
            return "plan: bad mount";
    }
    return NULL;
}

static const char *check_hooks(struct plan *p)
{
    if (!array_ok(p, p->hooks, sizeof(struct plan_hook)) || !text_ok(p, p->hook_state) ||
        is_absent(p->hooks) != is_absent(p->hook_state))
        return "plan: bad hooks";
    const struct plan_hook *hooks = plan_at(p, p->hooks);
    for (size_t i = 0; i < plan_count(p->hooks, sizeof(*hooks)); i++) {
        const struct plan_hook h = hooks[i];
        if (!text_ok(p, h.path) || is_absent(h.path) || h.args.len < 2 * sizeof(uint64_t) ||
            !relocate(p, h.args) || !relocate(p, h.env))
            return "plan: bad hook";
    }
    return NULL;
}

static const char *check_rest(struct plan *p)
{
    if (!text_ok(p, p->hostname) || !text_ok(p, p->domainname))
        return "plan: bad host name";
    if (!array_ok(p, p->rlimits, sizeof(struct plan_rlimit)))
        return "plan: bad limits";
    if (!relocate(p, p->sysctls) || (!is_absent(p->sysctls) && p->sysctls.len / 8 % 2 != 1))
        return "plan: bad sysctls";
    if (!relocate(p, p->masked) || !relocate(p, p->readonly))
        return "plan: bad masked or read-only paths";
    if (!fd_ok(p, p->root_fd) || !fd_ok(p, p->run_dir_fd) || !fd_ok(p, p->log_dir_fd) ||
        !fd_ok(p, p->cgroup_fd) || !fd_ok(p, p->oom_fd))
        return "plan: bad descriptor";
    if (!text_ok(p, p->log_name) || !text_ok(p, p->log_attrs))
        return "plan: bad log";
    if (!text_ok(p, p->apparmor) || !text_ok(p, p->process_label) || !text_ok(p, p->mount_label))
        return "plan: bad security label";
    if (!join_ok(p, PLAN_JOIN_USER, p->join_user_fd) ||
        !join_ok(p, PLAN_JOIN_NET, p->join_net_fd) ||
        !join_ok(p, PLAN_JOIN_PIDS, p->join_pids_fd) || !join_ok(p, PLAN_JOIN_IPC, p->join_ipc_fd))
        return "plan: bad container to join";
    for (size_t i = 0; i < PLAN_TASKS_MAX; i++)
        if (!fd_ok(p, p->task_fds[i]))
            return "plan: bad cgroup descriptor";
    return NULL;
}

static const char *check(struct plan *p, size_t size, uint32_t fd_count)
{
    if (p->magic != PLAN_MAGIC)
        return "plan: bad magic";
    if (p->version != PLAN_VERSION && (p->version != PLAN_VERSION_EXEC || fd_count != 0))
        return "plan: written for another version of swarm-shim";
    if (p->size != size || ((const char *)p)[size - 1] != '\0')
        return "plan: bad size";
    if (p->fd_count != fd_count || fd_count > PLAN_FDS_MAX)
        return "plan: bad number of descriptors";
    const char *wrong = check_process(p);
    if (wrong == NULL)
        wrong = check_mounts(p);
    if (wrong == NULL)
        wrong = check_hooks(p);
    return wrong != NULL ? wrong : check_rest(p);
}

const char *plan_open(int memfd, uint32_t fd_count, struct plan **ret)
{
    struct stat st;
    int seals = fcntl(memfd, F_GET_SEALS);
    if (seals < 0 || (seals & SEALS_NEEDED) != SEALS_NEEDED)
        return "plan: not sealed";
    if (fstat(memfd, &st) < 0 || st.st_size < (off_t)sizeof(struct plan) ||
        st.st_size > (off_t)PLAN_BYTES_MAX)
        return "plan: bad size";
    size_t size = (size_t)st.st_size;
    void *at = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE, memfd, 0);
    if (at == MAP_FAILED)
        return "plan: cannot be mapped";
    const char *wrong = check(at, size, fd_count);
    if (wrong != NULL) {
        munmap(at, size);
        return wrong;
    }
    *ret = at;
    return NULL;
}

void plan_close(struct plan *p)
{
    if (p != NULL)
        munmap(p, p->size);
}

const void *plan_at(const struct plan *p, struct plan_ref r)
{
    return is_absent(r) ? NULL : (const char *)p + r.off;
}

const char *plan_text(const struct plan *p, struct plan_ref r)
{
    return plan_at(p, r);
}

char **plan_list(const struct plan *p, struct plan_ref r)
{
    return is_absent(r) ? NULL : (char **)(void *)((char *)(uintptr_t)p + r.off);
}

size_t plan_count(struct plan_ref r, size_t size)
{
    return r.len / size;
}
