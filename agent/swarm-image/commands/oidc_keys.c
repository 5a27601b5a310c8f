/* oidc_keys.c - downloads an OIDC issuer's key set, by way of its discovery document (OpenID
 * Connect Discovery 1.0, section 4). Both requests use verified HTTPS, also after a redirect. */
#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sandbox/sandbox.h"
#include "agent/swarm-image/commands/verbs.h"
#include "agent/swarm-image/job/out.h"
#include "agent/swarm-image/registry/http.h"
#include "agent/swarm-image/scan/report_text.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "proto/oidc/key_set.h"

#define DISCOVERY_PATH  "/.well-known/openid-configuration"
#define REQUEST_SECONDS 8L
#define ALL_SECONDS     18 /* the leader waits a little longer */

/* ---- in SANDBOX_FETCH */

static size_t on_body(char *p, size_t size, size_t n, void *arg)
{
    struct buf *body = arg;
    if (body->len + (size * n) > KEY_SET_BYTES_MAX)
        return 0;
    buf_add(body, p, size * n);
    return size * n;
}

static int get(const struct job *job, const char *url, struct buf *ret, struct err *e)
{
    CLEANUP(buf_done) struct buf authorities = {0};
    CLEANUP(http_call_done) struct http_call call = {0};
    buf_adds(&authorities, report_member(job->details, "ca"));
    const struct endpoint verified = {.authorities = authorities};
    CURL *curl = NULL;
    http_call_aim(&call, job, &verified, url);
    do {
        ret->len = 0;
        curl = http_call_begin(&call);
        curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
        curl_easy_setopt(curl, CURLOPT_WRITEDATA, ret);
        curl_easy_setopt(curl, CURLOPT_TIMEOUT, REQUEST_SECONDS);
        curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https");
    } while (http_call_end(&call, curl_easy_perform(curl)));
    if (call.code == CURLE_WRITE_ERROR)
        err_set(e, ERR_LIMIT, "the response is larger than %u KiB", KEY_SET_BYTES_MAX >> 10);
    else if (call.code == CURLE_UNSUPPORTED_PROTOCOL)
        err_set(e, ERR_INVALID, "only https is allowed");
    else if (call.code != CURLE_OK)
        err_set(e, ERR_IO, "%s", call.why);
    else if (call.status != 200)
        err_set(e, ERR_IO, "HTTP status %ld", call.status);
    else
        return 0;
    return err_wrap(e, "GET %s", http_url_text(url).s);
}

static int get_keys(const struct job *job, struct buf *ret, struct err *e)
{
    const char *issuer = report_member(job->details, "issuer");
    size_t n = strlen(issuer);
    CLEANUP(freep)
    char *url =
        xasprintf("%.*s" DISCOVERY_PATH, (int)(n > 0 && issuer[n - 1] == '/' ? n - 1 : n), issuer);
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return err_set(e, ERR_INTERNAL, "curl_global_init failed");
    if (get(job, url, ret, e) < 0)
        return e->code;
    const char *text = buf_str(ret);
    CLEANUP(json_decrefp) json_t *document = json_parse(text, ret->len, NULL);
    if (report_member(document, "jwks_uri")[0] == '\0')
        return err_set(e, ERR_CORRUPT, "%s is not a discovery document with a jwks_uri", url);
    if (strcmp(report_member(document, "issuer"), issuer) != 0)
        return err_set(e, ERR_CORRUPT, "its discovery document names another issuer, %s",
                       http_url_text(report_member(document, "issuer")).s);
    return get(job, report_member(document, "jwks_uri"), ret, e);
}

/* Writes the keys and exits with 0, or writes why not. */
static int run_child(void *arg)
{
    CLEANUP(buf_done) struct buf keys = {0};
    struct err e = {0};
    alarm(ALL_SECONDS);
    if (get_keys(arg, &keys, &e) == 0)
        return fs_write_all(SANDBOX_FIRST_FD, keys.data, keys.len, NULL) < 0 ? 1 : 0;
    dprintf(SANDBOX_FIRST_FD, "%s", e.msg);
    return 1;
}

/* ---- in the main process */

int verb_oidc_keys(struct job *job, struct err *e)
{
    CLEANUP(closep) int file = memfd_create("keys", MFD_CLOEXEC);
    CLEANUP(buf_done) struct buf written = {0};
    int status = 0;
    if (file < 0)
        return err_errno(e, errno, "memfd_create");
    pid_t pid = sandbox_spawn(SANDBOX_FETCH, NULL, &file, 1, KEY_SET_BYTES_MAX, run_child, job, e);
    if (pid < 0)
        return pid;
    if (waitpid(pid, &status, 0) < 0 || lseek(file, 0, SEEK_SET) < 0)
        return err_errno(e, errno, "wait for the download");
    if (fs_read_fd(file, KEY_SET_BYTES_MAX, &written, e) < 0)
        return e->code;
    if (status != 0) {
        CLEANUP(freep) char *why = report_text(buf_str(&written));
        return err_set(e, ERR_IO, "%s", why[0] != '\0' ? why : "the download did not finish");
    }
    if (fs_write_all(STDIN_FILENO, written.data, written.len, e) < 0)
        return e->code;
    out_line("result", json_object());
    return 0;
}
