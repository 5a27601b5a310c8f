/* image_table.c - see image_table.h. */
#include "manager/images/state/image_table.h"

#include <assert.h>

#include "common/mem.h"
#include "manager/store/store.h"
#include "proto/message.h"

static void changed(const struct image_index *ix, const struct image_entry *entry,
                    struct image_node *n)
{
    if (entry->image != NULL && ix->on_change != NULL)
        ix->on_change(ix->arg, entry->image, n);
}

static void link_name(struct image_index *ix, struct image_entry *entry, const char *name)
{
    struct list *named = map_gets(&ix->names, name);
    if (named == NULL) {
        named = xmalloc(sizeof(*named));
        list_init(named);
        map_sets(&ix->names, name, named);
    } else if (LIST_ENTRY(named->prev, struct image_link, link)->entry == entry) {
        return; /* a tag that is a swarm tag too, or a digest of two repositories */
    }
    struct image_link *l = &entry->links[entry->n_links++];
    *l = (struct image_link){.entry = entry, .name = name};
    list_add_tail(named, &l->link);
}

static void link_names(struct image_index *ix, struct image_entry *entry)
{
    const NodeImage *image = entry->image;
    entry->links =
        xcalloc(1 + image->n_tags + image->n_swarm_tags + image->n_digests, sizeof(*entry->links));
    link_name(ix, entry, image->id);
    for (size_t i = 0; i < image->n_tags; i++)
        link_name(ix, entry, image->tags[i]);
    for (size_t i = 0; i < image->n_swarm_tags; i++)
        link_name(ix, entry, image->swarm_tags[i]->name);
    for (size_t i = 0; i < image->n_digests; i++)
        link_name(ix, entry, strchr(image->digests[i], '@') + 1);
}

static void remove_entry(struct image_index *ix, struct image_entry *entry)
{
    assert(list_empty(&entry->holdings));
    for (size_t i = 0; i < entry->n_links; i++) {
        struct image_link *l = &entry->links[i];
        list_remove(&l->link);
        if (list_empty(image_table_named(ix, l->name)))
            free(map_dels(&ix->names, l->name));
    }
    list_remove(&entry->undescribed);
    (void)map_del(&ix->entries, &entry->key, sizeof(entry->key));
    node_image__free_unpacked(entry->image, NULL);
    free(entry->links);
    free(entry);
}

void image_table_init(struct image_index *ix, const struct store *s, uint64_t seed)
{
    *ix = (struct image_index){.store = s};
    map_init(&ix->entries, seed);
    map_init(&ix->names, seed);
    map_init(&ix->nodes, seed);
    map_init(&ix->held, seed);
    map_init(&ix->private_images, seed);
    list_init(&ix->undescribed);
}

void image_table_done(struct image_index *ix)
{
    struct image_node *n;
    ix->on_change = NULL;
    for (size_t it = 0; (n = map_next(&ix->nodes, &it, NULL, NULL)) != NULL;)
        image_table_remove_node(ix, n);
    assert(ix->entries.len == 0);
    assert(ix->names.len == 0);
    assert(ix->held.len == 0);
    map_done(&ix->entries, NULL);
    map_done(&ix->names, NULL);
    map_done(&ix->nodes, NULL);
    map_done(&ix->held, NULL);
    map_done(&ix->private_images, NULL);
}

struct image_node *image_table_node(const struct image_index *ix, struct id node)
{
    return map_get(&ix->nodes, &node, sizeof(node));
}

struct image_node *image_table_add_node(struct image_index *ix, struct id node)
{
    struct image_node *n = image_table_node(ix, node);
    if (n != NULL)
        return n;
    n = xcalloc(1, sizeof(*n));
    n->id = node;
    map_init(&n->holdings, ix->entries.seed);
    map_init(&n->orders, ix->entries.seed);
    list_init(&n->due);
    map_set(&ix->nodes, &node, sizeof(node), n);
    return n;
}

void image_table_remove_node(struct image_index *ix, struct image_node *n)
{
    const struct image_holding *h;
    assert(n->orders.len == 0);
    for (size_t it = 0; (h = map_next(&n->holdings, &it, NULL, NULL)) != NULL;)
        image_table_drop(ix, n, h->entry->key);
    (void)map_del(&ix->nodes, &n->id, sizeof(n->id));
    list_remove(&n->due);
    map_done(&n->holdings, NULL);
    map_done(&n->orders, NULL);
    free(n);
}

static struct image_entry *entry_for(struct image_index *ix, uint64_t key)
{
    struct image_entry *entry = map_get(&ix->entries, &key, sizeof(key));
    if (entry != NULL)
        return entry;
    entry = xcalloc(1, sizeof(*entry));
    entry->key = key;
    list_init(&entry->holdings);
    list_insert_before(ix->undescribed.next, &entry->undescribed);
    map_set(&ix->entries, &key, sizeof(key), entry);
    return entry;
}

struct image_holding *image_table_hold(struct image_index *ix, struct image_node *n, uint64_t key,
                                       int64_t tagged_at_ns)
{
    store_add_visits(ix->store, 1);
    struct image_holding *h = map_get(&n->holdings, &key, sizeof(key));
    if (h != NULL && h->tagged_at_ns == tagged_at_ns)
        return h;
    if (h == NULL && n->holdings.len >= 2 * (size_t)NODE_IMAGES_MAX) /* a report may replace all */
        return NULL;
    if (h == NULL) {
        h = xcalloc(1, sizeof(*h));
        h->node = n;
        h->entry = entry_for(ix, key);
        list_insert_before(h->entry->holdings.next, &h->link);
        map_set(&n->holdings, &key, sizeof(key), h);
    }
    h->tagged_at_ns = tagged_at_ns;
    changed(ix, h->entry, n);
    return h;
}

void image_table_drop(struct image_index *ix, struct image_node *n, uint64_t key)
{
    store_add_visits(ix->store, 1);
    CLEANUP(freep) struct image_holding *h = map_del(&n->holdings, &key, sizeof(key));
    if (h == NULL)
        return;
    list_remove(&h->link);
    n->bytes -= h->bytes;
    changed(ix, h->entry, NULL);
    if (list_empty(&h->entry->holdings))
        remove_entry(ix, h->entry);
}

void image_table_describe(struct image_index *ix, struct image_node *n, const NodeImage *image)
{
    uint64_t key = node_image_key(image);
    size_t bytes = node_image__get_packed_size(image);
    struct image_holding *sender = map_get(&n->holdings, &key, sizeof(key));
    if (sender == NULL || sender->entry->image != NULL || !node_image_is_valid(image) ||
        n->bytes + bytes > IMAGE_NODE_BYTES_MAX)
        return;
    struct image_entry *entry = sender->entry;
    sender->bytes = (uint32_t)bytes;
    n->bytes += bytes;
    entry->image = message_copy(&image->base);
    list_remove(&entry->undescribed);
    link_names(ix, entry);
    LIST_FOR_EACH(h, &entry->holdings, struct image_holding, link)
        changed(ix, entry, h->node);
}

const struct list *image_table_named(const struct image_index *ix, const char *name)
{
    static const struct list none = {(struct list *)&none, (struct list *)&none};
    const struct list *named = map_gets(&ix->names, name);
    return named != NULL ? named : &none;
}

static bool has_member(const NodeImage *image, const char *member_id)
{
    for (size_t i = 0; i < image->n_members; i++)
        if (image->members[i]->is_here && strcmp(image->members[i]->id, member_id) == 0)
            return true;
    return false;
}

bool image_table_is_complete(const struct image_index *ix, const NodeImage *image)
{
    const struct list *named = image_table_named(ix, image->id);
    if (image->n_members == 0)
        return true;
    LIST_FOR_EACH(l, named, struct image_link, link) {
        const NodeImage *other = l->entry->image;
        store_add_visits(ix->store, 1);
        for (size_t i = 0; i < other->n_members; i++)
            if (other->members[i]->is_here && !has_member(image, other->members[i]->id))
                return false;
    }
    return true;
}

bool image_table_holds(const struct image_index *ix, const struct image_node *n,
                       const char *image_id)
{
    const struct list *named = image_table_named(ix, image_id);
    LIST_FOR_EACH(l, named, struct image_link, link) {
        store_add_visits(ix->store, 1);
        if (strcmp(l->entry->image->id, image_id) == 0 &&
            map_get(&n->holdings, &l->entry->key, sizeof(l->entry->key)) != NULL)
            return image_table_is_complete(ix, l->entry->image);
    }
    return false;
}

const NodeImage *image_table_image(const struct image_index *ix, const char *image_id)
{
    const struct list *named = image_table_named(ix, image_id);
    LIST_FOR_EACH(l, named, struct image_link, link)
        if (strcmp(l->entry->image->id, image_id) == 0)
            return l->entry->image;
    return NULL;
}

const ImageMember *image_table_lost_member(const struct image_index *ix, const NodeImage *image)
{
    const struct list *named = image_table_named(ix, image->id);
    for (size_t i = 0; i < image->n_members; i++) {
        bool is_held = false;
        LIST_FOR_EACH(l, named, struct image_link, link)
            is_held = is_held || has_member(l->entry->image, image->members[i]->id);
        if (!is_held)
            return image->members[i];
    }
    return NULL;
}

bool image_table_is_described(const struct image_index *ix, const struct image_node *n)
{
    const struct image_holding *h;
    if (list_empty(&ix->undescribed))
        return true;
    store_add_visits(ix->store, n->holdings.len);
    for (size_t it = 0; (h = map_next(&n->holdings, &it, NULL, NULL)) != NULL;)
        if (h->entry->image == NULL)
            return false;
    return true;
}
