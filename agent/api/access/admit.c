/* admit.c - see admit.h. */
#include "agent/api/access/admit.h"

#include <stdio.h>
#include <sys/socket.h>

#include "agent/api/access/audit.h"
#include "agent/api/access/remote.h"
#include "agent/api/request/reply.h"
#include "common/api/api_version.h"
#include "common/api/routes.h"
#include "common/net/stream.h"
#include "common/text/hex.h"

static int identify(struct api *a, struct stream *s, struct caller *ret, struct err *e)
{
    struct ucred peer;
    if (stream_peer_certificate(s) != NULL)
        return remote_caller(a->remote, s, ret, e);
    *ret = (struct caller){.role = ROLE_ADMIN, .who = "anybody"};
    if (stream_peer_cred(s, &peer, NULL) == 0) {
        snprintf(ret->who, sizeof(ret->who), "uid=%u", peer.uid);
        snprintf(ret->from, sizeof(ret->from), "pid=%d", peer.pid);
    } else {
        snprintf(ret->from, sizeof(ret->from), "%s", stream_peer_address(s));
    }
    return 0;
}

bool api_admit(struct api *a, struct http_request *r, enum role *ret_role)
{
    struct stream *s = http_request_stream(r);
    struct caller caller;
    struct err e;
    unsigned minor;
    const char *path;
    CLEANUP(freep) char *object = NULL;
    if (api_version_split(r->path, &minor, &path, NULL) < 0)
        path = NULL; /* told to who is let in, by who would route it */
    const struct route *route = route_find(r->method, path != NULL ? path : "", &object);
    int rv = identify(a, s, &caller, &e);
    if (rv == 0 && caller.has_certificate && path != NULL)
        rv = route_check_role(route, caller.role, &e);
    audit_follow(a->audit, r, &caller, route, object != NULL ? object : "", rv < 0);
    if (rv < 0) {
        api_reply_err(r, &e);
        if (caller.role == ROLE_NONE)
            stream_finish(s);
        return false;
    }
    (void)http_header_del(&r->headers, API_CLIENT_HEADER);
    if (caller.key[0] != '\0')
        http_header_set(&r->headers, API_CLIENT_HEADER, caller.key);
    CLEANUP(freep) char *who = hex_text(caller.who, strlen(caller.who)); /* a name is any bytes */
    CLEANUP(freep)
    char *identity = xasprintf("%s:%s", caller.has_certificate ? "cert" : "peer", who);
    (void)http_header_del(&r->headers, API_IDENTITY_HEADER);
    http_header_set(&r->headers, API_IDENTITY_HEADER, identity);
    *ret_role = caller.role;
    return true;
}
