/* instruction.h - one instruction of a Dockerfile, split into its parts but not expanded. Pure. */
#ifndef AGENT_IMAGE_DOCKERFILE_INSTRUCTION_H
#define AGENT_IMAGE_DOCKERFILE_INSTRUCTION_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

#define INSTRUCTION_BLANKS " \t\v\f\r"

enum keyword {
    KEYWORD_ADD,
    KEYWORD_ARG,
    KEYWORD_CMD,
    KEYWORD_COPY,
    KEYWORD_ENTRYPOINT,
    KEYWORD_ENV,
    KEYWORD_EXPOSE,
    KEYWORD_FROM,
    KEYWORD_HEALTHCHECK,
    KEYWORD_LABEL,
    KEYWORD_MAINTAINER,
    KEYWORD_ONBUILD,
    KEYWORD_RUN,
    KEYWORD_SHELL,
    KEYWORD_STOPSIGNAL,
    KEYWORD_USER,
    KEYWORD_VOLUME,
    KEYWORD_WORKDIR,
    KEYWORD_UNKNOWN,
};

struct heredoc {
    char *name;                   /* the delimiter, without quotes */
    char *content;                /* as written */
    size_t marker_at, marker_len; /* where `<<NAME` is in the instruction's `args` */
    bool expands;                 /* the delimiter has no quotes */
    bool strips_tabs;             /* <<- */
};

struct instruction {
    enum keyword keyword;
    char *text;       /* with its lines joined, without here-documents; valid UTF-8 */
    const char *args; /* the part of `text` after the keyword and the flags */
    json_t *flags;    /* name without dashes -> array of values; a switch is "true" or "false" */
    json_t *list;     /* `args` as a JSON array of strings, or NULL if it is none */
    char escape;
    struct heredoc *heredocs;
    size_t heredocs_len;
    unsigned line, last_line;
    bool has_empty_line; /* within its continuation */
    char *check;         /* the value of a `# check=` comment before it, or NULL */
};

/* Splits `in->text` and checks what can be checked without the values of variables. */
int instruction_read(struct instruction *in, struct err *e);
void instruction_done(struct instruction *in);

enum keyword keyword_at(const char *text); /* the first word, in any case */
const char *keyword_name(enum keyword keyword);

/* The value of a flag as it is written, or NULL. */
const char *instruction_flag(const struct instruction *in, const char *name);
bool instruction_switch(const struct instruction *in, const char *name, bool if_absent);

/* The arguments as an array of strings: the JSON form's, or the words as they are written. */
json_t *instruction_words(const struct instruction *in);

/* `text` if it is a JSON array of strings, else NULL. The caller's. */
json_t *instruction_json_form(const char *text);

/* `args` followed by the here-documents, as a shell reads them. The caller's. */
char *instruction_with_heredocs(const struct instruction *in);

/* The content, without leading tabs if <<- asked for that. The caller's. */
char *heredoc_text(const struct heredoc *h);

#endif
