/* secret.c - the nouns `secret` and `config`, which differ in little but their names. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/base/sheet.h"
#include "cli/base/wait_flags.h"
#include "cli/secret/secret_set.h"
#include "cli/service/service.h"
#include "cli/spec/edit/spec.h"
#include "common/clock.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "common/text/units.h"

#define DATA_BYTES_MAX (1u << 20) /* more than the server takes: it has the words */

struct noun {
    const char *list, *one, *create; /* paths */
    const struct column *columns;
    const struct sheet_line *sheet;
    size_t n_sheet;
};

/* ---- create, set ---- */

static int read_data(const char *path, struct buf *data, struct err *e)
{
    return strcmp(path, "-") == 0 ? fs_read_fd(STDIN_FILENO, DATA_BYTES_MAX, data, e)
                                  : fs_read_file(AT_FDCWD, path, DATA_BYTES_MAX, data, e);
}

static int make_body(const struct opts *o, const char *path, json_t *body, struct err *e)
{
    static const char *const drivers[][2] = {{"driver", "Driver"},
                                             {"template-driver", "Templating"}};
    struct buf data = {0};
    const char *label;
    json_object_set_new(body, "Name", json_string(o->args[0]));
    json_t *labels = spec_object(body, "Labels");
    for (size_t it = 0; (label = opts_next(o, "label", &it)) != NULL;)
        if (spec_set_pair(labels, label, e) < 0)
            return err_wrap(e, "--label");
    for (size_t i = 0; i < ARRAY_SIZE(drivers); i++)
        if (opts_has_flag(o, drivers[i][0]) && opts_is_set(o, drivers[i][0]))
            json_object_set_new(body, drivers[i][1],
                                json_pack("{ss}", "Name", opts_text(o, drivers[i][0])));
    int rv = path != NULL ? read_data(path, &data, e) : 0;
    if (rv == 0 && data.len > 0) {
        CLEANUP(freep) char *text = base64_encode(data.data, data.len);
        json_object_set_new(body, "Data", json_string(text));
    }
    buf_done(&data);
    return rv < 0 ? err_wrap(e, "read the data") : 0;
}

static int create(struct app *a, const struct opts *o, const struct noun *noun, struct err *e)
{
    CLEANUP(json_decrefp) json_t *body = json_object(), *answer = NULL;
    int rv = make_body(o, o->n_args > 1 ? o->args[1] : NULL, body, e);
    if (rv == 0)
        rv = client_json(a->client, "POST", noun->create, body, &answer, e);
    if (rv == 0)
        (void)fprintf(a->out, "%s\n", spec_text(answer, "ID"));
    return rv;
}

static int set(struct app *a, const struct opts *o, const char *noun, struct err *e)
{
    CLEANUP(json_decrefp) json_t *body = json_object();
    int rv = service_wait_check(o, e);
    if (rv == 0)
        rv = make_body(o, o->n_args > 1 ? o->args[1] : "-", body, e);
    return rv < 0 ? rv : secret_set_send(a, o, noun, body, e);
}

/* ---- ls ---- */

#define COLUMNS_BEHIND                                                                             \
    {"CreatedAt", "CREATED", true}, {"UpdatedAt", "UPDATED", true}, {"Labels", "LABELS", false},   \
    {                                                                                              \
        0                                                                                          \
    }
static const struct column secret_columns[] = {
    {"ID", "ID", true}, {"Name", "NAME", true}, {"Driver", "DRIVER", true}, COLUMNS_BEHIND};
static const struct column config_columns[] = {
    {"ID", "ID", true}, {"Name", "NAME", true}, COLUMNS_BEHIND};

static void row_set_ago(json_t *row, const char *field, const char *moment)
{
    int64_t ns;
    if (!time_parse_rfc3339(moment, &ns)) {
        row_set(row, field, "");
        return;
    }
    CLEANUP(freep) char *text = units_ago_text((app_now_ns() - ns) / 1000000000);
    CLEANUP(freep) char *ago = xasprintf("%s ago", text);
    row_set(row, field, ago);
}

static json_t *row_of(const json_t *object)
{
    json_t *row = json_object();
    CLEANUP(freep) char *labels = format_pairs(spec_get(object, "Spec.Labels"));
    row_set(row, "ID", spec_text(object, "ID"));
    row_set(row, "Name", spec_text(object, "Spec.Name"));
    row_set(row, "Driver", spec_text(object, "Spec.Driver.Name"));
    row_set(row, "Labels", labels);
    row_set_ago(row, "CreatedAt", spec_text(object, "CreatedAt"));
    row_set_ago(row, "UpdatedAt", spec_text(object, "UpdatedAt"));
    return row;
}

static int ls(struct app *a, const struct opts *o, const struct noun *noun, struct err *e)
{
    CLEANUP(json_decrefp) json_t *objects = NULL, *rows = json_array();
    struct query q;
    query_init(&q, noun->list, NULL);
    int rv = app_get_list(a, &q, o, &objects, e);
    if (rv < 0)
        return rv;
    CLEANUP(json_decrefp) json_t *in_order = format_sorted_by(objects, "Spec.Name", strverscmp);
    size_t i;
    json_t *object;
    json_array_foreach(in_order, i, object)
        json_array_append_new(rows, row_of(object));
    return format_rows(a, o, opts_switch(o, "quiet"), noun->columns, rows, e);
}

/* ---- inspect ---- */

/* clang-format off */
static const struct sheet_line secret_sheet[] = {
    {"ID:              ",       "ID",           SHEET_TEXT,         NULL},
    {"Name:              ",     "Spec.Name",    SHEET_TEXT,         NULL},
    {"Labels:",                 "Spec.Labels",  SHEET_TITLE_IF_ANY, NULL},
    {" - ",                     "Spec.Labels",  SHEET_PAIRS,        "="},
    {"Driver:            ",     NULL,           SHEET_TITLE,        NULL}, /* there is none yet */
    {"Created at:        ",     "CreatedAt",    SHEET_MOMENT,       NULL},
    {"Updated at:        ",     "UpdatedAt",    SHEET_MOMENT,       NULL},
};
static const struct sheet_line config_sheet[] = {
    {"ID:\t\t\t",               "ID",           SHEET_TEXT,         NULL},
    {"Name:\t\t\t",             "Spec.Name",    SHEET_TEXT,         NULL},
    {"Labels:",                 "Spec.Labels",  SHEET_TITLE_IF_ANY, NULL},
    {" - ",                     "Spec.Labels",  SHEET_PAIRS,        "="},
    {"Created at:            \t", "CreatedAt",  SHEET_MOMENT,       NULL},
    {"Updated at:            \t", "UpdatedAt",  SHEET_MOMENT,       NULL},
    {"Data:\n",                 "Spec.Data",    SHEET_TEXT,         NULL},
};
/* clang-format on */

static int print_pretty(struct app *a, const struct noun *noun, const char *arg, struct err *e)
{
    CLEANUP(json_decrefp) json_t *object = NULL;
    int rv = app_getf(a, noun->one, arg, &object, e);
    if (rv < 0)
        return rv;
    CLEANUP(freep) char *data = base64_decode_text(spec_text(object, "Spec.Data"));
    json_t *text = data != NULL ? json_string(data) : NULL;
    if (text != NULL) /* what is no text stays as it came */
        spec_set(object, "Spec.Data", text);
    sheet_print(a->out, object, noun->sheet, noun->n_sheet);
    return 0;
}

static int inspect(struct app *a, const struct opts *o, const struct noun *noun,
                   int (*pretty)(struct app *a, const struct opts *o, const char *arg,
                                 struct err *e),
                   struct err *e)
{
    if (!opts_switch(o, "pretty"))
        return format_inspect(a, o, noun->one, e);
    if (format_is_set(o))
        return err_set(e, ERR_INVALID, "--format is incompatible with --pretty");
    return app_for_each_arg(a, o, pretty);
}

/* ---- one function per command: a table has no room for the noun ---- */

static const struct noun secret = {"/secrets",     "/secrets/%s", "/secrets/create",
                                   secret_columns, secret_sheet,  ARRAY_SIZE(secret_sheet)};
static const struct noun config = {"/configs",     "/configs/%s", "/configs/create",
                                   config_columns, config_sheet,  ARRAY_SIZE(config_sheet)};

static int secret_create(struct app *a, const struct opts *o, struct err *e)
{
    return create(a, o, &secret, e);
}

static int config_create(struct app *a, const struct opts *o, struct err *e)
{
    return create(a, o, &config, e);
}

static int secret_set(struct app *a, const struct opts *o, struct err *e)
{
    return set(a, o, "secret", e);
}

static int config_set(struct app *a, const struct opts *o, struct err *e)
{
    return set(a, o, "config", e);
}

static int secret_ls(struct app *a, const struct opts *o, struct err *e)
{
    return ls(a, o, &secret, e);
}

static int config_ls(struct app *a, const struct opts *o, struct err *e)
{
    return ls(a, o, &config, e);
}

static int pretty_secret(struct app *a, const struct opts *o, const char *arg, struct err *e)
{
    (void)o;
    return print_pretty(a, &secret, arg, e);
}

static int pretty_config(struct app *a, const struct opts *o, const char *arg, struct err *e)
{
    (void)o;
    return print_pretty(a, &config, arg, e);
}

static int secret_inspect(struct app *a, const struct opts *o, struct err *e)
{
    return inspect(a, o, &secret, pretty_secret, e);
}

static int config_inspect(struct app *a, const struct opts *o, struct err *e)
{
    return inspect(a, o, &config, pretty_config, e);
}

static int rm_secret(struct app *a, const struct opts *o, const char *arg, struct err *e)
{
    (void)o;
    return app_remove(a, secret.one, arg, false, e);
}

static int rm_config(struct app *a, const struct opts *o, const char *arg, struct err *e)
{
    (void)o;
    return app_remove(a, config.one, arg, false, e);
}

static int secret_rm(struct app *a, const struct opts *o, struct err *e)
{
    (void)e;
    return app_for_each_arg(a, o, rm_secret);
}

static int config_rm(struct app *a, const struct opts *o, struct err *e)
{
    (void)e;
    return app_for_each_arg(a, o, rm_config);
}

/* ---- the table ---- */

static const struct flag create_own[] = {
    {"label", 'l', FLAG_LIST, "list", "Labels", NULL},
    {"template-driver", 0, FLAG_TEXT, "string",
     "Template driver: golang expands {{.Task.Slot}}, {{env \"PORT\"}}, {{secret \"db\"}} ... for "
     "each task",
     NULL},
    {0},
};
static const struct flag driver_flag[] = {
    {"driver", 'd', FLAG_TEXT, "string", "Only certificate:HOST, for that host's certificate",
     NULL},
    {0},
};
static const struct flag ls_own[] = {
    {"filter", 'f', FLAG_LIST, "filter", "Filter by id=, label= or name=", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display IDs", NULL},
    {0},
};
static const struct flag inspect_own[] = {
    {"pretty", 0, FLAG_SWITCH, NULL, "Print in a human-readable format", NULL},
    {0},
};
static const struct flag *const secret_create_flags[] = {create_own, driver_flag, NULL};
static const struct flag *const config_create_flags[] = {create_own, NULL};
static const struct flag *const set_flags[] = {create_own, service_wait_flags, NULL};
static const struct flag *const ls_flags[] = {ls_own, format_flags, NULL};
static const struct flag *const inspect_flags[] = {inspect_own, format_object_flags, NULL};
static const struct flag *const no_flags[] = {NULL};

const struct command secret_commands[] = {
    /* clang-format off */
    {"secret", "create", "SECRET [FILE|-]", 1, 2, false, secret_create_flags, secret_create, "Create a secret from a file or standard input"},
    {"secret", "inspect", "SECRET [SECRET...]", 1, ARGS_ANY, false, inspect_flags, secret_inspect, "Show the details of secrets, without their data"},
    {"secret", "ls", "", 0, 0, false, ls_flags, secret_ls, "List secrets"},
    {"secret", "rm", "SECRET [SECRET...]", 1, ARGS_ANY, false, no_flags, secret_rm, "Remove secrets that no service uses"},
    {"secret", "set", "SECRET [FILE|-]", 1, 2, false, set_flags, secret_set, "Create or rotate a secret, and update or signal its services"},
    {"config", "create", "CONFIG FILE|-", 2, 2, false, config_create_flags, config_create, "Create a config from a file or standard input"},
    {"config", "inspect", "CONFIG [CONFIG...]", 1, ARGS_ANY, false, inspect_flags, config_inspect, "Show the details of configs"},
    {"config", "ls", "", 0, 0, false, ls_flags, config_ls, "List configs"},
    {"config", "rm", "CONFIG [CONFIG...]", 1, ARGS_ANY, false, no_flags, config_rm, "Remove configs that no service uses"},
    {"config", "set", "CONFIG [FILE|-]", 1, 2, false, set_flags, config_set, "Create or rotate a config, and update or signal its services"},
    {0},
    /* clang-format on */
};
