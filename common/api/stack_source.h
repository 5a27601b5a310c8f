/* stack_source.h - what the CLI and the managers share about a revision's stored compose files. */
#ifndef COMMON_API_STACK_SOURCE_H
#define COMMON_API_STACK_SOURCE_H

#define STACK_SOURCE_FORMAT         1
#define STACK_SOURCE_FORMAT_PROJECT 2            /* the same, but read as `swarm deploy` does */
#define STACK_SOURCE_BYTES_MAX      (512u << 10) /* as compact JSON */

#endif
