/* workload.c - see workload.h. */
#include "model/benchmark/workload.h"

#include "common/mem.h"
#include "common/text/compare.h"
#include "common/text/path.h"

#define KIND(kind) (1u << RISK_##kind)

/* The first risk of one of `kinds`, or NULL. */
static const struct risk *first_of(const struct risks *all, unsigned kinds)
{
    _Static_assert(RISK_KINDS <= 32, "a set of kinds has 32 bits");
    for (size_t i = 0; i < all->n; i++)
        if ((kinds >> all->items[i].kind & 1) != 0)
            return &all->items[i];
    return NULL;
}

static void note_risk(const struct benchmark_subject *s, enum cis_check check, const struct risk *r)
{
    benchmark_note(s, check, r == NULL, "it has %s", r != NULL ? r->text : "");
}

static void note_module(const struct benchmark_subject *s, enum cis_check check,
                        const struct workload *w, const struct risk *r)
{
    if (r == NULL && !w->what.task->container->docker_defaults)
        benchmark_note(s, check, false,
                       "it has none, as in version 0.1, until it is updated or created again");
    else
        note_risk(s, check, r);
}

static void check_risks(const struct benchmark_subject *s, const struct workload *w,
                        const struct risks *all)
{
    static const struct {
        enum cis_check check;
        unsigned kinds;
    } plain[] = {
        {CIS_CAPABILITIES, KIND(CAPABILITY) | KIND(PRIVILEGED)},
        {CIS_PRIVILEGED, KIND(PRIVILEGED)},
        {CIS_HOST_NETWORK, KIND(HOST_NETWORK)},
        {CIS_MEMORY, KIND(NO_MEMORY_LIMIT)},
        {CIS_HOST_PIDS, KIND(HOST_PIDS)},
        {CIS_HOST_IPC, KIND(HOST_IPC)},
        {CIS_DEVICES, KIND(DEVICE) | KIND(PRIVILEGED)},
        {CIS_HOST_UTS, KIND(HOST_UTS)},
        {CIS_SECCOMP, KIND(NO_SECCOMP) | KIND(PRIVILEGED)},
        {CIS_CGROUP, KIND(CGROUP_PARENT)},
        {CIS_SOCKET, KIND(API_SOCKET)},
    };
    for (size_t i = 0; i < ARRAY_SIZE(plain); i++)
        note_risk(s, plain[i].check, first_of(all, plain[i].kinds));
    if (w->has_apparmor)
        note_module(s, CIS_APPARMOR, w, first_of(all, KIND(NO_APPARMOR) | KIND(PRIVILEGED)));
    if (w->has_selinux)
        note_module(s, CIS_SELINUX, w, first_of(all, KIND(NO_SELINUX) | KIND(PRIVILEGED)));
    note_risk(s, CIS_CPU,
              w->what.task->container->cpu_shares > 0 ? NULL : first_of(all, KIND(NO_CPU_LIMIT)));
}

static void check_facts(const struct benchmark_subject *s, const ContainerFacts *facts,
                        const struct risks *all)
{
    const struct risk *root = first_of(all, KIND(ROOT_USER)), *ids = first_of(all, KIND(HOST_IDS));
    if (facts != NULL || root != NULL)
        note_risk(s, CIS_USER, root);
    if (facts != NULL || ids != NULL)
        note_risk(s, CIS_HOST_IDS, ids);
    if (facts == NULL)
        return;
    benchmark_note(s, CIS_NEW_PRIVILEGES, !facts->may_gain_privileges,
                   "it runs without no-new-privileges");
    benchmark_note(s, CIS_HEALTH, !facts->lacks_health_check, "it has no health check");
    benchmark_note(s, CIS_PIDS, !facts->lacks_pids_limit, "it has no limit on processes");
}

/* A single file or a directory below one, such as /etc/localtime, is harmless if read-only. */
static bool is_system_path(const struct risk *r)
{
    static const char *const system[] = {"/boot", "/dev", "/etc", "/lib", "/proc", "/sys", "/usr"};
    for (size_t i = 0; r->kind == RISK_HOST_PATH && r->name[0] == '/' && i < ARRAY_SIZE(system);
         i++)
        if (path_is_within(system[i], r->name) ||
            (!r->is_read_only && path_is_within(r->name, system[i])))
            return true;
    return false;
}

static void check_mounts(const struct benchmark_subject *s, const ContainerSpec *c,
                         const struct risks *all)
{
    const struct risk *system = NULL;
    const char *shared = NULL;
    for (size_t i = 0; system == NULL && i < all->n; i++)
        system = is_system_path(&all->items[i]) ? &all->items[i] : NULL;
    for (size_t i = 0; shared == NULL && i < c->n_mounts; i++)
        shared = strstr(c->mounts[i]->propagation, "shared") != NULL ? c->mounts[i]->source : NULL;
    note_risk(s, CIS_SYSTEM_DIRS, system);
    benchmark_note(s, CIS_PROPAGATION, shared == NULL, "it mounts %s with shared propagation",
                   shared != NULL ? shared : "");
    benchmark_note(s, CIS_READ_ONLY, c->read_only, "its root file system is writable");
}

static bool is_open_to_all(const PortConfig *p)
{
    static const char *const everywhere[] = {"", "0.0.0.0", "::", "0.0.0.0/32", "::/128"};
    return p->n_allow_from == 0 && is_in_texts(p->listen, everywhere, ARRAY_SIZE(everywhere));
}

static void check_ports(const struct benchmark_subject *s, const struct workload *w)
{
    uint32_t low = 0, open = 0;
    for (size_t i = 0; i < w->n_ports; i++) {
        uint32_t port = w->ports[i]->published_port;
        if (port > 0 && port < 1024 && port != 80 && port != 443)
            low = port;
        if (is_open_to_all(w->ports[i]))
            open = port > 0 ? port : w->ports[i]->target_port;
    }
    if (w->n_ports == 0)
        return;
    benchmark_note(s, CIS_LOW_PORTS, low == 0, "it publishes port %u", low);
    benchmark_note(s, CIS_PORT_ADDRESS, open == 0, "port %u is open on all addresses", open);
}

static bool is_on_default_bridge(const Standalone *o)
{
    for (size_t i = 0; i < o->spec->n_networks; i++)
        if (strcmp(o->spec->networks[i]->target, "bridge") == 0)
            return true;
    return o->spec->n_networks == 0;
}

void benchmark_workload(const struct benchmark_subject *s, const struct workload *w)
{
    CLEANUP(risks_done) struct risks all = {0};
    risks_find(&all, &w->what);
    check_risks(s, w, &all);
    check_facts(s, w->what.facts, &all);
    check_mounts(s, w->what.task->container, &all);
    check_ports(s, w);
    if (w->what.standalone != NULL)
        benchmark_note(s, CIS_DEFAULT_BRIDGE, !is_on_default_bridge(w->what.standalone),
                       "it is on the network bridge");
}
