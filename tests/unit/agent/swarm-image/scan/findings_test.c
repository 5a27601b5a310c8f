/* findings_test.c - tests agent/swarm-image/scan/findings.c and advisory.c. */
#include "agent/swarm-image/scan/findings.h"

#include "agent/swarm-image/scan/advisory.h"
#include "common/json.h"
#include "tests/unit/agent/swarm-image/scan/samples.h"

static void then_findings(const char *name, const char *ecosystem, const char *expected)
{
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(freep) char *output = sample(name);
    CLEANUP(scan_report_freep)
    ScanReport *r = report_of(findings_read_osv, ecosystem, output, strlen(output));
    ck_assert_ptr_nonnull(r);
    for (size_t i = 0; i < r->n_findings; i++) {
        const ScanFinding *f = r->findings[i];
        buf_addf(&text, "%s %s %s %u <%s>", r->packages[f->packages[0]]->name, f->id,
                 scan_severity_name(f->severity), f->score_tenths, f->fixed_version);
        for (size_t k = 0; k < f->n_aliases; k++)
            buf_addf(&text, " %s", f->aliases[k]);
        buf_adds(&text, "\n");
    }
    ck_assert_str_eq(buf_str(&text), expected);
}

START_TEST(a_bulletin_does_not_merge_its_cves_and_the_distribution_rates_first)
{
    then_findings("osv-scanner-2.2-debian", "Debian:12",
                  "frob CVE-2099-0001 critical 98 <1:1.2-4> DSA-9999-1 DEBIAN-CVE-2099-0001\n"
                  "frob CVE-2099-0002 medium 61 <1:1.2-4> DSA-9999-1 DEBIAN-CVE-2099-0002\n"
                  "quux CVE-2099-0003 low 98 <> DEBIAN-CVE-2099-0003\n");
}
END_TEST

START_TEST(advisories_without_a_cve_or_a_cvss_3_vector_are_rated_too)
{
    then_findings("osv-scanner-2.2-npm", "npm", "@shop/cart GHSA-test-0000-0001 high 87 <2.0.4>\n");
    then_findings("osv-scanner-2.2-pypi", "PyPI",
                  "left-over GHSA-test-0000-0002 medium 0 <2.0.1> PYSEC-2099-1\n");
    then_findings("osv-scanner-2.2-none", "npm", "");
}
END_TEST

START_TEST(a_malicious_package_is_critical)
{
    static const char output[] =
        "{\"results\":[{\"packages\":[{\"package\":{\"name\":\"p\",\"version\":\"1.0\"},"
        "\"vulnerabilities\":[{\"id\":\"MAL-2099-1\"},{\"id\":\"PYSEC-2099-1\"}]}]}]}";
    CLEANUP(scan_report_freep)
    ScanReport *r = report_of(findings_read_osv, "PyPI", output, strlen(output));
    ck_assert(r != NULL && r->n_findings == 2);
    ck_assert_str_eq(scan_severity_name(r->findings[0]->severity), "critical");
    ck_assert_str_eq(scan_severity_name(r->findings[1]->severity), "unknown");
}
END_TEST

START_TEST(output_that_is_cut_anywhere_is_refused)
{
    CLEANUP(freep) char *output = sample("osv-scanner-2.2-npm");
    for (size_t n = 1; n < (size_t)(strrchr(output, '}') - output); n++)
        ck_assert_ptr_null(report_of(findings_read_osv, "npm", output, n));
    ck_assert_ptr_null(report_of(findings_read_osv, "npm", "{}", 2));
}
END_TEST

static void then_fix(const char *version, const char *expected)
{
    static const char text[] =
        "{\"affected\":[{\"package\":{\"ecosystem\":\"npm\",\"name\":\"other\"},\"ranges\":[{"
        "\"events\":"
        "[{\"introduced\":\"2.1.0\"},{\"fixed\":\"9.9.9\"}]}]},"
        "{\"package\":{\"ecosystem\":\"npm\",\"name\":\"p\"},\"ranges\":[{\"events\":"
        "[{\"introduced\":\"10.0.0\"}]},{\"events\":[{\"introduced\":\"0\"},{\"fixed\":\"1.9.1\"},"
        "{\"introduced\":\"2.0.0-rc1\"},{\"fixed\":\"2.10.0\"}]}]}]}";
    ScanPackage p = SCAN_PACKAGE__INIT;
    CLEANUP(json_decrefp) json_t *advisory = json_parse(text, strlen(text), NULL);
    p.name = "p";
    p.ecosystem = "npm";
    p.version = (char *)version;
    ck_assert_str_eq(advisory_facts(advisory, &p).fixed_version, expected);
}

START_TEST(the_fix_is_that_of_the_installed_branch)
{
    then_fix("1.2.0", "1.9.1");
    then_fix("2.0.0", "2.10.0");
    then_fix("2.9.0", "2.10.0");
    then_fix("10.1.0", "");
}
END_TEST

START_TEST(cvss_3_scores_are_those_of_the_specification)
{
    ck_assert_uint_eq(advisory_cvss3_score("CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:C/C:H/I:H/A:H"), 100);
    ck_assert_uint_eq(advisory_cvss3_score("CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:N/A:N"), 75);
    ck_assert_uint_eq(advisory_cvss3_score("CVSS:3.0/AV:N/AC:L/PR:L/UI:N/S:C/C:L/I:L/A:N"), 64);
    ck_assert_uint_eq(advisory_cvss3_score("CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H"), 78);
    ck_assert_uint_eq(advisory_cvss3_score("CVSS:3.1/AV:N/AC:H/PR:N/UI:R/S:U/C:L/I:N/A:N"), 31);
    ck_assert_uint_eq(advisory_cvss3_score("CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:"), 0);
}
END_TEST

UNIT_MAIN("agent/swarm-image/scan/findings",
          a_bulletin_does_not_merge_its_cves_and_the_distribution_rates_first,
          advisories_without_a_cve_or_a_cvss_3_vector_are_rated_too,
          a_malicious_package_is_critical, output_that_is_cut_anywhere_is_refused,
          the_fix_is_that_of_the_installed_branch, cvss_3_scores_are_those_of_the_specification)
