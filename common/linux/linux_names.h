/* linux_names.h - the names of signals, resource limits and sysctls in a container's spec, as
 * Docker reads them. Shared by the nodes, which apply them, and the managers, which warn. Pure. */
#ifndef COMMON_LINUX_NAMES_H
#define COMMON_LINUX_NAMES_H

/* "SIGTERM", "term" and "15" give 15; "RTMIN+3" and "RTMAX-1" work too. -1: no such signal. */
int linux_signal_number(const char *name);

/* "nofile", in any case, gives RLIMIT_NOFILE. -1: no such limit. */
int linux_rlimit_number(const char *name);

/* The namespace in which the kernel keeps a sysctl. Dots and slashes both separate its parts. */
enum sysctl_namespace { SYSCTL_OF_HOST, SYSCTL_OF_NET, SYSCTL_OF_IPC };
enum sysctl_namespace linux_sysctl_namespace(const char *name);

/* The one sysctl of the UTS namespace that Docker allows: it is the container's domain name. */
#define SYSCTL_DOMAINNAME "kernel.domainname"

#endif
