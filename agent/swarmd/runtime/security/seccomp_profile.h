/* seccomp_profile.h - system call rules before they are compiled. Between seccomp*.c only. */
#ifndef AGENT_RUNTIME_SECCOMP_PROFILE_H
#define AGENT_RUNTIME_SECCOMP_PROFILE_H

#include <seccomp.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define SECCOMP_ARGS_MAX 6

struct buf;

/* One rule: for all of `names` (separated by spaces), `action`, if the arguments fit. */
struct seccomp_rule {
    const char *names;
    uint64_t needs_caps;   /* the container must have one of them; 0 = always */
    uint64_t without_caps; /* and none of these */
    uint32_t action;       /* SCMP_ACT_*; 0 = SCMP_ACT_ALLOW, which is no legal 0 */
    unsigned arg_count;
    struct scmp_arg_cmp args[SECCOMP_ARGS_MAX];
};

/* Docker's default, as a table. */
const struct seccomp_rule *seccomp_default_rules(size_t *ret_count);

/* Adds a rule to a filter if the capabilities call for it. Names the kernel's library does not know
 * are passed over: profiles are written for many kernels. */
int seccomp_add_rule(scmp_filter_ctx ctx, const struct seccomp_rule *rule, uint64_t caps,
                     struct err *e);

/* The rule allows its calls whatever the arguments and capabilities are. */
bool seccomp_rule_is_unconditional(const struct seccomp_rule *rule);

/* Appends BPF for the ABI `arch` that allows the calls of the unconditional rules, answers ENOSYS
 * to calls newer than libseccomp, and otherwise continues with what is appended next. */
void seccomp_emit_ranges(const struct seccomp_rule *rules, size_t n, uint32_t arch,
                         struct buf *out);

/* Makes a filter from Docker's JSON format (defaultAction, syscalls[names, action, args, includes,
 * excludes]). Only the native architecture. */
int seccomp_from_json(scmp_filter_ctx *ret, const char *json, uint64_t caps, struct err *e);

#endif
