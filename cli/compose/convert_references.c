/* convert_references.c - what a service has of the file's networks, volumes, secrets and configs.
 * See convert.h. */
#include <string.h>

#include "cli/compose/compose.h"
#include "cli/compose/convert.h"
#include "cli/compose/project.h"
#include "cli/compose/wanted.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

#define FILE_MODE_DEFAULT 0444

/* clang-format off */
static const struct member of_named_mount[] = {
    {"volume.nocopy",  "NoCopy",  MEMBER_UNLESS_ZERO},
    {"volume.subpath", "Subpath", MEMBER_UNLESS_ZERO},
    {0}};
static const struct member of_project_mount[] = {
    {"image.fills", "ImageOptions.Fills", MEMBER_UNLESS_ZERO},
    {"tmpfs." PROJECT_TMPFS_OPTIONS, "TmpfsOptions.Options", MEMBER_UNLESS_ZERO},
    {"volume.labels",                "VolumeOptions.Labels", MEMBER_PAIRS},
    {0}};
static const struct member of_volume[] = {
    {"driver",      "DriverConfig.Name",    MEMBER_UNLESS_ZERO},
    {"driver_opts", "DriverConfig.Options", MEMBER_PAIRS},
    {0}};
static const struct member of_file[] = {
    {"target", "Name", MEMBER_UNLESS_ZERO},
    {"uid",    "UID",  MEMBER_UNLESS_ZERO},
    {"gid",    "GID",  MEMBER_UNLESS_ZERO},
    {"mode",   "Mode", MEMBER_ALWAYS},
    {0}};
/* clang-format on */

static int add_network(struct convert *v, const char *service, const char *key, const json_t *how,
                       json_t *task, struct err *e)
{
    if (convert_use_network(v, key, e) < 0)
        return ERR_INVALID;
    json_t *attachment = json_pack("{so}", "Target", convert_name(v, "networks", key));
    json_array_append_new(spec_array(task, "Networks"), attachment);
    convert_attachment(how, attachment);
    if (!wanted_is_node_network(spec_text(attachment, "Target")))
        json_array_append_new(spec_array(attachment, "Aliases"), json_string(service));
    return convert_charge(v, attachment, e);
}

static int add_networks(struct convert *v, const char *service, json_t *networks, json_t *task,
                        struct err *e)
{
    const char *key;
    json_t *how;
    if (json_object_size(networks) == 0)
        return add_network(v, service, "default", NULL, task, e);
    json_object_foreach(networks, key, how)
        if (add_network(v, service, key, how, task, e) < 0)
            return ERR_INVALID;
    compose_sort(json_get(task, "Networks"), "Target");
    return 0;
}

/* A node makes a volume when a task first needs it: so every mount carries its description. */
static int name_volume(struct convert *v, const json_t *mount, json_t *made, struct err *e)
{
    const char *key = spec_text(mount, "source");
    const json_t *volume = convert_declared(v, "volumes", key, e);
    if (volume == NULL)
        return ERR_INVALID;
    json_t *options = spec_object(made, "VolumeOptions");
    spec_set(made, "Source", convert_name(v, "volumes", key));
    convert_members(of_named_mount, mount, options);
    if (json_get(volume, "external") == NULL) {
        spec_set(options, "Labels", convert_labels(v, json_get(volume, "labels")));
        convert_members(of_volume, volume, options);
    }
    return convert_charge(v, made, e);
}

/* Only a project's mounts have these keys. */
static void add_bind_options(const json_t *mount, json_t *made)
{
    const char *recursive = spec_text(mount, "bind.recursive");
    if (json_is_true(spec_get(mount, "bind.create_host_path")
                         ?: json_get(mount, PROJECT_CREATES_PATH)))
        spec_set(made, "BindOptions.CreateMountpoint", json_true());
    if (strcmp(recursive, "disabled") == 0)
        spec_set(made, "BindOptions.NonRecursive", json_true());
    if (strcmp(recursive, "writable") == 0)
        spec_set(made, "BindOptions.ReadOnlyNonRecursive", json_true());
}

static int add_mounts(struct convert *v, const json_t *mounts, json_t *container, struct err *e)
{
    size_t i;
    json_t *mount;
    json_array_foreach(mounts, i, mount) {
        json_t *made = json_object();
        json_array_append_new(spec_array(container, "Mounts"), made);
        const json_t *bind = json_get(mount, "bind");
        const char *relabel = spec_text(mount, bind != NULL ? "bind.selinux" : "volume.selinux");
        if (relabel[0] == 'Z' ||
            (relabel[0] == 'z' && bind != NULL)) /* a volume is shared anyway */
            spec_set(made, "Relabel", json_string(relabel[0] == 'z' ? "shared" : "private"));
        if (bind != NULL && (relabel[0] == '\0' || json_object_size(bind) > 1))
            (void)spec_object(made, "BindOptions");
        if (json_get(mount, "tmpfs") != NULL)
            (void)spec_object(made, "TmpfsOptions");
        convert_mount(mount, made);
        convert_members(of_project_mount, mount, made);
        if (spec_says(mount, "type", "bind"))
            add_bind_options(mount, made);
        if (strcmp(spec_text(mount, "type"), "volume") == 0 && json_get(made, "Source") != NULL &&
            name_volume(v, mount, made, e) < 0)
            return ERR_INVALID;
    }
    return 0;
}

static const struct files {
    const char *section, *list, *name;
} secrets = {"secrets", "Secrets", "SecretName"}, configs = {"configs", "Configs", "ConfigName"};

static int add_files(struct convert *v, const struct files *kind, const json_t *service,
                     json_t *container, json_t *external, struct err *e)
{
    size_t i;
    json_t *reference;
    json_array_foreach(json_get(service, kind->section), i, reference) {
        const char *key = spec_text(reference, "source");
        const json_t *entry = convert_declared(v, kind->section, key, e);
        if (entry == NULL)
            return ERR_INVALID;
        json_t *made =
            json_pack("{s{ss ss ss si} so}", "File", "Name", key, "UID", "0", "GID", "0", "Mode",
                      FILE_MODE_DEFAULT, kind->name, convert_name(v, kind->section, key));
        json_array_append_new(spec_array(container, kind->list), made);
        convert_members(of_file, reference, json_get(made, "File"));
        if (convert_charge(v, made, e) < 0)
            return ERR_INVALID;
        if (json_get(entry, "external") != NULL)
            json_object_set_new(external, spec_text(made, kind->name), json_true());
    }
    compose_sort(json_get(container, kind->list), kind->name);
    return 0;
}

int convert_references(struct convert *v, const char *name, const json_t *service, json_t *spec,
                       struct err *e)
{
    json_t *task = json_get(spec, "TaskTemplate"), *container = json_get(task, "ContainerSpec");
    const char *wrong = NULL;
    if (add_networks(v, name, json_get(service, "networks"), task, e) < 0)
        wrong = "networks";
    else if (add_mounts(v, json_get(service, "volumes"), container, e) < 0)
        wrong = "volumes";
    else if (add_files(v, &secrets, service, container, v->wanted->external_secrets, e) < 0)
        wrong = "secrets";
    else if (add_files(v, &configs, service, container, v->wanted->external_configs, e) < 0)
        wrong = "configs";
    return wrong != NULL ? compose_blame(v->compose, "services", name, wrong, e) : 0;
}
