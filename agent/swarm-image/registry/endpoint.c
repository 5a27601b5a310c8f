/* endpoint.c - see endpoint.h. */
#include "agent/swarm-image/registry/endpoint.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/tls/ca_bundle.h"

#define CERTS_BYTES_MAX (1u << 20)
#define CURL_CA_PATH    "/etc/ssl/certs/"
#define HUB             "docker.io"
#define HUB_BASE        "https://registry-1.docker.io"

/* "host:5000" -> "host", "[::1]:5000" -> "::1"; the caller's to free. */
static char *without_port(const char *host)
{
    if (host[0] == '[')
        return xstrndup(host + 1, strcspn(host + 1, "]"));
    return xstrndup(host, strcspn(host, ":"));
}

static bool in_range(const unsigned char *addr, const char *range)
{
    CLEANUP(freep) char *net = xstrndup(range, strcspn(range, "/"));
    const char *slash = strchr(range, '/');
    unsigned char base[4];
    char *end;
    if (slash == NULL || inet_pton(AF_INET, net, base) != 1)
        return false;
    unsigned long bits = strtoul(slash + 1, &end, 10);
    if (*end != '\0' || end == slash + 1 || bits > 32)
        return false;
    for (unsigned long i = 0; i < bits; i++)
        if (((addr[i / 8] ^ base[i / 8]) >> (7 - i % 8) & 1) != 0)
            return false;
    return true;
}

bool endpoint_is_loopback(const char *host)
{
    CLEANUP(freep) char *name = without_port(host);
    unsigned char v4[4];
    if (strcmp(name, "localhost") == 0 || strcmp(name, "::1") == 0)
        return true;
    return inet_pton(AF_INET, name, v4) == 1 && v4[0] == 127;
}

bool endpoint_is_insecure(const char *host, char *const *list)
{
    CLEANUP(freep) char *name = without_port(host);
    unsigned char v4[4];
    bool numeric = inet_pton(AF_INET, name, v4) == 1;
    if (endpoint_is_loopback(host))
        return true;
    for (; list != NULL && *list != NULL; list++)
        if (strcmp(*list, host) == 0 || strcmp(*list, name) == 0 ||
            (numeric && in_range(v4, *list)))
            return true;
    return false;
}

static bool ends_with(const char *s, const char *end)
{
    size_t n = strlen(s), m = strlen(end);
    return n >= m && strcmp(s + n - m, end) == 0;
}

/* A file that can't be read is left out: the handshake will say what is missing. */
static void read_certificates(struct endpoint *ep, const char *dir, const char *host)
{
    if (dir == NULL)
        return;
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, host);
    DIR *d = opendir(path);
    if (d == NULL)
        return;
    struct dirent *f;
    while ((f = readdir(d)) != NULL) {
        struct buf *to = ends_with(f->d_name, ".crt")            ? &ep->authorities
                         : strcmp(f->d_name, "client.cert") == 0 ? &ep->certificate
                         : strcmp(f->d_name, "client.key") == 0  ? &ep->key
                                                                 : NULL;
        if (to != NULL && fs_read_file(dirfd(d), f->d_name, CERTS_BYTES_MAX, to, NULL) == 0)
            buf_adds(to, "\n");
    }
    closedir(d);
    /* These authorities replace the system's bundle. Where that is in libcurl's directory, libcurl
     * finds the same certificates there. */
    const char *bundle = ca_bundle_path();
    if (ep->authorities.len > 0 && strncmp(bundle, CURL_CA_PATH, strlen(CURL_CA_PATH)) != 0)
        (void)fs_read_file(AT_FDCWD, bundle, CA_BUNDLE_BYTES_MAX, &ep->authorities, NULL);
}

static const char *host_of(const char *base)
{
    const char *s = strstr(base, "://");
    return s != NULL ? s + 3 : base;
}

struct endpoint *endpoints_new(const struct job *job, size_t *ret_n)
{
    size_t mirrors = strv_len(job->mirrors), n = 0;
    struct endpoint *v = xcalloc(mirrors + 2, sizeof(*v));
    bool hub = strcmp(job->ref.domain, HUB) == 0;
    for (size_t i = 0; hub && i < mirrors; i++) {
        const char *m = job->mirrors[i];
        size_t len = strlen(m);
        while (len > 0 && m[len - 1] == '/')
            len--;
        struct endpoint *ep = &v[n++];
        ep->base = xstrndup(m, len);
        CLEANUP(freep) char *host = xstrndup(host_of(ep->base), strcspn(host_of(ep->base), "/"));
        ep->insecure = strncmp(m, "http://", 7) == 0 || endpoint_is_insecure(host, job->insecure);
        ep->verify = !ep->insecure;
        read_certificates(ep, job->certs_dir, host);
    }
    const char *host = job->ref.domain;
    bool insecure = !hub && endpoint_is_insecure(host, job->insecure);
    for (int plain = 0; plain <= insecure; plain++) {
        struct endpoint *ep = &v[n++];
        ep->base = hub ? xstrdup(HUB_BASE) : xasprintf("http%s://%s", plain ? "" : "s", host);
        ep->insecure = insecure;
        ep->verify = !insecure;
        ep->credentials = true;
        read_certificates(ep, job->certs_dir, host);
    }
    *ret_n = n;
    return v;
}

void endpoints_free(struct endpoint *v, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        free(v[i].base);
        buf_done(&v[i].authorities);
        buf_done(&v[i].certificate);
        if (v[i].key.data != NULL)
            mem_wipe(v[i].key.data, v[i].key.len);
        buf_done(&v[i].key);
    }
    free(v);
}
