/* alert.c - the commands `alert`: where the swarm calls for help. */
#include <openssl/rand.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/prompt.h"
#include "cli/base/query.h"
#include "cli/base/row.h"
#include "cli/flags/user_text.h"
#include "cli/spec/edit/spec.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "common/text/units.h"
#include "common/time_units.h"

#define ALERTS_PATH    "/swarm.v1/alerts"
#define RECEIVERS_PATH ALERTS_PATH "/receivers"
#define FILE_BYTES_MAX (1U << 20)
#define LINE_BYTES     4096 /* more than the manager takes */
#define KEY_BYTES      32

/* ---- test */

static int send_test(struct app *a, const char *name, struct err *e)
{
    CLEANUP(query_done) struct query q = {0};
    query_init(&q, RECEIVERS_PATH "/%s/test", name);
    if (client_json(a->client, "POST", query_path(&q), NULL, NULL, e) < 0)
        return err_wrap(e, "test %s", name);
    return 0;
}

static int test_one(struct app *a, const struct opts *o, const char *name, struct err *e)
{
    (void)o;
    if (send_test(a, name, e) < 0)
        return e->code;
    CLEANUP(freep) char *line = xasprintf("%s accepted a test message", name);
    app_print_line(a, line);
    return 0;
}

static int test(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *all = NULL;
    if (o->n_args > 0)
        return app_for_each_arg(a, o, test_one);
    if (app_get(a, ALERTS_PATH, &all, e) < 0)
        return e->code;
    const json_t *receivers = json_get(all, "Receivers");
    int code = 0;
    if (json_array_size(receivers) == 0)
        return err_set(e, ERR_NOT_FOUND, "alerts have no receiver: run `swarm alert create URL`");
    for (size_t i = 0; i < json_array_size(receivers); i++) {
        if (test_one(a, o, spec_text(json_array_get(receivers, i), "Name"), e) < 0) {
            app_report(a, e);
            code = EXIT_ERROR;
        }
    }
    return code;
}

/* ---- add */

static int set_url(json_t *body, const struct opts *o, struct err *e)
{
    char line[LINE_BYTES] = "";
    bool is_given = o->n_args > 0 && strcmp(o->args[0], "-") != 0;
    if (!is_given && !prompt_key("URL: ", line, sizeof(line)))
        return err_set(e, ERR_INVALID, "no URL: give it as the argument or on standard input");
    for (size_t n = strlen(line); n > 0 && (unsigned char)line[n - 1] <= ' '; n--)
        line[n - 1] = '\0';
    json_object_set_new(body, "URL", json_string(is_given ? o->args[0] : line));
    mem_wipe(line, sizeof(line));
    return 0;
}

static int set_from_file(json_t *body, const char *key, const struct opts *o, const char *flag,
                         struct err *e)
{
    CLEANUP(buf_wipe) struct buf text = {0};
    if (!opts_is_set(o, flag))
        return 0;
    if (user_text_read(opts_text(o, flag), FILE_BYTES_MAX, &text, e) < 0)
        return err_wrap(e, "--%s", flag);
    while (text.len > 0 && text.data[text.len - 1] <= ' ')
        text.len--;
    if (text.len == 0 || json_object_set_new(body, key, json_string(buf_str(&text))) < 0)
        return err_set(e, ERR_INVALID, "--%s: %s holds no text", flag, opts_text(o, flag));
    return 0;
}

/* It is made here, so that no answer of the API holds it. Only a webhook keeps it. */
static json_t *new_secret(void)
{
    uint8_t key[KEY_BYTES];
    if (RAND_bytes(key, sizeof(key)) != 1)
        return json_null(); /* the manager refuses a webhook without a secret */
    CLEANUP(freep) char *digits = base64_encode(key, sizeof(key));
    return json_sprintf("whsec_%s", digits);
}

static int add(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *made = NULL;
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{ss ss ss s[] so}", "Name", opts_text_or_empty(o, "name"), "Type",
                             opts_text_or_empty(o, "type"), "From", opts_text_or_empty(o, "from"),
                             "To", "Secret", new_secret());
    size_t it = 0;
    for (const char *v = NULL; (v = opts_next(o, "to", &it)) != NULL;)
        json_array_append_new(json_object_get(body, "To"), json_string(v));
    if (set_from_file(body, "CA", o, "ca", e) < 0 ||
        set_from_file(body, "Secret", o, "secret-file", e) < 0 || set_url(body, o, e) < 0 ||
        client_json(a->client, "POST", RECEIVERS_PATH "/create", body, &made, e) < 0)
        return e->code;
    const char *name = spec_text(made, "Name"), *type = spec_text(made, "Type");
    bool is_signed = strcmp(type, "webhook") == 0;
    app_print_line(a, name);
    if (is_signed && !opts_is_set(o, "secret-file"))
        (void)fprintf(a->out, "Signing secret (shown only now): %s\n", spec_text(body, "Secret"));
    (void)fflush(a->out);
    if (!is_signed && opts_is_set(o, "secret-file"))
        app_warn(a, "--secret-file is ignored: only the type webhook is signed");
    if (opts_switch(o, "no-test") || test_one(a, o, name, e) == 0)
        return 0;
    app_report(a, e);
    app_warn(a,
             "%s was added as type %s, and stays. Repair it and run `swarm alert test %s`, or run "
             "`swarm alert rm %s`",
             name, type, name, name);
    return EXIT_ERROR;
}

/* ---- ls, rm */

static json_t *row_of(const json_t *receiver, const json_t *silences)
{
    static const char *const copied[] = {"Name", "Type", "Host", "Error", "FailingSince"};
    json_t *row = json_object();
    int64_t at_ns = 0;
    for (size_t i = 0; i < ARRAY_SIZE(copied); i++)
        row_set(row, copied[i], spec_text(receiver, copied[i]));
    row_set_list(row, "To", json_get(receiver, "To"), "");
    row_set_list(row, "Silences", silences, "");
    if (time_parse_rfc3339(spec_text(receiver, "LastSuccess"), &at_ns))
        row_set_age(row, "LastSuccess", at_ns / SECOND_NS);
    else
        row_set(row, "LastSuccess", "never");
    return row;
}

static int list(struct app *a, const struct opts *o, struct err *e)
{
    static const struct column columns[] = {{"Name", "NAME", true},
                                            {"Type", "TYPE", true},
                                            {"Host", "HOST", true},
                                            {"LastSuccess", "LAST SUCCESS", true},
                                            {"Error", "ERROR", true},
                                            {"FailingSince", "FAILING SINCE", false},
                                            {"To", "TO", false},
                                            {"Silences", "SILENCES", false},
                                            {0}};
    CLEANUP(json_decrefp) json_t *all = NULL;
    CLEANUP(json_decrefp) json_t *rows = json_array();
    CLEANUP(json_decrefp) json_t *silences = json_array();
    size_t i = 0;
    json_t *item = NULL;
    if (app_get(a, ALERTS_PATH, &all, e) < 0)
        return e->code;
    json_array_foreach(json_get(all, "Silences"), i, item)
        json_array_append_new(silences, json_sprintf("%s until %.19sZ", spec_text(item, "Match"),
                                                     spec_text(item, "Until")));
    json_array_foreach(json_get(all, "Receivers"), i, item)
        json_array_append_new(rows, row_of(item, silences));
    CLEANUP(json_decrefp) json_t *sorted = format_sorted_by(rows, "Name", strcmp);
    if (format_rows(a, o, opts_switch(o, "quiet"), columns, sorted, e) < 0)
        return e->code;
    if (format_is_set(o) || opts_switch(o, "quiet"))
        return 0;
    json_array_foreach(silences, i, item) {
        (void)fputs(i == 0 ? "\nSilenced: " : "Silenced: ", a->out);
        app_print_line(a, json_string_value(item));
    }
    return 0;
}

static int remove_one(struct app *a, const struct opts *o, const char *name, struct err *e)
{
    (void)o;
    return app_remove(a, RECEIVERS_PATH "/%s", name, false, e);
}

static int remove_all(struct app *a, const struct opts *o, struct err *e)
{
    (void)e;
    return app_for_each_arg(a, o, remove_one);
}

/* ---- silence */

static int silence(struct app *a, const struct opts *o, struct err *e)
{
    int64_t ns = 0;
    if (strcmp(o->args[0], "off") != 0 && units_parse_duration(o->args[0], &ns, e) < 0)
        return e->code;
    const char *match = o->n_args > 1 ? o->args[1] : "";
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{ss sI}", "Match", match, "Duration", (json_int_t)ns);
    if (client_json(a->client, "POST", ALERTS_PATH "/silence", body, NULL, e) < 0)
        return e->code;
    CLEANUP(freep)
    char *line =
        xasprintf("Alerts%s%s are %s%s", match[0] != '\0' ? " of " : "", match,
                  ns > 0 ? "silenced for " : "no longer silenced", ns > 0 ? o->args[0] : "");
    app_print_line(a, line);
    return 0;
}

static const struct flag add_own[] = {
    {"type", 0, FLAG_TEXT, "string",
     "webhook, slack, discord, ntfy, alertmanager, mail or heartbeat (default: by the URL)", NULL},
    {"name", 0, FLAG_TEXT, "string", "Name of the receiver (default: its type)", NULL},
    {"to", 0, FLAG_LIST, "address", "Recipient of mail", NULL},
    {"from", 0, FLAG_TEXT, "address",
     "Sender of mail (default: the URL's user, else the first recipient)", NULL},
    {"ca", 0, FLAG_TEXT, "file", "CA certificates to trust for this receiver", NULL},
    {"secret-file", 0, FLAG_TEXT, "file", "A webhook's signing secret (default: a new one)", NULL},
    {"no-test", 0, FLAG_SWITCH, NULL, "Do not send a test message", NULL},
    {0},
};
static const struct flag list_own[] = {
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display names", NULL},
    {"no-trunc", 0, FLAG_SWITCH, NULL, "Do not truncate output", NULL},
    {0},
};
static const struct flag *const add_flags[] = {add_own, NULL};
static const struct flag *const list_flags[] = {list_own, format_flags, NULL};

const struct command alert_commands[] = {
    {"alert", "create", "[URL|-]", 0, 1, false, add_flags, add,
     "Send alerts to a URL, which is read from standard input if it is not given"},
    {"alert", "ls", "", 0, 0, false, list_flags, list,
     "List the receivers with their last success and error, and the silences"},
    {"alert", "rm", "NAME [NAME...]", 1, ARGS_ANY, false, NULL, remove_all, "Remove receivers"},
    {"alert", "silence", "DURATION|off [MATCH]", 1, 2, false, NULL, silence,
     "Hold back all alerts, or those of a service, node, stack or kind"},
    {"alert", "test", "[NAME...]", 0, ARGS_ANY, false, NULL, test,
     "Send a test message to these receivers, or to all"},
    {0},
};
