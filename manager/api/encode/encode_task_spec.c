/* encode_task_spec.c - TaskSpec as a TaskTemplate. The inverse of spec_task.c and
 * spec_container.c. See encode.h. */
#include "common/id.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "manager/api/encode/encode.h"
#include "manager/store/change/change.h"
#include "proto/spec/generic.h"
#include "proto/spec/lsm.h"
#include "proto/spec/mount.h"

static void encode_driver(struct json_writer *w, const char *key, const char *name,
                          KeyValue *const *options, size_t n)
{
    jw_key_object(w, key);
    jw_opt_string(w, "Name", name);
    jw_opt_values(w, "Options", options, n);
    jw_end(w, '}');
}

static void encode_mount_options(struct json_writer *w, const Mount *m)
{
    if (m->propagation[0] != '\0' || m->non_recursive || m->create_source ||
        m->read_only_non_recursive) {
        jw_key_object(w, "BindOptions");
        jw_opt_string(w, "Propagation", m->propagation);
        jw_opt_true(w, "NonRecursive", m->non_recursive);
        jw_opt_true(w, "CreateMountpoint", m->create_source);
        jw_opt_true(w, "ReadOnlyNonRecursive", m->read_only_non_recursive);
        jw_end(w, '}');
    }
    bool has_driver = m->driver[0] != '\0' || m->n_driver_options > 0;
    if (m->type == MOUNT__TYPE__IMAGE && m->subpath[0] != '\0') {
        jw_key_object(w, "ImageOptions");
        jw_key_string(w, "Subpath", m->subpath);
        jw_end(w, '}');
    } else if (m->no_copy || m->subpath[0] != '\0' || m->n_labels > 0 || has_driver) {
        jw_key_object(w, "VolumeOptions");
        jw_opt_true(w, "NoCopy", m->no_copy);
        jw_opt_values(w, "Labels", m->labels, m->n_labels);
        jw_opt_string(w, "Subpath", m->subpath);
        if (has_driver)
            encode_driver(w, "DriverConfig", m->driver, m->driver_options, m->n_driver_options);
        jw_end(w, '}');
    }
    bool has_flag = m->no_exec || m->n_tmpfs_options > 0; /* a service's only option is exec */
    if (m->tmpfs_size_bytes != 0 || m->tmpfs_mode != 0 || has_flag) {
        jw_key_object(w, "TmpfsOptions");
        jw_opt_int(w, "SizeBytes", m->tmpfs_size_bytes);
        jw_opt_int(w, "Mode", m->tmpfs_mode);
        if (has_flag)
            jw_key_raw(w, "Options", m->no_exec ? "[[\"noexec\"]]" : "[[\"exec\"]]");
        jw_end(w, '}');
    }
}

static void encode_mounts(struct json_writer *w, const ContainerSpec *c)
{
    if (c->n_mounts == 0)
        return;
    jw_key_array(w, "Mounts");
    for (size_t i = 0; i < c->n_mounts; i++) {
        const Mount *m = c->mounts[i];
        jw_begin(w, '{');
        jw_key_string(w, "Type", mount_type_name(m));
        jw_opt_string(w, "Source", m->source);
        jw_opt_string(w, "Target", m->target);
        jw_opt_true(w, "ReadOnly", m->read_only);
        if (m->relabel != MOUNT__RELABEL__UNSET)
            jw_key_string(w, "Relabel",
                          m->relabel == MOUNT__RELABEL__SHARED ? "shared" : "private");
        encode_mount_options(w, m);
        jw_end(w, '}');
    }
    jw_end(w, ']');
}

static void encode_health(struct json_writer *w, const HealthConfig *h)
{
    if (h == NULL)
        return;
    jw_key_object(w, "Healthcheck");
    jw_opt_strings(w, "Test", h->test, h->n_test);
    jw_opt_int(w, "Interval", h->interval_ns);
    jw_opt_int(w, "Timeout", h->timeout_ns);
    jw_opt_int(w, "StartPeriod", h->start_period_ns);
    jw_opt_int(w, "StartInterval", h->start_interval_ns);
    jw_opt_int(w, "Retries", h->retries);
    jw_end(w, '}');
}

static void encode_files(struct json_writer *w, const char *key, const char *id_key,
                         const char *name_key, FileReference *const *v, size_t n)
{
    if (n == 0)
        return;
    jw_key_array(w, key);
    for (size_t i = 0; i < n; i++) {
        bool is_file = v[i]->target[0] != '\0'; /* else a config for the engine itself */
        jw_begin(w, '{');
        jw_key_object(w, is_file ? "File" : "Runtime");
        if (is_file) {
            jw_key_string(w, "Name", v[i]->target);
            jw_key_string(w, "UID", v[i]->uid);
            jw_key_string(w, "GID", v[i]->gid);
            jw_key_int(w, "Mode", v[i]->mode);
        }
        jw_end(w, '}');
        jw_key_string(w, id_key, id_text(field_id(v[i]->id)).s);
        jw_key_string(w, name_key, v[i]->name);
        jw_end(w, '}');
    }
    jw_end(w, ']');
}

static void encode_dns(struct json_writer *w, const ContainerSpec *c)
{
    jw_key_object(w, "DNSConfig");
    jw_opt_strings(w, "Nameservers", c->dns_nameservers, c->n_dns_nameservers);
    jw_opt_strings(w, "Search", c->dns_search, c->n_dns_search);
    jw_opt_strings(w, "Options", c->dns_options, c->n_dns_options);
    jw_end(w, '}');
}

static void encode_ulimits(struct json_writer *w, const ContainerSpec *c)
{
    if (c->n_ulimits == 0)
        return;
    jw_key_array(w, "Ulimits");
    for (size_t i = 0; i < c->n_ulimits; i++) {
        jw_begin(w, '{');
        jw_key_string(w, "Name", c->ulimits[i]->name);
        jw_key_int(w, "Hard", c->ulimits[i]->hard);
        jw_key_int(w, "Soft", c->ulimits[i]->soft);
        jw_end(w, '}');
    }
    jw_end(w, ']');
}

static void encode_modules(struct json_writer *w, const ContainerSpec *c)
{
    if (c->apparmor[0] != '\0') {
        bool is_custom = strcmp(c->apparmor, LSM_UNCONFINED) != 0;
        jw_key_object(w, "AppArmor");
        jw_key_string(w, "Mode", is_custom ? "custom" : "disabled");
        jw_opt_string(w, "Profile", is_custom ? c->apparmor : "");
        jw_end(w, '}');
    }
    if (c->selinux != NULL) {
        jw_key_object(w, "SELinuxContext");
        jw_key_bool(w, "Disable", c->selinux->disable);
        jw_key_string(w, "User", c->selinux->user);
        jw_key_string(w, "Role", c->selinux->role);
        jw_key_string(w, "Type", c->selinux->type);
        jw_key_string(w, "Level", c->selinux->level);
        jw_end(w, '}');
    }
}

static void encode_privileges(struct json_writer *w, const ContainerSpec *c)
{
    if (!c->allow_new_privileges && !c->no_new_privileges && c->seccomp[0] == '\0' &&
        c->apparmor[0] == '\0' && c->selinux == NULL)
        return;
    jw_key_object(w, "Privileges");
    encode_modules(w, c);
    if (c->allow_new_privileges || c->no_new_privileges)
        jw_key_bool(w, "NoNewPrivileges", c->no_new_privileges);
    if (c->seccomp[0] != '\0') {
        jw_key_object(w, "Seccomp");
        bool is_custom = c->seccomp[0] == '{';
        jw_key_string(w, "Mode", is_custom ? "custom" : c->seccomp);
        if (is_custom)
            encode_base64(w, "Profile",
                          (ProtobufCBinaryData){strlen(c->seccomp), (uint8_t *)c->seccomp});
        jw_end(w, '}');
    }
    jw_end(w, '}');
}

static void encode_container(struct json_writer *w, const ContainerSpec *c)
{
    jw_key_object(w, "ContainerSpec");
    jw_key_string(w, "Image", c->image);
    jw_opt_values(w, "Labels", c->labels, c->n_labels);
    jw_opt_strings(w, "Command", c->command, c->n_command);
    jw_opt_strings(w, "Args", c->args, c->n_args);
    jw_opt_string(w, "Hostname", c->hostname);
    jw_opt_strings(w, "Env", c->env, c->n_env);
    jw_opt_string(w, "Dir", c->dir);
    jw_opt_string(w, "User", c->user);
    jw_opt_strings(w, "Groups", c->groups, c->n_groups);
    encode_privileges(w, c);
    jw_opt_true(w, "Privileged", c->privileged);
    jw_opt_string(w, "UsernsMode", c->userns_mode);
    if (c->init != CONTAINER_SPEC__TRISTATE__UNSET)
        jw_key_bool(w, "Init", c->init == CONTAINER_SPEC__TRISTATE__YES);
    jw_opt_string(w, "StopSignal", c->stop_signal);
    jw_opt_true(w, "TTY", c->tty);
    jw_opt_true(w, "OpenStdin", c->open_stdin);
    jw_opt_true(w, "ReadOnly", c->read_only);
    encode_mounts(w, c);
    if (c->has_stop_grace_period)
        jw_key_int(w, "StopGracePeriod", c->stop_grace_period_ns);
    encode_health(w, c->health);
    jw_opt_strings(w, "Hosts", c->hosts, c->n_hosts);
    encode_dns(w, c);
    encode_files(w, "Secrets", "SecretID", "SecretName", c->secrets, c->n_secrets);
    encode_files(w, "Configs", "ConfigID", "ConfigName", c->configs, c->n_configs);
    jw_key_string(w, "Isolation", "default");
    jw_opt_values(w, "Sysctls", c->sysctls, c->n_sysctls);
    jw_opt_strings(w, "CapabilityAdd", c->cap_add, c->n_cap_add);
    jw_opt_strings(w, "CapabilityDrop", c->cap_drop, c->n_cap_drop);
    encode_ulimits(w, c);
    jw_opt_int(w, "OomScoreAdj", c->oom_score_adj);
    jw_end(w, '}');
}

void encode_generic(struct json_writer *w, const Resources *r)
{
    encode_task_generic(w, r, "");
}

void encode_task_generic(struct json_writer *w, const Resources *reserved, const char *message)
{
    CLEANUP(json_decrefp) json_t *list = generic_task_json(reserved, message);
    if (list == NULL)
        return;
    CLEANUP(freep) char *text = json_dumps(list, JSON_COMPACT);
    jw_key_raw(w, "GenericResources", text);
}

static void encode_amounts(struct json_writer *w, const char *key, const Resources *r)
{
    if (r == NULL)
        return;
    jw_key_object(w, key);
    jw_opt_int(w, "NanoCPUs", r->nano_cpus);
    jw_opt_int(w, "MemoryBytes", r->memory_bytes);
    jw_opt_int(w, "Pids", r->pids);
    encode_generic(w, r);
    jw_end(w, '}');
}

static void encode_resources(struct json_writer *w, const TaskSpec *t)
{
    const ContainerSpec *c = t->container;
    jw_key_object(w, "Resources");
    encode_amounts(w, "Limits", t->limits);
    encode_amounts(w, "Reservations", t->reservations);
    if (c != NULL && c->memory_swap_bytes != 0 && t->limits != NULL)
        jw_key_int(w, "SwapBytes",
                   c->memory_swap_bytes < 0 ? -1 : c->memory_swap_bytes - t->limits->memory_bytes);
    if (c != NULL && c->has_swappiness)
        jw_key_int(w, "MemorySwappiness", c->swappiness);
    jw_end(w, '}');
}

static void encode_restart(struct json_writer *w, const RestartPolicy *r)
{
    static const char *const conditions[] = {"any", "on-failure", "none"};
    if (r == NULL)
        return;
    jw_key_object(w, "RestartPolicy");
    jw_key_string(w, "Condition", JW_WORD(conditions, r->condition));
    if (r->has_delay)
        jw_key_int(w, "Delay", r->delay_ns);
    jw_key_uint(w, "MaxAttempts", r->max_attempts);
    jw_opt_int(w, "Window", r->window_ns);
    jw_end(w, '}');
}

static void encode_placement(struct json_writer *w, const Placement *p)
{
    if (p == NULL)
        return;
    jw_key_object(w, "Placement");
    jw_opt_strings(w, "Constraints", p->constraints, p->n_constraints);
    if (p->n_spread > 0) {
        jw_key_array(w, "Preferences");
        for (size_t i = 0; i < p->n_spread; i++) {
            jw_begin(w, '{');
            jw_key_object(w, "Spread");
            jw_key_string(w, "SpreadDescriptor", p->spread[i]);
            jw_end(w, '}');
            jw_end(w, '}');
        }
        jw_end(w, ']');
    }
    if (p->max_replicas > 0)
        jw_key_uint(w, "MaxReplicas", p->max_replicas);
    if (p->n_platforms > 0) {
        jw_key_array(w, "Platforms");
        for (size_t i = 0; i < p->n_platforms; i++) {
            jw_begin(w, '{');
            jw_opt_string(w, "Architecture", p->platforms[i]->architecture);
            jw_opt_string(w, "OS", p->platforms[i]->os);
            jw_end(w, '}');
        }
        jw_end(w, ']');
    }
    jw_end(w, '}');
}

static void encode_networks(struct json_writer *w, const TaskSpec *t)
{
    size_t shown = 0;
    for (size_t i = 0; i < t->n_networks; i++) {
        const NetworkAttachment *n = t->networks[i];
        if (n->implied)
            continue;
        if (shown++ == 0)
            jw_key_array(w, "Networks");
        jw_begin(w, '{');
        jw_key_string(w, "Target", n->target);
        jw_opt_strings(w, "Aliases", n->aliases, n->n_aliases);
        jw_opt_values(w, "DriverOpts", n->driver_options, n->n_driver_options);
        jw_end(w, '}');
    }
    if (shown > 0)
        jw_end(w, ']');
}

void encode_task_spec(struct json_writer *w, const TaskSpec *t)
{
    jw_begin(w, '{');
    if (t->container != NULL)
        encode_container(w, t->container);
    encode_resources(w, t);
    encode_restart(w, t->restart);
    encode_placement(w, t->placement);
    encode_networks(w, t);
    if (t->log_driver != NULL)
        encode_driver(w, "LogDriver", t->log_driver->name, t->log_driver->options,
                      t->log_driver->n_options);
    jw_key_uint(w, "ForceUpdate", t->force_update);
    jw_key_string(w, "Runtime", "container");
    jw_end(w, '}');
}

void encode_base64(struct json_writer *w, const char *key, ProtobufCBinaryData data)
{
    CLEANUP(freep) char *text = base64_encode(data.data, data.len);
    jw_key_string(w, key, text);
}
