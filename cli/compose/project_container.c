/* project_container.c - the keys that set up a project's container. See project.h. */
#include "cli/compose/project.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/compare.h"
#include "common/text/units.h"

#define SHM_MODE 01777

static void add_tmpfs(json_t *mounts, const char *text)
{
    CLEANUP(freep) char *copy = xstrdup(text);
    char *rest = copy;
    json_t *mount = json_pack("{ss ss}", "type", "tmpfs", "target", strsep(&rest, ":"));
    int64_t bytes;
    for (const char *option; (option = strsep(&rest, ",")) != NULL;) {
        if (starts_with(option, "size=") &&
            units_parse_size(option + strlen("size="), &bytes, NULL) == 0)
            spec_set(mount, "tmpfs.size", json_integer(bytes));
        if (starts_with(option, "mode="))
            spec_set(mount, "tmpfs.mode", json_integer(strtol(option + strlen("mode="), NULL, 8)));
    }
    json_array_append_new(mounts, mount);
}

void project_adapt_container(struct adaption *a)
{
    json_t *mounts = spec_array(a->service, "volumes"), *item;
    size_t i;
    json_array_foreach(json_get(a->service, "tmpfs"), i, item)
        add_tmpfs(mounts, json_string_value(item));
    if (spec_number(a->service, "shm_size") > 0)
        json_array_append_new(
            mounts, json_pack("{ss ss s{sO si}}", "type", "tmpfs", "target", "/dev/shm", "tmpfs",
                              "size", json_get(a->service, "shm_size"), "mode", SHM_MODE));
}
