/* oidc_keys.c - see oidc_keys.h. */
#include "manager/leader/oidc_keys.h"

#include "common/json.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "manager/store/store.h"
#include "proto/message.h"
#include "proto/node.pb-c.h"
#include "proto/oidc/key_set.h"

#define ANSWER_FIELDS_MAX 8

/* Rules that trust different authorities share no keys. */
struct issuer {
    struct list link;
    char *url, *ca_pem;
    json_t *keys; /* NULL: none yet */
    uint64_t fetched_ms;
    uint64_t number; /* of the download in progress; 0: none */
    struct id asked;
    uint64_t deadline_ms, paused_until_ms;
    struct err failure; /* of the last download; code 0: none */
};

struct oidc_keys {
    struct loop *loop;
    const struct store *store;
    oidc_keys_send *send;
    void *arg;
    struct list issuers;
};

struct oidc_keys *oidc_keys_new(struct loop *loop, const struct store *store, oidc_keys_send *send,
                                void *arg)
{
    struct oidc_keys *k = xmalloc(sizeof(*k));
    *k = (struct oidc_keys){.loop = loop, .store = store, .send = send, .arg = arg};
    list_init(&k->issuers);
    return k;
}

static void issuer_free(struct issuer *i)
{
    list_remove(&i->link);
    json_decref(i->keys);
    free(i->url);
    free(i->ca_pem);
    free(i);
}

void oidc_keys_free(struct oidc_keys *k)
{
    LIST_FOR_EACH(i, &k->issuers, struct issuer, link)
        issuer_free(i);
    free(k);
}

static bool is_of_rule(const struct issuer *i, const OidcRule *rule)
{
    return strcmp(i->url, rule->issuer) == 0 && strcmp(i->ca_pem, rule->ca_pem) == 0;
}

static bool has_rule(const Cluster *c, const struct issuer *i)
{
    for (size_t n = 0; n < c->n_oidc_rules; n++)
        if (is_of_rule(i, c->oidc_rules[n]))
            return true;
    return false;
}

/* A new issuer replaces those whose rules are gone, so the rules bound the cache. */
static struct issuer *issuer_of(struct oidc_keys *k, const OidcRule *rule)
{
    LIST_FOR_EACH(i, &k->issuers, struct issuer, link)
        if (is_of_rule(i, rule))
            return i;
    LIST_FOR_EACH(i, &k->issuers, struct issuer, link)
        if (!has_rule(store_cluster(k->store), i))
            issuer_free(i);
    struct issuer *made = xmalloc(sizeof(*made));
    *made = (struct issuer){.url = xstrdup(rule->issuer), .ca_pem = xstrdup(rule->ca_pem)};
    list_add_tail(&k->issuers, &made->link);
    return made;
}

static bool ask(const struct oidc_keys *k, const struct node *n, const struct buf *packed)
{
    return n != NULL && n->o->spec->role == NODE_SPEC__ROLE__MANAGER &&
           k->send(k->arg, n->id, METHOD__OIDC_KEYS_FETCH, packed->data, packed->len) == 0;
}

/* Does nothing if no manager has a session, as just after an election. */
static void start_download(struct oidc_keys *k, struct issuer *i, struct id own)
{
    OidcKeysFetch question = OIDC_KEYS_FETCH__INIT;
    question.number = loop_random_below(k->loop, UINT64_MAX) + 1; /* no earlier leader's */
    question.issuer = i->url;
    question.ca_pem = i->ca_pem;
    CLEANUP(buf_done) struct buf packed = {0};
    message_pack(&question.base, &packed);
    const struct node *n = store_node(k->store, own);
    if (!ask(k, n, &packed)) {
        n = store_next_manager(k->store, NULL);
        while (n != NULL && !ask(k, n, &packed))
            n = store_next_manager(k->store, n);
    }
    if (n == NULL)
        return;
    i->number = question.number;
    i->asked = n->id;
    i->deadline_ms = loop_now_ms(k->loop) + OIDC_KEYS_TIMEOUT_MS;
}

/* `why` is NULL after a success. */
static void end_download(struct issuer *i, uint64_t at_ms, const char *why)
{
    i->number = 0;
    i->paused_until_ms = at_ms + OIDC_KEYS_PAUSE_MS;
    i->failure.code = 0;
    if (why == NULL)
        return;
    err_set(&i->failure, ERR_UNAVAILABLE, "download the keys of %s: %s", i->url, why);
    log_warn("OIDC: %s", i->failure.msg);
}

int oidc_keys_get(struct oidc_keys *k, struct id own, const OidcRule *rule, const char *key_id,
                  json_t **ret, struct err *e)
{
    struct issuer *i = issuer_of(k, rule);
    uint64_t now_ms = loop_now_ms(k->loop);
    if (i->number != 0 && now_ms >= i->deadline_ms)
        end_download(i, i->deadline_ms, "the manager's swarmd did not answer in time");
    uint64_t age_ms = now_ms - i->fetched_ms;
    bool has_key = age_ms < OIDC_KEYS_KEPT_MS && key_set_find(i->keys, key_id) != NULL;
    if ((!has_key || age_ms >= OIDC_KEYS_FRESH_MS) && now_ms >= i->paused_until_ms) {
        if (i->number == 0)
            start_download(k, i, own);
        return OIDC_KEYS_WAIT;
    }
    if (!has_key && i->failure.code != 0)
        return err_set(e, i->failure.code, "%s", i->failure.msg);
    *ret = json_incref(i->keys);
    return 0;
}

static void take_answer(struct issuer *i, const OidcKeysFetched *answer, uint64_t now_ms)
{
    struct err e = {0};
    if (answer->error[0] != '\0') {
        end_download(i, now_ms, answer->error);
        return;
    }
    CLEANUP(json_decrefp)
    json_t *served = answer->keys.len > 0 && answer->keys.len <= KEY_SET_BYTES_MAX
                         ? json_parse((const char *)answer->keys.data, answer->keys.len, NULL)
                         : NULL;
    json_t *keys = key_set_reduce(served, &e);
    if (keys != NULL) {
        json_decref(i->keys);
        i->keys = keys;
        i->fetched_ms = now_ms;
    }
    end_download(i, now_ms, keys != NULL ? NULL : e.msg);
}

void oidc_keys_on_answer(struct oidc_keys *k, struct id node, const uint8_t *p, size_t n)
{
    LIST_FOR_EACH(i, &k->issuers, struct issuer, link) {
        if (i->number == 0 || !id_equal(i->asked, node))
            continue;
        CLEANUP(message_freep)
        OidcKeysFetched *answer =
            message_unpack_within(&oidc_keys_fetched__descriptor, ANSWER_FIELDS_MAX, n, p, NULL);
        if (answer != NULL && answer->number == i->number)
            take_answer(i, answer, loop_now_ms(k->loop));
    }
}
