/* proxies.h - the HTTP proxies through which registries are reached, by the rules of Go's net/http,
 * which are dockerd's.
 *
 * The exceptions (NO_PROXY) are separated by commas. Each may end in ":PORT", except a range:
 *
 *     example.com     it and its subdomains          10.1.2.3, ::1, [::1]:5000    that address
 *     .example.com    its subdomains only            10.0.0.0/8                   those addresses
 *     *.example.com   the same                       *                            everything
 *
 * Names are not resolved for the comparison. Loopback never goes through a proxy. */
#ifndef AGENT_IMAGE_PROXIES_H
#define AGENT_IMAGE_PROXIES_H

/* Borrowed texts; NULL or "" if unset. The first two may contain a password. */
struct proxies {
    const char *http, *https, *no_proxy;
};

/* Each setting of `configured`, or else that of the environment. No member is NULL. */
struct proxies proxies_resolve(const struct proxies *configured);

/* The proxy for a URL with these parts, or NULL for a direct connection. `p` is resolved. */
const char *proxies_choose(const struct proxies *p, const char *scheme, const char *host,
                           const char *port);

struct proxy_url {
    char *scheme;  /* "http" if it has none */
    char *login;   /* "user:password", percent-encoded; or NULL */
    char *address; /* "host:3128" */
};
struct proxy_url proxy_url_split(const char *proxy);
void proxy_url_done(struct proxy_url *u);

/* `proxy` with "xxxxx:xxxxx" for its login, as Docker shows it. The caller's to free. */
char *proxy_url_masked(const char *proxy);

#endif
