/* json_shape_table.h - short words for the lines of a `struct shape` table; for files of such
 * tables alone. */
#ifndef COMMON_JSON_SHAPE_TABLE_H
#define COMMON_JSON_SHAPE_TABLE_H

#include "common/api/json_shape.h"

// clang-format off
#define ANY(key)            {key, SHAPE_ANY, NULL}
#define TEXT(key)           {key, SHAPE_TEXT, NULL}
#define TEXTS(key)          {key, SHAPE_TEXT | SHAPE_LIST, NULL}
#define LABELS(key)         {key, SHAPE_TEXT | SHAPE_MAP, NULL}
#define BASE64(key)         {key, SHAPE_BASE64, NULL}
#define BOOL(key)           {key, SHAPE_BOOL, NULL}
#define INT(key)            {key, SHAPE_INT, NULL}
#define UINT(key)           {key, SHAPE_UINT, NULL}
#define UINTS(key)          {key, SHAPE_UINT | SHAPE_LIST, NULL}
#define UINT32(key)         {key, SHAPE_UINT32, NULL}
#define FLOAT32(key)        {key, SHAPE_FLOAT32, NULL}
#define OBJECT(key, inner)  {key, SHAPE_OBJECT, inner}
#define OBJECTS(key, inner) {key, SHAPE_OBJECT | SHAPE_LIST, inner}
#define BY_NAME(key, inner) {key, SHAPE_OBJECT | SHAPE_MAP, inner}
// clang-format on

#endif
