/* inventory_test.c - tests agent/swarm-image/scan/inventory.c. */
#include "agent/swarm-image/scan/inventory.h"

#include "tests/unit/agent/swarm-image/scan/samples.h"

static void then_packages(const char *document, const char *expected)
{
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(scan_report_freep)
    ScanReport *r = report_of(inventory_read_cyclonedx, NULL, document, strlen(document));
    ck_assert_ptr_nonnull(r);
    for (size_t i = 0; i < r->n_packages; i++) {
        const ScanPackage *p = r->packages[i];
        buf_addf(&text, "%s: %s %s %s%s%s\n", p->name, p->ecosystem, scan_package_source(p),
                 scan_package_source_version(p), p->n_licenses > 0 ? ", " : "",
                 p->n_licenses > 0 ? p->licenses[0] : "");
    }
    ck_assert_str_eq(buf_str(&text), expected);
}

static void then_sample(const char *name, const char *expected)
{
    CLEANUP(freep) char *document = sample(name);
    then_packages(document, expected);
}

/* The package is in it twice. */
static void then_one(const char *os, const char *release, const char *type, const char *purl,
                     const char *version, const char *expected)
{
    CLEANUP(freep)
    char *package = xasprintf("{\"name\":\"p\",\"version\":\"%s\",\"purl\":\"%s\",\"properties\":"
                              "[{\"name\":\"syft:package:type\",\"value\":\"%s\"}]}",
                              version, purl, type);
    CLEANUP(freep)
    char *document = xasprintf(
        "{\"bomFormat\":\"CycloneDX\",\"components\":[%s,%s,{\"type\":\"operating-system\","
        "\"properties\":[{\"name\":\"syft:distro:id\",\"value\":\"%s\"},"
        "{\"name\":\"syft:distro:versionID\",\"value\":\"%s\"}]}]}",
        package, package, os, release);
    then_packages(document, expected);
}

START_TEST(packages_get_the_names_that_advisories_use)
{
    then_sample("syft-1.44-debian", "@shop/cart: npm @shop/cart 2.0.0, MIT OR AGPL-3.0-only\n"
                                    "frob-tools: Debian:12 frob 1:1.2-3\n"
                                    "left-over: PyPI left-over 2.0.0\n"
                                    "libfrob1: Debian:12 frob 1:1.2-3\n"
                                    "quux: Debian:12 quux 2.0-1, AGPL-3.0-only\n"
                                    "till: Maven org.shop:till 1.0\n");
    then_sample("syft-1.44-ubuntu", "frob-tools: Ubuntu:22.04:LTS frob 1:1.2-3\n"
                                    "libfrob1: Ubuntu:22.04:LTS frob 1:1.2-3\n"
                                    "quux: Ubuntu:22.04:LTS quux 2.0-1\n");
    then_sample("syft-1.44-alpine", "libfrob: Alpine:v3.18 frob 1.2-r3, MIT\n");
}
END_TEST

START_TEST(releases_are_spelled_as_in_osv)
{
    then_one("debian", "12.5", "deb", "", "1", "p: Debian:12 p 1\n");
    then_one("debian", "", "deb", "", "1", "p: Debian p 1\n");
    then_one("ubuntu", "25.04", "deb", "", "1", "p: Ubuntu:25.04 p 1\n");
    then_one("ubuntu", "24.10", "deb", "", "1", "p: Ubuntu:24.10 p 1\n");
    then_one("fedora", "41", "rpm", "pkg:rpm/fedora/p@1", "1", "p: rpm/fedora p 1\n");
    then_one("", "", "deb", "", "1", "p: deb/unknown p 1\n");
}
END_TEST

START_TEST(go_versions_are_semantic_and_a_missing_version_is_not_matched)
{
    then_one("", "", "go-module", "pkg:golang/p", "v1.2.3", "p: Go p 1.2.3\n");
    then_one("", "", "go-module", "pkg:golang/p", "go1.20", "p: Go p 1.20.0\n");
    then_one("", "", "go-module", "pkg:golang/p", "go1.21rc2", "p: Go p 1.21.0-rc2\n");
    then_one("", "", "go-module", "pkg:golang/p", "go1.21.3 X:boringcrypto", "p: Go p 1.21.3\n");
    then_one("", "", "go-module", "pkg:golang/p", "(devel)", "p:  p (devel)\n");
    then_one("", "", "binary", "pkg:generic/p", "1\\u001b[2J\\u009b", "p:  p 1?[2J?\n");
}
END_TEST

START_TEST(a_part_of_a_document_is_no_empty_image)
{
    CLEANUP(freep) char *document = sample("syft-1.44-alpine");
    ck_assert_ptr_null(report_of(inventory_read_cyclonedx, NULL, document, strlen(document) / 2));
    ck_assert_ptr_null(report_of(inventory_read_cyclonedx, NULL, "{}", 2));
}
END_TEST

UNIT_MAIN("agent/swarm-image/scan/inventory", packages_get_the_names_that_advisories_use,
          releases_are_spelled_as_in_osv,
          go_versions_are_semantic_and_a_missing_version_is_not_matched,
          a_part_of_a_document_is_no_empty_image)
