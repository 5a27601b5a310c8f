/* remote.h - the API over TLS: what we show, who is let in, and who is put out.
 *
 *     client ══TLS══► swarmd ──"who may come? tell me when that changes"──► manager ──► leader
 *
 * With the swarm's CA the leader signs a certificate for this host's names, and tells the list of
 * clients: at once when it changes, and every few seconds as a sign of life. Whoever drops off it
 * loses his connections, hijacked ones too. Without word for REMOTE_TRUST_MS everybody does: a
 * manager that is cut off cannot know who was revoked. A host that is no manager has nothing to
 * show, and shakes hands with nobody.
 *
 * With a CA of the operator's own there is no list, and no leader is needed.
 *
 * Made by api_listen_tls(); lives until the api ends. */
#ifndef AGENT_API_REMOTE_H
#define AGENT_API_REMOTE_H

#include "agent/api/access/caller.h"

struct api;
struct remote;
struct stream;

#define REMOTE_TRUST_MS 20000

/* Who is behind a stream of api_listen_tls(), as things are now; errors as caller_judge(). */
int remote_caller(struct remote *t, struct stream *s, struct caller *ret, struct err *e);

void remote_close(struct remote *t); /* lets nobody else in; NULL is fine */
void remote_free(struct remote *t);  /* when its questions are answered; NULL is fine */

#endif
