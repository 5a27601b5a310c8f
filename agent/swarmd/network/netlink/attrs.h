/* attrs.h - the attributes of a netlink message or nest, by type. */
#ifndef AGENT_NETWORK_ATTRS_H
#define AGENT_NETWORK_ATTRS_H

#include <libmnl/libmnl.h>
#include <stdbool.h>

#define ATTRS_TYPES 64 /* higher types are none that we read */

struct attrs {
    const struct nlattr *by_type[ATTRS_TYPES];
};

static inline int attrs_put(const struct nlattr *a, void *arg)
{
    struct attrs *t = arg;
    if (mnl_attr_get_type(a) < ATTRS_TYPES)
        t->by_type[mnl_attr_get_type(a)] = a;
    return MNL_CB_OK;
}

/* `header_bytes`: of the message's own header, behind which the attributes begin. */
static inline struct attrs attrs_of(const struct nlmsghdr *nlh, size_t header_bytes)
{
    struct attrs t = {0};
    (void)mnl_attr_parse(nlh, (unsigned)header_bytes, attrs_put, &t);
    return t;
}

static inline struct attrs attrs_of_nest(const struct nlattr *nest)
{
    struct attrs t = {0};
    if (nest != NULL)
        (void)mnl_attr_parse_nested(nest, attrs_put, &t);
    return t;
}

/* The attribute if it is there and of that type. */
static inline const struct nlattr *attrs_get(const struct attrs *t, unsigned type,
                                             enum mnl_attr_data_type data_type)
{
    const struct nlattr *a = t->by_type[type];
    return a != NULL && mnl_attr_validate(a, data_type) == 0 ? a : NULL;
}

static inline bool attrs_u32(const struct attrs *t, unsigned type, uint32_t *ret)
{
    const struct nlattr *a = attrs_get(t, type, MNL_TYPE_U32);
    if (a != NULL)
        *ret = mnl_attr_get_u32(a);
    return a != NULL;
}

#endif
