/* seccomp_test.c - tests agent/swarmd/runtime/security/seccomp.c: the filters are loaded for real,
 * in a child. */
#include "agent/swarmd/runtime/security/seccomp.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/swarmd/runtime/security/caps.h"
#include "agent/swarmd/runtime/security/seccomp_profile.h"
#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

/* The errno of one call under a filter, 0 if it succeeded, -1 if the process was killed. */
static int errno_under(const struct buf *filter, long nr, long a, long b)
{
    pid_t pid = fork();
    if (pid == 0) {
        struct sock_fprog prog = {.len = (unsigned short)(filter->len / sizeof(struct sock_filter)),
                                  .filter = (struct sock_filter *)(void *)filter->data};
        if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
            syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &prog) < 0)
            _exit(255);
        _exit(syscall(nr, a, b, 0, 0, 0) < 0 ? errno : 0);
    }
    int status;
    waitpid(pid, &status, 0);
    return WIFSIGNALED(status) ? -1 : WEXITSTATUS(status);
}

START_TEST(the_default_refuses_what_docker_s_refuses)
{
    struct seccomp_cache *c = seccomp_cache_new();
    CLEANUP(buf_done) struct buf f = {0};
    struct err e;
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_DEFAULT, NULL, CAPS_DEFAULT, &f, &e), 0);
    ck_assert_int_eq(errno_under(&f, SYS_getppid, 0, 0), 0);
    ck_assert_int_eq(errno_under(&f, SYS_keyctl, 0, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_unshare, 0, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_io_uring_setup, 1, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_userfaultfd, 0, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_open_by_handle_at, 0, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_bpf, 0, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_clone3, 0, 0), ENOSYS);
    ck_assert_int_eq(errno_under(&f, SYS_clone, 0x10000000 /* CLONE_NEWUSER */, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_socket, 40 /* AF_VSOCK */, 1), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_personality, 0x0040000 /* ADDR_NO_RANDOMIZE */, 0), EPERM);
    ck_assert_int_eq(errno_under(&f, SYS_personality, 0, 0), 0);
#ifdef __x86_64__
    ck_assert_int_ne(errno_under(&f, 0x40000000 | SYS_getppid, 0, 0), 0); /* x32 */
#endif
    seccomp_cache_free(c);
}
END_TEST

START_TEST(a_call_newer_than_the_profile_does_not_exist)
{
    struct seccomp_cache *c = seccomp_cache_new();
    CLEANUP(buf_done) struct buf f = {0};
    struct err e;
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_DEFAULT, NULL, CAPS_DEFAULT, &f, &e), 0);
    ck_assert_int_eq(errno_under(&f, 1000, 0, 0), ENOSYS);
    seccomp_cache_free(c);
}
END_TEST

/* The verdict of a filter, which uses only the instructions below, for a call without arguments. */
static uint32_t verdict_of(const struct buf *filter, uint32_t arch, int nr)
{
    const struct seccomp_data call = {.nr = nr, .arch = arch};
    uint32_t a = 0;
    for (const struct sock_filter *i = (const void *)filter->data;; i++) {
        uint16_t op = BPF_OP(i->code);
        if (BPF_CLASS(i->code) == BPF_RET)
            return i->k;
        if (BPF_CLASS(i->code) == BPF_LD)
            memcpy(&a, (const char *)&call + i->k, sizeof(a));
        else if (BPF_CLASS(i->code) == BPF_ALU)
            a &= i->k;
        else if (op == BPF_JA)
            i += i->k;
        else
            i += (op == BPF_JEQ ? a == i->k : op == BPF_JGT ? a > i->k : a >= i->k) ? i->jt : i->jf;
    }
}

START_TEST(the_default_allows_what_libseccomp_makes_of_the_same_rules)
{
    static const uint32_t arches[] = {SCMP_ARCH_NATIVE,
#ifdef __x86_64__
                                      SCMP_ARCH_X86
#endif
    };
    struct seccomp_cache *c = seccomp_cache_new();
    CLEANUP(buf_done) struct buf ours = {0};
    CLEANUP(buf_done) struct buf theirs = {0};
    struct err e;
    size_t n, allowed = 0;
    const struct seccomp_rule *rules = seccomp_default_rules(&n);
    scmp_filter_ctx ctx = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    for (size_t i = 1; i < ARRAY_SIZE(arches); i++)
        ck_assert_int_eq(seccomp_arch_add(ctx, arches[i]), 0);
    for (size_t i = 0; i < n; i++)
        ck_assert_int_eq(seccomp_add_rule(ctx, &rules[i], CAPS_DEFAULT, &e), 0);
    CLEANUP(closep) int fd = memfd_create("filter", 0);
    ck_assert_int_eq(seccomp_export_bpf(ctx, fd), 0);
    ck_assert_int_eq(lseek(fd, 0, SEEK_SET), 0);
    ck_assert_int_eq(fs_read_fd(fd, 1 << 16, &theirs, &e), 0);
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_DEFAULT, NULL, CAPS_DEFAULT, &ours, &e), 0);

    for (size_t i = 0; i < ARRAY_SIZE(arches); i++) {
        uint32_t arch = i == 0 ? seccomp_arch_native() : arches[i];
        for (int nr = 0; nr < 1024; nr++) {
            bool is_allowed = verdict_of(&ours, arch, nr) == SECCOMP_RET_ALLOW;
            ck_assert_msg(is_allowed == (verdict_of(&theirs, arch, nr) == SECCOMP_RET_ALLOW),
                          "call %d of ABI %x", nr, arch);
            allowed += is_allowed;
        }
    }
    ck_assert_uint_gt(allowed, 200 * ARRAY_SIZE(arches));
    ck_assert_uint_lt(ours.len, theirs.len);
    seccomp_release(ctx);
    seccomp_cache_free(c);
}
END_TEST

START_TEST(a_capability_opens_its_calls)
{
    struct seccomp_cache *c = seccomp_cache_new();
    CLEANUP(buf_done) struct buf f = {0};
    struct err e;
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_DEFAULT, NULL, CAPS_DEFAULT, &f, &e), 0);
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_DEFAULT, NULL, CAPS_DEFAULT | 1 << 21, &f, &e), 0);
    ck_assert_int_eq(errno_under(&f, SYS_unshare, 0, 0), 0);
    ck_assert_int_eq(errno_under(&f, SYS_clone3, 0, 0), EINVAL); /* the kernel's own word */
    seccomp_cache_free(c);
}
END_TEST

START_TEST(there_is_no_end_to_the_filters_of_one_host)
{
    struct seccomp_cache *c = seccomp_cache_new();
    CLEANUP(buf_done) struct buf f = {0};
    struct err e;
    const char *allows = "{\"defaultAction\":\"SCMP_ACT_ALLOW\"}";
    for (uint64_t caps = 0; caps < 1100; caps++)
        ck_assert_int_eq(seccomp_filter(c, SECCOMP_CUSTOM, allows, caps, &f, &e), 0);
    ck_assert_int_eq(errno_under(&f, SYS_getppid, 0, 0), 0);
    seccomp_cache_free(c);
}
END_TEST

START_TEST(a_profile_that_kills_kills_and_a_bad_one_is_refused)
{
    static const char kills[] = "{\"defaultAction\":\"SCMP_ACT_ALLOW\",\"syscalls\":[{\"names\":"
                                "[\"getppid\"],\"action\":\"SCMP_ACT_KILL\"}]}";
    static const char *const bad[] = {
        "",
        "{",
        "[]",
        "{\"defaultAction\":\"SCMP_ACT_ERRNO\",\"syscals\":[]}",
        "{\"defaultAction\":\"SCMP_ACT_WHAT\"}",
        "{\"defaultAction\":\"SCMP_ACT_ALLOW\",\"syscalls\":[{\"names\":[\"read\"]}]}",
        "{\"defaultAction\":\"SCMP_ACT_ALLOW\",\"syscalls\":[{\"names\":[\"read\"],\"action\":"
        "\"SCMP_ACT_TRAP\",\"args\":[{\"index\":9,\"op\":\"SCMP_CMP_EQ\"}]}]}"};
    struct seccomp_cache *c = seccomp_cache_new();
    CLEANUP(buf_done) struct buf f = {0};
    struct err e;
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_CUSTOM, kills, 0, &f, &e), 0);
    ck_assert_int_eq(errno_under(&f, SYS_getppid, 0, 0), -1);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        ck_assert_int_lt(seccomp_filter(c, SECCOMP_CUSTOM, bad[i], 0, &f, &e), 0);
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_CUSTOM, NULL, 0, &f, &e), ERR_INVALID);
    ck_assert_int_eq(seccomp_filter(c, SECCOMP_UNCONFINED, NULL, 0, &f, &e), 0);
    ck_assert_uint_eq(f.len, 0);
    seccomp_cache_free(c);
}
END_TEST

START_TEST(an_entry_counts_where_its_conditions_say)
{
    static const struct {
        const char *members;
        bool counts;
    } cases[] = {{"\"args\":[]", true},
                 {"\"includes\":{\"arches\":[\"s390\",\"x32\"]}", false},
                 {"\"includes\":{\"arches\":[\"amd64\",\"arm64\"],\"minKernel\":\"4.8\"}", true},
                 {"\"excludes\":{\"arches\":[\"amd64\",\"arm64\"]}", false},
                 {"\"excludes\":{\"arches\":[\"s390\"],\"caps\":[\"CAP_SYS_ADMIN\"]}", true},
                 {"\"includes\":{\"minKernel\":\"100.1\"}", false},
                 {"\"includes\":{\"caps\":[\"CAP_CHOWN\"]}", true},
                 {"\"includes\":{\"caps\":[\"CAP_CHOWN\",\"CAP_SYS_ADMIN\"]}", false},
                 {"\"excludes\":{\"caps\":[\"CAP_CHOWN\",\"CAP_SYS_ADMIN\"]}", false}};
    struct seccomp_cache *c = seccomp_cache_new();
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(freep)
        char *profile = xasprintf("{\"defaultAction\":\"SCMP_ACT_ALLOW\",\"syscalls\":[{\"name\":"
                                  "\"getppid\",\"action\":\"SCMP_ACT_ERRNO\",%s}]}",
                                  cases[i].members);
        CLEANUP(buf_done) struct buf f = {0};
        struct err e;
        ck_assert_int_eq(seccomp_filter(c, SECCOMP_CUSTOM, profile, CAPS_DEFAULT, &f, &e), 0);
        ck_assert_msg(errno_under(&f, SYS_getppid, 0, 0) == (cases[i].counts ? EPERM : 0), "%s",
                      cases[i].members);
    }
    seccomp_cache_free(c);
}
END_TEST

UNIT_MAIN("agent/swarmd/runtime/security/seccomp", an_entry_counts_where_its_conditions_say,
          the_default_refuses_what_docker_s_refuses, a_call_newer_than_the_profile_does_not_exist,
          the_default_allows_what_libseccomp_makes_of_the_same_rules, a_capability_opens_its_calls,
          there_is_no_end_to_the_filters_of_one_host,
          a_profile_that_kills_kills_and_a_bad_one_is_refused)
