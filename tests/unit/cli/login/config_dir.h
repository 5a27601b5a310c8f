/* config_dir.h - a temporary $DOCKER_CONFIG, which is also first in $PATH. */
#ifndef TESTS_UNIT_CLI_LOGIN_CONFIG_DIR_H
#define TESTS_UNIT_CLI_LOGIN_CONFIG_DIR_H

#include <check.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "common/fs.h"
#include "common/mem.h"

static char config_dir[] = "/tmp/swarm-login-XXXXXX";

static inline void given_config_dir(void)
{
    ck_assert_ptr_nonnull(mkdtemp(config_dir));
    CLEANUP(freep) char *search = xasprintf("%s:/usr/bin:/bin", config_dir);
    ck_assert_int_eq(setenv("PATH", search, 1), 0);
    ck_assert_int_eq(setenv("DOCKER_CONFIG", config_dir, 1), 0);
    ck_assert_int_eq(unsetenv("DOCKER_AUTH_CONFIG"), 0);
}

/* The caller frees. */
static inline char *with_double_quotes(const char *text)
{
    char *copy = xstrdup(text);
    for (char *p = copy; (p = strchr(p, '\'')) != NULL;)
        *p = '"';
    return copy;
}

static inline void given_file(const char *name, const char *text, mode_t mode)
{
    CLEANUP(freep) char *file = xasprintf("%s/%s", config_dir, name);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, file, text, strlen(text), mode, NULL), 0);
}

/* JSON with ' for ". */
static inline void given_config(const char *text)
{
    CLEANUP(freep) char *json = with_double_quotes(text);
    given_file("config.json", json, 0644);
}

static inline void remove_config_dir(void)
{
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, config_dir, NULL), 0);
}

#endif
