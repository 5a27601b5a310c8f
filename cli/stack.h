/* stack.h - what the files of the noun `stack` share. A swarm knows no stacks: one is whatever
 * carries its name in the label STACK_LABEL. */
#ifndef CLI_STACK_H
#define CLI_STACK_H

#include <jansson.h>

#include "cli/opt.h"
#include "common/err.h"

struct app;
struct compose;

/* A kind of object that stacks are made of. */
struct stack_kind {
    const char *word, *list; /* "secret", "/secrets" */
    const char *id, *name;   /* where an object of the list has them (spec.h) */
};
extern const struct stack_kind stack_services, stack_networks, stack_secrets, stack_configs;

/* The stack's objects of one kind: a new object, name -> object, in the order of the names. */
int stack_objects(struct app *a, const char *stack, const struct stack_kind *kind, json_t **ret,
                  struct err *e);
/* Says "Removing service NAME", and does. What is gone already is no error. */
int stack_remove(struct app *a, const struct stack_kind *kind, const json_t *object, struct err *e);
/* "Creating network NAME" */
void stack_say(struct app *a, const char *doing, const struct stack_kind *kind, const char *name);

/* Reads the files of --compose-file, and prints what there is to say of them. `c` needs
 * compose_done() in any case. */
int stack_read_files(struct app *a, const struct opts *o, struct compose *c, struct err *e);

/* --detach is on unless it is switched off, as with docker; --timeout switches it off, too. */
bool stack_waits(const struct opts *o);

int stack_deploy(struct app *a, const struct opts *o, struct err *e);

#endif
