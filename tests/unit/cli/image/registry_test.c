/* registry_test.c - which registry login is sent for an image. */
#include "cli/image/registry.h"

#include "common/text/base64.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/login/config_dir.h"
#include "tests/unit/cli/said.h"

#define ME       "{'auth':'bWU6c2VjcmV0'}"
#define AS_ME    "'username':'me','password':'secret'"
#define AT_A     "'serveraddress':'a.example'"
#define AT_HUB   "'serveraddress':'https://index.docker.io/v1/'"
#define MY_LOGIN "{" AS_ME "," AT_A "}"

/* Takes `header`. `expected` is JSON with ' for ", or NULL. */
static void then_header_is(char *header, const char *expected)
{
    size_t len = 0;
    CLEANUP(freep) char *sent = header != NULL ? (char *)base64_decode(header, &len) : NULL;
    CLEANUP(freep) char *wanted = expected != NULL ? with_double_quotes(expected) : NULL;
    free(header);
    ck_assert_pstr_eq(sent, wanted);
}

static void then_sent(const char *image, const char *login)
{
    then_header_is(registry_auth(&(struct app){.err = stderr}, image), login);
}

static void given_helper(const char *name, const char *user)
{
    CLEANUP(freep) char *file = xasprintf("docker-credential-%s", name);
    CLEANUP(freep)
    char *script = xasprintf("#!/bin/sh\ncase $1:$(cat) in\n"
                             "list:) echo '{\"a.example\":\"x\"}';;\n"
                             "get:a.example) echo '{\"Username\":\"%s\",\"Secret\":\"s\"}';;\n"
                             "*) echo credentials not found in native keychain; exit 1;;\nesac\n",
                             user);
    given_file(file, script, 0755);
}

START_TEST(every_form_of_an_entry_is_read)
{
    given_config_dir();
    given_config("{'auths':{'a.example':" ME "}}");
    then_sent("a.example/web", MY_LOGIN);
    given_config("{'auths':{'a.example':{" AS_ME "}}}");
    then_sent("a.example/web", MY_LOGIN);
    given_config("\xef\xbb\xbf{'auths':{},\r\n'auths':{'a.example':{'auth':'bWU6c2Vj\\ncmV0'}}}");
    then_sent("a.example/web", MY_LOGIN);
    given_config("{'auths':{'a.example':{'auth':'MDA6','identitytoken':'tok'}}}");
    then_sent("a.example/web", "{'identitytoken':'tok','username':'00'," AT_A "}");
    given_config("{'auths':{'a.example':{'registrytoken':'tok'}}}");
    then_sent("a.example/web", "{'registrytoken':'tok'," AT_A "}");
    remove_config_dir();
}
END_TEST

START_TEST(every_form_of_a_key_is_found_and_no_other_host_gets_the_login)
{
    given_config_dir();
    given_config("{'auths':{'a.example':{},'https://a.example/v2/':" ME "}}");
    then_sent("a.example/team/web:1", MY_LOGIN);
    then_sent("a.example:5000/web", NULL);
    then_sent("a.example.org/web", NULL);
    then_sent("me/web", NULL);
    static const char *const keys[] = {"https://index.docker.io/v1/", "docker.io"};
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        CLEANUP(freep) char *config = xasprintf("{'auths':{'%s':" ME "}}", keys[i]);
        given_config(config);
        then_sent("web", "{" AS_ME "," AT_HUB "}");
        then_sent("docker.io/me/web", "{" AS_ME "," AT_HUB "}");
        then_sent("index.docker.io/me/web", "{" AS_ME "," AT_HUB "}");
        then_sent("a.example/web", NULL);
    }
    remove_config_dir();
}
END_TEST

START_TEST(a_registrys_own_helper_comes_first_and_the_environment_last)
{
    given_config_dir();
    given_helper("store", "stored");
    given_helper("own", "<token>");
    given_config("{'credsStore':'store','auths':{'a.example':" ME "}}");
    then_sent("a.example/web", "{'username':'stored','password':'s'," AT_A "}");
    then_sent("b.example/web", NULL);
    given_config("{'credsStore':'store','credHelpers':{'a.example':'own'}}");
    then_sent("a.example/web", "{'identitytoken':'s'," AT_A "}");
    given_config("{'credsStore':'store','credHelpers':{'a.example':''}}");
    then_sent("a.example/web", NULL);
    CLEANUP(freep) char *variable = with_double_quotes("{'auths':{'a.example':" ME "}}");
    ck_assert_int_eq(setenv("DOCKER_AUTH_CONFIG", variable, 1), 0);
    then_sent("a.example/web", MY_LOGIN);
    remove_config_dir();
}
END_TEST

START_TEST(a_build_gets_the_logins_of_the_store_and_of_the_file)
{
    given_config_dir();
    given_helper("store", "stored");
    given_config("{'credsStore':'store','auths':{'c.example':{},'docker.io':" ME "}}");
    then_header_is(registry_config(&(struct app){.err = stderr}),
                   "{'a.example':{'username':'stored','password':'s'," AT_A "},"
                   "'https://index.docker.io/v1/':{" AS_ME "," AT_HUB "}}");
    remove_config_dir();
}
END_TEST

START_TEST(a_missing_helper_a_missing_login_and_a_damaged_file_are_warned_of)
{
    static const char *const create[] = {"service", "create", "--with-registry-auth",
                                         "a.example/web", NULL};
    given_config_dir();
    given_config("{'auths':{'a.example':{}},'credsStore':'not-installed'}");
    struct said s = run(NOWHERE, create);
    ck_assert_ptr_nonnull(strstr(s.err, "cannot run docker-credential-not-installed"));
    ck_assert_ptr_nonnull(strstr(s.err, "warning: no login for a.example found in config.json"));
    said_done(&s);
    given_config("{'auths':{'a.example':{'auth':\nhidden}}}");
    s = run(NOWHERE, create);
    const char *warning = strstr(s.err, "config.json is not valid JSON at line 2");
    ck_assert_ptr_nonnull(warning);
    ck_assert_ptr_null(strstr(warning + 1, "config.json is not valid"));
    ck_assert_ptr_null(strstr(s.err, "hidden"));
    said_done(&s);
    given_config(" \n");
    s = run(NOWHERE, (const char *const[]){"service", "create", "a.example/web", NULL});
    ck_assert_ptr_null(strstr(s.err, "warning"));
    said_done(&s);
    remove_config_dir();
}
END_TEST

UNIT_MAIN("cli/image/registry", every_form_of_an_entry_is_read,
          every_form_of_a_key_is_found_and_no_other_host_gets_the_login,
          a_registrys_own_helper_comes_first_and_the_environment_last,
          a_build_gets_the_logins_of_the_store_and_of_the_file,
          a_missing_helper_a_missing_login_and_a_damaged_file_are_warned_of)
