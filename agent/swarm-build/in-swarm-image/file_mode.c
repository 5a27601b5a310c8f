/* file_mode.c - see file_mode.h. The grammar is that of chmod in POSIX. */
#include "agent/swarm-build/in-swarm-image/file_mode.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* The bits that a letter of "ugoa" may change; 0 for another character. */
static mode_t bits_of_class(char c)
{
    switch (c) {
    case 'u':
        return S_ISUID | S_IRWXU;
    case 'g':
        return S_ISGID | S_IRWXG;
    case 'o':
        return S_ISVTX | S_IRWXO;
    case 'a':
        return ALLPERMS;
    default:
        return 0;
    }
}

/* Reads what follows an operator; returns the bits for all classes. */
static mode_t take_permissions(const char **s, mode_t mode)
{
    static const char classes[] = "ogu", letters[] = "rwxXst";
    const mode_t search = S_ISDIR(mode) || (mode & 0111) != 0 ? 0111 : 0;
    const mode_t bits[] = {0444, 0222, 0111, search, S_ISUID | S_ISGID, S_ISVTX};
    const char *found = **s != '\0' ? strchr(classes, **s) : NULL;
    mode_t permissions = 0;
    if (found != NULL) {
        (*s)++;
        return (mode >> (3 * (found - classes)) & 07) * 0111;
    }
    for (; **s != '\0' && (found = strchr(letters, **s)) != NULL; (*s)++)
        permissions |= bits[found - letters];
    return permissions;
}

static bool take_clause(const char **s, mode_t *mode)
{
    mode_t who = 0;
    for (; bits_of_class(**s) != 0; (*s)++)
        who |= bits_of_class(**s);
    if (who == 0)
        who = ALLPERMS;
    const char *first = *s;
    while (**s == '+' || **s == '-' || **s == '=') {
        char sign = *(*s)++;
        mode_t bits = take_permissions(s, *mode) & who;
        if (sign == '=')
            *mode &= ~who;
        *mode = sign == '-' ? *mode & ~bits : *mode | bits;
    }
    return *s != first;
}

bool file_mode_apply(const char *text, mode_t *mode)
{
    if (text[0] != '\0' && text[strspn(text, "01234567")] == '\0') {
        unsigned long octal = strtoul(text, NULL, 8);
        *mode = (*mode & S_IFMT) | (mode_t)(octal & ALLPERMS);
        return octal <= ALLPERMS;
    }
    while (take_clause(&text, mode)) {
        if (*text != ',')
            return *text == '\0';
        text++;
    }
    return false;
}
