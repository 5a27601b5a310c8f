/* run_step.c - plans a RUN: its command, environment, network and devices. */
#include <string.h>

#include "agent/image/dockerfile/settings.h"
#include "agent/swarm-build/dockerfile/planner.h"
#include "common/mem.h"
#include "common/text/units.h"

#define SCRIPT_DIRECTORY   "/dev/pipes"
#define ARGUMENT_BYTES_MAX ((128u << 10) - 1) /* Linux: MAX_ARG_STRLEN */

static json_t *command_of(struct step_draft *d);
static void set_environment(struct step_draft *d);
static int read_privileges(struct step_draft *d, struct err *e);
static int read_devices(struct step_draft *d, struct err *e);

int run_step_plan(struct step_draft *d, struct err *e)
{
    struct plan_step *step = d->step;
    step->kind = PLAN_STEP_RUN;
    if (run_mounts_plan(d, e) < 0 || read_privileges(d, e) < 0 || read_devices(d, e) < 0)
        return e->code;
    CLEANUP(json_decrefp) json_t *argv = command_of(d);
    if (json_array_size(argv) == 0)
        return err_set(e, ERR_INVALID, "RUN needs a command");
    step->run.argv = planner_keep_strings(d->planner, argv);
    buf_adds(&d->history, "RUN");
    set_environment(d);
    for (char **arg = step->run.argv; *arg != NULL; arg++) {
        if (strlen(*arg) > ARGUMENT_BYTES_MAX)
            return err_set(
                e, ERR_LIMIT,
                "the command is longer than Linux allows (%u bytes): put it in a script, "
                "or in a here-document that starts with #!",
                ARGUMENT_BYTES_MAX);
        buf_addf(&d->history, " %s", *arg);
        draft_key(d, "arg", *arg);
    }
    draft_key(d, "user", step->user);
    draft_key(d, "workdir", step->workdir);
    return 0;
}

static const char *mount_script(struct step_draft *d, const char *text)
{
    struct plan_run *run = &d->step->run;
    const char *name = d->in->heredocs[0].name;
    if (strchr(name, '/') != NULL || name[0] == '.')
        name = "script";
    const char *path = planner_keep(d->planner, xasprintf(SCRIPT_DIRECTORY "/%s", name));
    run->mounts[run->mounts_len++] = (struct plan_mount){.type = PLAN_MOUNT_SCRIPT,
                                                         .target = path,
                                                         .source = "/",
                                                         .text = text,
                                                         .mode = 0755,
                                                         .is_read_only = true};
    draft_key(d, "script", text);
    return path;
}

/* A here-document that is the whole command is the script. Any others are the shell's to read. */
static json_t *command_of(struct step_draft *d)
{
    const struct instruction *in = d->in;
    if (in->list != NULL)
        return json_incref(in->list);
    const char *command = NULL;
    if (in->heredocs_len == 1 && in->heredocs[0].marker_len == strlen(in->args)) {
        command = planner_keep(d->planner, heredoc_text(&in->heredocs[0]));
        if (strncmp(command, "#!", 2) == 0)
            command = mount_script(d, command);
    } else {
        command = planner_keep(d->planner, instruction_with_heredocs(in));
    }
    return settings_shell_command(d->run, command);
}

/* The history shows arguments as Docker does: "|2 A=1 B=2". */
static void set_environment(struct step_draft *d)
{
    CLEANUP(json_decrefp) json_t *env = json_array();
    CLEANUP(buf_done) struct buf args = {0};
    size_t args_len = 0;
    const char *name;
    json_t *value;
    json_object_foreach(d->stage->variables, name, value) {
        CLEANUP(freep) char *pair = xasprintf("%s=%s", name, json_string_value(value));
        json_array_append_new(env, json_string(pair));
        draft_key(d, "env", pair);
        if (json_object_get(d->stage->args, name) != NULL) {
            buf_addf(&args, " %s", pair);
            args_len++;
        }
    }
    if (args_len > 0)
        buf_addf(&d->history, " |%zu%s", args_len, buf_str(&args));
    arguments_add_proxies(d->planner, d->stage->variables, env);
    d->step->run.env = planner_keep_strings(d->planner, env);
}

static int read_privileges(struct step_draft *d, struct err *e)
{
    struct plan_run *run = &d->step->run;
    const char *network = instruction_flag(d->in, "network");
    const char *security = instruction_flag(d->in, "security");
    if (network == NULL || strcmp(network, "default") == 0)
        run->network = PLAN_NETWORK_DEFAULT;
    else if (strcmp(network, "none") == 0)
        run->network = PLAN_NETWORK_NONE;
    else if (strcmp(network, "host") == 0)
        run->network = PLAN_NETWORK_HOST;
    else
        return err_set(e, ERR_INVALID, "--network must be default, none or host, not \"%.60s\"",
                       network);
    run->is_insecure = security != NULL && strcmp(security, "insecure") == 0;
    if (security != NULL && !run->is_insecure && strcmp(security, "sandbox") != 0)
        return err_set(e, ERR_INVALID, "--security must be sandbox or insecure, not \"%.60s\"",
                       security);
    draft_key_number(d, "network", run->network);
    draft_key_number(d, "insecure", run->is_insecure);
    return 0;
}

/* NAME[,required], where the name may have an equals sign, or name=NAME[,required=true] */
static int read_device(struct step_draft *d, const char *text, struct plan_device *device,
                       struct err *e)
{
    CLEANUP(freep) char *copy = xstrdup(text);
    for (char *rest = copy; rest != NULL;) {
        const char *field = strsep(&rest, ",");
        if (strcmp(field, "required") == 0) {
            device->is_required = true;
        } else if (strncmp(field, "required=", 9) == 0) {
            if (units_parse_bool(field + 9, &device->is_required, e) < 0)
                return err_wrap(e, "--device: required");
        } else if (device->name == NULL) {
            field += strncmp(field, "name=", 5) == 0 ? 5 : 0;
            device->name = planner_keep(d->planner, xstrdup(field));
        } else {
            return err_set(e, ERR_INVALID, "--device: unexpected option \"%.60s\"", field);
        }
    }
    if (device->name == NULL || device->name[0] == '\0')
        return err_set(e, ERR_INVALID, "--device needs a name, such as vendor.com/class=name");
    draft_key(d, "device", device->name);
    return 0;
}

static int read_devices(struct step_draft *d, struct err *e)
{
    struct plan_run *run = &d->step->run;
    const json_t *texts = json_object_get(d->in->flags, "device");
    run->devices_len = json_array_size(texts);
    run->devices = planner_keep(d->planner, xcalloc(run->devices_len + 1, sizeof(*run->devices)));
    for (size_t i = 0; i < run->devices_len; i++)
        if (read_device(d, json_string_value(json_array_get(texts, i)), &run->devices[i], e) < 0)
            return e->code;
    return 0;
}
