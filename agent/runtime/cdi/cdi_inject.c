/* cdi_inject.c - see cdi_inject.h. Clients match the beginnings of Docker's two errors. */
#include "agent/runtime/cdi/cdi_inject.h"

#include "common/linux/cdi_name.h"
#include "common/mem.h"

/* True the first time. */
static bool is_new(struct cdi_container *c, const char *key)
{
    bool was_seen = json_object_get(c->injected, key) != NULL;
    json_object_set_new_nocheck(c->injected, key, json_true());
    return !was_seen;
}

static int inject_device(struct cdi_container *c, const char *name, struct err *e)
{
    const struct err *skipped = &c->files.skipped;
    const json_t *device = json_object_get(c->files.devices, name);
    const char *file = json_string_value(json_object_get(device, "file"));
    const char *conflict = json_string_value(json_object_get(device, "conflict"));
    if (device == NULL)
        return err_set(e, ERR_INVALID, "unresolvable CDI devices %s: %s", name,
                       skipped->code != 0 ? skipped->msg : "no CDI file of this host describes it");
    if (conflict != NULL)
        return err_set(e, ERR_INVALID, "%s is described by both %s and %s: remove one", name, file,
                       conflict);
    if ((is_new(c, file) && cdi_edits_add(&c->edits, json_object_get(device, "common"), e) < 0) ||
        (is_new(c, name) && cdi_edits_add(&c->edits, json_object_get(device, "edits"), e) < 0))
        return err_wrap(e, "%s in %s", name, file);
    return 0;
}

/* Returns a GPU's name, and the length of its vendor/class; NULL: the host has none. */
static const char *find_gpu_kind(const struct cdi_container *c, int *ret_len)
{
    static const char *const preferred[] = {"nvidia.com/gpu=", "amd.com/gpu=", "/gpu="};
    for (size_t i = 0; i < ARRAY_SIZE(preferred); i++) {
        const char *name;
        json_t *device;
        json_object_foreach(c->files.devices, name, device) {
            const char *at = strstr(name, preferred[i]);
            if (at == name || (at != NULL && at[0] == '/')) {
                *ret_len = (int)strcspn(name, "=");
                return name;
            }
        }
    }
    return NULL;
}

static int inject_named(struct cdi_container *c, const char *name, struct err *e)
{
    static const char any_gpu[] = CDI_ANY_GPU "=";
    bool is_any = strncmp(name, any_gpu, strlen(any_gpu)) == 0;
    int len = 0;
    const char *kind = is_any ? find_gpu_kind(c, &len) : NULL;
    if (is_any && kind == NULL)
        return err_set(
            e, ERR_INVALID, "could not select device driver \"\" with capabilities: [[gpu]]: %s",
            c->files.skipped.code != 0
                ? c->files.skipped.msg
                : "no CDI file of this host describes a GPU; for NVIDIA, run `nvidia-ctk "
                  "cdi generate --output=/etc/cdi/nvidia.yaml`");
    CLEANUP(freep)
    char *qualified =
        is_any ? xasprintf("%.*s=%s", len, kind, name + strlen(any_gpu)) : xstrdup(name);
    return inject_device(c, qualified, e) < 0 ? err_wrap(e, "CDI device injection failed") : 0;
}

int cdi_inject(struct cdi_container *ret, char *const *dirs, const struct container_spec *spec,
               struct err *e)
{
    *ret = (struct cdi_container){.spec = *spec};
    if (spec->cdi_devices == NULL)
        return 0;
    ret->injected = json_object();
    cdi_files_read(&ret->files, dirs);
    cdi_edits_init(&ret->edits, spec);
    for (const char *const *name = spec->cdi_devices; *name != NULL; name++)
        if (inject_named(ret, *name, e) < 0)
            return e->code;
    cdi_edits_finish(&ret->edits, &ret->spec);
    return 0;
}

void cdi_container_done(struct cdi_container *c)
{
    cdi_edits_done(&c->edits);
    cdi_files_done(&c->files);
    json_decref(STEAL(c->injected));
}
