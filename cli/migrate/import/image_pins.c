/* image_pins.c - see image_pins.h. */
#include "cli/migrate/import/image_pins.h"

#include "cli/base/client.h"
#include "cli/migrate/import/cronjobs.h"
#include "cli/migrate/import/findings.h"
#include "cli/migrate/import/images.h"
#include "cli/migrate/import/objects.h"
#include "cli/spec/edit/spec.h"
#include "common/api/image_reference.h"
#include "common/json.h"
#include "common/mem.h"

#define ID_PREFIX "sha256:"

/* Those of `names` that are in the repository of `wanted`, each reduced to its digest or tag. */
static json_t *versions_of(const struct reference *wanted, const json_t *names)
{
    json_t *versions = json_array();
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        CLEANUP(reference_done) struct reference r = {0};
        if (name != NULL && reference_parse(&r, name, NULL) == 0 &&
            strcmp(r.domain, wanted->domain) == 0 && strcmp(r.path, wanted->path) == 0)
            json_array_append_new(versions, json_string(r.digest != NULL ? r.digest : r.tag));
    }
    return versions;
}

/* `copy` NULL: the image is not copied yet. */
static json_t *row_of(const json_t *host, const json_t *container, const json_t *copy)
{
    const char *id = spec_text(container, "Image");
    const json_t *image = objects_find(json_get(host, "Images"), "Id", id);
    CLEANUP(reference_done) struct reference name = {0};
    json_t *row = json_pack(
        "{ss ss ss ss}", "ServiceID",
        json_str_exact(spec_get(container, "Config.Labels"), "com.docker.swarm.service.id"), "Host",
        spec_text(host, "Info.Name"), "DockerID", id, "ID",
        copy != NULL ? spec_text(copy, "Id") : id);
    if (reference_parse(&name, spec_text(container, "Config.Image"), NULL) < 0)
        return row;
    reference_default_tag(&name);
    CLEANUP(json_decrefp) json_t *tags = versions_of(&name, json_get(image, "RepoTags"));
    /* containerd's store gives a local build a digest too. Our copy has only a registry's. */
    const json_t *digests =
        json_get(objects_has_containerd_store(host) ? copy : image, "RepoDigests");
    json_object_set_new(row, "IsTagged", json_boolean(objects_list_has(tags, name.tag)));
    json_object_set_new(row, "Digests", versions_of(&name, digests));
    return row;
}

int image_pins_observe(struct client *ours, const json_t *host, json_t *rows, struct err *e)
{
    CLEANUP(json_decrefp) json_t *ids = NULL;
    CLEANUP(json_decrefp) json_t *copies = NULL;
    const json_t *containers = json_get(host, "TaskContainers");
    if (images_map(ours, host, &ids, e) < 0 ||
        client_json(ours, "GET", "/images/json", NULL, &copies, e) < 0)
        return e->code;
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *c = json_array_get(containers, i);
        const json_t *copy = objects_find(copies, "Id", spec_text(ids, spec_text(c, "Image")));
        if (strchr(spec_text(c, "Config.Image"), '@') == NULL)
            json_array_append_new(rows, row_of(host, c, copy));
    }
    return 0;
}

/* The value of `key` if all rows have the same; else NULL. */
static const char *common_value(const json_t *rows, const char *key)
{
    const char *first = spec_text(json_array_get(rows, 0), key);
    for (size_t i = 1; i < json_array_size(rows); i++)
        if (!spec_says(json_array_get(rows, i), key, first))
            return NULL;
    return first;
}

/* Hosts of different architectures have different images under one digest. NULL: there is none. */
static const char *common_digest(const json_t *rows)
{
    const json_t *candidates = json_get(json_array_get(rows, 0), "Digests");
    for (size_t i = 0; i < json_array_size(candidates); i++) {
        const char *digest = json_string_value(json_array_get(candidates, i));
        size_t n = 0;
        while (digest != NULL &&
               objects_list_has(json_get(json_array_get(rows, n), "Digests"), digest))
            n++;
        if (n == json_array_size(rows))
            return digest;
    }
    return NULL;
}

/* A node runs its own image under a tag, unless it has that image from a registry. */
static bool tag_is_enough(const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (!json_is_true(json_get(json_array_get(rows, i), "IsTagged")) ||
            json_array_size(json_get(json_array_get(rows, i), "Digests")) > 0)
            return false;
    return true;
}

static void refuse_mixture(const char *name, const char *image, const json_t *rows,
                           json_t *findings)
{
    CLEANUP(json_decrefp) json_t *places = json_array();
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        CLEANUP(freep)
        char *place = xasprintf("%.19s on %s", spec_text(row, "DockerID"), spec_text(row, "Host"));
        if (!objects_list_has(places, place))
            json_array_append_new(places, json_string(place));
    }
    CLEANUP(freep) char *list = json_joined(places, ", ");
    findings_add(findings, "blocks",
                 "service %s: its tasks run different images as %s (%s), and not all would keep "
                 "theirs; choose one with `docker service update --force --image IMAGE %s`",
                 name, image, list, name);
}

void image_pins_choose(json_t *service, const json_t *rows, json_t *findings)
{
    const char *name = spec_text(service, "Spec.Name");
    const char *image = spec_text(service, "Spec." OBJECTS_CONTAINER_SPEC ".Image");
    CLEANUP(json_decrefp) json_t *own = json_array();
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (spec_says(json_array_get(rows, i), "ServiceID", spec_text(service, "ID")))
            json_array_append(own, json_array_get(rows, i));
    /* Each run of a scheduled job follows the tag, also if one happens to be under way. */
    if (json_array_size(own) == 0 || strchr(image, '@') != NULL ||
        cronjobs_is_enabled(json_get(service, "Spec")))
        return;
    const char *digest = common_digest(own);
    const char *pin = digest != NULL ? digest : common_value(own, "ID");
    /* A name with a registry is looked up there, even if the image was built on the host. */
    if (tag_is_enough(own) && (pin == NULL || reference_domain_chars(image) == 0))
        return;
    if (pin == NULL) {
        refuse_mixture(name, image, own, findings);
        return;
    }
    if (strncmp(image, ID_PREFIX, strlen(ID_PREFIX)) == 0) { /* the copy may have another id */
        json_object_set_new(service, IMAGE_PIN_KEY, json_string(pin));
        return;
    }
    CLEANUP(freep) char *pinned = xasprintf("%s@%s", image, pin);
    const char *in_docker = digest != NULL ? pinned : common_value(own, "DockerID");
    json_object_set_new(service, IMAGE_PIN_KEY, json_string(pinned));
    if (in_docker != NULL && !tag_is_enough(own))
        json_object_set_new(service, IMAGE_PIN_DOCKER_KEY, json_string(in_docker));
    findings_add(findings, "differs",
                 "service %s is pinned to the image that it runs (%.19s), because the tag %s %s; "
                 "the next deploy follows the tag",
                 name, pin, image,
                 digest != NULL || tag_is_enough(own) ? "may name another in the registry"
                                                      : "no longer names it everywhere");
}
