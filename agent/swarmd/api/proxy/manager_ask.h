/* manager_ask.h - a question to the manager beside us: one GET, one JSON answer.
 *
 * For what is put together of both halves: /info, /networks. Where no manager runs, where it does
 * not answer in time or says anything but 200, there is no answer: the local half stands alone. */
#ifndef AGENT_API_MANAGER_ASK_H
#define AGENT_API_MANAGER_ASK_H

#include <jansson.h>

struct api;
struct http_request;

/* `answer` is borrowed for the call, and NULL if there is none. */
typedef void (*manager_ask_cb)(void *arg, const json_t *answer);

/* The callback comes from the loop, once, also when the api closes. */
void manager_ask(struct api *a, const char *target, manager_ask_cb cb, void *arg);

/* The same with a time of its own, whose end is no news for the log. */
void manager_ask_within(struct api *a, const char *target, unsigned timeout_ms, manager_ask_cb cb,
                        void *arg);

/* As manager_ask(), with a client's request that has no body, in the client's name. */
void manager_pass_on(struct api *a, struct http_request *r, manager_ask_cb cb, void *arg);

/* As manager_ask(), in the name of the client of `r`, with its scope and registry login. If the
 * leader refuses the client or does not know the object, the answer is JSON's null. */
void manager_ask_for(struct api *a, struct http_request *r, const char *target, manager_ask_cb cb,
                     void *arg);

/* Ends all questions, soon, without an answer. */
void manager_ask_cancel_all(struct api *a);

#endif
