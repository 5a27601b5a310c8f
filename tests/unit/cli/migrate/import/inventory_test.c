/* inventory_test.c - how Docker's errors are passed on. */
#include "cli/migrate/import/inventory.h"

#include "cli/base/client.h"
#include "common/reason.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/server.h"

#define PONG "HTTP/1.1 200 OK\r\nApi-Version: 1.41\r\nConnection: close\r\n\r\nOK"
#define LOCKED                                                                                     \
    "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"                       \
    "Connection: close\r\n\r\n{\"message\":\"Swarm is encrypted and needs to be unlocked\"}"

START_TEST(an_error_of_docker_gets_no_advice_that_is_meant_for_swarmd)
{
    pid_t pid = given_server((const char *const[]){PONG, LOCKED, PONG, LOCKED, NULL});
    struct client *docker = NULL;
    struct err errors[2] = {0};
    json_t *answer = NULL;
    ck_assert_int_eq(client_new(&docker, host, NULL), 0);
    ck_assert_int_lt(inventory_get(docker, "/swarm", &answer, &errors[0]), 0);
    ck_assert_int_lt(inventory_post(docker, "/swarm/update", NULL, &errors[1]), 0);
    client_free(docker);
    then_server_is_done(pid);
    for (size_t i = 0; i < 2; i++) {
        ck_assert_ptr_nonnull(strstr(errors[i].msg, "needs to be unlocked"));
        ck_assert_int_eq(errors[i].reason, REASON_NONE);
    }
}
END_TEST

UNIT_MAIN("cli/migrate/import/inventory",
          an_error_of_docker_gets_no_advice_that_is_meant_for_swarmd)
