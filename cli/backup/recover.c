/* recover.c - `swarm recover`: reports on a lost quorum and, if the operator confirms what cannot
 * be known from here, makes this manager the only one. See docs/host-down.md#if-two-hosts-are-down.
 */
#include <inttypes.h>
#include <string.h>

#include "cli/backup/quorum.h"
#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define QUORUM        "/swarm.v1/quorum"
#define LOOK_AGAIN_MS 2500 /* until a manager notices that its quorum has just gone */

enum outcome { HAS_QUORUM, REFUSED, WOULD_RECOVER, RECOVERED };

/* A manager without a quorum may not know hostnames. */
static const char *name_of(const json_t *row)
{
    const char *hostname = spec_text(row, "Hostname");
    return hostname[0] != '\0' ? hostname : spec_text(row, "ID");
}

static int look(struct app *a, json_t **ret, struct err *e)
{
    if (app_get(a, QUORUM, ret, e) < 0)
        return e->code;
    const struct quorum q = quorum_judge(*ret);
    if (q.with_leader == NULL ? q.answering < q.needed : q.answering >= q.needed)
        return 0;
    json_decref(STEAL(*ret)); /* a quorum is just going or coming */
    (void)client_pause(a->client, LOOK_AGAIN_MS);
    return app_get(a, QUORUM, ret, e);
}

/* ---- the report ---- */

static void add_managers(const struct app *a, struct buf *out, const json_t *report,
                         const struct quorum *q)
{
    const json_t *rows = json_get(report, "Managers");
    CLEANUP(buf_done) struct buf table = {0};
    buf_adds(&table, "MANAGER\tADDRESS\tVOTER\tTERM\tINDEX\tLAST CHANGE\tSTATUS\n");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *changed = spec_text(row, "LastChange");
        buf_addf(&table, "%s%s\t%s\t%s\t", name_of(row), row == q->self ? " *" : "",
                 spec_text(row, "Addr"), json_is_true(json_get(row, "Voter")) ? "yes" : "no");
        if (json_get(row, "Index") == NULL)
            buf_addf(&table, "-\t-\t-\t%s: %s\n",
                     json_is_true(json_get(row, "Answers")) ? "answers" : "does not answer",
                     spec_text(row, "Error"));
        else
            buf_addf(
                &table, "%" JSON_INTEGER_FORMAT "\t%" JSON_INTEGER_FORMAT "\t%.19s%s\t%s\n",
                json_integer_value(json_get(row, "Term")),
                json_integer_value(json_get(row, "Index")), changed, changed[0] != '\0' ? "Z" : "-",
                row == q->furthest && q->with_leader == NULL ? "answers, newest log" : "answers");
    }
    CLEANUP(freep) char *aligned = format_table(a, buf_str(&table));
    buf_addf(out, "%s\n", aligned);
}

static void add_loss(struct buf *out, const struct quorum *q)
{
    const char *since = spec_text(q->furthest, "LastChange");
    buf_addf(out, "No quorum: %zu of %zu voting managers answer, and %zu are needed.\n",
             q->answering, q->voters, q->needed);
    if (q->furthest == q->self)
        buf_adds(out, "Of the managers that report their log, this one has the newest.\n");
    else if (q->entries_behind > 0)
        buf_addf(out, "%s has a newer log: recovering here would lose %" PRId64 " log entries.\n",
                 name_of(q->furthest), q->entries_behind);
    else
        buf_addf(out,
                 "%s has a newer log: recovering here would lose the entries of a later term.\n",
                 name_of(q->furthest));
    if (q->has_unknown_loss)
        buf_addf(out,
                 "The other managers are a quorum by themselves. Whether they accepted changes "
                 "after %.19s%s cannot be known from here; such changes would be lost.\n"
                 "If they are only cut off, both sides would run the services: recover only while "
                 "they are off.\n",
                 since[0] != '\0' ? since : "the end of that log", since[0] != '\0' ? "Z" : "");
    else
        buf_adds(out, "Every acknowledged change is on the manager with the newest log.\n");
    buf_adds(out,
             "Changes in this manager's log that were never acknowledged would take effect.\n");
}

static void add_next_steps(struct buf *out, const struct app *a, const json_t *report)
{
    CLEANUP(buf_done) struct buf names = {0};
    const json_t *rows = json_get(report, "Managers");
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (!json_is_true(json_get(json_array_get(rows, i), "Self")))
            buf_addf(&names, " %s", name_of(json_array_get(rows, i)));
    buf_adds(out, "\nRecovered: this manager is the only one, and the swarm accepts changes.\n");
    if (names.len > 0)
        buf_addf(out,
                 "The former managers are workers now:%s\n"
                 "When one is Ready in `%s node ls`, make it a manager again:\n\n"
                 "    %s node promote NODE\n\n"
                 "Remove one that is permanently lost, and add a new host from your laptop:\n\n"
                 "    %s node rm --force NODE\n"
                 "    swarm setup root@HOST\n",
                 buf_str(&names), a->prog, a->prog, a->prog);
}

static void print_text(struct app *a, const json_t *report, const struct quorum *q,
                       enum outcome outcome)
{
    CLEANUP(buf_done) struct buf text = {0};
    add_managers(a, &text, report, q);
    if (outcome != HAS_QUORUM)
        add_loss(&text, q);
    else if (q->with_leader == q->self)
        buf_adds(&text, "The swarm has a quorum: there is nothing to recover.\n");
    else
        buf_addf(&text,
                 "The swarm has a quorum, as %s reports: there is nothing to recover. This manager "
                 "is cut off from its leader; check the network between them.\n",
                 name_of(q->with_leader));
    if (outcome == WOULD_RECOVER)
        buf_adds(&text, "\nNothing was changed (--dry-run).\n");
    if (outcome == RECOVERED)
        add_next_steps(&text, a, report);
    app_print_escaped(a->out, buf_str(&text));
    (void)fflush(a->out); /* before a refusal on standard error */
}

static void print_json(struct app *a, const json_t *report, const struct quorum *q,
                       enum outcome outcome, const char *refusal)
{
    static const char *const outcomes[] = {[HAS_QUORUM] = "has-quorum",
                                           [REFUSED] = "refused",
                                           [WOULD_RECOVER] = "would-recover",
                                           [RECOVERED] = "recovered"};
    CLEANUP(json_decrefp)
    json_t *j = json_pack(
        "{ss ss sb sI sI sI ss sI sb sO?}", "Outcome", outcomes[outcome], "Refusal", refusal,
        "HasQuorum", outcome == HAS_QUORUM, "Voters", (json_int_t)q->voters, "VotersNeeded",
        (json_int_t)q->needed, "VotersAnswering", (json_int_t)q->answering, "Furthest",
        spec_text(q->furthest, "ID"), "EntriesLost", (json_int_t)q->entries_behind, "UnknownLoss",
        outcome != HAS_QUORUM && q->has_unknown_loss, "Managers", json_get(report, "Managers"));
    CLEANUP(freep) char *text = json_text(j);
    (void)fputs(text, a->out);
}

/* ---- the decision ---- */

static int check(const struct quorum *q, const struct opts *o, struct err *e)
{
    bool accepts_loss = opts_switch(o, "accept-data-loss");
    if (q->self == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "this manager has not received the swarm's log: recover on another one, or "
                       "restore a backup");
    if (q->furthest != q->self && !accepts_loss)
        return err_set(
            e, ERR_PRECONDITION,
            "manager %s has a newer log than this one: recover there, or add --accept-data-loss",
            name_of(q->furthest));
    if (q->unreported != NULL && !accepts_loss)
        return err_set(
            e, ERR_PRECONDITION,
            "manager %s answers and may have a newer log than this one: compare "
            "swarm_raft_commit_index in the metrics of both, then add --accept-data-loss",
            name_of(q->unreported));
    if (opts_switch(o, "force"))
        return 0;
    if (q->answering >= q->needed)
        return err_set(e, ERR_PRECONDITION,
                       "enough managers answer to elect a leader: wait, and check their logs for "
                       "why the election fails. To recover anyway, add --force");
    return err_set(e, ERR_PRECONDITION,
                   "the managers that do not answer may only be cut off or stopped, and bringing "
                   "them back loses nothing. If they are permanently lost, add --force");
}

static int force_new_cluster(struct app *a, const json_t *report, struct err *e)
{
    const json_t *rows = json_get(report, "Managers");
    CLEANUP(json_decrefp) json_t *init = json_pack("{sb}", "ForceNewCluster", 1);
    CLEANUP(json_decrefp) json_t *fence = json_pack("{s[]}", "Managers");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *id = spec_text(row, "ID");
        const char *addr = spec_text(row, "Addr");
        if (!json_is_true(json_get(row, "Self")) && id[0] != '\0' && addr[0] != '\0')
            json_array_append_new(json_get(fence, "Managers"),
                                  json_pack("{ss ss}", "ID", id, "Addr", addr));
    }
    if (client_json(a->client, "POST", "/swarm/init", init, NULL, e) < 0)
        return e->code;
    if (client_json(a->client, "POST", QUORUM "/fence", fence, NULL, e) < 0)
        return err_wrap(e, "the swarm is recovered, but its former managers are not fenced; run "
                           "`swarm rejoin` on each that returns");
    return 0;
}

static int swarm_recover(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *report = NULL;
    if (look(a, &report, e) < 0)
        return e->code;
    const struct quorum q = quorum_judge(report);
    enum outcome outcome = RECOVERED;
    if (q.with_leader != NULL)
        outcome = HAS_QUORUM;
    else if (check(&q, o, e) < 0)
        outcome = REFUSED;
    else if (opts_switch(o, "dry-run"))
        outcome = WOULD_RECOVER;
    else if (force_new_cluster(a, report, e) < 0)
        return e->code;
    if (opts_switch(o, "json"))
        print_json(a, report, &q, outcome, outcome == REFUSED ? e->msg : "");
    else
        print_text(a, report, &q, outcome);
    return outcome == REFUSED ? e->code : 0;
}

static const struct flag recover_own[] = {
    {"accept-data-loss", 0, FLAG_SWITCH, NULL,
     "Recover even if another surviving manager has a newer log", NULL},
    {"dry-run", 0, FLAG_SWITCH, NULL, "Print the report only; change nothing", NULL},
    {"force", 'f', FLAG_SWITCH, NULL, "Confirm that the unreachable managers are permanently lost",
     NULL},
    {"json", 0, FLAG_SWITCH, NULL, "Print the report as JSON", NULL},
    {0},
};
static const struct flag *const recover_flags[] = {recover_own, NULL};

const struct command recover_commands[] = {
    {"swarm", "recover", "", 0, 0, false, recover_flags, swarm_recover,
     "Diagnose a lost quorum and recover with this manager alone"},
    {0},
};
