/* cdi_name.h - the name of a device in the Container Device Interface (CDI): "vendor/class=name",
 * as in "nvidia.com/gpu=0". Pure. */
#ifndef COMMON_CDI_NAME_H
#define COMMON_CDI_NAME_H

#include <stdbool.h>

#define CDI_NAME_BYTES_MAX 512

/* In place of "vendor/class", and not valid: the GPUs of whichever vendor the host has. */
#define CDI_ANY_GPU "gpu"

bool cdi_name_is_valid(const char *name);

#endif
