/* bulk.h - a change of a chosen size that leaves the state small: it replaces one config. */
#ifndef TESTS_LIB_BULK_H
#define TESTS_LIB_BULK_H

#include "common/mem.h"
#include "manager/store/change/change.h"

static inline Change *bulk_change(int64_t at_ns, size_t bytes)
{
    Resource *config = xmalloc(sizeof(*config));
    resource__init(config);
    field_set_id(&config->id, (struct id){.b = {0xb0, 0x1c}});
    config->kind = RESOURCE__KIND__CONFIG;
    config->name = xstrdup("bulk");
    config->data = (ProtobufCBinaryData){bytes, xcalloc(bytes, 1)};
    Change *c = change_new(at_ns);
    change_put_resource(c, config);
    return c;
}

#endif
