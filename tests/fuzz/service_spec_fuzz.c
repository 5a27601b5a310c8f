/* service_spec_fuzz.c - the JSON of a client, on the way that POST /services/create and
 * /swarm/update take it. What is taken must be taken once more as it is echoed, for every update is
 * a client's read, change and write. */
#include <assert.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "manager/api/json/shape.h"
#include "manager/api/spec/spec.h"
#include "manager/api/spec/swarm_spec.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void read_service(const json_t *body, unsigned minor)
{
    CLEANUP(json_decrefp) json_t *j = shape_normalise(body, service_shape);
    ServiceSpec *spec = NULL, *again = NULL;
    struct err e = {0};
    spec_trim(j, minor);
    if (spec_read(j, &spec, &e) < 0) {
        assert(e.code < 0 && e.msg[0] != '\0');
        return;
    }
    for (int defaults = 0; defaults < 2; defaults++) {
        CLEANUP(json_decrefp) json_t *echo = spec_json(spec, defaults);
        int rv = spec_read(echo, &again, &e);
        assert(rv == 0);
        service_spec__free_unpacked(again, NULL);
    }
    service_spec__free_unpacked(spec, NULL);
}

static void read_swarm(const json_t *body)
{
    CLEANUP(json_decrefp) json_t *j = shape_normalise(body, swarm_shape);
    Cluster *c = SPEC_HEAP(Cluster, cluster);
    c->spec_json = xstrdup("{}");
    struct err e = {0};
    if (swarm_spec_apply(j, c, &e) < 0) {
        assert(e.code < 0 && e.msg[0] != '\0');
    } else {
        CLEANUP(json_decrefp) json_t *echo = swarm_spec_json(c);
        int rv = swarm_spec_apply(echo, c, &e);
        assert(rv == 0);
    }
    cluster__free_unpacked(c, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct err e = {0};
    CLEANUP(json_decrefp) json_t *body = json_parse((const char *)p, n, &e);
    if (body == NULL) {
        assert(e.code < 0 && e.msg[0] != '\0');
        return 0;
    }
    read_service(body, 24);
    read_service(body, 47);
    read_swarm(body);
    return 0;
}
