/* ingress_table_test.c - tests what agent/swarmd/network/overlay/ingress/ingress.c makes of a table
 * that an earlier swarmd has left; ingress_test.c has the rest. Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/mesh.h"

#include "agent/swarmd/network/overlay/ingress/ingress_table.h"
#include "tests/lib/shell.h"
#include "tests/lib/unit.h"

/* Its sets still name tasks, but no rule leads to them. */
START_TEST(a_table_that_was_flushed_is_not_kept)
{
    struct mesh m;
    given(&m);
    ingress_free(m.ingress[0]);
    const struct ingress_options opt = {.state_dir = m.dir, .containers = "swarm0"};
    const struct ingress_service on_disk = {
        .n_ports = 1, .tasks4 = (struct ip[]){an_ip("10.0.0.99")}, .n_tasks = 1};
    enter(m.w.host[0].ns);
    OK(ingress_open(&m.ingress[0], &opt, &e));
    ck_assert(ingress_leads_to_others(m.ingress[0], &on_disk, 1));
    shell("nft flush table inet " INGRESS_TABLE);
    ck_assert(!ingress_leads_to_others(m.ingress[0], &on_disk, 1));
    enter(m.w.wire_ns);
    mesh_end(&m);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/ingress/ingress_table",
          a_table_that_was_flushed_is_not_kept)
