/* metrics.c - GET /swarm.v1/metrics: this manager's lines for swarmd's /metrics, as {"Text": ...}.
 */
#include "common/mem.h"
#include "manager/api/request/request.h"
#include "manager/api/swarm/swarm.h"

void metrics_show(struct request *q)
{
    CLEANUP(buf_done) struct buf text = {0};
    struct json_writer w = {0};
    if (q->api->ops->metrics != NULL)
        q->api->ops->metrics(q->api->arg, &text);
    jw_begin(&w, '{');
    jw_key_string(&w, "Text", buf_str(&text));
    jw_end(&w, '}');
    reply_json(q, 200, &w);
}
