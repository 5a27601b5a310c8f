/* stack_label.c - see stack_label.h. */
#include "proto/spec/stack_label.h"

#include <string.h>

#include "proto/dns_name.h"

const char *stack_of_labels(KeyValue *const *labels, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(labels[i]->key, "com.docker.stack.namespace") == 0)
            return strlen(labels[i]->value) <= DNS_NAME_CHARS_MAX ? labels[i]->value : "";
    return "";
}
