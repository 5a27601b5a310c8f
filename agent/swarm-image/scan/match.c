/* match.c - see match.h. */
#include "agent/swarm-image/scan/match.h"

#include "agent/swarm-image/scan/advisories.h"
#include "agent/swarm-image/scan/findings.h"
#include "agent/swarm-image/scan/report_text.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/map.h"
#include "common/mem.h"
#include "proto/image_scan/scan_report.h"
#include "proto/message.h"

static char *key_of(const ScanPackage *p)
{
    return xasprintf("%s\n%s", scan_package_source(p), scan_package_source_version(p));
}

/* osv-scanner's format for custom lockfiles. */
static char *packages_text(ScanReport *const *reports, size_t n, const char *ecosystem)
{
    json_t *list = json_array();
    CLEANUP(json_decrefp) json_t *seen = json_object();
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < reports[i]->n_packages; k++) {
            const ScanPackage *p = reports[i]->packages[k];
            CLEANUP(freep) char *key = key_of(p);
            if (strcmp(p->ecosystem, ecosystem) != 0 || json_object_get(seen, key) != NULL)
                continue;
            json_object_set_new(seen, key, json_true());
            json_array_append_new(
                list, json_pack("{s:{s:s s:s s:s}}", "package", "name", scan_package_source(p),
                                "version", scan_package_source_version(p), "ecosystem", ecosystem));
        }
    CLEANUP(json_decrefp) json_t *document = json_pack("{s:[{s:o}]}", "results", "packages", list);
    return json_text(document);
}

static void free_indexes(void *indexes)
{
    buf_done(indexes);
    free(indexes);
}

/* Copies the findings of `found` to the packages of `r` that they are about, and marks them. */
static void add_findings(ScanReport *r, const ScanReport *found, const char *ecosystem,
                         bool *is_used)
{
    struct map by_source; /* struct buf of uint32_t */
    map_init(&by_source, 0);
    for (uint32_t i = 0; i < r->n_packages; i++) {
        if (strcmp(r->packages[i]->ecosystem, ecosystem) != 0)
            continue;
        CLEANUP(freep) char *key = key_of(r->packages[i]);
        if (map_gets(&by_source, key) == NULL)
            map_sets(&by_source, key, xcalloc(1, sizeof(struct buf)));
        buf_add(map_gets(&by_source, key), &i, sizeof(i));
    }
    r->findings =
        xreallocarray(r->findings, r->n_findings + found->n_findings + 1, sizeof(ScanFinding *));
    for (size_t i = 0; i < found->n_findings; i++) {
        ScanFinding f = *found->findings[i];
        CLEANUP(freep) char *key = key_of(found->packages[f.packages[0]]);
        const struct buf *indexes = map_gets(&by_source, key);
        if (indexes == NULL)
            continue;
        f.packages = (uint32_t *)indexes->data;
        f.n_packages = indexes->len / sizeof(uint32_t);
        r->findings[r->n_findings++] = message_copy(&f.base);
        is_used[i] = true;
    }
    map_done(&by_source, free_indexes);
}

static int match_ecosystem(const struct job *job, const char *advisories, const char *ecosystem,
                           ScanReport *const *reports, size_t n, struct err *e)
{
    static const char *const argv[] = {"osv-scanner",
                                       "scan",
                                       "source",
                                       "--offline",
                                       "--format=json",
                                       "--verbosity=error",
                                       ("--lockfile=osv-scanner:" SCANNER_PACKAGES),
                                       NULL};
    CLEANUP(freep) char *packages = packages_text(reports, n, ecosystem);
    const struct scanner s = {.argv = argv,
                              .success_max = 1, /* it has found something */
                              .packages = packages,
                              .advisories = advisories,
                              .ecosystem = scan_ecosystem_find(ecosystem)};
    CLEANUP(scan_report_freep)
    ScanReport *found = scanner_read(job, &s, findings_read_osv, ecosystem, e);
    if (found == NULL)
        return err_wrap(e, "match against %s", advisories);
    CLEANUP(freep) bool *is_used = xcalloc(found->n_findings + 1, sizeof(bool));
    for (size_t i = 0; i < n; i++)
        add_findings(reports[i], found, ecosystem, is_used);
    for (size_t i = 0; i < found->n_findings; i++)
        if (!is_used[i]) /* it has respelled a name, and the finding must not get lost */
            return err_set(
                e, ERR_CORRUPT, "osv-scanner reports %s for %s, which it was not asked about",
                found->findings[i]->id, found->packages[found->findings[i]->packages[0]]->name);
    return 0;
}

static int compare_findings(const void *pa, const void *pb)
{
    const ScanFinding *a = *(ScanFinding *const *)pa, *b = *(ScanFinding *const *)pb;
    if (a->severity != b->severity)
        return a->severity > b->severity ? -1 : 1;
    if (a->packages[0] != b->packages[0])
        return a->packages[0] < b->packages[0] ? -1 : 1;
    return strverscmp(a->id, b->id);
}

/* Forgets the last match, and adds to `ecosystems` those for which there are advisories. */
static void prepare(ScanReport *r, const ScannerState *state, json_t *ecosystems)
{
    while (r->n_findings > 0)
        scan_finding__free_unpacked(r->findings[--r->n_findings], NULL);
    while (r->n_unmatched > 0)
        free(r->unmatched[--r->n_unmatched]);
    for (size_t i = 0; i < r->n_packages; i++) {
        const char *ecosystem = r->packages[i]->ecosystem, *known = scan_ecosystem_find(ecosystem);
        if (known != NULL && advisories_have(state, known))
            json_object_set_new(ecosystems, ecosystem, json_true());
        else if (ecosystem[0] != '\0')
            report_add_text(&r->unmatched, &r->n_unmatched, known != NULL ? known : ecosystem);
    }
}

int match_reports(const struct job *job, const ScannerState *state, ScanReport *const *reports,
                  size_t n, struct err *e)
{
    const char *ecosystem;
    json_t *unused;
    CLEANUP(json_decrefp) json_t *ecosystems = json_object();
    for (size_t i = 0; i < n; i++)
        prepare(reports[i], state, ecosystems);
    json_object_foreach(ecosystems, ecosystem, unused) {
        CLEANUP(freep)
        char *file = advisories_path(state->directory, scan_ecosystem_find(ecosystem));
        if (match_ecosystem(job, file, ecosystem, reports, n, e) < 0)
            return e->code;
    }
    for (size_t i = 0; i < n; i++)
        if (reports[i]->n_findings > 0)
            qsort(reports[i]->findings, reports[i]->n_findings, sizeof(ScanFinding *),
                  compare_findings);
    return 0;
}
