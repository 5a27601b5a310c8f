/* proxies.c - see proxies.h. */
#include "agent/image/proxies.h"

#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "common/ip.h"
#include "common/mem.h"

#define SEPARATORS ", \t\r\n"

static const char *setting(const char *configured, const char *upper, const char *lower)
{
    const char *const values[] = {configured, getenv(upper), getenv(lower)};
    for (size_t i = 0; i < ARRAY_SIZE(values); i++)
        if (values[i] != NULL && values[i][0] != '\0')
            return values[i];
    return "";
}

struct proxies proxies_resolve(const struct proxies *configured)
{
    struct proxies p = {.http = setting(configured->http, "HTTP_PROXY", "http_proxy"),
                        .https = setting(configured->https, "HTTPS_PROXY", "https_proxy"),
                        .no_proxy = setting(configured->no_proxy, "NO_PROXY", "no_proxy")};
    /* Go ignores ALL_PROXY, but hosts that were set up for libcurl rely on it. */
    p.http = setting(p.http, "ALL_PROXY", "all_proxy");
    p.https = setting(p.https, "ALL_PROXY", "all_proxy");
    return p;
}

/* Cuts "host:80" or "[::1]:80" in place. Returns the host; *ret_port is NULL if there is none. */
static char *split_port(char *entry, const char **ret_port)
{
    char *bracket = entry[0] == '[' ? strchr(entry, ']') : NULL;
    char *colon = strchr(bracket != NULL ? bracket : entry, ':');
    *ret_port = NULL;
    if (colon != NULL && strchr(colon + 1, ':') == NULL) {
        *colon = '\0';
        *ret_port = colon[1] != '\0' ? colon + 1 : NULL;
    }
    if (bracket == NULL)
        return entry;
    *bracket = '\0';
    return entry + 1;
}

static bool matches_name(const char *pattern, const char *host)
{
    if (strncmp(pattern, "*.", 2) == 0)
        pattern++;
    size_t n = strlen(pattern), m = strlen(host);
    if (n == 0 || n > m || strcasecmp(host + m - n, pattern) != 0)
        return false;
    return pattern[0] == '.' || n == m || host[m - n - 1] == '.';
}

static bool matches(char *entry, const char *host, const char *port)
{
    struct ip ip, listed;
    struct cidr range;
    const char *only_port;
    bool is_numeric = ip_parse(host, &ip);
    if (strcmp(entry, "*") == 0)
        return true;
    if (cidr_parse(entry, &range))
        return is_numeric && cidr_contains(range, ip);
    const char *name = split_port(entry, &only_port);
    if (only_port != NULL && strcmp(only_port, port) != 0)
        return false;
    if (ip_parse(name, &listed))
        return is_numeric && ip_equal(ip, listed);
    return matches_name(name, host);
}

const char *proxies_choose(const struct proxies *p, const char *scheme, const char *host,
                           const char *port)
{
    const char *proxy = strcasecmp(scheme, "https") == 0 ? p->https : p->http;
    bool has_brackets = host[0] == '[';
    CLEANUP(freep) char *name = xstrndup(host + has_brackets, strcspn(host + has_brackets, "]"));
    struct ip ip;
    if (proxy[0] == '\0' || strcasecmp(name, "localhost") == 0 ||
        (ip_parse(name, &ip) && ip_is_loopback(ip)))
        return NULL;
    for (const char *s = p->no_proxy; *s != '\0'; s += strspn(s, SEPARATORS)) {
        size_t n = strcspn(s, SEPARATORS);
        CLEANUP(freep) char *entry = xstrndup(s, n);
        if (matches(entry, name, port))
            return NULL;
        s += n;
    }
    return proxy;
}

/* What follows "scheme://", or all of it. */
static const char *behind_scheme(const char *proxy)
{
    size_t n = strcspn(proxy, ":@");
    return strncmp(proxy + n, "://", 3) == 0 ? proxy + n + 3 : proxy;
}

struct proxy_url proxy_url_split(const char *proxy)
{
    const char *rest = behind_scheme(proxy);
    const char *at = strrchr(rest, '@'); /* a password may have an unescaped one */
    const char *address = at != NULL ? at + 1 : rest;
    return (struct proxy_url){.scheme = rest > proxy ? xstrndup(proxy, (size_t)(rest - proxy) - 3)
                                                     : xstrdup("http"),
                              .login = at != NULL ? xstrndup(rest, (size_t)(at - rest)) : NULL,
                              .address = xstrndup(address, strcspn(address, "/ \t\r\n"))};
}

void proxy_url_done(struct proxy_url *u)
{
    if (u->login != NULL)
        mem_wipe(u->login, strlen(u->login));
    free(u->scheme);
    free(u->login);
    free(u->address);
    *u = (struct proxy_url){0};
}

char *proxy_url_masked(const char *proxy)
{
    const char *rest = behind_scheme(proxy);
    const char *at = strrchr(rest, '@');
    return at != NULL ? xasprintf("%.*sxxxxx:xxxxx%s", (int)(rest - proxy), proxy, at)
                      : xstrdup(proxy);
}
