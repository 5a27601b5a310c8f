/* scan_report.c - see scan_report.h. */
#include "proto/image_scan/scan_report.h"

#include <strings.h>
#include <zlib.h>

#include "common/mem.h"
#include "proto/message.h"

#define FIELDS_MAX 1000000

static const char *const severities[] = {"unknown", "low", "medium", "high", "critical"};

const char *const scan_ecosystems[] = {
    "Alpine", "Chainguard", "CRAN", "crates.io", "Debian",   "Go",     "Hex",   "Maven", "npm",
    "NuGet",  "Packagist",  "Pub",  "PyPI",      "RubyGems", "Ubuntu", "Wolfi", NULL};

int scan_report_compress(const ScanReport *r, ProtobufCBinaryData *ret, struct err *e)
{
    size_t n = scan_report__get_packed_size(r);
    uLongf len = SCAN_REPORT_STORED_BYTES_MAX;
    CLEANUP(freep) uint8_t *packed = xmalloc(n + 1);
    CLEANUP(freep) uint8_t *out = xmalloc(len);
    scan_report__pack(r, packed);
    if (n > SCAN_REPORT_BYTES_MAX || compress2(out, &len, packed, n, Z_BEST_COMPRESSION) != Z_OK)
        return err_set(e, ERR_LIMIT,
                       "the report on %zu packages and %zu findings is larger than the swarm keeps "
                       "(%u KiB compressed)",
                       r->n_packages, r->n_findings, SCAN_REPORT_STORED_BYTES_MAX >> 10);
    *ret = (ProtobufCBinaryData){.len = len, .data = xmemdup(out, len)};
    return 0;
}

ScanReport *scan_report_open(ProtobufCBinaryData compressed, struct err *e)
{
    uLongf len = SCAN_REPORT_BYTES_MAX;
    CLEANUP(freep) uint8_t *packed = xmalloc(len);
    if (uncompress(packed, &len, compressed.data, compressed.len) != Z_OK) {
        err_set(e, ERR_CORRUPT, "the scan report cannot be decompressed");
        return NULL;
    }
    return scan_report_unpack(packed, len, e);
}

static bool is_valid(const ScanReport *r)
{
    for (size_t i = 0; i < r->n_findings; i++) {
        const ScanFinding *f = r->findings[i];
        if ((unsigned)f->severity >= ARRAY_SIZE(severities) || f->n_packages == 0)
            return false;
        for (size_t k = 0; k < f->n_packages; k++)
            if (f->packages[k] >= r->n_packages)
                return false;
    }
    return true;
}

ScanReport *scan_report_unpack(const uint8_t *p, size_t n, struct err *e)
{
    CLEANUP(scan_report_freep)
    ScanReport *r = message_unpack_within(&scan_report__descriptor, FIELDS_MAX, n, p, e);
    if (r != NULL && is_valid(r))
        return STEAL(r);
    err_set(e, ERR_CORRUPT, "the scan report is malformed");
    return NULL;
}

void scan_report_freep(ScanReport **r)
{
    if (*r != NULL)
        scan_report__free_unpacked(*r, NULL);
}

const char *scan_severity_name(ScanSeverity s)
{
    return severities[(unsigned)s < ARRAY_SIZE(severities) ? s : SCAN_SEVERITY__SEVERITY_UNKNOWN];
}

bool scan_severity_parse(const char *name, ScanSeverity *ret)
{
    for (size_t i = 0; i < ARRAY_SIZE(severities); i++)
        if (strcasecmp(name, severities[i]) == 0) {
            *ret = (ScanSeverity)i;
            return true;
        }
    return false;
}

bool scan_finding_is(const ScanFinding *f, const char *id)
{
    for (size_t i = 0; i < f->n_aliases; i++)
        if (strcasecmp(f->aliases[i], id) == 0)
            return true;
    return strcasecmp(f->id, id) == 0;
}

const char *scan_package_source(const ScanPackage *p)
{
    return p->source_name[0] != '\0' ? p->source_name : p->name;
}

const char *scan_package_source_version(const ScanPackage *p)
{
    return p->source_version[0] != '\0' ? p->source_version : p->version;
}

const char *scan_ecosystem_find(const char *name)
{
    size_t n = strcspn(name, ":");
    for (const char *const *known = scan_ecosystems; *known != NULL; known++)
        if (strlen(*known) == n && strncasecmp(*known, name, n) == 0)
            return *known;
    return NULL;
}
