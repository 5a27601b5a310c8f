/* image_archive.h - finds one image in an unpacked archive of `docker save` or an OCI layout, and
 * makes an archive of that image alone, without its lowest layers. */
#ifndef CLI_IMAGE_IMAGE_ARCHIVE_H
#define CLI_IMAGE_IMAGE_ARCHIVE_H

#include <jansson.h>

#include "common/err.h"

struct image_choice {
    const char *name;         /* normalised, with a tag; an archive's only image may have another */
    const char *architecture; /* chooses from a multi-platform image */
};

struct archived_image {
    json_t *descriptor; /* of its manifest in an OCI layout; NULL: the archive is Docker's */
    char *config_path;
    json_t *config;
    json_t *layers; /* the paths of their files, lowest first; as many as the config's diff IDs */
};

/* `image` is zeroed, and needs archived_image_done() in any case. */
int image_archive_find(int dir_fd, const struct image_choice *choice, struct archived_image *image,
                       struct err *e);
/* Links the image's files into the empty directory `out_fd`, of the same file system, from layer
 * `first_layer` on, and names the image there. */
int image_archive_extract(int dir_fd, const struct archived_image *image, size_t first_layer,
                          const char *name, int out_fd, struct err *e);
void archived_image_done(struct archived_image *image);

#endif
