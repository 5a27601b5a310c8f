/* devices.h - the flags of a container that name devices. As in container_items.h, each function
 * adds one value to the body of a create. */
#ifndef CLI_DEVICES_H
#define CLI_DEVICES_H

#include <jansson.h>

#include "cli/spec/spec_items.h"
#include "common/err.h"

/* PATH[:TARGET][:rwm], or a CDI name: VENDOR/CLASS=NAME */
int devices_add(json_t *body, const char *text, struct err *e);

/* all, COUNT, or count=,device=,driver=,capabilities=,options= */
int devices_add_gpus(json_t *body, const char *text, struct err *e);

/* PATH:SIZE, PATH:NUMBER and PATH:WEIGHT: the items of the limits on block devices. */
extern const struct item_kind devices_byte_rate, devices_io_rate, devices_weight;

#endif
