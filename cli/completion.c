/* completion.c - the candidates for the word under the cursor: see completion.h. */
#include "cli/completion.h"

#include <ctype.h>
#include <string.h>

#include "cli/base/app.h"
#include "cli/grammar.h"
#include "cli/object_names.h"
#include "common/mem.h"

struct completion {
    struct app *app;
    const char *host;
    const struct opts *global;
    const char *current; /* the word under the cursor */
    size_t value_at;     /* where the value begins in it: behind "--flag=", else 0 */
};

/* Where the words before the cursor have led. */
struct position {
    const struct flag *wants_value; /* the last word is this flag, and its value comes next */
    int n_args;
    int first_arg; /* its index, or the number of words */
    bool flags_over;
};

static void offer(const struct completion *c, const char *word, const char *help)
{
    const char *typed = c->current + c->value_at;
    if (strncmp(word, typed, strlen(typed)) == 0)
        (void)fprintf(c->app->out, "%.*s%s\t%.*s\n", (int)c->value_at, c->current, word,
                      (int)strcspn(help, "\n"), help);
}

static void offer_files(const struct completion *c)
{
    (void)fputs(":files\n", c->app->out);
}

static void offer_objects(const struct completion *c, const char *kind, size_t kind_len)
{
    struct app addressed = *c->app;
    addressed.host = c->host;
    addressed.global = c->global;
    json_t *names = object_names(&addressed, kind, kind_len), *unused;
    const char *name;
    json_object_foreach(names, name, unused)
        offer(c, name, "");
    json_decref(names);
}

static void offer_words(const struct completion *c, const char *noun)
{
    CLEANUP(freep) struct grammar_word *words = NULL;
    size_t n = grammar_words(c->app, noun, &words);
    for (size_t i = 0; i < n; i++)
        offer(c, words[i].word, words[i].help);
}

/* ---- flags ---- */

/* By its `len` bytes of name, or if `name` is NULL by its letter. */
static const struct flag *find_flag(const struct flag *const *tables, const char *name, size_t len,
                                    char letter)
{
    for (; tables != NULL && *tables != NULL; tables++)
        for (const struct flag *f = *tables; f->name != NULL; f++)
            if (name != NULL ? strlen(f->name) == len && strncmp(f->name, name, len) == 0
                             : f->shorthand == letter)
                return f;
    return NULL;
}

/* The flag in `word` whose value is the next word, if any. */
static const struct flag *open_flag(const struct flag *const *tables, const char *word)
{
    if (word[1] == '-') {
        const struct flag *f = find_flag(tables, word + 2, strlen(word + 2), 0);
        return f != NULL && f->kind != FLAG_SWITCH ? f : NULL;
    }
    for (const char *letter = word + 1; *letter != '\0'; letter++) {
        const struct flag *f = find_flag(tables, NULL, 0, *letter);
        if (f == NULL || f->kind != FLAG_SWITCH)
            return letter[1] == '\0' ? f : NULL;
    }
    return NULL;
}

/* The grammar of opts_parse(), for a line that is incomplete and may have mistakes. */
static struct position scan(const struct flag *const *tables, bool stop_at_arg, int n, char **words)
{
    struct position p = {.first_arg = n};
    for (int i = 0; i < n; i++) {
        if (p.wants_value != NULL) {
            p.wants_value = NULL;
        } else if (p.flags_over || words[i][0] != '-' || words[i][1] == '\0') {
            if (p.n_args++ == 0)
                p.first_arg = i;
            p.flags_over = p.flags_over || stop_at_arg;
        } else if (strcmp(words[i], "--") == 0) {
            p.flags_over = true;
        } else {
            p.wants_value = open_flag(tables, words[i]);
        }
    }
    return p;
}

/* --network, --network-add and --network-rm take a network; --config-file takes a file. */
static void offer_values(const struct completion *c, const struct flag *f)
{
    const char *arg = f->arg != NULL ? f->arg : "";
    size_t kind_len = strcspn(f->name, "-");
    const char *suffix = f->name + kind_len;
    if (strstr(arg, "file") != NULL || strstr(f->name, "file") != NULL ||
        strcmp(arg, "directory") == 0 || strcmp(f->name, "input") == 0 ||
        strcmp(f->name, "output") == 0)
        offer_files(c);
    else if (suffix[0] == '\0' || strcmp(suffix, "-add") == 0 || strcmp(suffix, "-rm") == 0)
        offer_objects(c, f->name, kind_len);
}

/* Returns false if the cursor is on neither a flag nor a flag's value. */
static bool offer_flags(struct completion *c, const struct flag *const *tables,
                        const struct position *p)
{
    if (p->wants_value != NULL) {
        offer_values(c, p->wants_value);
        return true;
    }
    if (p->flags_over || c->current[0] != '-')
        return false;
    const char *equals = strchr(c->current, '=');
    if (equals != NULL && c->current[1] == '-') {
        c->value_at = (size_t)(equals - c->current) + 1;
        const struct flag *f = find_flag(tables, c->current + 2, c->value_at - 3, 0);
        if (f != NULL && f->kind != FLAG_SWITCH)
            offer_values(c, f);
        return true;
    }
    for (; tables != NULL && *tables != NULL; tables++) {
        for (const struct flag *f = *tables; f->name != NULL; f++) {
            CLEANUP(freep) char *word = xasprintf("--%s", f->name);
            offer(c, word, f->help);
        }
    }
    return true;
}

/* ---- arguments ---- */

/* The part of a usage line, such as "STACK [SERVICE...]", that describes argument `index`. */
static char *placeholder(const char *usage, int index)
{
    size_t len = strcspn(usage, " ");
    for (; index > 0 && usage[len] == ' '; index--) {
        usage += len + 1;
        len = strcspn(usage, " ");
    }
    bool repeats = memmem(usage, len, "...", 3) != NULL;
    return xstrndup(usage, index == 0 || repeats ? len : 0);
}

/* A placeholder has alternatives, "self|NODE": a kind of object in capitals, or a literal word. */
static void offer_arguments(const struct completion *c, const struct command *command, int index)
{
    static const char *const files[] = {"FILE", "PATH", "PLAN", "DIRECTORY"};
    CLEANUP(freep) char *text = placeholder(command->args, index);
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        if (strstr(text, files[i]) != NULL) {
            offer_files(c);
            return;
        }
    }
    bool names_new_object = strcmp(command->verb, "create") == 0 && strcmp(text, "IMAGE") != 0;
    char *rest = text + strspn(text, "[");
    for (char *choice; !names_new_object && (choice = strsep(&rest, "|")) != NULL;) {
        choice[strcspn(choice, "[].=:@")] = '\0';
        if (islower((unsigned char)choice[0]))
            offer(c, choice, "");
        else
            offer_objects(c, choice, strlen(choice));
    }
}

static void complete_command(struct completion *c, const struct command *command, int n,
                             char **words)
{
    struct position p = scan(command->flags, command->stop_at_arg, n, words);
    if (!offer_flags(c, command->flags, &p))
        offer_arguments(c, command, p.n_args);
}

/* `words` begin with the noun, or with a command of one word. */
static void complete_words(struct completion *c, int n, char **words)
{
    bool is_help = n > 0 && strcmp(words[0], "help") == 0;
    n -= is_help;
    words += is_help;
    const char *noun = n > 0 ? grammar_noun(words[0]) : NULL;
    int n_names = noun != NULL ? 2 : 1;
    if (n < n_names) {
        offer_words(c, noun != NULL ? noun : "");
        return;
    }
    struct grammar_word w = grammar_verb(c->app, noun != NULL ? noun : "", words[n_names - 1]);
    if (w.command == NULL || is_help)
        return;
    if (strncmp(c->current, "--h", 3) == 0)
        offer(c, "--help", "Print usage");
    complete_command(c, w.command, n - n_names, words + n_names);
    if (w.other != NULL)
        complete_command(c, w.other, n - n_names, words + n_names);
}

void completion_print_candidates(struct app *a, int argc, char **argv)
{
    int n = argc > 0 ? argc - 1 : 0;
    struct completion c = {
        .app = a, .host = a->host, .global = a->global, .current = argc > 0 ? argv[n] : ""};
    const struct flag *const *flags = grammar_global_flags();
    struct position p = scan(flags, true, n, argv);
    if (offer_flags(&c, flags, &p))
        return;
    struct opts global; /* names come from the daemon that the line itself addresses */
    struct err e = {0};
    if (opts_parse(&global, flags, true, p.first_arg, argv, &e) < 0)
        return;
    c.global = &global;
    if (opts_is_set(&global, "host"))
        c.host = opts_text(&global, "host");
    complete_words(&c, n - p.first_arg, argv + p.first_arg);
    opts_done(&global);
}
