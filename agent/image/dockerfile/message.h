/* message.h - a Dockerfile's text in messages for people. Pure. */
#ifndef AGENT_IMAGE_DOCKERFILE_MESSAGE_H
#define AGENT_IMAGE_DOCKERFILE_MESSAGE_H

#include <stddef.h>

/* `text` as one line of valid UTF-8 without control characters, cut with "..." after about
 * `bytes_max` bytes. The caller's. */
char *message_printable(const char *text, size_t bytes_max);

#endif
