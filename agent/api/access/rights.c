/* rights.c - see rights.h. */
#include "agent/api/access/rights.h"

#include "agent/api/route.h"
#include "common/mem.h"

/* Below admin nothing may show a join token, the unlock key or a container's inside, and nothing
 * may change but the swarm's own objects: GET /swarm has the tokens in it. */
// clang-format off
const struct right rights[] = {
    {"HEAD",   "/_ping",                         ROLE_READ,   NULL},
    {"GET",    "/_ping",                         ROLE_READ,   NULL},
    {"GET",    "/version",                       ROLE_READ,   NULL},
    {"GET",    "/info",                          ROLE_READ,   NULL},
    {"GET",    "/events",                        ROLE_READ,   NULL},
    {"GET",    "/metrics",                       ROLE_READ,   NULL},
    {"GET",    "/system/df",                     ROLE_ADMIN,  NULL},
    {"POST",   "/auth",                          ROLE_DEPLOY, "registry.login"},
    {"GET",    "/distribution/**/json",          ROLE_DEPLOY, NULL},
    {"GET",    "/plugins",                       ROLE_READ,   NULL},

    {"GET",    "/services",                      ROLE_READ,   NULL},
    {"GET",    "/services/*",                    ROLE_READ,   NULL},
    {"GET",    "/services/*/logs",               ROLE_READ,   NULL},
    {"GET",    "/swarm.v1/services/*/explain",   ROLE_READ,   NULL},
    {"GET",    "/swarm.v1/rebalance",            ROLE_READ,   NULL},
    {"POST",   "/swarm.v1/services/*/move",      ROLE_DEPLOY, "service.move"},
    {"GET",    "/swarm.v1/services/*/history",   ROLE_READ,   NULL},
    {"POST",   "/swarm.v1/services/*/pause",     ROLE_DEPLOY, "service.pause"},
    {"POST",   "/swarm.v1/services/*/resume",    ROLE_DEPLOY, "service.resume"},
    {"POST",   "/swarm.v1/services/*/promote",   ROLE_DEPLOY, "service.promote"},
    {"POST",   "/swarm.v1/services/*/abort",     ROLE_DEPLOY, "service.abort"},
    {"POST",   "/services/create",               ROLE_DEPLOY, "service.create"},
    {"POST",   "/services/*/update",             ROLE_DEPLOY, "service.update"},
    {"DELETE", "/services/*",                    ROLE_DEPLOY, "service.remove"},
    {"GET",    "/swarm.v1/request",              ROLE_DEPLOY, NULL},
    {"GET",    "/tasks",                         ROLE_READ,   NULL},
    {"GET",    "/tasks/*",                       ROLE_READ,   NULL},
    {"GET",    "/tasks/*/logs",                  ROLE_READ,   NULL},

    {"GET",    "/swarm.v1/stacks/*",             ROLE_READ,   NULL},
    {"DELETE", "/swarm.v1/stacks/*",             ROLE_DEPLOY, "stack.forget"},
    {"GET",    "/swarm.v1/stacks/*/logs",        ROLE_READ,   NULL},
    {"POST",   "/swarm.v1/stacks/*/plan",        ROLE_DEPLOY, "stack.plan"},
    {"POST",   "/swarm.v1/stacks/*/turns",       ROLE_DEPLOY, "stack.begin"},
    {"POST",   "/swarm.v1/stacks/*/turn",        ROLE_DEPLOY, NULL},
    {"DELETE", "/swarm.v1/stacks/*/turn",        ROLE_DEPLOY, "stack.end"},
    {"POST",   "/swarm.v1/stacks/*/revisions",   ROLE_DEPLOY, "stack.revision"},
    {"POST",   "/swarm.v1/stacks/*/files",       ROLE_DEPLOY, "stack.put-file"},
    {"DELETE", "/swarm.v1/stacks/*/files",       ROLE_DEPLOY, "stack.retire-file"},

    {"GET",    "/secrets",                       ROLE_READ,   NULL},
    {"GET",    "/secrets/*",                     ROLE_READ,   NULL},
    {"POST",   "/secrets/create",                ROLE_DEPLOY, "secret.create"},
    {"POST",   "/secrets/*/update",              ROLE_DEPLOY, "secret.update"},
    {"DELETE", "/secrets/*",                     ROLE_DEPLOY, "secret.remove"},
    {"POST",   "/swarm.v1/secrets/set",          ROLE_DEPLOY, "secret.set"},
    {"POST",   "/swarm.v1/configs/set",          ROLE_DEPLOY, "config.set"},
    {"GET",    "/configs",                       ROLE_READ,   NULL},
    {"GET",    "/configs/*",                     ROLE_READ,   NULL},
    {"POST",   "/configs/create",                ROLE_DEPLOY, "config.create"},
    {"POST",   "/configs/*/update",              ROLE_DEPLOY, "config.update"},
    {"DELETE", "/configs/*",                     ROLE_DEPLOY, "config.remove"},

    {"GET",    "/networks",                      ROLE_READ,   NULL},
    {"GET",    "/networks/*",                    ROLE_READ,   NULL},
    {"POST",   "/networks/create",               ROLE_DEPLOY, "network.create"},
    {"DELETE", "/networks/*",                    ROLE_DEPLOY, "network.remove"},
    {"POST",   "/networks/prune",                ROLE_ADMIN,  "network.prune"},
    {"POST",   "/networks/*/connect",            ROLE_ADMIN,  "network.connect"},
    {"POST",   "/networks/*/disconnect",         ROLE_ADMIN,  "network.disconnect"},
    {"POST",   "/swarm.v1/networks/*/subnets",   ROLE_ADMIN,  "network.extend"},
    {"GET",    "/swarm.v1/networks/verify",      ROLE_ADMIN,  NULL},
    {"GET",    "/swarm.v1/networks/*/verify",    ROLE_ADMIN,  NULL},
    {"GET",    "/swarm.v1/doctor/host",          ROLE_ADMIN,  NULL},
    {"GET",    "/swarm.v1/doctor/data-path",     ROLE_ADMIN,  NULL},
    {"GET",    "/swarm.v1/doctor/nodes",         ROLE_ADMIN,  NULL},
    {"GET",    "/swarm.v1/networks/probe",       ROLE_ADMIN,  NULL},
    {"GET",    "/swarm.v1/networks/*/probe",     ROLE_ADMIN,  NULL},

    {"GET",    "/nodes",                         ROLE_READ,   NULL},
    {"GET",    "/nodes/*",                       ROLE_READ,   NULL},
    {"POST",   "/nodes/*/update",                ROLE_ADMIN,  "node.update"},
    {"DELETE", "/nodes/*",                       ROLE_ADMIN,  "node.remove"},

    {"GET",    "/swarm",                         ROLE_ADMIN,  NULL},
    {"GET",    "/swarm/unlockkey",               ROLE_ADMIN,  "swarm.unlock-key"},
    {"POST",   "/swarm/update",                  ROLE_ADMIN,  "swarm.update"},
    {"POST",   "/swarm/init",                    ROLE_ADMIN,  "swarm.init"},
    {"POST",   "/swarm/join",                    ROLE_ADMIN,  "swarm.join"},
    {"POST",   "/swarm/leave",                   ROLE_ADMIN,  "swarm.leave"},
    {"POST",   "/swarm/unlock",                  ROLE_ADMIN,  "swarm.unlock"},
    {"POST",   "/swarm.v1/rejoin",               ROLE_ADMIN,  "swarm.rejoin"},
    {"POST",   "/swarm.v1/restore",              ROLE_ADMIN,  "swarm.restore"},
    {"GET",    "/swarm.v1/backups",              ROLE_READ,   NULL},
    {"POST",   "/swarm.v1/backups/create",       ROLE_ADMIN,  "backup.create"},
    {"POST",   "/swarm.v1/backups/create-local", ROLE_ADMIN,  "backup.create"},
    {"POST",   "/swarm.v1/backups/schedule",     ROLE_ADMIN,  "backup.schedule"},
    {"DELETE", "/swarm.v1/backups/schedule",     ROLE_ADMIN,  "backup.unschedule"},
    {"GET",    "/swarm.v1/quorum",               ROLE_READ,   NULL},
    {"POST",   "/swarm.v1/quorum/fence",         ROLE_ADMIN,  "swarm.fence"},
    {"GET",    "/swarm.v1/client-certs",         ROLE_ADMIN,  NULL},
    {"POST",   "/swarm.v1/client-certs/create",  ROLE_ADMIN,  "client-cert.create"},
    {"DELETE", "/swarm.v1/client-certs/*",       ROLE_ADMIN,  "client-cert.revoke"},
    {"GET",    "/swarm.v1/audit",                ROLE_ADMIN,  NULL},

    {"GET",    "/containers/json",               ROLE_READ,   NULL},
    {"GET",    "/containers/*/stats",            ROLE_READ,   NULL},
    {"GET",    "/containers/*/json",             ROLE_ADMIN,  NULL},
    {"GET",    "/containers/*/logs",             ROLE_ADMIN,  NULL},
    {"GET",    "/containers/*/top",              ROLE_ADMIN,  NULL},
    {"GET",    "/containers/*/changes",          ROLE_ADMIN,  NULL},
    {"GET",    "/containers/*/export",           ROLE_ADMIN,  "container.export"},
    {"HEAD",   "/containers/*/archive",          ROLE_ADMIN,  NULL},
    {"GET",    "/containers/*/archive",          ROLE_ADMIN,  "container.copy-out"},
    {"PUT",    "/containers/*/archive",          ROLE_ADMIN,  "container.copy-in"},
    {"POST",   "/containers/create",             ROLE_ADMIN,  "container.create"},
    {"POST",   "/containers/prune",              ROLE_ADMIN,  "container.prune"},
    {"POST",   "/containers/*/start",            ROLE_ADMIN,  "container.start"},
    {"POST",   "/containers/*/stop",             ROLE_ADMIN,  "container.stop"},
    {"POST",   "/containers/*/restart",          ROLE_ADMIN,  "container.restart"},
    {"POST",   "/containers/*/kill",             ROLE_ADMIN,  "container.kill"},
    {"POST",   "/containers/*/pause",            ROLE_ADMIN,  "container.pause"},
    {"POST",   "/containers/*/unpause",          ROLE_ADMIN,  "container.unpause"},
    {"POST",   "/containers/*/rename",           ROLE_ADMIN,  "container.rename"},
    {"POST",   "/containers/*/update",           ROLE_ADMIN,  "container.update"},
    {"POST",   "/containers/*/attach",           ROLE_ADMIN,  "container.attach"},
    {"POST",   "/containers/*/wait",             ROLE_ADMIN,  NULL},
    {"POST",   "/containers/*/resize",           ROLE_ADMIN,  NULL},
    {"DELETE", "/containers/*",                  ROLE_ADMIN,  "container.remove"},
    {"POST",   "/containers/*/exec",             ROLE_ADMIN,  "exec.create"},
    {"POST",   "/exec/*/start",                  ROLE_ADMIN,  "exec.start"},
    {"POST",   "/exec/*/resize",                 ROLE_ADMIN,  NULL},
    {"GET",    "/exec/*/json",                   ROLE_ADMIN,  NULL},

    {"GET",    "/images/json",                   ROLE_READ,   NULL},
    {"GET",    "/images/search",                 ROLE_ADMIN,  NULL},
    {"GET",    "/images/get",                    ROLE_ADMIN,  NULL},
    {"GET",    "/images/**/get",                 ROLE_ADMIN,  NULL},
    {"GET",    "/images/**/json",                ROLE_ADMIN,  NULL},
    {"GET",    "/images/**/history",             ROLE_ADMIN,  NULL},
    {"POST",   "/images/create",                 ROLE_ADMIN,  "image.pull"},
    {"POST",   "/images/load",                   ROLE_ADMIN,  "image.load"},
    {"POST",   "/images/prune",                  ROLE_ADMIN,  "image.prune"},
    {"POST",   "/images/**/tag",                 ROLE_ADMIN,  "image.tag"},
    {"POST",   "/images/**/push",                ROLE_ADMIN,  "image.push"},
    {"DELETE", "/images/**",                     ROLE_ADMIN,  "image.remove"},
    {"POST",   "/commit",                        ROLE_ADMIN,  "image.commit"},
    {"POST",   "/build",                         ROLE_ADMIN,  "image.build"},
    {"POST",   "/build/prune",                   ROLE_ADMIN,  "build.prune"},

    {"GET",    "/swarm.v1/volumes/*/archive",    ROLE_ADMIN,  "volume.backup"},
    {"PUT",    "/swarm.v1/volumes/*/archive",    ROLE_ADMIN,  "volume.restore"},
    {"GET",    "/volumes",                       ROLE_ADMIN,  NULL},
    {"GET",    "/volumes/*",                     ROLE_ADMIN,  NULL},
    {"POST",   "/volumes/create",                ROLE_ADMIN,  "volume.create"},
    {"POST",   "/volumes/prune",                 ROLE_ADMIN,  "volume.prune"},
    {"DELETE", "/volumes/*",                     ROLE_ADMIN,  "volume.remove"},
    {"GET",    "/swarm.v1/volumes",              ROLE_ADMIN,  NULL},
    {"GET",    "/swarm.v1/volumes/*",            ROLE_ADMIN,  NULL},
    {"DELETE", "/swarm.v1/volumes/*",            ROLE_ADMIN,  "volume.remove"},
    {"POST",   "/swarm.v1/volumes/*/move",       ROLE_ADMIN,  "volume.move"},
    {"POST",   "/swarm.v1/volumes/*/release",    ROLE_ADMIN,  "volume.release"},
    {0},
};
// clang-format on

const struct right *rights_find(const char *method, const char *path, char **ret_object)
{
    const char *object;
    size_t len;
    for (const struct right *r = rights; r->method != NULL; r++) {
        if (strcmp(r->method, method) != 0 || !route_matches(r->pattern, path, &object, &len))
            continue;
        *ret_object = xstrndup(object, len);
        return r;
    }
    *ret_object = xstrdup("");
    return NULL;
}

int rights_check(const struct right *right, enum role role, struct err *e)
{
    if (right == NULL)
        return err_set(e, ERR_DENIED,
                       "no role may ask for this over TLS: use the host's own socket");
    if (role < right->least)
        return err_set(e, ERR_DENIED, "the role %s may not %s %s: that takes the role %s",
                       role_name(role), right->method, right->pattern, role_name(right->least));
    return 0;
}
