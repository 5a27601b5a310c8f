/* message.h - a Dockerfile's text in messages for people. Pure. */
#ifndef AGENT_IMAGE_DOCKERFILE_MESSAGE_H
#define AGENT_IMAGE_DOCKERFILE_MESSAGE_H

#include <stddef.h>

/* Finds the known word that a wrong one is closest to. Start with {.word = ...}. */
struct suggestion {
    const char *word;
    size_t distance;
    char text[96]; /* " (did you mean COPY?)", or "" */
};

/* `prefix` is shown before `known`, and not compared. */
void suggestion_offer(struct suggestion *s, const char *prefix, const char *known);

/* `text` as one line of valid UTF-8 without control characters, cut with "..." after about
 * `bytes_max` bytes. The caller's. */
char *message_printable(const char *text, size_t bytes_max);

#endif
