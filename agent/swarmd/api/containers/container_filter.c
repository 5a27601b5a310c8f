/* container_filter.c - see container_filter.h. */
#include "agent/swarmd/api/containers/container_filter.h"

#include <stdlib.h>
#include <string.h>

#include "agent/swarmd/api/json/container_json.h"
#include "agent/swarmd/api/json/host_config.h"
#include "common/mem.h"

static bool is_made_from(const struct container_view *v, const char *image)
{
    size_t n = strlen(v->image);
    const char *id = strncmp(image, "sha256:", 7) == 0 ? image : NULL;
    if (id != NULL || (strlen(image) >= 12 && strncmp(v->image_id + 7, image, strlen(image)) == 0))
        return id == NULL || strncmp(v->image_id, id, strlen(id)) == 0;
    CLEANUP(freep) char *without_digest = xstrndup(v->image, strcspn(v->image, "@"));
    size_t m = strlen(image);
    return (n >= m && strcmp(without_digest, image) == 0) ||
           (strncmp(without_digest, image, m) == 0 && strcmp(without_digest + m, ":latest") == 0);
}

static bool has_volume(const struct container_view *v, const char *wanted)
{
    for (size_t i = 0; i < v->n_mounts; i++)
        if (strcmp(v->mounts[i]->source, wanted) == 0 || strcmp(v->mounts[i]->target, wanted) == 0)
            return true;
    return false;
}

/* `wanted`: "80", "8000-8080/udp". */
static bool is_port(const char *wanted, unsigned long port, const char *protocol)
{
    char *end;
    unsigned long first = strtoul(wanted, &end, 10);
    unsigned long last = *end == '-' ? strtoul(end + 1, &end, 10) : first;
    return port >= first && port <= last && strcmp(*end == '/' ? end + 1 : "tcp", protocol) == 0;
}

static bool publishes(const struct container_view *v, const char *wanted)
{
    for (size_t i = 0; i < v->n_ports; i++)
        if (is_port(wanted, v->ports[i]->published_port, host_config_protocol(v->ports[i])))
            return true;
    return false;
}

static bool fits(const void *container, const char *key, const char *wanted)
{
    const struct container_view *v = container;
    if (strcmp(key, "id") == 0)
        return strncmp(v->id, wanted, strlen(wanted)) == 0;
    if (strcmp(key, "status") == 0)
        return strcmp(container_state_word(v), wanted) == 0;
    if (strcmp(key, "label") == 0)
        return filters_is_label(wanted, v->labels, v->n_labels);
    if (strcmp(key, "ancestor") == 0)
        return is_made_from(v, wanted);
    if (strcmp(key, "exited") == 0)
        return v->state == CONTAINER_EXITED && v->exit_code == (int)strtol(wanted, NULL, 10);
    if (strcmp(key, "health") == 0)
        return strcmp(health_state_name(v->health), wanted) == 0;
    if (strcmp(key, "volume") == 0)
        return has_volume(v, wanted);
    if (strcmp(key, "publish") == 0)
        return publishes(v, wanted);
    if (strcmp(key, "is-task") == 0)
        return (v->task_id[0] != '\0') == (strcmp(wanted, "true") == 0);
    return true; /* before, since, name, expose, network: compared elsewhere */
}

const char *const container_filter_keys[] = {"ancestor", "before",  "exited", "expose", "health",
                                             "id",       "is-task", "label",  "name",   "network",
                                             "publish",  "since",   "status", "volume", NULL};

int container_filter_check(struct container_filter *f, struct err *e)
{
    static const char *const states[] = {"created", "running", "paused",   "restarting",
                                         "exited",  "dead",    "removing", NULL};
    const char *v;
    for (size_t i = 0; (v = filters_next(&f->given, "status", &i)) != NULL;) {
        size_t s = 0;
        while (states[s] != NULL && strcmp(states[s], v) != 0)
            s++;
        if (states[s] == NULL)
            return err_set(e, ERR_INVALID, "invalid filter 'status=%.40s'", v);
    }
    for (size_t i = 0; (v = filters_next(&f->given, "name", &i)) != NULL;)
        if (name_patterns_add(&f->names, v, e) < 0)
            return ERR_INVALID;
    f->all = f->all || filters_has(&f->given, "status") || filters_has(&f->given, "exited");
    return 0;
}

bool container_filter_matches(struct container_filter *f, const struct container_view *v)
{
    if (!f->all && v->state != CONTAINER_RUNNING && !v->restarting)
        return false;
    if ((f->before_ns != 0 && v->created_ns >= f->before_ns) ||
        (f->since_ns != 0 && v->created_ns <= f->since_ns))
        return false;
    if (filters_has(&f->given, "name") && !name_patterns_match(&f->names, v->name))
        return false;
    return filters_match_all(&f->given, fits, v);
}

bool container_filter_exposes(const struct container_filter *f, const json_t *summary)
{
    const char *wanted;
    json_t *p;
    size_t k;
    for (size_t i = 0; (wanted = filters_next(&f->given, "expose", &i)) != NULL;)
        json_array_foreach(json_object_get(summary, "Ports"), k, p)
            if (is_port(wanted,
                        (unsigned long)json_integer_value(json_object_get(p, "PrivatePort")),
                        json_string_value(json_object_get(p, "Type"))))
                return true;
    return !filters_has(&f->given, "expose");
}

bool container_filter_is_on_network(const struct container_filter *f, const json_t *summary)
{
    json_t *networks = json_object_get(json_object_get(summary, "NetworkSettings"), "Networks");
    const char *wanted, *name;
    json_t *endpoint;
    for (size_t i = 0; (wanted = filters_next(&f->given, "network", &i)) != NULL;)
        json_object_foreach(networks, name, endpoint) {
            const char *id = json_string_value(json_object_get(endpoint, "NetworkID"));
            if (strcmp(name, wanted) == 0 ||
                (wanted[0] != '\0' && strncmp(id, wanted, strlen(wanted)) == 0))
                return true;
        }
    return !filters_has(&f->given, "network");
}
