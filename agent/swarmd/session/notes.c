/* notes.c - see notes.h. */
#include "agent/swarmd/session/notes.h"

#include "common/mem.h"
#include "proto/image.pb-c.h"
#include "proto/message.h"
#include "proto/peers.pb-c.h"
#include "proto/trust.pb-c.h"
#include "proto/volume.pb-c.h"
#include "proto/volume_record.pb-c.h"

static int on_logs_start(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                         struct err *e)
{
    (void)e;
    if (ops->on_logs_start != NULL)
        ops->on_logs_start(arg, (const LogsStart *)m);
    return 0;
}

static int on_logs_stop(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                        struct err *e)
{
    (void)e;
    if (ops->on_logs_stop != NULL)
        ops->on_logs_stop(arg, (const LogsStop *)m);
    return 0;
}

static int on_logs_credit(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                          struct err *e)
{
    (void)e;
    if (ops->on_logs_credit != NULL)
        ops->on_logs_credit(arg, (const LogsCredit *)m);
    return 0;
}

static int on_endpoints(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                        struct err *e)
{
    return ops->on_endpoints != NULL ? ops->on_endpoints(arg, (const Endpoints *)m, e) : 0;
}

static int on_network_verify(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                             struct err *e)
{
    (void)e;
    if (ops->on_network_verify != NULL)
        ops->on_network_verify(arg, (const NetworkVerify *)m);
    return 0;
}

static int on_network_probe(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                            struct err *e)
{
    (void)e;
    if (ops->on_network_probe != NULL)
        ops->on_network_probe(arg, (const NetworkProbe *)m);
    return 0;
}

static int on_host_check(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                         struct err *e)
{
    (void)e;
    if (ops->on_host_check != NULL)
        ops->on_host_check(arg, (const HostCheck *)m);
    return 0;
}

static int on_stats_request(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                            struct err *e)
{
    (void)e;
    if (ops->on_stats_request != NULL)
        ops->on_stats_request(arg, (const StatsRequest *)m);
    return 0;
}

static int on_gate_ask(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                       struct err *e)
{
    (void)e;
    if (ops->on_gate_ask != NULL)
        ops->on_gate_ask(arg, (const GateAsk *)m);
    return 0;
}

static int on_files(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                    struct err *e)
{
    (void)e;
    if (ops->on_files != NULL)
        ops->on_files(arg, (const Files *)m);
    return 0;
}

static int on_proxy_certificates(const struct session_ops *ops, void *arg,
                                 const ProtobufCMessage *m, struct err *e)
{
    (void)e;
    if (ops->on_proxy_certificates != NULL)
        ops->on_proxy_certificates(arg, (const ProxyCertificates *)m);
    return 0;
}

static int on_upgrade_order(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                            struct err *e)
{
    (void)e;
    if (ops->on_upgrade_order != NULL)
        ops->on_upgrade_order(arg, (const UpgradeOrder *)m);
    return 0;
}

static int on_volume_note(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                          struct err *e)
{
    (void)e;
    if (ops->on_volume_note != NULL)
        ops->on_volume_note(arg, m);
    return 0;
}

static int on_image_note(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                         struct err *e)
{
    (void)e;
    if (ops->on_image_note != NULL)
        ops->on_image_note(arg, m);
    return 0;
}

static int on_alert_send(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                         struct err *e)
{
    (void)e;
    if (ops->on_alert_send != NULL)
        ops->on_alert_send(arg, (const AlertSend *)m);
    return 0;
}

static int on_oidc_keys_fetch(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                              struct err *e)
{
    (void)e;
    if (ops->on_oidc_keys_fetch != NULL)
        ops->on_oidc_keys_fetch(arg, (const OidcKeysFetch *)m);
    return 0;
}

static int on_acme_order(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                         struct err *e)
{
    (void)e;
    if (ops->on_acme_order != NULL)
        ops->on_acme_order(arg, (const AcmeOrder *)m);
    return 0;
}

static int on_offsite_order(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                            struct err *e)
{
    (void)e;
    if (ops->on_offsite_order != NULL)
        ops->on_offsite_order(arg, (const OffsiteOrder *)m);
    return 0;
}

static int on_lease_reply(const struct session_ops *ops, void *arg, const ProtobufCMessage *m,
                          struct err *e)
{
    (void)e;
    if (ops->on_lease_reply != NULL)
        ops->on_lease_reply(arg, (const LeaseReply *)m);
    return 0;
}

static const struct note_kind {
    uint16_t method;
    const ProtobufCMessageDescriptor *type;
    int (*take)(const struct session_ops *ops, void *arg, const ProtobufCMessage *m, struct err *e);
} kinds[] = {
    {METHOD__LOGS_START, &logs_start__descriptor, on_logs_start},
    {METHOD__LOGS_STOP, &logs_stop__descriptor, on_logs_stop},
    {METHOD__LOGS_CREDIT, &logs_credit__descriptor, on_logs_credit},
    {METHOD__ENDPOINTS, &endpoints__descriptor, on_endpoints},
    {METHOD__NETWORK_VERIFY, &network_verify__descriptor, on_network_verify},
    {METHOD__NETWORK_PROBE, &network_probe__descriptor, on_network_probe},
    {METHOD__HOST_CHECK, &host_check__descriptor, on_host_check},
    {METHOD__STATS_REQUEST, &stats_request__descriptor, on_stats_request},
    {METHOD__UPGRADE_ORDER, &upgrade_order__descriptor, on_upgrade_order},
    {METHOD__PROXY_CERTIFICATES, &proxy_certificates__descriptor, on_proxy_certificates},
    {METHOD__GATE_ASK, &gate_ask__descriptor, on_gate_ask},
    {METHOD__VOLUME_ORDERS, &volume_orders__descriptor, on_volume_note},
    {METHOD__VOLUME_GRANT, &volume_access__descriptor, on_volume_note},
    {METHOD__VOLUME_REMOVE, &volume_removal__descriptor, on_volume_note},
    {METHOD__IMAGE_GRANT, &image_grant__descriptor, on_image_note},
    {METHOD__OIDC_KEYS_FETCH, &oidc_keys_fetch__descriptor, on_oidc_keys_fetch},
    {METHOD__ALERT_SEND, &alert_send__descriptor, on_alert_send},
    {METHOD__ACME_ORDER, &acme_order__descriptor, on_acme_order},
    {METHOD__OFFSITE_ORDER, &offsite_order__descriptor, on_offsite_order},
    {METHOD__SCAN_ORDER, &scan_order__descriptor, on_image_note},
    {METHOD__IMAGE_ORDERS, &image_orders__descriptor, on_image_note},
    {METHOD__SIGNATURES_FETCH, &signatures_fetch__descriptor, on_image_note},
    {METHOD__LEASE_REPLY, &lease_reply__descriptor, on_lease_reply},
    {METHOD__FILES, &files__descriptor, on_files},
};

int notes_hand_on(const struct session_ops *ops, void *arg, uint16_t method, const uint8_t *p,
                  size_t n, struct err *e)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (kinds[i].method != method)
            continue;
        ProtobufCMessage *m = protobuf_c_message_unpack(kinds[i].type, NULL, n, p);
        if (m == NULL)
            return err_set(e, ERR_CORRUPT, "an unreadable message");
        int rv = kinds[i].take(ops, arg, m, e);
        message_wipe_free(m); /* secrets, keys of networks */
        return rv;
    }
    return 0;
}
