#!/bin/sh
# view.sh - prints what a program can notice of its container, as lines of "name: value".
# Runs in busybox. Values that differ between any two containers are left out or replaced.
show() { echo "$1: $(echo "$2" | tr -s '\t\n ' ' ')"; }
each_file() { # prefix, files
    prefix=$1
    shift
    for file in "$@"; do
        [ ! -f "$file" ] || show "$prefix $file" "$(cat "$file" 2>&1)"
    done
}

awk '{
    options = ""
    for (i = 7; $i != "-"; i++);
    n = split($(i + 3), all, ",")
    for (k = 1; k <= n; k++)
        if (all[k] ~ /^(size|mode|nr_inodes|ptmxmode)=/) options = options "," all[k]
    sub(/,idmapped/, "", $6)
    print "mount " $5 ": " $(i + 1) " " $6 options
}' /proc/self/mountinfo
stat -c 'file %n: %A %u:%g %t,%T %N' / /.dockerenv /dev /dev/* /dev/pts/ptmx /etc/hosts /etc/hostname \
    /etc/resolv.conf /etc/mtab /run /scratch /data 2>/dev/null
grep -E '^(Umask|Uid|Gid|Groups|Cap|NoNewPrivs|Seccomp:|SigBlk|Cpus_allowed_list)' /proc/self/status |
    sed 's/^/status /'
sed -n 's/^Max \(.\{22\}\)/limit \1:/p' /proc/self/limits
env | sed "s/$(hostname)/HOSTNAME/; s/^/env /; s/=/: /"
show cwd "$(pwd)"
# shellcheck disable=SC2012 # the names are numbers
show descriptors "$(ls /proc/self/fd)"
show hostname "$(sed "s/^$(hostname)\$/HOSTNAME/" /etc/hostname)"
show hosts "$(sed "s/^[0-9.]*\t$(hostname)\$/ADDRESS HOSTNAME/; s/::0\t/::\t/" /etc/hosts)"
show cgroups "$(cut -d: -f3 /proc/self/cgroup | sort -u)"
each_file process /proc/self/oom_score_adj /proc/self/personality /proc/self/uid_map
cd /sys/fs/cgroup && each_file cgroup memory.max memory.swap.max memory.low cpu.max cpu.weight pids.max \
    memory/memory.limit_in_bytes memory/memory.memsw.limit_in_bytes memory/memory.soft_limit_in_bytes \
    memory/memory.swappiness cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us cpu/cpu.shares cpuset/cpuset.cpus pids/pids.max
[ ! -f devices/devices.list ] || show devices "$(sort devices/devices.list)"
# One process for all of them: there are hundreds.
cd /proc/sys && grep -s '' kernel/shm* kernel/msgm* kernel/sem kernel/domainname fs/mqueue/* net/core/somaxconn \
    net/unix/* net/ipv4/ip_* net/ipv4/ping_* net/ipv4/icmp_* net/ipv4/tcp_keepalive* net/ipv4/tcp_?mem \
    net/ipv4/conf/all/* net/ipv4/conf/default/* net/ipv6/conf/lo/disable_ipv6 | sed 's/^/sysctl /; s/:/: /'
echo "end: reached"
