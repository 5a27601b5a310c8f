/* seal.h - what lies on a manager's disk is sealed: raft entries and snapshots, AES-256-GCM.
 *
 * Sealing happens at the state machine's boundary, so libraft and its files see only envelopes:
 *
 *      0       4        8            20     21..23    24           32
 *     +-------+--------+------------+------+---------+------------+------------+-----+-------+
 *     | magic | key id | nonce (12) | kind | 0  0  0 | length u64 | ciphertext | tag | 0 pad |
 *     +-------+--------+------------+------+---------+------------+------------+-----+-------+
 *
 * Numbers are little-endian; `length` is that of the plain text. The header and the cluster's id
 * are authenticated too, so that an envelope of another cluster, or a snapshot in an entry's place,
 * does not open. The whole is padded to 8 bytes: libraft 0.15 loses entries of other lengths (rule
 * S1).
 *
 * All managers share the data keys; each envelope names its own, so that rotation needs no rewrite:
 * new envelopes use the key in use, old ones open until the log is compacted past them. Which key
 * is in use the store says (Cluster.data_key_in_use); a key is in the ring some time before. */
#ifndef MANAGER_RAFT_SEAL_H
#define MANAGER_RAFT_SEAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/id.h"

#define SEAL_KEY_BYTES      32
#define SEAL_NONCE_BYTES    12
#define SEAL_HEADER_BYTES   32
#define SEAL_OVERHEAD_BYTES 56 /* header, tag and the most of padding */
#define SEAL_KEYS_MAX       64 /* rotations remembered; no log spans so many (compaction.h) */

enum seal_kind { SEAL_ENTRY = 1, SEAL_SNAPSHOT = 2 };

struct seal_key {
    uint32_t id;
    uint8_t bytes[SEAL_KEY_BYTES];
};

/* The keys of one cluster. A value: copy it to hand it to a thread; wipe it with keyring_done(). */
struct keyring {
    struct id cluster_id;
    size_t len;
    size_t in_use;                       /* index of the one that seals; the first, until told */
    struct seal_key keys[SEAL_KEYS_MAX]; /* newest last */
};

void keyring_init(struct keyring *k, struct id cluster_id);
void keyring_done(struct keyring *k); /* wipes */
/* Adds a key, or does nothing if the id is known. When the ring is full, the oldest that is not in
 * use is dropped. */
void keyring_add(struct keyring *k, uint32_t id, const uint8_t bytes[SEAL_KEY_BYTES]);
/* How many rotations ago the key of this envelope was in use; SEAL_KEYS_MAX if the ring lacks it.
 */
size_t keyring_age(const struct keyring *k, const void *p, size_t len);
/* From now on this one seals. False: it is not in the ring, and nothing has changed. */
bool keyring_use(struct keyring *k, uint32_t id);
bool keyring_has(const struct keyring *k, uint32_t id);

/* Bytes that an envelope around `len` bytes takes. */
size_t seal_size(size_t len);

/* Writes the envelope of p[0..len) into out[0..seal_size(len)). The ring must hold a key; the nonce
 * must be fresh random bytes. To encrypt in place, pass out + SEAL_HEADER_BYTES as `p`. */
void seal(const struct keyring *k, enum seal_kind kind, const uint8_t nonce[SEAL_NONCE_BYTES],
          const void *p, size_t len, uint8_t *out);

/* Opens an envelope: *ret is the caller's to free, *ret_len its length.
 * ERR_CORRUPT: not an envelope, truncated, or changed; ERR_NOT_FOUND: sealed with a key we lack. */
int unseal(const struct keyring *k, enum seal_kind kind, const void *p, size_t len, uint8_t **ret,
           size_t *ret_len, struct err *e);

#endif
