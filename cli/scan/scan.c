/* scan.c - swarm image scan. */
#include "cli/scan/scan.h"

#include <errno.h>
#include <strings.h>

#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/image/registry.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define SHORT_ID_CHARS 12

static const char *const severities[] = {"unknown", "low", "medium", "high", "critical"};

/* -1 if it is none. */
static int rank_of(const char *severity)
{
    int rank = (int)ARRAY_SIZE(severities) - 1;
    while (rank >= 0 && strcasecmp(severities[rank], severity) != 0)
        rank--;
    return rank;
}

static int call_json(struct app *a, const struct request *r, json_t **ret, struct err *e)
{
    CLEANUP(response_done) struct response response = {0};
    int rv = client_call(a->client, r, &response, e);
    if (rv == 0 && response.status >= 400)
        return response_error(&response, e);
    *ret = rv == 0 ? json_parse((const char *)response.body.data, response.body.len, e) : NULL;
    return rv == 0 && *ret == NULL ? ERR_CORRUPT : rv;
}

/* The swarm knows images by their whole id; this node also by its beginning. */
static char *expand_id(struct app *a, const char *image)
{
    struct err e = {0}; /* then it is a name */
    CLEANUP(json_decrefp) json_t *found = NULL;
    const char *hex = image + (strncmp(image, "sha256:", 7) == 0 ? 7 : 0);
    size_t n = strspn(hex, "0123456789abcdef");
    bool is_id = n >= SHORT_ID_CHARS && hex[n] == '\0' &&
                 app_getf(a, "/images/%s/json", image, &found, &e) == 0;
    return xstrdup(is_id ? spec_text(found, "Id") : image);
}

static void drop_unfixed(json_t *report)
{
    json_t *findings = spec_get(report, "Findings"), *counts = spec_get(report, "Counts");
    for (size_t i = json_array_size(findings); i-- > 0;) {
        const json_t *f = json_array_get(findings, i);
        if (spec_text(f, "FixedVersion")[0] != '\0')
            continue;
        json_t *n = json_object_get(counts, spec_text(f, "Severity"));
        (void)json_integer_set(n, json_integer_value(n) - 1);
        json_array_remove(findings, i);
    }
}

/* `service` may be NULL. */
static int get_report(struct app *a, const struct opts *o, const char *image, const char *service,
                      json_t **ret, struct err *e)
{
    CLEANUP(freep) char *auth = registry_auth(a, image);
    CLEANUP(json_decrefp)
    json_t *body = json_pack("{s:s s:b s:s*}", "Image", image, "Rescan", opts_switch(o, "rescan"),
                             "Service", service);
    int rv =
        call_json(a,
                  &(struct request){
                      .method = "POST", .path = SCANS_PATH, .body = body, .registry_auth = auth},
                  ret, e);
    if (rv == 0 && opts_switch(o, "ignore-unfixed"))
        drop_unfixed(*ret);
    return rv;
}

/* 0 or EXIT_IMAGE. */
static int judge(struct app *a, const struct opts *o, const char *subject, const json_t *report)
{
    struct err e;
    long long n = 0;
    scan_warn_unchecked(a, subject, report);
    if (!opts_is_set(o, "fail-on"))
        return 0;
    int least = rank_of(opts_text(o, "fail-on"));
    for (size_t rank = (size_t)least; rank < ARRAY_SIZE(severities); rank++)
        n += spec_number(spec_get(report, "Counts"), severities[rank]);
    long long unrated = least > 0 ? spec_number(spec_get(report, "Counts"), "unknown") : 0;
    if (n == 0 && unrated > 0)
        app_warn(a, "%s has %lld finding%s without a rating, which only --fail-on unknown refuses",
                 subject, unrated, unrated == 1 ? "" : "s");
    if (n > 0)
        err_set(&e, ERR_DENIED, "%s has %lld finding%s of severity %s or above", subject, n,
                n == 1 ? "" : "s", severities[least]);
    else if (json_array_size(spec_get(report, "Unmatched")) > 0 &&
             !opts_switch(o, "allow-unmatched"))
        err_set(&e, ERR_DENIED, "%s was not checked completely; --allow-unmatched accepts that",
                subject);
    else if (opts_switch(o, "strict") && !scan_is_whole(report))
        err_set(&e, ERR_DENIED, "%s was not checked completely, as --strict demands", subject);
    else
        return 0;
    (void)fflush(a->out);
    app_report(a, &e);
    return EXIT_IMAGE;
}

static int scan_one(struct app *a, const struct opts *o, const char *image, struct err *e)
{
    CLEANUP(json_decrefp) json_t *report = NULL;
    int rv = get_report(a, o, image, NULL, &report, e);
    if (rv < 0)
        return rv;
    const char *format = opts_text_or_empty(o, "format");
    CLEANUP(json_decrefp) json_t *list = json_pack("[O]", report);
    if (!format_is_set(o) || strcmp(format, "table") == 0)
        scan_print_report(a, report);
    else if ((rv = format_objects(a, o, list, e)) < 0)
        return rv;
    return judge(a, o, o->args[0], report);
}

/* ---------------------------------------------------------------- --services */

static json_t *service_row(const json_t *service, const json_t *report)
{
    static const char *const fields[] = {"Unknown", "Low", "Medium", "High", "Critical"};
    const char *image = spec_text(service, "Image");
    CLEANUP(freep) char *name = xstrndup(image, strcspn(image, "@"));
    json_t *row = json_object();
    row_set(row, "Name", spec_text(service, "Name"));
    row_set(row, "Image", name);
    row_set(row, "Digest", spec_text(report, "Digest"));
    row_set(row, "Checked", scan_is_whole(report) ? "all" : "partly");
    for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
        json_object_set_new(
            row, fields[i],
            json_sprintf("%lld", spec_number(spec_get(report, "Counts"), severities[i])));
    return row;
}

/* `reports` has those so far, by image. */
static int scan_service(struct app *a, const struct opts *o, const json_t *service, json_t *reports,
                        json_t *rows, struct err *e)
{
    const char *image = spec_text(service, "Image");
    json_t *report = json_object_get(reports, image);
    if (strstr(image, "sha256:") == NULL)
        return err_set(
            e, ERR_PRECONDITION,
            "%s is not pinned to a digest, so nodes may run different images; pin it with "
            "'%s service update --image'",
            image, a->prog);
    if (report == NULL) {
        int rv = get_report(a, o, image, spec_text(service, "ID"), &report, e);
        if (rv < 0)
            return rv;
        json_object_del(report, "Findings");
        json_object_del(report, "Packages");
        json_object_set_new(reports, image, report);
    }
    json_array_append_new(rows, service_row(service, report));
    return judge(a, o, spec_text(service, "Name"), report);
}

static int scan_services(struct app *a, const struct opts *o, struct err *e)
{
    static const struct column columns[] = {
        {"Name", "SERVICE", true},    {"Image", "IMAGE", true},
        {"Digest", "DIGEST", false},  {"Critical", "CRITICAL", true},
        {"High", "HIGH", true},       {"Medium", "MEDIUM", true},
        {"Low", "LOW", true},         {"Unknown", "UNKNOWN", true},
        {"Checked", "CHECKED", true}, {0}};
    size_t i;
    json_t *service;
    CLEANUP(json_decrefp) json_t *services = NULL;
    CLEANUP(json_decrefp) json_t *reports = json_object();
    CLEANUP(json_decrefp) json_t *rows = json_array();
    int result = scan_get_services(a, NULL, &services, e);
    if (result < 0)
        return result;
    json_array_foreach(services, i, service) {
        int rv = scan_service(a, o, service, reports, rows, e);
        if (rv == ERR_CANCELED)
            return rv;
        if (rv < 0) {
            (void)err_wrap(e, "service %s", spec_text(service, "Name"));
            app_report(a, e);
        }
        if (rv != 0 && result != EXIT_IMAGE)
            result = rv < 0 ? EXIT_ERROR : rv;
    }
    int rv = format_rows(a, o, /* quiet */ false, columns, rows, e);
    return rv < 0 ? rv : result;
}

/* ---------------------------------------------------------------- --sbom */

static int write_out(void *arg, const char *p, size_t n, struct err *e)
{
    return fwrite(p, 1, n, arg) == n ? 0 : err_errno(e, errno, "write the SBOM");
}

/* A tag means what a service would be pinned to; failing that, what the node has under it. */
static char *pinned(struct app *a, const char *image, const char *auth)
{
    struct err e = {0};
    CLEANUP(query_done) struct query q;
    CLEANUP(json_decrefp) json_t *found = NULL;
    query_init(&q, "/distribution/%i/json", image);
    query_add(&q, "stack", "*");
    if (strstr(image, "sha256:") != NULL ||
        call_json(a,
                  &(struct request){.method = "GET", .path = query_path(&q), .registry_auth = auth},
                  &found, &e) < 0)
        return xstrdup(image);
    return xasprintf("%s@%s", image, spec_text(found, "Descriptor.digest"));
}

static int print_sbom(struct app *a, const char *image, const char *format, struct err *e)
{
    CLEANUP(query_done) struct query q;
    CLEANUP(freep) char *auth = registry_auth(a, image);
    CLEANUP(freep) char *reference = pinned(a, image, auth);
    query_init(&q, "/swarm.v1/sbom", NULL);
    query_add(&q, "image", reference);
    query_add(&q, "format", format);
    query_add(&q, "pull", "1");
    const struct request r = {.method = "GET", .path = query_path(&q), .registry_auth = auth};
    return client_stream(a->client, &r, write_out, a->out, NULL, e);
}

/* ---------------------------------------------------------------- the command */

static int check_flags(const struct opts *o, struct err *e)
{
    const char *sbom = opts_text(o, "sbom");
    if (opts_switch(o, "services") == (o->n_args == 1))
        return err_set(e, ERR_INVALID, "name one image, or use --services");
    if (opts_is_set(o, "fail-on") && rank_of(opts_text(o, "fail-on")) < 0)
        return err_set(e, ERR_INVALID, "--fail-on must be critical, high, medium, low or unknown");
    if (opts_switch(o, "allow-unmatched") && !opts_is_set(o, "fail-on"))
        return err_set(e, ERR_INVALID, "--allow-unmatched has no effect without --fail-on");
    if (opts_switch(o, "strict") &&
        (!opts_is_set(o, "fail-on") || opts_switch(o, "allow-unmatched")))
        return err_set(e, ERR_INVALID, "--strict needs --fail-on, and excludes --allow-unmatched");
    if (sbom != NULL && strcmp(sbom, "spdx-json") != 0 && strcmp(sbom, "cyclonedx-json") != 0)
        return err_set(e, ERR_INVALID, "--sbom must be spdx-json or cyclonedx-json");
    if (sbom != NULL && o->n_values + (o->n_args == 0) > 1)
        return err_set(e, ERR_INVALID, "--sbom takes one image and no other flag");
    return 0;
}

static int run_scan(struct app *a, const struct opts *o, struct err *e)
{
    if (check_flags(o, e) < 0)
        return e->code;
    if (o->n_args == 0)
        return scan_services(a, o, e);
    CLEANUP(freep) char *image = expand_id(a, o->args[0]);
    return opts_is_set(o, "sbom") ? print_sbom(a, image, opts_text(o, "sbom"), e)
                                  : scan_one(a, o, image, e);
}

static const struct flag scan_flags[] = {
    {"allow-unmatched", 0, FLAG_SWITCH, NULL,
     "With --fail-on, pass even if some packages had no advisories to be checked against", NULL},
    {"fail-on", 0, FLAG_TEXT, "severity",
     "Exit with 5 for findings of this severity or above: critical, high, medium, low or unknown",
     NULL},
    {"ignore-unfixed", 0, FLAG_SWITCH, NULL, "Leave out findings that have no fixed version", NULL},
    {"rescan", 0, FLAG_SWITCH, NULL, "List the packages again, instead of using the stored result",
     NULL},
    {"sbom", 0, FLAG_TEXT, "format",
     "Print the packages and licenses instead: spdx-json or cyclonedx-json", NULL},
    {"services", 0, FLAG_SWITCH, NULL, "Scan the images of all running services", NULL},
    {"strict", 0, FLAG_SWITCH, NULL,
     "With --fail-on, also fail for minor gaps, such as programs that no package manager installed",
     NULL},
    {0},
};

const struct command scan_commands[] = {
    {"image", "scan", "[IMAGE]", 0, 1, false,
     (const struct flag *const[]){scan_flags, format_flags, NULL}, run_scan,
     "Show the vulnerabilities and the wasted space of an image"},
    {0},
};
