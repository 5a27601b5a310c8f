/* inventory.c - see inventory.h. The names of ecosystems: https://ossf.github.io/osv-schema/ */
#include "agent/swarm-image/scan/inventory.h"

#include <ctype.h>

#include "agent/swarm-image/scan/report_text.h"
#include "common/map.h"
#include "common/mem.h"

#define DOCUMENT_BYTES_MAX (96u << 20)
#define LICENSES_MAX       64 /* of one package */

struct release {
    const char *id, *version; /* ID and VERSION_ID of os-release; "" if unknown */
};

static const struct {
    const char *type, *ecosystem;
} languages[] = {
    {"cargo", "crates.io"}, {"composer", "Packagist"},
    {"cran", "CRAN"},       {"gem", "RubyGems"},
    {"golang", "Go"},       {"hex", "Hex"},
    {"maven", "Maven"},     {"npm", "npm"},
    {"nuget", "NuGet"},     {"pub", "Pub"},
    {"pypi", "PyPI"},
};

static const char *property(const json_t *component, const char *name)
{
    size_t i;
    const json_t *p;
    json_array_foreach(json_object_get(component, "properties"), i, p)
        if (strcmp(report_member(p, "name"), name) == 0)
            return report_member(p, "value");
    return "";
}

static bool is_of_distribution(const char *type)
{
    static const char *const types[] = {"deb", "apk", "rpm", "alpm", "portage"};
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (strcmp(type, types[i]) == 0)
            return true;
    return false;
}

/* Without a release, advisories for any release match. A distribution that is not supported gets a
 * name that scan_ecosystem_find() does not know, so that the report says it was not matched. */
static char *distribution_ecosystem(const char *type, struct release os)
{
    char *end;
    unsigned long major = strtoul(os.version, &end, 10);
    unsigned long minor = *end == '.' ? strtoul(end + 1, NULL, 10) : 0;
    bool is_deb = strcmp(type, "deb") == 0, is_apk = strcmp(type, "apk") == 0;
    if (is_deb && strcmp(os.id, "debian") == 0)
        return major > 0 ? xasprintf("Debian:%lu", major) : xstrdup("Debian");
    if (is_deb && strcmp(os.id, "ubuntu") == 0 && major > 0)
        return xasprintf("Ubuntu:%lu.%02lu%s", major, minor,
                         major % 2 == 0 && minor == 4 ? ":LTS" : "");
    if (is_apk && strcmp(os.id, "alpine") == 0)
        return major > 0 ? xasprintf("Alpine:v%lu.%lu", major, minor) : xstrdup("Alpine");
    if (is_apk && strcmp(os.id, "wolfi") == 0)
        return xstrdup("Wolfi");
    if (is_apk && strcmp(os.id, "chainguard") == 0)
        return xstrdup("Chainguard");
    return xasprintf("%s/%s", type, os.id[0] != '\0' ? os.id : "unknown");
}

/* Takes `name` and `version`. */
static void set_source(ScanPackage *p, char *name, char *version)
{
    if (name[0] != '\0' && strcmp(name, p->name) != 0)
        p->source_name = report_text(name);
    if (version[0] != '\0' && strcmp(version, p->version) != 0)
        p->source_version = report_text(version);
    free(name);
    free(version);
}

static void name_in_distribution(ScanPackage *p, const json_t *component, struct release os)
{
    CLEANUP(freep) char *ecosystem = distribution_ecosystem(p->type, os);
    const char *key =
        strcmp(p->type, "deb") == 0 ? "syft:metadata:source" : "syft:metadata:originPackage";
    p->ecosystem = report_text(ecosystem);
    set_source(p, xstrdup(property(component, key)),
               xstrdup(property(component, "syft:metadata:sourceVersion")));
}

/* PEP 503. */
static char *python_name(const char *name)
{
    char *out = xstrdup(name), *to = out;
    for (const char *at = name; *at != '\0'; at++) {
        if (strchr("-_.", *at) == NULL)
            *to++ = (char)tolower((unsigned char)*at);
        else if (to == out || to[-1] != '-')
            *to++ = '-';
    }
    *to = '\0';
    return out;
}

/* "pkg:maven/GROUP/ARTIFACT@VERSION" is "GROUP:ARTIFACT". */
static char *maven_name(const char *purl)
{
    const char *path = purl + strcspn(purl, "/");
    path += path[0] == '/';
    char *name = xstrndup(path, strcspn(path, "@?#")), *slash = strchr(name, '/');
    if (slash != NULL)
        *slash = ':';
    return name;
}

/* "v1.2.3", and the standard library's "go1.20" or "go1.21.0 X:boringcrypto". */
static char *go_version(const char *version)
{
    version += strncmp(version, "go", 2) == 0 ? 2 : version[0] == 'v';
    const char *dot = strchr(version, '.');
    size_t n = strcspn(version, " ");
    bool lacks_patch = dot != NULL && memchr(dot + 1, '.', strcspn(dot + 1, " ")) == NULL;
    if (lacks_patch) {
        int numbers = (int)strspn(version, "0123456789."), rest = (int)n - numbers;
        return xasprintf("%.*s.0%s%.*s", numbers, version, rest > 0 ? "-" : "", rest,
                         version + numbers);
    }
    return xstrndup(version, n);
}

static void name_in_language(ScanPackage *p, const char *purl)
{
    size_t i = 0;
    while (i < ARRAY_SIZE(languages) && strcmp(p->type, languages[i].type) != 0)
        i++;
    /* osv-scanner takes a package without a version for affected by everything. */
    if (i == ARRAY_SIZE(languages) || strpbrk(p->version, "0123456789") == NULL)
        return;
    p->ecosystem = xstrdup(languages[i].ecosystem);
    if (strcmp(p->type, "pypi") == 0)
        set_source(p, python_name(p->name), xstrdup(""));
    else if (strcmp(p->type, "maven") == 0)
        set_source(p, maven_name(purl), xstrdup(""));
    else if (strcmp(p->type, "golang") == 0)
        set_source(p, xstrdup(strcmp(p->name, "go") == 0 ? "stdlib" : ""), go_version(p->version));
}

static void add_licenses(ScanPackage *p, const json_t *component)
{
    size_t i;
    const json_t *l;
    json_array_foreach(json_object_get(component, "licenses"), i, l) {
        const json_t *license = json_object_get(l, "license");
        const char *const forms[] = {report_member(l, "expression"), report_member(license, "id"),
                                     report_member(license, "name")};
        for (size_t k = 0; k < ARRAY_SIZE(forms) && p->n_licenses < LICENSES_MAX; k++)
            if (forms[k][0] != '\0')
                report_add_text(&p->licenses, &p->n_licenses, forms[k]);
    }
}

static ScanPackage *package_of(const json_t *component, struct release os)
{
    const char *purl = report_member(component, "purl");
    const char *syft_type = property(component, "syft:package:type");
    bool has_type = strncmp(purl, "pkg:", 4) == 0 && !is_of_distribution(syft_type);
    CLEANUP(freep)
    char *type = has_type ? xstrndup(purl + 4, strcspn(purl + 4, "/")) : xstrdup(syft_type);
    ScanPackage *p = xmalloc(sizeof(*p));
    scan_package__init(p);
    p->name = report_text(report_member(component, "name"));
    p->version = report_text(report_member(component, "version"));
    p->type = report_text(type);
    if (is_of_distribution(p->type))
        name_in_distribution(p, component, os);
    else
        name_in_language(p, purl);
    add_licenses(p, component);
    return p;
}

/* Copies of one package, as in nested node_modules, are listed once. */
static void add_package(ScanReport *report, struct map *seen, ScanPackage *take)
{
    size_t n = scan_package__get_packed_size(take);
    CLEANUP(freep) uint8_t *key = xmalloc(n + 1);
    scan_package__pack(take, key);
    if (map_set(seen, key, n, report) == NULL)
        report->packages[report->n_packages++] = take;
    else
        scan_package__free_unpacked(take, NULL);
}

struct source {
    FILE *in;
    size_t bytes;
};

static size_t read_bounded(void *p, size_t n, void *arg)
{
    struct source *s = arg;
    n = fread(p, 1, n, s->in);
    s->bytes += n;
    return s->bytes > DOCUMENT_BYTES_MAX ? (size_t)-1 : n;
}

int inventory_read_cyclonedx(FILE *output, const void *arg, ScanReport *report, struct err *e)
{
    (void)arg;
    size_t i;
    const json_t *c;
    json_error_t why;
    struct source source = {.in = output};
    struct release os = {"", ""};
    CLEANUP(json_decrefp)
    json_t *bom = json_load_callback(read_bounded, &source, JSON_ALLOW_NUL, &why);
    if (source.bytes > DOCUMENT_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "it is larger than %u MiB", DOCUMENT_BYTES_MAX >> 20);
    if (strcmp(report_member(bom, "bomFormat"), "CycloneDX") != 0)
        return err_set(e, ERR_CORRUPT, "it is not a CycloneDX document");
    const json_t *components = json_object_get(bom, "components");
    json_array_foreach(components, i, c)
        if (strcmp(report_member(c, "type"), "operating-system") == 0 &&
            property(c, "syft:distro:id")[0] != '\0')
            os = (struct release){property(c, "syft:distro:id"),
                                  property(c, "syft:distro:versionID")};
    CLEANUP(freep)
    char *name = xasprintf("%s%s%s", os.id, os.version[0] != '\0' ? " " : "", os.version);
    report->os = report_text(name);
    report->packages = xcalloc(json_array_size(components) + 1, sizeof(ScanPackage *));
    struct map seen;
    map_init(&seen, 0);
    json_array_foreach(components, i, c)
        if (property(c, "syft:package:type")[0] != '\0')
            add_package(report, &seen, package_of(c, os));
    map_done(&seen, NULL);
    return 0;
}
