/* raft_files.c - see raft_files.h. The numbers are protobuf fields of swarmkit's api/ and of etcd's
 * walpb, snappb and raftpb. */
#include "cli/migrate/import/raft_files.h"

#include <endian.h>
#include <inttypes.h>
#include <sodium.h>

#include "common/mem.h"
#include "common/text/base64.h"

#define UNLOCK_KEY_PREFIX "SWMKEY-1-"

enum { WIRE_VARINT = 0, WIRE_64_BITS = 1, WIRE_BYTES = 2, WIRE_32_BITS = 5 };
enum { SEALED_PLAIN = 0, SEALED_SECRETBOX = 1 };
enum { RECORD_ENTRY = 2, RECORD_LAST = 5 };
enum { ACTION_REMOVE = 3 };

struct bytes {
    const uint8_t *p;
    size_t n;
};

struct field {
    uint64_t number, value;
    struct bytes bytes;
};

/* Where the objects are in a snapshot's store, and in an action. */
static const struct kind {
    uint64_t in_snapshot, in_action;
    bool is_service;
} kinds[] = {{2, 3, true}, {6, 7, false} /* secrets */, {9, 10, false} /* configs */};

/* ---- protobuf */

static struct bytes take(struct bytes *from, size_t n)
{
    struct bytes taken = {from->p, n};
    *from = (struct bytes){from->p + n, from->n - n};
    return taken;
}

static bool take_varint(struct bytes *from, uint64_t *ret)
{
    *ret = 0;
    for (unsigned shift = 0; from->n > 0 && shift < 64; shift += 7) {
        uint8_t byte = *take(from, 1).p;
        *ret |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

/* False at the end of the message, and where it is none; `from` is then left alone. */
static bool next_field(struct bytes *from, struct field *ret)
{
    struct bytes rest = *from;
    uint64_t tag, n = 0;
    if (!take_varint(&rest, &tag) || tag >> 3 == 0)
        return false;
    *ret = (struct field){.number = tag >> 3};
    if ((tag & 7) == WIRE_64_BITS || (tag & 7) == WIRE_32_BITS)
        n = (tag & 7) == WIRE_64_BITS ? 8 : 4;
    else if (((tag & 7) != WIRE_VARINT && (tag & 7) != WIRE_BYTES) ||
             !take_varint(&rest, (tag & 7) == WIRE_BYTES ? &n : &ret->value))
        return false;
    if (n > rest.n)
        return false;
    ret->bytes = take(&rest, n);
    *from = rest;
    return true;
}

static bool is_message(struct bytes message)
{
    struct field f;
    while (next_field(&message, &f))
        continue;
    return message.n == 0;
}

/* Zero and empty if it is absent. */
static struct field field_of(struct bytes message, uint64_t number)
{
    struct field f;
    while (next_field(&message, &f))
        if (f.number == number)
            return f;
    return (struct field){0};
}

static struct bytes inside(struct bytes message, uint64_t number)
{
    return field_of(message, number).bytes;
}

static struct bytes bytes_of(const struct buf *b)
{
    return (struct bytes){b->data, b->len};
}

/* ---- sealed records: {1 algorithm, 2 data, 3 nonce} */

static int unseal(struct bytes record, const uint8_t (*keys)[RAFT_FILES_KEY_BYTES], size_t n_keys,
                  struct buf *ret, struct err *e)
{
    const uint64_t algorithm = field_of(record, 1).value;
    const struct bytes data = inside(record, 2), nonce = inside(record, 3);
    if (!is_message(record))
        return err_set(e, ERR_CORRUPT, "it is damaged, or has an unknown format");
    if (algorithm == SEALED_PLAIN) {
        buf_add(ret, data.p, data.n);
        return 0;
    }
    if (algorithm != SEALED_SECRETBOX)
        return err_set(e, ERR_UNIMPLEMENTED,
                       "encryption algorithm %" PRIu64 " is not supported (2 is FIPS mode)",
                       algorithm);
    bool is_box = nonce.n == crypto_secretbox_NONCEBYTES && data.n >= crypto_secretbox_MACBYTES;
    for (size_t i = 0; is_box && i < n_keys; i++) {
        if (crypto_secretbox_open_easy(buf_reserve(ret, data.n), data.p, data.n, nonce.p,
                                       keys[i]) == 0) {
            ret->len = data.n - crypto_secretbox_MACBYTES;
            return 0;
        }
    }
    return err_set(e, ERR_CORRUPT, "the manager's key does not decrypt it");
}

/* ---- the key file */

/* Appends the base64 at `text`, up to white space. */
static void decode_word(const char *text, struct buf *ret)
{
    CLEANUP(freep) char *word = xstrndup(text, strcspn(text, " \t\r\n"));
    size_t n = 0;
    CLEANUP(freep) uint8_t *bytes = base64_decode(word, &n);
    mem_wipe(word, strlen(word));
    if (bytes == NULL)
        return;
    buf_add(ret, bytes, n);
    mem_wipe(bytes, n);
}

static int add_key(struct raft_files *r, const char *text, const char *unlock_key, struct err *e)
{
    CLEANUP(buf_wipe) struct buf record = {0}, unlock = {0}, key = {0};
    const char *prefix = unlock_key != NULL ? strstr(unlock_key, UNLOCK_KEY_PREFIX) : NULL;
    decode_word(text, &record);
    if (prefix != NULL)
        decode_word(prefix + strlen(UNLOCK_KEY_PREFIX), &unlock);
    int rv = unseal(bytes_of(&record), (const void *)unlock.data,
                    unlock.len == RAFT_FILES_KEY_BYTES, &key, e);
    if (rv == ERR_CORRUPT && field_of(bytes_of(&record), 1).value == SEALED_SECRETBOX)
        return err_set(e, ERR_UNAUTHENTICATED,
                       "Docker's swarm has autolock on, and the unlock key is %s: give the one "
                       "that `docker swarm unlock-key` prints",
                       unlock_key != NULL && unlock_key[0] != '\0' ? "wrong" : "missing");
    if (rv < 0)
        return rv;
    if (key.len != RAFT_FILES_KEY_BYTES)
        return err_set(e, ERR_UNIMPLEMENTED, "its data key has an unknown format");
    memcpy(r->keys[r->n_keys++], key.data, key.len);
    return 0;
}

int raft_files_key(struct raft_files *r, const char *pem, const char *unlock_key, struct err *e)
{
    static const char *const headers[] = {"\nraft-dek: ", "\nraft-dek-pending: "};
    if (sodium_init() < 0)
        return err_set(e, ERR_INTERNAL, "libsodium cannot be initialised");
    r->found = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(headers); i++) {
        const char *at = strstr(pem, headers[i]);
        if (at != NULL && add_key(r, at + strlen(headers[i]), unlock_key, e) < 0)
            return e->code;
    }
    return r->n_keys > 0 ? 0
                         : err_set(e, ERR_UNIMPLEMENTED,
                                   "it has no raft-dek header: this host is not a manager of "
                                   "Docker's swarm, or the format is unknown");
}

/* ---- objects: {1 id, 3 spec} */

static void add_object(struct raft_files *r, const struct kind *kind, struct bytes object)
{
    const struct bytes id = inside(object, 1), spec = inside(object, 3);
    /* ServiceSpec.task, TaskSpec.container, ContainerSpec.pull_options, registry_auth */
    const struct bytes login = inside(inside(inside(inside(spec, 2), 1), 10), 64);
    const struct bytes data = inside(spec, 2);
    if (id.n == 0)
        return;
    CLEANUP(freep)
    char *text = (kind->is_service ? login.n : data.n) == 0 ? xstrdup("")
                 : kind->is_service ? xstrndup((const char *)login.p, login.n)
                                    : base64_encode(data.p, data.n);
    /* What is not UTF-8 is left out, and vault_read() misses it. */
    (void)json_object_setn_new(r->found, (const char *)id.p, id.n, json_string(text));
    mem_wipe(text, strlen(text));
}

int raft_files_snapshot(struct raft_files *r, const uint8_t *p, size_t n, struct err *e)
{
    const struct bytes snapshot = inside((struct bytes){p, n}, 2);
    CLEANUP(buf_wipe) struct buf plain = {0};
    r->snapshot_index = field_of(inside(snapshot, 2), 2).value;
    if (r->snapshot_index == 0)
        return err_set(e, ERR_CORRUPT, "it is damaged, or has an unknown format");
    if (unseal(inside(snapshot, 1), r->keys, r->n_keys, &plain, e) < 0)
        return e->code;
    struct bytes store = inside(bytes_of(&plain), 3);
    if (field_of(bytes_of(&plain), 1).value != 0 || store.n == 0 || !is_message(store))
        return err_set(e, ERR_UNIMPLEMENTED, "its version is unknown");
    for (struct field f; next_field(&store, &f);)
        for (const struct kind *k = kinds; k < kinds + ARRAY_SIZE(kinds); k++)
            if (f.number == k->in_snapshot)
                add_object(r, k, f.bytes);
    return 0;
}

/* ---- the log */

/* {1 kind, 3 index, 4 data}. After a change of leader an index comes again, and replaces the
 * entries from there on. */
static int add_entry(struct raft_files *r, struct bytes entry, struct err *e)
{
    const uint64_t index = field_of(entry, 3).value;
    const uint64_t position = index > r->snapshot_index ? index - r->snapshot_index - 1 : 0;
    if (position > r->n_entries)
        return err_set(e, ERR_CORRUPT, "the entries before index %" PRIu64 " are missing", index);
    while (r->n_entries > position)
        buf_wipe(&r->entries[--r->n_entries]);
    if (index <= r->snapshot_index)
        return 0;
    if ((position & (position - 1)) == 0) /* full at every power of two */
        r->entries = xreallocarray(r->entries, 2 * position + 1, sizeof(*r->entries));
    struct buf *sealed = &r->entries[r->n_entries++];
    *sealed = (struct buf){0};
    if (field_of(entry, 1).value == 0)
        buf_add(sealed, inside(entry, 4).p, inside(entry, 4).n);
    return 0;
}

/* A frame is 8 bytes of length and padding, and a record {1 type, 3 data}. One that is cut short
 * ends the file: Docker may be writing it. */
int raft_files_log(struct raft_files *r, const uint8_t *p, size_t n, struct err *e)
{
    for (struct bytes rest = {p, n}; rest.n >= sizeof(uint64_t);) {
        uint64_t head;
        memcpy(&head, take(&rest, sizeof(head)).p, sizeof(head));
        head = le64toh(head);
        const uint64_t length = head << 8 >> 8, padding = head >> 63 != 0 ? (head >> 56) & 7 : 0;
        const bool is_first = rest.p == p + sizeof(head);
        const struct bytes record = {rest.p, length + padding <= rest.n ? length : 0};
        const uint64_t type = is_message(record) ? field_of(record, 1).value : 0;
        if (type > RECORD_LAST || (type == 0 && is_first))
            return err_set(e, ERR_UNIMPLEMENTED, "it has an unknown format");
        if (type == 0)
            return 0;
        if (type == RECORD_ENTRY && add_entry(r, inside(record, 3), e) < 0)
            return e->code;
        (void)take(&rest, length + padding);
    }
    return 0;
}

/* {2 actions {1 verb, object}} */
static void apply(struct raft_files *r, struct bytes request)
{
    for (struct field f; next_field(&request, &f);)
        for (const struct kind *k = kinds; k < kinds + ARRAY_SIZE(kinds); k++)
            if (f.number == 2 && field_of(f.bytes, 1).value != ACTION_REMOVE)
                add_object(r, k, inside(f.bytes, k->in_action));
}

int raft_files_finish(struct raft_files *r, struct err *e)
{
    for (size_t i = 0; i < r->n_entries; i++) {
        CLEANUP(buf_wipe) struct buf plain = {0};
        int rv = unseal(bytes_of(&r->entries[i]), r->keys, r->n_keys, &plain, e);
        if (rv == ERR_CORRUPT && i + 1 == r->n_entries)
            break; /* half written, so never acknowledged */
        if (rv < 0)
            return err_wrap(e, "entry %" PRIu64, r->snapshot_index + i + 1);
        apply(r, bytes_of(&plain));
    }
    return 0;
}

void raft_files_done(struct raft_files *r)
{
    for (size_t i = 0; i < r->n_entries; i++)
        buf_wipe(&r->entries[i]);
    free(r->entries);
    json_decref(r->found);
    mem_wipe(r, sizeof(*r));
}
