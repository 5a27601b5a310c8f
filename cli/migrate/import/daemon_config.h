/* daemon_config.h - Docker's daemon.json. import_host.h has its translation. */
#ifndef CLI_MIGRATE_IMPORT_DAEMON_CONFIG_H
#define CLI_MIGRATE_IMPORT_DAEMON_CONFIG_H

#include <jansson.h>

#include "common/err.h"

/* An empty object if the file is missing or empty. */
int daemon_config_read(const char *path, json_t **ret, struct err *e);

#endif
