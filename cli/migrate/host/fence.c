/* fence.c - see fence.h. */
#include "cli/migrate/host/fence.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <libgen.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/spec/edit/spec.h"
#include "common/fs.h"

/* dockerd prints the key that it does not know. */
#define REFUSED_CONFIG                                                                             \
    "{\"this host has moved to Swarm; to return, run swarm migrate rollback\": true}\n"

/* Units that start after docker.service then find swarmd. */
#define FOLLOW_SWARMD "Wants=swarmd.service\nAfter=swarmd.service\n"

static const char *const drop_ins[] = {"/etc/systemd/system/docker.service.d/swarm-migrate.conf",
                                       "/etc/systemd/system/docker.socket.d/swarm-migrate.conf"};

static int reload_units(struct err *e)
{
    return daemon_run((const char *[]){"systemctl", "daemon-reload", NULL}, NULL, e);
}

static int write_file(const char *path, const char *text, mode_t mode, struct err *e)
{
    CLEANUP(freep) char *copy = xstrdup(path);
    int rv = fs_mkdirs(dirname(copy), 0755, e);
    return rv < 0 ? rv : fs_write_file(AT_FDCWD, path, text, strlen(text), mode, e);
}

int fence_raise(const struct daemon *docker, struct err *e)
{
    int rv = fence_replace_file(docker->config, REFUSED_CONFIG, e);
    if (docker->unit[0] == '\0')
        return rv;
    for (size_t i = 0; i < ARRAY_SIZE(drop_ins) && rv == 0; i++) {
        CLEANUP(freep)
        char *text = xasprintf("[Unit]\nConditionPathExists=!%s\n%s", drop_ins[i],
                               i == 0 ? FOLLOW_SWARMD : "");
        rv = write_file(drop_ins[i], text, 0644, e);
    }
    return rv < 0 ? rv : reload_units(e);
}

int fence_lift(const struct daemon *docker, struct err *e)
{
    int rv = fence_restore_file(docker->config, e);
    if (docker->unit[0] == '\0')
        return rv;
    for (size_t i = 0; i < ARRAY_SIZE(drop_ins) && rv == 0; i++)
        rv = fs_remove_tree(AT_FDCWD, drop_ins[i], e);
    sync();
    return rv < 0 ? rv : reload_units(e);
}

/* A bridge that the administrator made, and Docker only used, still has ports. */
static bool has_ports(const char *bridge)
{
    CLEANUP(freep) char *pattern = xasprintf("/sys/class/net/%s/brif/*", bridge);
    glob_t ports = {0};
    bool found = glob(pattern, 0, NULL, &ports) == 0;
    globfree(&ports);
    return found;
}

void fence_unmount(const char *dir, const char *pattern)
{
    CLEANUP(freep) char *whole = xasprintf("%s/%s", dir, pattern);
    glob_t found = {0};
    (void)glob(whole, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)umount2(found.gl_pathv[i], MNT_DETACH | UMOUNT_NOFOLLOW);
    globfree(&found);
}

/* dockerd moves an overlay's VXLAN device to the host before it deletes it. If it exits between the
 * two, no later dockerd can start a task on that network. */
static int remove_vxlan_devices(struct err *e)
{
    CLEANUP(closep) int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    struct if_nameindex *all = fd >= 0 ? if_nameindex() : NULL;
    if (all == NULL)
        return err_errno(e, errno, "list the network devices");
    int rv = 0;
    for (const struct if_nameindex *d = all; d->if_index != 0 && rv == 0; d++) {
        if (fnmatch("vx-?????\?-?????", d->if_name, 0) != 0)
            continue;
        const struct {
            struct nlmsghdr head;
            struct ifinfomsg link;
        } request = {{sizeof(request), RTM_DELLINK, NLM_F_REQUEST, 0, 0},
                     {.ifi_index = (int)d->if_index}};
        if (send(fd, &request, sizeof(request), 0) < 0 || if_nametoindex(d->if_name) != 0)
            rv = err_set(e, ERR_PRECONDITION,
                         "Docker has left a network device: run `ip link delete %s`", d->if_name);
    }
    if_freenameindex(all);
    return rv;
}

int fence_clear_network(const struct daemon *docker, const struct host_inventory *host,
                        struct err *e)
{
    /* A dockerd that stops in good order has removed the namespaces and rules itself. */
    fence_unmount(daemon_flag(docker, "--exec-root", "/run/docker"), "netns/*");
    static const char *const chains[][2] = {
        {"iptables", "DOCKER"}, {"iptables", "DOCKER-INGRESS"}, {"ip6tables", "DOCKER"}};
    for (size_t i = 0; i < ARRAY_SIZE(chains); i++)
        (void)daemon_run(
            (const char *[]){chains[i][0], "-w", "-t", "nat", "-F", chains[i][1], NULL}, NULL,
            NULL);
    /* With the firewall backend nftables, Docker has tables of its own instead. */
    (void)daemon_run((const char *[]){"nft", "delete table ip docker-bridges", NULL}, NULL, NULL);
    (void)daemon_run((const char *[]){"nft", "delete table ip6 docker-bridges", NULL}, NULL, NULL);

    int rv = fence_remove_bridge("docker0", e);
    if (rv == 0)
        rv = fence_remove_bridge("docker_gwbridge", e);
    if (rv == 0)
        rv = remove_vxlan_devices(e);
    const json_t *networks = host->networks;
    for (size_t i = 0; i < json_array_size(networks) && rv == 0; i++) {
        const json_t *network = json_array_get(networks, i);
        const char *named = json_string_value(
            json_get(json_get(network, "Options"), "com.docker.network.bridge.name"));
        CLEANUP(freep) char *usual = xasprintf("br-%.12s", spec_text(network, "Id"));
        if (spec_says(network, "Driver", "bridge") && (named == NULL || !has_ports(named)))
            rv = fence_remove_bridge(named != NULL ? named : usual, e);
    }
    return rv;
}

int fence_remove_bridge(const char *name, struct err *e)
{
    struct ifreq down = {0};
    (void)snprintf(down.ifr_name, sizeof(down.ifr_name), "%s", name);
    CLEANUP(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if ((ioctl(fd, SIOCSIFFLAGS, &down) < 0 || ioctl(fd, SIOCBRDELBR, down.ifr_name) < 0) &&
        errno != ENODEV)
        return err_errno(e, errno, "remove the bridge %s", name);
    return 0;
}

int fence_replace_file(const char *path, const char *text, struct err *e)
{
    CLEANUP(freep) char *kept = xasprintf("%s" FENCE_KEPT_SUFFIX, path);
    struct stat st;
    int rv = 0;
    if (lstat(kept, &st) < 0 && link(path, kept) < 0)
        rv = errno == ENOENT ? write_file(kept, "", 0600, e) : err_errno(e, errno, "keep %s", path);
    return rv < 0 ? rv : write_file(path, text, 0600, e); /* it can have a proxy's password */
}

int fence_restore_file(const char *path, struct err *e)
{
    CLEANUP(freep) char *kept = xasprintf("%s" FENCE_KEPT_SUFFIX, path), *copy = xstrdup(path);
    struct stat st;
    if (lstat(kept, &st) < 0)
        return 0;
    if ((st.st_size > 0 ? rename(kept, path) : unlink(path)) < 0 && errno != ENOENT)
        return err_errno(e, errno, "restore %s", path);
    (void)unlink(kept);
    return fs_sync_dir_at(AT_FDCWD, dirname(copy), e);
}
