/* json_shape.h - the body of a request: bounded, and of the types that Docker's API gives its
 * members.
 *
 * Much of a request is never read by us, only kept and shown again; and a Go client that is shown
 * one member of another type than it expects can list nothing any more. So types are checked for
 * all members that a table knows, before anything is read. */
#ifndef COMMON_JSON_SHAPE_H
#define COMMON_JSON_SHAPE_H

#include <jansson.h>

#include "common/err.h"

/* A parsed value takes up to a hundred times the bytes of its text. */
#define JSON_REQUEST_VALUES_MAX 50000

enum shape_type {
    SHAPE_ANY,
    SHAPE_TEXT,
    SHAPE_BASE64,
    SHAPE_BOOL,
    SHAPE_INT,
    SHAPE_UINT,
    SHAPE_UINT32,
    SHAPE_FLOAT32,
    SHAPE_OBJECT,
    /* Added to one of the above: */
    SHAPE_LIST = 1 << 4, /* an array of such */
    SHAPE_MAP = 1 << 5,  /* an object of such, whose keys are the user's */
};

/* Members of an object, {0} at the end. Keys match whatever their case. */
struct shape {
    const char *key;
    unsigned type;
    const struct shape *inner; /* of a SHAPE_OBJECT; NULL: any members will do */
};

/* NULL if the shape does not know it. */
const struct shape *shape_member(const struct shape *shape, const char *key);

/* ERR_INVALID, with the member's name, for the first that is of another type. `null` is of every
 * type, and members that the shape does not know may be anything; so may all if it is NULL. */
int shape_check(const json_t *object, const struct shape *shape, struct err *e);

/* As json_parse(), for a client's text: more than JSON_REQUEST_VALUES_MAX values are ERR_INVALID,
 * before any memory or time is spent on them. */
json_t *json_parse_request(const char *text, size_t len, struct err *e);

#endif
