/* ca_bundle.c - see ca_bundle.h. */
#include "common/tls/ca_bundle.h"

#include <unistd.h>

#include "common/mem.h"

static const char *const paths[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* RHEL, Amazon Linux */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",
};

const char *ca_bundle_path(void)
{
    return ca_bundle_path_in("");
}

const char *ca_bundle_path_in(const char *root)
{
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        CLEANUP(freep) char *path = xasprintf("%s%s", root, paths[i]);
        if (access(path, F_OK) == 0)
            return paths[i];
    }
    return paths[0];
}
