/* bpf_load.h - loads a BPF program, whatever our limit of locked memory.
 *
 * Before Linux 5.11 the programs of all of root's processes together count against the loader's
 * RLIMIT_MEMLOCK, which is 16 pages by default. Our own limit stays as it is: containers inherit
 * it, and another thread may be starting one. */
#ifndef COMMON_BPF_LOAD_H
#define COMMON_BPF_LOAD_H

#include <linux/bpf.h>

/* bpf(BPF_PROG_LOAD): the program's descriptor, or -1 with errno set. */
int bpf_load(const union bpf_attr *attr);

#endif
