/* registry_test.c - which registry login goes to the nodes. */
#include "cli/image/registry.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"
#include "common/text/base64.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/said.h"

static char files[] = "/tmp/swarm-login-XXXXXX";

static void given_config(const char *text)
{
    ck_assert_ptr_nonnull(mkdtemp(files));
    ck_assert_int_eq(setenv("DOCKER_CONFIG", files, 1), 0);
    CLEANUP(freep) char *name = xasprintf("%s/config.json", files);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, name, text, strlen(text), 0600, NULL), 0);
}

static void then_sent(const char *image, const char *login)
{
    CLEANUP(freep) char *auth = registry_auth(image);
    CLEANUP(freep) char *want = base64_encode_url(login);
    ck_assert_str_eq(auth, want);
}

START_TEST(a_password_or_a_token_is_sent_as_docker_sends_it)
{
    given_config("{\"auths\":{\"a.example\":{\"auth\":\"bWU6c2VjcmV0\"},"
                 "\"b.example\":{\"auth\":\"MDA6\",\"identitytoken\":\"tok\"}}}");
    then_sent("a.example/web",
              "{\"username\":\"me\",\"password\":\"secret\",\"serveraddress\":\"a.example\"}");
    then_sent("b.example/web", "{\"identitytoken\":\"tok\",\"serveraddress\":\"b.example\"}");
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, files, NULL), 0);
}
END_TEST

START_TEST(a_login_that_only_a_helper_knows_is_missed_aloud)
{
    given_config("{\"auths\":{\"a.example\":{}},\"credsStore\":\"desktop\"}");
    struct said s = run(NOWHERE, (const char *const[]){"service", "create", "--with-registry-auth",
                                                       "a.example/web", NULL});
    ck_assert_ptr_nonnull(strstr(s.err, "warning: no login for a.example found in config.json"));
    said_done(&s);
    s = run(NOWHERE, (const char *const[]){"service", "create", "a.example/web", NULL});
    ck_assert_ptr_null(strstr(s.err, "login"));
    said_done(&s);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, files, NULL), 0);
}
END_TEST

UNIT_MAIN("cli/image/registry", a_password_or_a_token_is_sent_as_docker_sends_it,
          a_login_that_only_a_helper_knows_is_missed_aloud)
