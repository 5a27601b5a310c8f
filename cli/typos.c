/* typos.c - see typos.h. */
#include "cli/typos.h"

#include <string.h>

#include "cli/base/app.h"
#include "cli/grammar.h"
#include "cli/object_names.h"
#include "common/mem.h"

#define KINDS_MAX 8

/* ---- commands ---- */

/* Words that other tools have for our verbs, and the long forms of `ls` and `rm`. */
static const struct {
    const char *word, *verb;
} synonyms[] = {
    {"list", "ls"},    {"get", "ls"},           {"remove", "rm"},    {"delete", "rm"},
    {"del", "rm"},     {"describe", "inspect"}, {"show", "inspect"}, {"status", "ps"},
    {"tasks", "ps"},   {"add", "create"},       {"new", "create"},   {"run", "create"},
    {"create", "set"},
};

/* In the order in which they are tried for a verb that lacks its group: `plan`, `scale`. */
static const char *const likely_nouns[] = {"service", "stack", "node", "swarm"};

static void offer_verbs(struct suggestion *s, const struct app *a, const char *noun)
{
    CLEANUP(freep) struct grammar_word *words = NULL;
    size_t n = grammar_words(a, noun, &words);
    for (size_t i = 0; i < n; i++)
        suggestion_offer_longer(s, "", words[i].word);
}

static struct suggestion suggest_exactly(const char *prefix, const char *word)
{
    struct suggestion s = {.word = word};
    suggestion_offer(&s, prefix, word);
    return s;
}

struct suggestion typos_suggest_command(const struct app *a, const char *noun, const char *word)
{
    struct suggestion s = {.word = word};
    for (size_t i = 0; noun[0] == '\0' && i < ARRAY_SIZE(likely_nouns); i++) {
        CLEANUP(freep) char *prefix = xasprintf("%s ", likely_nouns[i]);
        if (grammar_verb(a, likely_nouns[i], word).command != NULL)
            return suggest_exactly(prefix, word);
    }
    offer_verbs(&s, a, noun);
    if (noun[0] == '\0')
        suggestion_offer(&s, "", "help");
    for (size_t i = 0; i < ARRAY_SIZE(synonyms); i++) {
        size_t distance = near_miss_distance(word, synonyms[i].word);
        bool is_closer =
            distance <= (strlen(word) > 3 ? 1 : 0) && (s.text[0] == '\0' || distance < s.distance);
        if (is_closer && grammar_verb(a, noun, synonyms[i].verb).command != NULL)
            return suggest_exactly("", synonyms[i].verb);
    }
    return s;
}

/* ---- names ---- */

/* How the daemon and the commands say that something does not exist: the name is between `before`
 * and `after`. Docker's API has no other way to tell which object of a request is meant. */
static const struct absence {
    const char *before, *after;
    const char *kinds[KINDS_MAX]; /* as object_names() takes them */
} absences[] = {
    /* clang-format off */
    {"service or task ",          " not found",               {"service"}},
    {"service ",                  " not found",               {"service"}},
    {"node ",                     " not found",               {"node"}},
    {"network ",                  " not found",               {"network"}},
    {"secret ",                   " not found",               {"secret"}},
    {"config ",                   " not found",               {"config"}},
    {"volume ",                   " not found",               {"volume"}},
    {"secret not found: ",        "",                         {"secret"}},
    {"config not found: ",        "",                         {"config"}},
    {"network \"",                "\" is declared as external, but could not", {"network"}},
    {"nothing found in stack: ",  "",                         {"stack"}},
    {"stack ",                    " has no revisions",        {"stack"}},
    {"no such task or service: ", "",                         {"service"}},
    {"No such container: ",       "",                         {"container", "service"}},
    {"service or task \"",        "\" runs on",               {"container", "service"}},
    {"No such image: ",           "",                         {"image"}},
    {"image ",                    " is on no node",           {"image"}},
    {"get ",                      ": no such volume",         {"volume"}},
    {"No such object: ",          "",                         {"container", "service", "image", "network", "volume", "node", "secret", "config"}},
    /* clang-format on */
};

/* The caller's; NULL if `message` is not of this form. */
static char *absent_name(const struct absence *form, const char *message)
{
    for (const char *p = message; (p = strstr(p, form->before)) != NULL; p++) {
        const char *name = p + strlen(form->before);
        size_t n = strcspn(name, " \";,\n");
        n -= n > 0 && name[n - 1] == ':';
        if (n > 0 && strncmp(name + n, form->after, strlen(form->after)) == 0)
            return xstrndup(name, n);
    }
    return NULL;
}

/* Borrowed from a->known_names. */
static json_t *names_of(const struct app *a, const char *kind)
{
    struct app asking = *a;
    if (json_object_get(a->known_names, kind) == NULL)
        json_object_set_new(a->known_names, kind, object_names(&asking, kind, strlen(kind)));
    return json_object_get(a->known_names, kind);
}

static struct suggestion suggest_among(const struct app *a, const char *const *kinds,
                                       const char *name)
{
    struct suggestion s = {.word = name};
    const char *known;
    json_t *unused;
    for (size_t i = 0; i < KINDS_MAX && kinds[i] != NULL; i++) {
        json_t *names = names_of(a, kinds[i]);
        if (json_object_get(names, name) != NULL) /* it is spelled right, but of no use here */
            return (struct suggestion){0};
        json_object_foreach(names, known, unused)
            suggestion_offer_longer(&s, "", known);
    }
    s.word = NULL;
    return s;
}

struct suggestion typos_suggest_name(const struct app *a, const char *message)
{
    for (size_t i = 0; i < ARRAY_SIZE(absences) && strstr(message, "did you mean") == NULL; i++) {
        CLEANUP(freep) char *name = absent_name(&absences[i], message);
        if (name != NULL)
            return suggest_among(a, absences[i].kinds, name);
    }
    return (struct suggestion){0};
}
