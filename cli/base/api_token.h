/* api_token.h - the token that the CLI sends over TLS, which is never in its arguments.
 *
 * It is in the file that --token-file or $SWARM_TOKEN_FILE names, or else in config.json, where the
 * docker CLI finds it too:
 *
 *     {"HttpHeaders": {"Authorization": "Bearer SWMAPI-1-..."}} */
#ifndef CLI_BASE_API_TOKEN_H
#define CLI_BASE_API_TOKEN_H

#include "cli/flags/opt.h"
#include "common/buf.h"
#include "common/err.h"

struct app;
struct client;

extern const struct flag api_token_flags[]; /* --token-file, before the command */

/* NULL if none is named. If one is, no client certificate is shown: the server would go by that
 * instead. */
const char *api_token_file(const struct opts *global);

/* Gives a new client its token, if there is one. */
int api_token_use(struct app *a, struct client *c, struct err *e);

/* Whether the caller has a token that is limited to stacks. Asks the server if there is a token. */
bool api_token_is_scoped(struct app *a);

/* The token in `text`, without the white space around it; bearer_freep() frees it. An error names
 * `source`, and never quotes the text. */
int api_token_parse(struct buf *text, const char *source, char **ret, struct err *e);

/* Puts `token` into config.json; NULL removes the one that is there. */
int api_token_store(const struct app *a, const char *token, struct err *e);

#endif
