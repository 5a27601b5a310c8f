/* trust.c - the noun `trust`: the swarm's image policy, its keys, and signatures. */
#include "cli/base/format.h"
#include "cli/trust/keys.h"
#include "cli/trust/policy.h"
#include "cli/trust/signature.h"

/* clang-format off */
static const struct flag set_own[] = {
    {"mode", 0, FLAG_TEXT, "string", "Override the file's mode: enforce or warn", NULL},
    {0},
};
static const struct flag check_own[] = {
    {"all", 'a', FLAG_SWITCH, NULL, "Also list the services that pass", NULL},
    {"file", 'f', FLAG_TEXT, "file", "Try this policy instead of the swarm's", NULL},
    {0},
};
static const struct flag keys_own[] = {
    {"no-trunc", 0, FLAG_SWITCH, NULL, "Do not truncate fingerprints", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display names", NULL},
    {0},
};
static const struct flag rotate_own[] = {
    {"grace", 0, FLAG_TEXT, "duration", "Time until the earlier keys expire (default: valid until revoked)", NULL},
    {0},
};
static const struct flag revoke_own[] = {
    {"previous", 0, FLAG_SWITCH, NULL, "Revoke all keys of this name but the newest", NULL},
    {0},
};
static const struct flag *const set_flags[] = {set_own, NULL};
static const struct flag *const show_flags[] = {format_object_flags, NULL};
static const struct flag *const check_flags[] = {check_own, format_flags, NULL};
static const struct flag *const keys_flags[] = {keys_own, format_flags, NULL};
static const struct flag *const rotate_flags[] = {rotate_own, NULL};
static const struct flag *const revoke_flags[] = {revoke_own, NULL};

const struct command trust_commands[] = {
    {"trust", "add-key", "NAME FILE", 2, 2, false, NULL, trust_keys_add, "Add a public key to the image policy"},
    {"trust", "attach", "PAYLOAD SIGNATURE", 2, 2, false, NULL, signature_attach, "Store a signature of a file from `trust payload` in the swarm"},
    {"trust", "check", "[IMAGE...]", 0, ARGS_ANY, false, check_flags, policy_check, "List the services that fail the image policy, or check images (exit code 5)"},
    {"trust", "inspect", "", 0, 0, false, show_flags, policy_show, "Print the image policy"},
    {"trust", "keys", "", 0, 0, false, keys_flags, trust_keys_ls, "List the keys of the image policy"},
    {"trust", "payload", "IMAGE", 1, 1, false, NULL, signature_payload, "Print what to sign with `cosign sign-blob`, for `trust attach`"},
    {"trust", "revoke-key", "NAME|FINGERPRINT", 1, 1, false, revoke_flags, trust_keys_revoke, "Revoke keys, so that their signatures no longer count"},
    {"trust", "rm", "", 0, 0, false, NULL, policy_rm, "Remove the image policy"},
    {"trust", "rotate-key", "NAME FILE", 2, 2, false, rotate_flags, trust_keys_rotate, "Add a new public key under the name of an existing one"},
    {"trust", "set", "FILE", 1, 1, false, set_flags, policy_set, "Set the image policy from a YAML or JSON file, or - for standard input"},
    {0},
};
/* clang-format on */
