/* seccomp.c - see seccomp.h. */
#include "agent/swarmd/runtime/security/seccomp.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/swarmd/runtime/security/seccomp_profile.h"
#include "common/fs.h"
#include "common/map.h"
#include "common/mem.h"

#define FILTER_MAX (4096 * 8) /* BPF_MAXINSNS instructions */
#define CACHED_MAX 256        /* custom profiles come from users: bounded */

struct seccomp_cache {
    pthread_mutex_t lock;
    struct map filters; /* struct buf */
};

struct seccomp_cache *seccomp_cache_new(void)
{
    struct seccomp_cache *c = xcalloc(1, sizeof(*c));
    pthread_mutex_init(&c->lock, NULL);
    map_init(&c->filters, 0);
    return c;
}

static void free_filter(void *p)
{
    buf_done(p);
    free(p);
}

void seccomp_cache_free(struct seccomp_cache *c)
{
    if (c == NULL)
        return;
    map_done(&c->filters, free_filter);
    pthread_mutex_destroy(&c->lock);
    free(c);
}

int seccomp_add_rule(scmp_filter_ctx ctx, const struct seccomp_rule *rule, uint64_t caps,
                     struct err *e)
{
    if ((rule->needs_caps != 0 && (rule->needs_caps & caps) == 0) ||
        (rule->without_caps & caps) != 0)
        return 0;
    uint32_t action = rule->action != 0 ? rule->action : SCMP_ACT_ALLOW;
    CLEANUP(freep) char *names = xstrdup(rule->names);
    char *save = NULL;
    for (char *n = strtok_r(names, " ", &save); n != NULL; n = strtok_r(NULL, " ", &save)) {
        int nr = seccomp_syscall_resolve_name(n);
        if (nr == __NR_SCMP_ERROR)
            continue;
        int rv = seccomp_rule_add_array(ctx, action, nr, rule->arg_count, rule->args);
        if (rv < 0 && rv != -EEXIST && rv != -EDOM) /* EDOM: not on this architecture */
            return err_errno(e, -rv, "seccomp: rule for %s", n);
    }
    return 0;
}

/* The first part of the filter goes into `bpf`; `*ret` has the remaining rules. */
static int make_default(scmp_filter_ctx *ret, uint64_t caps, struct buf *bpf, struct err *e)
{
    size_t n;
    const struct seccomp_rule *rules = seccomp_default_rules(&n);
    scmp_filter_ctx ctx = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    if (ctx == NULL)
        return err_set(e, ERR_INTERNAL, "seccomp_init failed");
    seccomp_emit_ranges(rules, n, seccomp_arch_native(), bpf);
    /* 32-bit programs run, under the same rules. */
    uint32_t narrow = seccomp_arch_native() == SCMP_ARCH_X86_64 ? SCMP_ARCH_X86 : SCMP_ARCH_ARM;
    if ((seccomp_arch_native() == SCMP_ARCH_X86_64 || seccomp_arch_native() == SCMP_ARCH_AARCH64) &&
        seccomp_arch_add(ctx, narrow) == 0)
        seccomp_emit_ranges(rules, n, narrow, bpf);
    for (size_t i = 0; i < n; i++) {
        int rv = seccomp_rule_is_unconditional(&rules[i])
                     ? 0
                     : seccomp_add_rule(ctx, &rules[i], caps, e);
        if (rv < 0) {
            seccomp_release(ctx);
            return rv;
        }
    }
    *ret = ctx;
    return 0;
}

/* The calls of an ABI that the filter has no rules for, such as x32, do not exist here. */
static int finish(scmp_filter_ctx ctx, struct buf *ret, struct err *e)
{
    int rv = seccomp_attr_set(ctx, SCMP_FLTATR_ACT_BADARCH, SCMP_ACT_ERRNO(ENOSYS));
    if (rv == 0)
        rv = seccomp_attr_set(ctx, SCMP_FLTATR_CTL_OPTIMIZE, 2); /* a binary tree, not a list */
    if (rv < 0)
        return err_errno(e, -rv, "seccomp: set attribute");
    CLEANUP(closep) int fd = memfd_create("seccomp", MFD_CLOEXEC);
    if (fd < 0)
        return err_errno(e, errno, "memfd for the system call filter");
    rv = seccomp_export_bpf(ctx, fd);
    if (rv < 0 || lseek(fd, 0, SEEK_SET) < 0)
        return err_errno(e, -rv, "seccomp: compile");
    return fs_read_fd(fd, FILTER_MAX, ret, e);
}

static int compile(enum container_seccomp mode, const char *json, uint64_t caps, struct buf **ret,
                   struct err *e)
{
    scmp_filter_ctx ctx = NULL;
    struct buf bpf = {0};
    int rv = mode == SECCOMP_CUSTOM ? seccomp_from_json(&ctx, json, caps, e)
                                    : make_default(&ctx, caps, &bpf, e);
    if (rv == 0)
        rv = finish(ctx, &bpf, e);
    seccomp_release(ctx);
    if (rv < 0) {
        buf_done(&bpf);
        return rv;
    }
    *ret = xmalloc(sizeof(**ret));
    **ret = bpf;
    return 0;
}

int seccomp_filter(struct seccomp_cache *c, enum container_seccomp mode, const char *json,
                   uint64_t caps, struct buf *ret, struct err *e)
{
    ret->len = 0;
    if (mode == SECCOMP_UNCONFINED)
        return 0;
    if (mode == SECCOMP_CUSTOM && json == NULL)
        return err_set(e, ERR_INVALID, "seccomp: the custom profile is empty");
    CLEANUP(freep)
    char *key = xasprintf("%016" PRIx64 " %s", caps, mode == SECCOMP_CUSTOM ? json : "default");
    int rv = 0;
    pthread_mutex_lock(&c->lock);
    struct buf *f = map_gets(&c->filters, key);
    if (f == NULL && (rv = compile(mode, json, caps, &f, e)) == 0) {
        if (c->filters.len >= CACHED_MAX) { /* those still in use come back, at 1.5 ms each */
            map_done(&c->filters, free_filter);
            map_init(&c->filters, 0);
        }
        map_sets(&c->filters, key, f);
    }
    if (rv == 0)
        buf_add(ret, f->data, f->len);
    pthread_mutex_unlock(&c->lock);
    return rv;
}
