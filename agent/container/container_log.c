/* unit_log.c - see unit_log.h. */
#include "agent/container/container_log.h"

#include "agent/container/spec/launch_log.h"
#include "agent/logs/log_forwarder.h"
#include "agent/standalone/standalone.h"
#include "proto/logs/log_config.h"

int unit_log_launch(struct unit *u, struct err *e)
{
    const struct runner *r = u->runner;
    const struct launch_log_host host = {
        .data_root = r->data_root, .hostname = r->node.hostname, .limits = &r->limits};
    int64_t created_ns =
        u->standalone != NULL ? u->standalone->o->created_ns : loop_wall_ns(r->loop);
    return launch_log(&u->launch, &u->record, &host, created_ns, e);
}

static void update(void *arg, const struct container_info *info)
{
    struct runner *r = arg;
    if (!r->closing && log_forwarders_owns(r->forwarders, info->log_path))
        log_forwarders_set(r->forwarders, info->id,
                           info->state == CONTAINER_EXITED ? LOG_WRITER_ENDED : LOG_WRITER_RUNNING);
}

void unit_log_update(struct unit *u)
{
    struct container_info info;
    if (runtime_inspect(u->runner->runtime, u->id, &info, NULL) == 0)
        update(u->runner, &info);
}

void unit_log_remove(struct unit *u)
{
    const LogDriver *d = u->record.spec != NULL ? u->record.spec->spec->log_driver : NULL;
    if (!u->runner->closing && d != NULL && log_kind_is_forwarded(log_kind_of(d->name)))
        log_forwarders_set(u->runner->forwarders, u->id, LOG_WRITER_REMOVED);
}

void unit_log_resume_all(struct runner *r)
{
    runtime_list(r->runtime, update, r);
    log_forwarders_sweep(r->forwarders);
}

char *runner_log_warning(const struct runner *r)
{
    return r->closing ? NULL : log_forwarders_warning(r->forwarders);
}
