/* config.h - an image's config: how to run it, and what its layers must unpack to.
 *
 * The JSON document whose digest is the image id (OCI image-spec config.md; Docker's is the same
 * with more members). It comes from strangers: sizes, types and paths are checked here, once, and
 * paths are cleaned so that "/../../etc" is "/etc" for whoever uses them. What Docker reads is
 * read: a null label or argument is "", and an exposed port that is none is left out. */
#ifndef AGENT_IMAGE_CONFIG_H
#define AGENT_IMAGE_CONFIG_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/image/digest.h"
#include "common/err.h"

#define IMAGE_CONFIG_BYTES_MAX (4u << 20)
#define IMAGE_LIST_MAX         4096        /* entries of env, labels, volumes, ... */
#define IMAGE_PORTS_MAX        (3 * 65536) /* EXPOSE lists each port of a range */

struct image_healthcheck {
    char **test; /* {"CMD-SHELL","..."}, {"NONE"}; NULL: the image has no check */
    int64_t interval_ns, timeout_ns, start_period_ns, start_interval_ns; /* 0: not said */
    int64_t retries;
};

/* All texts may be "", all vectors NULL or NULL-terminated. */
struct image_config {
    char *os, *architecture, *variant, *author, *comment, *created;
    int64_t created_ns; /* to show and to filter by; 0 if `created` is no time since 1677 */

    char **env, **cmd, **entrypoint, **shell, **on_build;
    char **exposed_ports; /* "80/tcp" */
    char **volumes;       /* clean absolute paths */
    char **volume_keys;   /* the same as the image spells them */
    char **labels;        /* "key=value" */
    char *working_dir;    /* clean and absolute, or "" */
    char *user, *stop_signal;
    struct image_healthcheck healthcheck;

    struct digest *diff_ids; /* lowest layer first */
    size_t layers_len;
    size_t bytes; /* of the document */
};

int image_config_parse(struct image_config **ret, const void *p, size_t n, struct err *e);
/* The document as Go reads it: the last of equal keys counts, and what is no character is U+FFFD
 * (here NUL too). NULL on failure. */
json_t *image_config_json(const void *p, size_t n, struct err *e);
void image_config_free(struct image_config *c);
void image_config_freep(struct image_config **c);

#endif
