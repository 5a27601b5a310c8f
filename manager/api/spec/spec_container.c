/* spec_container.c - ContainerSpec. See spec.h. */
#include <ctype.h>
#include <string.h>

#include "common/api/base64_header.h"
#include "common/id.h"
#include "common/json.h"
#include "common/mem.h"
#include "manager/api/spec/lsm_spec.h"
#include "manager/api/spec/spec.h"
#include "manager/store/change/change.h"

#define ALLOW_LABEL "swarm.allow-new-privileges"

/* `kind`: "secret". */
static int read_file(const json_t *j, const char *kind, FileReference *o, struct err *e)
{
    char first = (char)toupper((unsigned char)kind[0]);
    CLEANUP(freep) char *id_key = xasprintf("%c%sID", first, kind + 1);
    CLEANUP(freep) char *name_key = xasprintf("%c%sName", first, kind + 1);
    const char *id = "";
    json_t *file = NULL, *runtime = NULL;
    struct id parsed;
    uint64_t mode = 0444;
    if (json_get_string(j, id_key, &id, e) < 0 || spec_text(j, name_key, &o->name, e) < 0 ||
        json_get_object(j, "File", &file, e) < 0 || json_get_object(j, "Runtime", &runtime, e) < 0)
        return e->code;
    if (id[0] == '\0')
        return err_set(e, ERR_INVALID, "malformed %s reference", kind);
    if (!id_parse(id, &parsed))
        return err_set(e, ERR_INVALID, "%s not found: %s", kind, id);
    field_set_id(&o->id, parsed);
    if (runtime == NULL) /* such a config is for the engine, and no file */
        field_set(&o->target, o->name);
    field_set(&o->uid, "0");
    field_set(&o->gid, "0");
    if (file != NULL &&
        (spec_text(file, "Name", &o->target, e) < 0 || spec_text(file, "UID", &o->uid, e) < 0 ||
         spec_text(file, "GID", &o->gid, e) < 0 || json_get_uint64(file, "Mode", &mode, e) < 0))
        return e->code;
    o->mode = (uint32_t)(mode & 07777);
    return 0;
}

static int read_files(const json_t *j, const char *key, const char *kind, size_t *n,
                      FileReference ***field, struct err *e)
{
    json_t *list = NULL;
    int rv = json_get_array(j, key, &list, e);
    if (rv < 0 || json_array_size(list) == 0)
        return rv;
    FileReference **v = *field = xcalloc(json_array_size(list), sizeof(*v));
    for (size_t i = 0; i < json_array_size(list); i++) {
        v[(*n)++] = SPEC_HEAP(FileReference, file_reference);
        if (read_file(json_array_get(list, i), kind, v[i], e) < 0)
            return e->code;
        for (size_t k = 0; k < i; k++)
            if (v[i]->target[0] != '\0' && strcmp(v[k]->target, v[i]->target) == 0)
                return err_set(e, ERR_INVALID,
                               "%s references '%s' and '%s' have a conflicting target: '%s'", kind,
                               v[k]->name, v[i]->name, v[i]->target);
    }
    return 0;
}

static int read_dns(const json_t *j, ContainerSpec *o, struct err *e)
{
    json_t *dns = NULL;
    if (json_get_object(j, "DNSConfig", &dns, e) < 0 || dns == NULL)
        return e->code;
    if (spec_texts(dns, "Nameservers", &o->n_dns_nameservers, &o->dns_nameservers, e) < 0 ||
        spec_texts(dns, "Search", &o->n_dns_search, &o->dns_search, e) < 0 ||
        spec_texts(dns, "Options", &o->n_dns_options, &o->dns_options, e) < 0)
        return e->code;
    return 0;
}

/* `NoNewPrivileges: false` asks for nothing: clients in Go cannot leave it out, and send it with
 * every stack. As in Docker, it means the daemon's default. The label overrides that default either
 * way; every client can set it and none drops it in an update. */
static int read_new_privileges(const json_t *j, ContainerSpec *o, struct err *e)
{
    const char *allow = json_string_value(json_object_get(json_get(j, "Labels"), ALLOW_LABEL));
    o->no_new_privileges = json_is_true(json_get(json_get(j, "Privileges"), "NoNewPrivileges"));
    if (allow == NULL)
        return 0;
    if (strcmp(allow, "true") != 0 && strcmp(allow, "false") != 0)
        return err_set(e, ERR_INVALID, "label " ALLOW_LABEL ": \"%.50s\" is neither true nor false",
                       allow);
    o->allow_new_privileges = strcmp(allow, "true") == 0;
    if (o->allow_new_privileges && o->no_new_privileges)
        return err_set(e, ERR_INVALID,
                       "label " ALLOW_LABEL " contradicts NoNewPrivileges: remove one of them");
    o->no_new_privileges = !o->allow_new_privileges;
    return 0;
}

/* What its rules mean is the affair of the node, which rejects a task whose profile it cannot
 * compile. As an object's text it cannot be taken for the word "unconfined". */
static int read_seccomp_profile(const char *base64, ContainerSpec *o, struct err *e)
{
    CLEANUP(freep) char *text = base64_header_text(base64);
    if (text == NULL)
        return err_set(
            e, ERR_INVALID,
            "seccomp mode \"custom\" needs a Profile: at most 48 KiB of JSON, in base64");
    CLEANUP(json_decrefp) json_t *profile = json_parse(text, strlen(text), e);
    if (profile == NULL)
        return err_wrap(e, "seccomp profile");
    if (!json_is_string(json_get(profile, "defaultAction")))
        return err_set(e, ERR_INVALID, "seccomp profile: must be an object with a defaultAction");
    field_set(&o->seccomp, strchr(text, '{'));
    return 0;
}

static int read_privileges(const json_t *j, ContainerSpec *o, struct err *e)
{
    json_t *privileges = NULL, *seccomp = NULL;
    if (json_get_object(j, "Privileges", &privileges, e) < 0 || privileges == NULL)
        return e->code;
    const char *mode = "", *profile = "";
    if (json_get_object(privileges, "Seccomp", &seccomp, e) < 0 || seccomp == NULL)
        return e->code;
    if (json_get_string(seccomp, "Mode", &mode, e) < 0 ||
        json_get_string(seccomp, "Profile", &profile, e) < 0)
        return e->code;
    if (strcmp(mode, "custom") == 0)
        return o->privileged ? err_set(e, ERR_INVALID,
                                       "conflicting options: a privileged container has no seccomp "
                                       "profile")
                             : read_seccomp_profile(profile, o, e);
    if (mode[0] != '\0' && strcmp(mode, "default") != 0 && strcmp(mode, "unconfined") != 0)
        return err_set(e, ERR_INVALID, "unknown seccomp mode \"%s\"", mode);
    field_set(&o->seccomp, mode);
    return 0;
}

static int read_flags(const json_t *j, ContainerSpec *o, struct err *e)
{
    bool tty = false, open_stdin = false, read_only = false, init = false;
    int64_t oom = 0;
    if (json_get_bool(j, "TTY", &tty, e) < 0 || json_get_bool(j, "OpenStdin", &open_stdin, e) < 0 ||
        json_get_bool(j, "ReadOnly", &read_only, e) < 0 || json_get_bool(j, "Init", &init, e) < 0 ||
        json_get_int64(j, "OomScoreAdj", &oom, e) < 0)
        return e->code;
    if (oom < -1000 || oom > 1000)
        return err_set(e, ERR_INVALID,
                       "invalid value %lld, range for oom score adj is [-1000, 1000]",
                       (long long)oom);
    o->tty = tty;
    o->open_stdin = open_stdin;
    o->read_only = read_only;
    o->oom_score_adj = (int32_t)oom;
    if (json_get(j, "Init") != NULL)
        o->init = init ? CONTAINER_SPEC__TRISTATE__YES : CONTAINER_SPEC__TRISTATE__NO;
    return 0;
}

int spec_read_container(const json_t *j, ContainerSpec *o, struct err *e)
{
    if (spec_text(j, "Image", &o->image, e) < 0 ||
        spec_texts(j, "Command", &o->n_command, &o->command, e) < 0 ||
        spec_texts(j, "Args", &o->n_args, &o->args, e) < 0 ||
        spec_texts(j, "Env", &o->n_env, &o->env, e) < 0 || spec_text(j, "Dir", &o->dir, e) < 0 ||
        spec_text(j, "User", &o->user, e) < 0 ||
        spec_texts(j, "Groups", &o->n_groups, &o->groups, e) < 0 ||
        spec_text(j, "Hostname", &o->hostname, e) < 0 ||
        spec_values(j, "Labels", &o->n_labels, &o->labels, e) < 0 || read_flags(j, o, e) < 0 ||
        spec_text(j, "StopSignal", &o->stop_signal, e) < 0 ||
        spec_duration(j, "StopGracePeriod", &o->stop_grace_period_ns,
                      "ContainerSpec: stop-grace-period", e) < 0 ||
        spec_read_health(j, o, e) < 0 || spec_read_mounts(j, o, e) < 0 ||
        read_files(j, "Secrets", "secret", &o->n_secrets, &o->secrets, e) < 0 ||
        read_files(j, "Configs", "config", &o->n_configs, &o->configs, e) < 0 ||
        spec_texts(j, "Hosts", &o->n_hosts, &o->hosts, e) < 0 || read_dns(j, o, e) < 0 ||
        spec_texts(j, "CapabilityAdd", &o->n_cap_add, &o->cap_add, e) < 0 ||
        spec_texts(j, "CapabilityDrop", &o->n_cap_drop, &o->cap_drop, e) < 0 ||
        spec_values(j, "Sysctls", &o->n_sysctls, &o->sysctls, e) < 0 ||
        spec_read_ulimits(j, o, e) < 0 || spec_read_user_namespace(j, o, e) < 0 ||
        read_privileges(j, o, e) < 0 || lsm_spec_read(json_get(j, "Privileges"), o, e) < 0 ||
        read_new_privileges(j, o, e) < 0)
        return e->code;
    o->has_stop_grace_period = json_get(j, "StopGracePeriod") != NULL;
    if (o->image[0] == '\0')
        return err_set(e, ERR_INVALID, "ContainerSpec: image reference must be provided");
    return spec_check_container(o, e);
}
