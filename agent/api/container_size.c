/* container_size.c - `ps --size`, `inspect --size`: the bytes of the files that a container has
 * written (SizeRw), and those with its image's (SizeRootFs). */
#include <fts.h>
#include <sys/stat.h>

#include "agent/api/internal.h"
#include "agent/image/image.h"
#include "common/map.h"
#include "common/mem.h"

struct sized {
    struct http_request *r;
    json_t *answer;
};

/* Until it is filled in, SizeRw holds the path of what is to be added up. */
void api_size_ask(struct api *a, json_t *container, const struct container_view *v)
{
    const struct image *image =
        a->images != NULL ? image_resolve(a->images, v->image_id, NULL) : NULL;
    json_object_set_new(container, "SizeRw", json_string(v->upper_path));
    json_object_set_new(container, "SizeRootFs", json_integer(image != NULL ? image->size : 0));
}

/* As Docker counts: lengths, not blocks; a file with many names once. */
static int64_t written_bytes(const char *path)
{
    char *const paths[] = {(char *)path, NULL};
    FTS *tree = path != NULL && path[0] != '\0'
                    ? fts_open(paths, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL)
                    : NULL;
    struct map seen;
    int64_t sum = 0;
    if (tree == NULL)
        return 0;
    map_init(&seen, 0);
    for (FTSENT *f; (f = fts_read(tree)) != NULL;) {
        const struct stat *st = f->fts_statp;
        if ((f->fts_info != FTS_F && f->fts_info != FTS_SL) ||
            (st->st_nlink > 1 && map_set(&seen, &st->st_ino, sizeof(st->st_ino), &seen) != NULL))
            continue;
        sum += st->st_size < INT64_MAX / 2 - sum ? st->st_size : 0; /* holes cost nothing */
    }
    map_done(&seen, NULL);
    fts_close(tree);
    return sum;
}

void api_sizes_fill(json_t *containers)
{
    for (size_t i = 0; i < json_array_size(containers); i++)
        api_sizes_fill(json_array_get(containers, i));
    if (!json_is_object(containers))
        return;
    int64_t own = written_bytes(json_string_value(json_object_get(containers, "SizeRw")));
    json_t *all = json_object_get(containers, "SizeRootFs");
    json_object_set_new(containers, "SizeRw", json_integer(own));
    json_integer_set(all, json_integer_value(all) + own);
}

static void work(void *arg)
{
    api_sizes_fill(((struct sized *)arg)->answer);
}

static void done(void *arg)
{
    CLEANUP(freep) struct sized *s = arg;
    api_reply_json(s->r, 200, s->answer);
}

void api_reply_sized(struct api *a, struct http_request *r, json_t *take)
{
    struct sized *s = xmalloc(sizeof(*s));
    *s = (struct sized){r, take};
    api_work(a, work, done, s);
}
