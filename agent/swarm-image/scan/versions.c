/* versions.c - see versions.h. */
#include "agent/swarm-image/scan/versions.h"

#include <ctype.h>

#include "agent/swarm-image/scan/report_text.h"
#include "common/json.h"
#include "common/mem.h"

#define DIGITS  "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool is_digit(char c)
{
    return isdigit((unsigned char)c) != 0;
}

/* Compares the runs of `set` at *a and *b as text, and moves past them. */
static int take_texts(const char **a, const char **b, const char *set)
{
    size_t na = strspn(*a, set), nb = strspn(*b, set);
    int order = memcmp(*a, *b, na < nb ? na : nb);
    *a += na;
    *b += nb;
    return order != 0 ? order : (na > nb) - (na < nb);
}

/* The same for numbers of any length. No digits count as 0. */
static int take_numbers(const char **a, const char **b)
{
    *a += strspn(*a, "0");
    *b += strspn(*b, "0");
    size_t na = strspn(*a, DIGITS), nb = strspn(*b, DIGITS);
    int order = take_texts(a, b, DIGITS);
    return na != nb ? (na > nb) - (na < nb) : order;
}

/* Splits a copy of "[EPOCH:]VERSION[-RELEASE]", which is returned and is the caller's. */
static char *split_release(const char *text, const char *ret_parts[3])
{
    char *copy = xstrdup(text), *colon = copy + strspn(copy, DIGITS), *dash = strrchr(copy, '-');
    bool has_epoch = *colon == ':';
    ret_parts[0] = has_epoch ? copy : "0";
    ret_parts[1] = has_epoch ? colon + 1 : copy;
    ret_parts[2] = dash != NULL ? dash + 1 : "";
    if (dash != NULL)
        *dash = '\0';
    return copy;
}

static int compare_releases(const char *a, const char *b, version_order *compare_part)
{
    const char *pa[3], *pb[3];
    char *copy_a = split_release(a, pa), *copy_b = split_release(b, pb);
    int order = take_numbers(&pa[0], &pb[0]);
    for (size_t i = 1; i < ARRAY_SIZE(pa) && order == 0; i++)
        order = compare_part(pa[i], pb[i]);
    free(copy_a);
    free(copy_b);
    return order;
}

/* ---------------------------------------------------------------- deb-version(7) */

static int deb_rank(char c)
{
    if (c == '\0' || is_digit(c))
        return 0;
    return c == '~' ? -1 : (unsigned char)c + (isalpha((unsigned char)c) ? 0 : 256);
}

static int compare_deb_part(const char *a, const char *b)
{
    int order = 0;
    while (order == 0 && (*a != '\0' || *b != '\0')) {
        if (deb_rank(*a) == 0 && deb_rank(*b) == 0)
            order = take_numbers(&a, &b);
        else
            order = deb_rank(*a++) - deb_rank(*b++);
    }
    return order;
}

static int compare_deb(const char *a, const char *b)
{
    return compare_releases(a, b, compare_deb_part);
}

/* ---------------------------------------------------------------- rpm-version(7) */

enum rpm_segment { TILDE, END, CARET, WORD, NUMBER }; /* in ascending order */

/* Moves past separators. */
static enum rpm_segment next_segment(const char **at)
{
    *at += strcspn(*at, "~^" DIGITS LETTERS);
    if (**at == '~' || **at == '^')
        return *(*at)++ == '~' ? TILDE : CARET;
    return **at == '\0' ? END : is_digit(**at) ? NUMBER : WORD;
}

static int compare_rpm_part(const char *a, const char *b)
{
    int order = 0;
    while (order == 0) {
        enum rpm_segment kind = next_segment(&a), other = next_segment(&b);
        if (kind != other || kind == END)
            return (int)kind - (int)other;
        if (kind == NUMBER)
            order = take_numbers(&a, &b);
        else if (kind == WORD)
            order = take_texts(&a, &b, LETTERS);
    }
    return order;
}

static int compare_rpm(const char *a, const char *b)
{
    return compare_releases(a, b, compare_rpm_part);
}

/* ---------------------------------------------------------------- apk-package(5) */

/* Moves past what introduces the next part of "1.2.3a_rc1-r4", and returns its rank. */
static int next_apk_part(const char **at)
{
    /* In ascending order. "" stands for the end, and "a" for any letter. */
    static const char *const marks[] = {"_alpha", "_beta", "_pre", "_rc", "",  "-r", "_cvs",
                                        "_svn",   "_git",  "_hg",  "_p",  "a", "."};
    enum { RANK_END = 4, RANK_LETTER = 11 };
    if (isalpha((unsigned char)**at))
        return RANK_LETTER;
    for (int i = 0; i < (int)ARRAY_SIZE(marks); i++)
        if (i != RANK_END && strncmp(*at, marks[i], strlen(marks[i])) == 0) {
            *at += strlen(marks[i]);
            return i;
        }
    return RANK_END;
}

/* A commit's hash, which follows "~", says nothing about the order. */
static void skip_hash(const char **at)
{
    *at += **at == '~' ? strcspn(*at, "-") : 0;
}

static int compare_apk(const char *a, const char *b)
{
    int order = take_numbers(&a, &b);
    for (const char *before = NULL; order == 0 && a != before;) {
        skip_hash(&a);
        skip_hash(&b);
        before = a;
        order = next_apk_part(&a) - next_apk_part(&b);
        if (order == 0)
            order = take_texts(&a, &b, LETTERS);
        /* A component with a leading zero is a fraction: 1.05 comes before 1.1. */
        bool is_fraction = *before == '.' && (*a == '0' || *b == '0');
        if (order == 0)
            order = is_fraction ? take_texts(&a, &b, DIGITS) : take_numbers(&a, &b);
    }
    return order;
}

/* ---------------------------------------------------------------- ranges */

version_order *versions_order_of(const char *type)
{
    static const struct {
        const char *type;
        version_order *order;
    } orders[] = {{"deb", compare_deb},
                  {"rpm", compare_rpm},
                  {"apk", compare_apk},
                  {"cran", compare_rpm_part}};
    for (size_t i = 0; i < ARRAY_SIZE(orders); i++)
        if (strcmp(type, orders[i].type) == 0)
            return orders[i].order;
    return NULL;
}

/* "0" comes before every version. */
static int compare_to_start(version_order *order, const char *version, const char *introduced)
{
    return strcmp(introduced, "0") == 0 ? 1 : order(version, introduced);
}

/* Events need not be sorted: https://ossf.github.io/osv-schema/#evaluation */
static bool is_in_range(version_order *order, const json_t *events, const char *version)
{
    size_t i, start_index = 0;
    const json_t *event;
    const char *start = NULL; /* the latest "introduced" that is not after the version */
    json_array_foreach(events, i, event) {
        const char *introduced = json_str_exact(event, "introduced");
        if (introduced[0] != '\0' && compare_to_start(order, version, introduced) >= 0 &&
            (start == NULL || compare_to_start(order, introduced, start) > 0)) {
            start = introduced;
            start_index = i;
        }
    }
    if (start == NULL)
        return false;
    json_array_foreach(events, i, event) {
        const char *fixed = json_str_exact(event, "fixed");
        const char *end = fixed[0] != '\0' ? fixed : json_str_exact(event, "last_affected");
        int since_start = compare_to_start(order, end, start), since_end = order(version, end);
        if (end[0] != '\0' && (since_start > 0 || (since_start == 0 && i > start_index)) &&
            (since_end > 0 || (since_end == 0 && end == fixed)))
            return false;
    }
    return true;
}

bool versions_is_affected(version_order *order, const json_t *entry, const char *version)
{
    size_t i;
    const json_t *item;
    json_array_foreach(json_object_get(entry, "versions"), i, item)
        if (json_is_string(item) && strcmp(json_string_value(item), version) == 0)
            return true;
    json_array_foreach(json_object_get(entry, "ranges"), i, item)
        if (strcmp(json_str_exact(item, "type"), "GIT") != 0 &&
            is_in_range(order, json_object_get(item, "events"), version))
            return true;
    return false;
}
