/* Which bind sources are Docker's own paths, and what is mounted for them. */
#include "common/linux/docker_paths.h"

#include <fcntl.h>
#include <stdlib.h>

#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static void expect(const struct docker_paths *paths, const char *source, const char *below_root)
{
    CLEANUP(freep) char *got = docker_paths_resolve(paths, source);
    CLEANUP(freep)
    char *wanted =
        below_root != NULL ? xasprintf("%s%s", paths->data_root, below_root) : xstrdup(source);
    ck_assert_str_eq(got, wanted);
}

START_TEST(every_spelling_of_an_api_socket_gives_the_one_for_containers)
{
    char *hosts[] = {"tcp://:2376", "unix://", "unix:///run/swarm/swarm.sock", NULL};
    const struct docker_paths paths = {.data_root = "/data", .api_hosts = hosts};
    static const char *const sockets[] = {"/var/run/docker.sock",  "/run/docker.sock",
                                          "//var/run/docker.sock", "/var/run/./x/../docker.sock/",
                                          "/../run/docker.sock",   "/var/run/swarm/swarm.sock"};
    static const char *const others[] = {"/", "/var/run", "/run/docker.socket",
                                         "/var/runner/docker.sock", "/run/user/1000/docker.sock"};
    for (size_t i = 0; i < ARRAY_SIZE(sockets); i++)
        expect(&paths, sockets[i], "/agent/docker.sock");
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        expect(&paths, others[i], NULL);
}
END_TEST

START_TEST(dockers_directories_give_ours_and_peoples_own_stay)
{
    char root[] = "/tmp/docker-paths-XXXXXX";
    ck_assert_ptr_nonnull(mkdtemp(root));
    const struct docker_paths paths = {.data_root = root};
    CLEANUP(freep) char *volume = xasprintf("%s/volumes/db", root);
    ck_assert_int_eq(fs_mkdirs(volume, 0700, NULL), 0);
    expect(&paths, "/var/lib/docker/", "");
    expect(&paths, "/var/lib/docker/containers", "/containers");
    expect(&paths, "/var/lib/docker/volumes/", "/volumes");
    expect(&paths, "/var/lib/docker/volumes/db/_data/x", "/volumes/db/_data/x");
    expect(&paths, "/var/lib/docker/volumes/mine/_data", NULL);
    expect(&paths, "/var/lib/docker/containers/../../other", NULL);
    expect(&paths, "/var/lib/docker/appdata", NULL);
    expect(&paths, "/var/lib/docker-data/containers", NULL);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, root, NULL), 0);
}
END_TEST

UNIT_MAIN("common/docker_paths", every_spelling_of_an_api_socket_gives_the_one_for_containers,
          dockers_directories_give_ours_and_peoples_own_stay)
