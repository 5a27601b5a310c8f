/* autolock.c - see autolock.h; and GET /swarm/unlockkey. */
#include "manager/api/swarm/autolock.h"

#include <stdio.h>

#include "common/json.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/api/request/request.h"
#include "proto/node/unlock_key.h"

int autolock_apply(const json_t *spec, bool rotate, struct loop *loop, Cluster *c, struct err *e)
{
    bool wanted = json_is_true(json_get(json_get(spec, "EncryptionConfig"), "AutoLockManagers"));
    bool is_on = c->unlock_key.len > 0;
    if (wanted && c->feature_level < STORE_LEVEL_AUTOLOCK) /* its keys would stay in clear */
        return err_set(e, ERR_UNIMPLEMENTED,
                       "not every manager of this swarm supports autolock yet: upgrade all "
                       "managers (the leader's log lists the outdated ones)");
    if (wanted == is_on && !(is_on && rotate))
        return 0;
    if (is_on)
        mem_wipe(c->unlock_key.data, c->unlock_key.len);
    free(c->unlock_key.data);
    c->unlock_key = (ProtobufCBinaryData){0};
    if (wanted) {
        c->unlock_key = (ProtobufCBinaryData){UNLOCK_KEY_BYTES, xmalloc(UNLOCK_KEY_BYTES)};
        loop_random(loop, c->unlock_key.data, UNLOCK_KEY_BYTES);
    }
    c->unlock_key_changes++;
    return 0;
}

/* "" where autolock is off, as Docker answers. */
void swarm_unlock_key(struct request *q)
{
    const Cluster *c = store_cluster(q->api->store);
    char key[UNLOCK_KEY_TEXT_BYTES] = "", answer[UNLOCK_KEY_TEXT_BYTES + 32];
    if (c->unlock_key.len == UNLOCK_KEY_BYTES)
        unlock_key_format(c->unlock_key.data, key);
    snprintf(answer, sizeof(answer), "{\"UnlockKey\":\"%s\"}", key);
    reply_text(q, 200, answer);
    mem_wipe(key, sizeof(key));
    mem_wipe(answer, sizeof(answer));
}
