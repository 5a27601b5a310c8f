/* notes.h - what comes from the leader and is not the session's: logs that it reads, endpoints,
 * secrets and configs.
 * Unpacked, and handed on. */
#ifndef AGENT_SESSION_NOTES_H
#define AGENT_SESSION_NOTES_H

#include "agent/swarmd/session/session.h"

/* Less than 0: the session must begin anew. What is of a newer leader, and for nobody here, is 0.
 */
int notes_hand_on(const struct session_ops *ops, void *arg, uint16_t method, const uint8_t *p,
                  size_t n, struct err *e);

#endif
