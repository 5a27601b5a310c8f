/* project_words.c - splits a command that is one string as Compose does. See project.h. */
#include "cli/compose/project.h"
#include "cli/compose/reading.h"
#include "common/mem.h"
#include "common/text/compare.h"
#include "common/text/yaml.h"

#define BLANKS    " \t\r\n"
#define OPERATORS ";&|<>"

/* Appends the word at `s`, and returns what follows it; NULL if a quote is not closed. No shell
 * runs
 * `...` and $(...), but each stays in one word, as it is written. */
static const char *take_word(const char *s, struct buf *word)
{
    char closer = '\0';
    for (; *s != '\0' && (closer != '\0' || strchr(BLANKS OPERATORS, *s) == NULL); s++) {
        const bool is_verbatim = closer == '`' || closer == ')';
        if (*s == '\\' && s[1] != '\0' && closer != '\'') {
            s++;
            if (is_verbatim)
                buf_add(word, s - 1, 2);
            else
                buf_add(word, *s == 'n' ? "\n" : *s == 't' ? "\t" : s, 1);
        } else if (*s == closer) {
            buf_add(word, s, is_verbatim);
            closer = '\0';
        } else if (closer == '\0' && (*s == '"' || *s == '\'')) {
            closer = *s;
        } else {
            if (closer == '\0' && (*s == '`' || starts_with(s, "$(")))
                closer = *s == '`' ? '`' : ')';
            buf_add(word, s, 1);
        }
    }
    return closer == '\0' ? s : NULL;
}

int project_split_words(struct reading *r, const char *text, json_t *words, struct err *e)
{
    const char *s = text + strspn(text, BLANKS);
    for (; *s != '\0' && strchr(OPERATORS, *s) == NULL; s += strspn(s, BLANKS)) {
        if (s[strspn(s, "0123456789")] == '>') /* as in 2>&1 */
            break;
        CLEANUP(buf_done) struct buf word = {0};
        if ((s = take_word(s, &word)) == NULL)
            return err_set(e, ERR_INVALID, "a quote is not closed");
        if (reading_charge(r, YAML_NODE_WEIGHT, e) < 0)
            return ERR_INVALID;
        json_array_append_new(words, json_string(buf_str(&word)));
    }
    if (*s != '\0')
        reading_note(r, "warning: no shell runs this command, so it ends before the first of ; & | "
                        "< and >, as in Compose: write it as sh -c '...'");
    return 0;
}
