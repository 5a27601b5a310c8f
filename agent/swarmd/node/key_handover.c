/* key_handover.c - passes the unlock key from this swarmd to the next one during `swarm upgrade`.
 * It waits in root's kernel keyring, which is never swapped out and does not survive a boot. See
 * node.h. */
#include <errno.h>
#include <linux/keyctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/swarmd/node/node_internal.h"
#include "common/log.h"
#include "common/mem.h"

#define HANDOVER_S 900
/* All rights for the possessor and for the owner, root: under systemd, swarmd does not possess what
 * is in the user's keyring. */
#define KEY_RIGHTS 0x3f3f0000L

static char *key_name(const struct node *n)
{
    return xasprintf("swarm-upgrade.v1:%s", id_text(n->id.node_id).s);
}

/* Negative: there is none. */
static long find_key(const struct node *n)
{
    CLEANUP(freep) char *name = key_name(n);
    return syscall(SYS_keyctl, KEYCTL_SEARCH, KEY_SPEC_USER_KEYRING, "user", name, 0L);
}

int node_hand_over_key(struct node *n, struct err *e)
{
    if (!identity_has_lock(&n->id))
        return 0;
    const ProtobufCBinaryData key = n->id.material->lock->unlock_key;
    CLEANUP(freep) char *name = key_name(n);
    /* Only its possessor may change the rights of a new key, so it begins in our own keyring. */
    long serial = syscall(SYS_add_key, "user", name, key.data, key.len, KEY_SPEC_THREAD_KEYRING);
    if (serial < 0 || syscall(SYS_keyctl, KEYCTL_SETPERM, serial, KEY_RIGHTS) < 0 ||
        syscall(SYS_keyctl, KEYCTL_SET_TIMEOUT, serial, (long)HANDOVER_S) < 0 ||
        syscall(SYS_keyctl, KEYCTL_LINK, serial, KEY_SPEC_USER_KEYRING) < 0)
        return err_errno(e, errno, "the kernel's keyring does not take the unlock key");
    return 0;
}

void node_withdraw_key(struct node *n)
{
    long serial = find_key(n);
    if (serial >= 0 && syscall(SYS_keyctl, KEYCTL_INVALIDATE, serial) < 0)
        log_warn("node: cannot remove the unlock key from the kernel's keyring: %m -> it expires");
}

void node_take_over_key(struct node *n)
{
    uint8_t key[UNLOCK_KEY_BYTES];
    struct err e = {0};
    long serial = find_key(n);
    if (serial < 0 || syscall(SYS_keyctl, KEYCTL_READ, serial, key, sizeof(key)) != sizeof(key))
        return;
    if (identity_unlock(&n->id, n->dir, key, &e) < 0)
        log_warn("node: the unlock key from before the upgrade is of no use: %s", e.msg);
    else
        log_info("node: an upgrade is in progress -> unlocked with the key of the last swarmd");
    mem_wipe(key, sizeof(key));
}
