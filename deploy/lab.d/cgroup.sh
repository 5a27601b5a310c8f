# shellcheck shell=bash
# cgroup.sh - a lab's part of the machine's cgroups: /swarm-lab-<prefix> in every hierarchy, v1 or
# v2, and below it one directory per host:
#
#     /swarm-lab-<prefix>/lan            what holds the network
#     /swarm-lab-<prefix>/h1/system      the host's init and daemon
#     /swarm-lab-<prefix>/h1/...         what the daemon makes: h1 is its --cgroup-parent
#
# Being in here is what makes a process the lab's. A pid file may be stale and its number another
# program's by now; a cgroup cannot be.

cgroup_mounts() {
    awk '($3 == "cgroup" || $3 == "cgroup2") && !seen[$2]++ { print $2 }' /proc/mounts
}

# Makes $1, a path below the lab's root, in every hierarchy, ready to take processes.
cgroup_make() {
    local mount path part dirs=()
    for mount in $(cgroup_mounts); do dirs+=("$mount$LAB_CGROUP/$1"); done
    mkdir -p "${dirs[@]}"
    for mount in $(cgroup_mounts); do
        path=$mount
        # shellcheck disable=SC2086 # a path's parts, without spaces
        for part in ${LAB_CGROUP#/} ${1//\// }; do
            if [[ -e $path/cgroup.subtree_control && $path != "$mount" ]]; then
                cgroup_delegate "$path"
            fi
            path=$path/$part
            cgroup_copy_cpuset "$path"
        done
    done
}

# v2: hands every controller the cgroup has to its children. The machine's root is not ours to set.
cgroup_delegate() {
    local controller controllers
    read -ra controllers <"$1/cgroup.controllers" || return 0 # empty where v1 holds them all
    for controller in "${controllers[@]}"; do
        echo "+$controller" >"$1/cgroup.subtree_control" 2>/dev/null ||
            say "cgroup controller $controller cannot be delegated from $1 -> continuing without it"
    done
}

# v1: a cpuset takes no process before it has CPUs and memory nodes.
cgroup_copy_cpuset() {
    local file
    [[ -e $1/cpuset.cpus && -e $1/cgroup.clone_children ]] || return 0
    for file in cpuset.cpus cpuset.mems; do
        [[ -n $(<"$1/$file") ]] || printf '%s\n' "$(<"${1%/*}/$file")" >"$1/$file"
    done
}

# Moves the shell that runs this into $1. "0" means the writer: moving oneself is quick, while
# moving another process by its pid waits for the kernel (milliseconds for each hierarchy).
cgroup_enter() {
    local mount dir
    for mount in $(cgroup_mounts); do
        dir=$mount$LAB_CGROUP/$1
        if [[ -e $dir/tasks ]]; then echo 0 >"$dir/tasks"; else echo 0 >"$dir/cgroup.procs"; fi
    done
}

# True if process $1 is one of $2's (a path below the lab's root).
cgroup_holds() {
    local lines=()
    [[ -n $1 ]] && mapfile -t lines 2>/dev/null <"/proc/$1/cgroup" &&
        [[ "${lines[*]} " = *":$LAB_CGROUP/$2"[/\ ]* ]]
}

# Those of containers go while they are being listed.
cgroup_dirs() {
    local mount roots=()
    for mount in $(cgroup_mounts); do
        [[ ! -d $mount$LAB_CGROUP ]] || roots+=("$mount$LAB_CGROUP")
    done
    [[ ${#roots[@]} -eq 0 ]] || find "${roots[@]}" -depth -type d 2>/dev/null || true
}

# Sets $1, a path below the lab's root, to FROZEN or THAWED. A cgroup below that was frozen itself stays frozen.
cgroup_freeze() {
    if [[ -d /sys/fs/cgroup/freezer ]]; then
        echo "$2" >"/sys/fs/cgroup/freezer$LAB_CGROUP/$1/freezer.state"
    else
        if [[ $2 = FROZEN ]]; then echo 1; else echo 0; fi >"/sys/fs/cgroup$LAB_CGROUP/$1/cgroup.freeze"
    fi
}

# Kills the frozen processes below $1. With v1 they die only when they thaw; they run nothing before that.
cgroup_kill_frozen() {
    local states state
    mapfile -t states < <(grep -rlsE --include=freezer.state 'FROZEN|FREEZING' "/sys/fs/cgroup/freezer$LAB_CGROUP/$1")
    {
        # shellcheck disable=SC2046 # a list of numbers
        for state in "${states[@]}"; do kill -KILL $(cat "${state%/*}/cgroup.procs"); done
        for state in "${states[@]}"; do echo THAWED >"$state"; done
    } 2>/dev/null || true # some are empty or gone
}

# Kills what runs in the lab until nothing does; what forks meanwhile is met in the next round.
# The last process of a host unmounts its file systems as it exits, which takes long if much is still unwritten.
cgroup_kill_all() {
    local pids end=$((SECONDS + 90))
    while ((SECONDS < end)); do
        pids=$(cgroup_dirs | sed 's|$|/cgroup.procs|' | { xargs -r -d '\n' cat 2>/dev/null || true; } | sort -u)
        [[ -n $pids ]] || return 0
        # shellcheck disable=SC2086 # a list of numbers
        kill -KILL $pids 2>/dev/null || true # some are gone already
        cgroup_kill_frozen .
        sleep 0.02
    done
    die "cannot kill these processes: $(tr '\n' ' ' <<<"$pids")"
}

# A cgroup stays busy for a moment after its last process ended.
cgroup_remove_all() {
    local round dirs
    for ((round = 0; round < 100; round++)); do
        dirs=$(cgroup_dirs)
        [[ -n $dirs ]] || return 0
        # shellcheck disable=SC2086 # cgroup paths are ours and have no spaces
        rmdir $dirs 2>/dev/null && return 0
        sleep 0.02
    done
    die "cgroups that cannot be removed: $(tr '\n' ' ' <<<"$dirs")"
}
