/* host_security.c - see host_security.h: the daemon's settings, and its containers. */
#include "agent/swarmd/node/health/host_security.h"

#include "agent/swarmd/containers/lifecycle/spec/defaults.h"
#include "common/mem.h"
#include "model/benchmark/workload.h"

#define DEFAULT_CGROUP "/swarm"

static bool listens_on_tcp(const struct options *o)
{
    for (char *const *host = o->hosts; *host != NULL; host++) {
        struct options_host where;
        struct err e = {0};
        if (options_host_parse(o, *host, &where, &e) == 0 && !where.is_unix && where.passed_fd == 0)
            return true;
    }
    return false;
}

static bool keeps_logs_local(const char *driver)
{
    return driver[0] == '\0' || strcmp(driver, "json-file") == 0 || strcmp(driver, "local") == 0 ||
           strcmp(driver, "none") == 0;
}

static bool is_every_address(const char *listen)
{
    return strncmp(listen, "0.0.0.0:", 8) == 0 || strncmp(listen, "[::]:", 5) == 0 ||
           listen[0] == ':';
}

void host_security_check_settings(const struct benchmark_subject *host,
                                  const struct security_state *h)
{
    const struct options *o = h->options;
    const char *insecure = o->insecure_registries != NULL ? o->insecure_registries[0] : NULL;
    const char *level = o->debug ? "debug" : o->log_level;
    const char *host_ids =
        strcmp(o->userns_mode, "host") == 0 ? "userns-mode is host" : h->host_ids_reason;
    benchmark_note(host, CIS_ICC, o->no_icc, "icc is on");
    benchmark_note(host, CIS_LOG_LEVEL, strcmp(level, "info") == 0, "the level is %s", level);
    benchmark_note(host, CIS_IPTABLES, !o->no_iptables, "iptables is off");
    benchmark_note(host, CIS_REGISTRIES, insecure == NULL, "%s is an insecure registry",
                   insecure != NULL ? insecure : "");
    /* The port of `swarm api enable` always has TLS. */
    benchmark_note(host, CIS_TLS, o->tlsverify || !(listens_on_tcp(o) || o->insecure_plain_tcp),
                   "anyone who reaches the port is root");
    benchmark_note(host, CIS_ULIMITS, o->n_ulimits > 0, "default-ulimits is not set");
    benchmark_note(host, CIS_USERNS, host_ids == NULL, "%s", host_ids != NULL ? host_ids : "");
    benchmark_note(host, CIS_CGROUP_DEFAULT, strcmp(o->cgroup_parent, DEFAULT_CGROUP) == 0,
                   "cgroup-parent is %s", o->cgroup_parent);
    benchmark_note(host, CIS_REMOTE_LOGS, !keeps_logs_local(o->log_driver),
                   "the default log driver keeps them on the host");
    benchmark_note(host, CIS_DEFAULT_PRIVILEGES,
                   o->no_new_privileges || h->enforces_no_new_privileges,
                   "no-new-privileges is not the default");
    if (h->manager_listen != NULL)
        benchmark_note(host, CIS_LISTEN, !is_every_address(h->manager_listen), "it listens on %s",
                       h->manager_listen);
}

static ContainerFacts facts_of(const struct security_state *h, const struct container_view *v)
{
    const ContainerSpec *c = v->task->container;
    int64_t pids = v->task->limits != NULL ? v->task->limits->pids : 0;
    ContainerFacts facts = CONTAINER_FACTS__INIT;
    facts.is_root = risk_user_is_root(c->user);
    facts.has_host_ids = v->id_base == 0;
    facts.lacks_health_check = v->health == HEALTH_NONE;
    facts.may_gain_privileges = !defaults_no_new_privileges(c);
    facts.lacks_pids_limit = pids < 0 || (pids == 0 && h->options->limits.pids == 0);
    return facts;
}

void host_security_check_container(const struct benchmark_subject *host,
                                   const struct security_state *h, const struct container_view *v,
                                   bool judges_tasks)
{
    ContainerFacts facts = facts_of(h, v);
    struct id service;
    if (v->state != CONTAINER_RUNNING)
        return;
    if (v->standalone == NULL && !judges_tasks) {
        if (id_parse(v->service_id, &service))
            facts.service_id = (ProtobufCBinaryData){ID_BYTES, service.b};
        benchmark_add_facts(host->results, &facts);
        return;
    }
    const struct benchmark_subject s = {host->results, "container", v->name, host->node};
    const struct workload w = {.what = {v->task, v->standalone, &facts, NULL},
                               .ports = v->ports,
                               .n_ports = v->n_ports,
                               .has_apparmor = h->modules != NULL && h->modules->apparmor,
                               .has_selinux = h->modules != NULL && h->modules->selinux};
    benchmark_workload(&s, &w);
}
