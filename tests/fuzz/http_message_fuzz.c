/* http_message_fuzz.c - the HTTP parser of server and client. However the bytes are cut into reads,
 * they must mean the same: a difference is how requests are smuggled. */
#include <assert.h>
#include <string.h>

#include "common/http/http_parse.h"
#include "common/http/http_server.h"
#include "common/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* What a run of bytes was understood to be, as text. */
static void understand(const uint8_t *p, size_t n, size_t piece, bool request, struct buf *story)
{
    struct http_parse m;
    size_t at = 0, have = 0;
    http_parse_start(&m, request, false, HTTP_MAX_HEAD_BYTES);
    while (have < n) {
        have = n - have < piece ? n : have + piece;
        while (at < have) {
            size_t used;
            struct err e = {0};
            enum http_event event = http_parse_step(&m, p + at, have - at, &used, &e);
            assert(used <= have - at);
            at += used;
            if (event == HTTP_EVENT_MORE) {
                assert(at == have);
            } else if (event == HTTP_EVENT_HEAD) {
                buf_addf(story, "head %s %d %d %d %d\n", request ? m.method : "", m.status,
                         m.keep_alive, m.has_body, m.until_eof);
                buf_add(story, m.target.data, m.target.len);
                http_fields_write(&m.headers, story);
                char *path = NULL;
                struct http_fields query = {0};
                if (request && http_target_split(buf_str(&m.target), &path, &query, &e) == 0)
                    http_fields_write(&query, story);
                free(path);
                http_fields_done(&query);
            } else if (event == HTTP_EVENT_BODY) {
                assert(m.body >= p && m.body + m.body_len <= p + have);
                buf_add(story, m.body, m.body_len);
            } else if (event == HTTP_EVENT_END) {
                buf_addf(story, "end at %zu\n", at);
                http_parse_done(&m);
                http_parse_start(&m, request, false, HTTP_MAX_HEAD_BYTES);
            } else {
                assert(event == HTTP_EVENT_BAD && e.msg[0] != '\0');
                buf_addf(story, "bad %d\n", m.status);
                http_parse_done(&m);
                return;
            }
        }
    }
    http_parse_done(&m);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    for (int request = 0; request < 2; request++) {
        struct buf whole = {0}, cut = {0};
        understand(p, n, n, request, &whole);
        understand(p, n, n < 4096 ? 1 : 97, request, &cut);
        assert(whole.len == cut.len && memcmp(buf_str(&whole), buf_str(&cut), whole.len) == 0);
        buf_done(&whole);
        buf_done(&cut);
    }
    return 0;
}
