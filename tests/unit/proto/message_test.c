/* message_test.c - tests proto/message.c */
#include "proto/message.h"

#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"
#include "proto/node.pb-c.h"
#include "tests/lib/freed.h"
#include "tests/lib/unit.h"

/* A field of number 0 in six bytes, of value 1: protobuf-c takes it, and cannot write it. */
#define ZERO "\x80\x80\x80\x80\x00\x01"

static size_t packed_size_again(const ProtobufCMessage *m)
{
    uint8_t bytes[256];
    size_t n = protobuf_c_message_get_packed_size(m);
    ck_assert_uint_le(n, sizeof(bytes));
    protobuf_c_message_pack(m, bytes);
    ProtobufCMessage *again = protobuf_c_message_unpack(m->descriptor, NULL, n, bytes);
    ck_assert_ptr_nonnull(again);
    protobuf_c_message_free_unpacked(again, NULL);
    return n;
}

START_TEST(unknown_fields_are_gone_at_every_depth_and_known_ones_stay)
{
    /* description { hostname "a", 0: 1 }, takes_more 1, 0: 1 */
    static const char bytes[] = "\x0a\x09\x0a\x01"
                                "a" ZERO "\x28\x01" ZERO;
    SessionRequest *q =
        message_unpack(&session_request__descriptor, sizeof(bytes) - 1, (const uint8_t *)bytes);
    ck_assert_ptr_nonnull(q);
    ck_assert_str_eq(q->description->hostname, "a");
    ck_assert(q->takes_more);
    ck_assert_uint_eq(q->base.n_unknown_fields, 0);
    ck_assert_uint_eq(q->description->base.n_unknown_fields, 0);
    ck_assert_uint_eq(packed_size_again(&q->base), 7);
    session_request__free_unpacked(q, NULL);
}
END_TEST

START_TEST(they_are_gone_from_repeated_messages_too)
{
    /* updates { status { state 7, 0: 1 } } twice */
    static const char bytes[] = "\x12\x0a\x12\x08\x08\x07" ZERO "\x12\x0a\x12\x08\x08\x07" ZERO;
    StatusReport *r =
        message_unpack(&status_report__descriptor, sizeof(bytes) - 1, (const uint8_t *)bytes);
    ck_assert_ptr_nonnull(r);
    ck_assert_uint_eq(r->n_updates, 2);
    ck_assert_int_eq(r->updates[1]->status->state, TASK_STATE__RUNNING);
    ck_assert_uint_eq(packed_size_again(&r->base), 12);
    status_report__free_unpacked(r, NULL);
}
END_TEST

START_TEST(a_cleaned_message_keeps_the_fields_of_a_later_version)
{
    /* updates { status { state 7, 15: 1, 0: 1 } }, 15: 1, 0: 1 */
    static const char bytes[] = "\x12\x0c\x12\x0a\x08\x07\x78\x01" ZERO "\x78\x01" ZERO;
    StatusReport *r = status_report__unpack(NULL, sizeof(bytes) - 1, (const uint8_t *)bytes);
    ck_assert_ptr_nonnull(r);
    message_clean(&r->base);
    ck_assert_uint_eq(r->base.n_unknown_fields, 1);
    ck_assert_uint_eq(r->updates[0]->status->base.n_unknown_fields, 1);
    ck_assert_uint_eq(packed_size_again(&r->base), 10);
    status_report__free_unpacked(r, NULL);
}
END_TEST

START_TEST(what_is_no_message_is_none)
{
    ck_assert_ptr_null(message_unpack(&heartbeat__descriptor, 2, (const uint8_t *)"\x0a\x7f"));
}
END_TEST

/* What reading a StatusReport within so many fields comes to. */
static int read_within(size_t fields_max, const char *bytes, size_t n)
{
    struct err e = {0};
    StatusReport *r = message_unpack_within(&status_report__descriptor, fields_max, n,
                                            (const uint8_t *)bytes, &e);
    ck_assert((r == NULL) == (e.code != 0));
    if (r != NULL)
        status_report__free_unpacked(r, NULL);
    return e.code;
}

START_TEST(fields_are_counted_at_every_depth_before_anything_is_unpacked)
{
    /* updates { status { state 7, ports {}, ports {} } } and one unknown: 6 fields */
    static const char bytes[] = "\x12\x08\x12\x06\x08\x07\x42\x00\x42\x00\x78\x01";
    ck_assert_int_eq(read_within(6, bytes, sizeof(bytes) - 1), 0);
    ck_assert_int_eq(read_within(5, bytes, sizeof(bytes) - 1), ERR_LIMIT);
    ck_assert_int_eq(read_within(0, "", 0), 0);
    ck_assert_int_eq(read_within(9, "\x12\x05\x12\x01", 4), ERR_CORRUPT);
    ck_assert_int_eq(read_within(9, "\x12\x02\x12\x01", 4), ERR_CORRUPT); /* deeper down */
}
END_TEST

START_TEST(what_may_be_said_once_is_not_merged)
{
    static const char twice[] = "\x12\x04\x12\x00\x12\x00"; /* updates { status {}, status {} } */
    static const char two[] = "\x12\x02\x12\x00\x12\x02\x12\x00";
    ck_assert_int_eq(read_within(100, twice, sizeof(twice) - 1), ERR_CORRUPT);
    ck_assert_int_eq(read_within(100, two, sizeof(two) - 1), 0);
}
END_TEST

START_TEST(of_a_wiped_message_no_text_and_no_byte_is_left)
{
    uint8_t bytes[] = {1, 2, 3};
    char token[] = "SWMTKN-1-secret", addr[] = "10.0.0.1:2377";
    DataKey key = DATA_KEY__INIT, *keys[] = {&key};
    Manager peer = MANAGER__INIT, *peers[] = {&peer};
    ManagerMaterial m = MANAGER_MATERIAL__INIT;
    JoinReply r = JOIN_REPLY__INIT;
    key.key = (ProtobufCBinaryData){sizeof(bytes), bytes};
    peer.addr = addr;
    m.data_keys = keys;
    m.n_data_keys = 1;
    m.peers = peers;
    m.n_peers = 1;
    r.manager = &m;
    r.leader_addr = token;
    JoinReply *copy = message_copy(&r.base);
    ck_assert_str_eq(copy->manager->peers[0]->addr, "10.0.0.1:2377");
    ck_assert_mem_eq(copy->manager->data_keys[0]->key.data, bytes, 3);

    message_wipe(&r.base);
    static const char nothing[sizeof(token)];
    ck_assert_mem_eq(bytes, nothing, sizeof(bytes));
    ck_assert_mem_eq(token, nothing, sizeof(token));
    ck_assert_mem_eq(addr, nothing, sizeof(addr));
    message_wipe_free(copy);
    message_wipe_free(NULL);
    ck_assert_ptr_null(message_copy(NULL));
}
END_TEST

START_TEST(a_trusted_message_keeps_the_fields_of_a_later_version)
{
    /* updates { status { state 7, 15: 1 } } */
    static const char bytes[] = "\x12\x06\x12\x04\x08\x07\x78\x01";
    struct message_arena arena = {0};
    const StatusReport *r = message_unpack_trusted(&arena, &status_report__descriptor,
                                                   sizeof(bytes) - 1, (const uint8_t *)bytes);
    ck_assert_uint_eq(packed_size_again(&r->base), sizeof(bytes) - 1);
    message_arena_wipe(&arena);
}
END_TEST

START_TEST(every_block_of_an_arena_is_wiped)
{
    static char password[] = "the password of a registry";
    AssignedSpec spec = ASSIGNED_SPEC__INIT;
    CLEANUP(buf_done) struct buf packed = {0};
    struct message_arena arena = {0};
    uintptr_t at[500];
    spec.registry_auth = password;
    message_pack(&spec.base, &packed);
    for (size_t i = 0; i < ARRAY_SIZE(at); i++) {
        const AssignedSpec *s =
            message_unpack_trusted(&arena, &assigned_spec__descriptor, packed.len, packed.data);
        at[i] = (uintptr_t)s->registry_auth;
    }
    ck_assert(freed_memory_has(at[0], password));
    message_arena_wipe(&arena);
    for (size_t i = 0; i < ARRAY_SIZE(at); i++)
        ck_assert(!freed_memory_has(at[i], password));
}
END_TEST

UNIT_MAIN("proto/message", unknown_fields_are_gone_at_every_depth_and_known_ones_stay,
          they_are_gone_from_repeated_messages_too,
          a_cleaned_message_keeps_the_fields_of_a_later_version, what_is_no_message_is_none,
          fields_are_counted_at_every_depth_before_anything_is_unpacked,
          what_may_be_said_once_is_not_merged, of_a_wiped_message_no_text_and_no_byte_is_left,
          a_trusted_message_keeps_the_fields_of_a_later_version, every_block_of_an_arena_is_wiped)
