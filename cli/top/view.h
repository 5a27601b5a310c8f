/* view.h - a response of GET /swarm.v1/stats as text: a summary, the nodes and the services. Pure.
 */
#ifndef CLI_TOP_VIEW_H
#define CLI_TOP_VIEW_H

#include <jansson.h>
#include <stddef.h>

/* 0: any number. */
struct top_size {
    size_t rows, columns;
};

/* Lines that fit into `size`, each with its newline. `note` follows the summary, unless it is NULL.
 * The caller frees the result. */
char *top_view(const json_t *stats, const char *note, struct top_size size);

#endif
