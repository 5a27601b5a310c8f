/* forms.h - what the schema's tables point to: short forms made long, and the rules that concern
 * more than one key. How each kind of function is called: `struct key` in schema.h. */
#ifndef CLI_COMPOSE_FORMS_H
#define CLI_COMPOSE_FORMS_H

#include <jansson.h>

#include "common/err.h"

struct reading;

/* echo "a b" */
int forms_words(struct reading *r, const char *text, json_t *items, struct err *e);
/* curl -f localhost || exit 1 */
int forms_shell_test(struct reading *r, const char *text, json_t *items, struct err *e);
/* [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL], with ranges */
int forms_port(struct reading *r, const char *text, json_t *items, struct err *e);
/* [SOURCE:]TARGET[:OPTION,...] */
int forms_mount(struct reading *r, const char *text, json_t *items, struct err *e);
/* SOURCE[:TARGET][:PERMISSIONS], or the name of a CDI device */
int forms_device(struct reading *r, const char *text, json_t *items, struct err *e);
/* the name of a secret or a config */
int forms_reference(struct reading *r, const char *text, json_t *items, struct err *e);
/* one number for soft and hard */
int forms_ulimit(struct reading *r, const char *text, json_t *items, struct err *e);
/* the context of a build */
int forms_build(struct reading *r, const char *text, json_t *items, struct err *e);
/* the file of `env_file` or `include` */
int forms_path(struct reading *r, const char *text, json_t *items, struct err *e);
/* the service of `extends` */
int forms_extends(struct reading *r, const char *text, json_t *items, struct err *e);
/* true or false */
int forms_external(struct reading *r, const char *text, json_t *items, struct err *e);

int forms_finish_port(struct reading *r, json_t *port, struct err *e);
int forms_finish_mount(struct reading *r, json_t *mount, struct err *e);
int forms_finish_device(struct reading *r, json_t *device, struct err *e);
int forms_finish_reference(struct reading *r, json_t *reference, struct err *e);
int forms_finish_ulimit(struct reading *r, json_t *ulimit, struct err *e);
int forms_finish_env_file(struct reading *r, json_t *file, struct err *e);
/* Adds the assignments of a file as `docker run --env-file` reads them. */
int forms_add_env_file(struct reading *r, const char *name, json_t *environment, struct err *e);
/* Reads `env_file` into `environment`, and gives values to the variables that have none. In a
 * project that waits until the files are merged. */
int forms_finish_service(struct reading *r, json_t *service, struct err *e);
/* A network, volume, secret or config: `external` becomes true, its name becomes `name`. */
int forms_finish_object(struct reading *r, json_t *object, struct err *e);

char *forms_port_identity(const json_t *port);
char *forms_target(const json_t *item);
char *forms_source(const json_t *item);

#endif
