#!/bin/bash
# host.sh - the part of `swarm setup` that runs on a host, as root. remote.c sends it to `bash -s`, followed by a
# line that calls one of its commands. $1 is ssh's SSH_CONNECTION. A command that fails says why in its last line.
set -euo pipefail
umask 022
export LC_ALL=C PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 # no question, and no restart of other services

read -r _ _ ssh_address ssh_port <<<"${1:-}"
socket=/run/swarm/swarm.sock
work=/var/lib/swarm-setup # exists from the start of an installation until it is complete
probes=/run/swarm-setup.probes

die() {
    echo "$*"
    exit 1
}
has() { command -v "$1" >/dev/null; }
# expect PATTERN COMMAND...: the command must succeed, and its output match. The caller reads BASH_REMATCH.
expect() {
    local said
    if said=$("${@:2}" 2>&1) && [[ $said =~ $1 ]]; then return; fi
    die "cannot read the output of \`${*:2}\`: ${said//$'\n'/ }"
}
api() { timeout 30 swarm -H "unix://$socket" "$@" 2>/dev/null; }
has_real_docker() { has docker && [[ ! $(command -v docker) -ef $(command -v swarm) ]]; }
# shellcheck disable=SC1091 # the host's file
takes_package() (. /etc/os-release && [[ ${ID:-}-${VERSION_ID:-} = debian-1[23] ]])

# The tarball carries these.
missing_helpers() {
    local name
    takes_package && [[ ! -e $(dirname "$(realpath "$(command -v swarmd || echo /)")")/../.swarm ]] || return 0
    for name in haproxy lego restic gpgv; do has $name || printf '%s ' $name; done
}

firewall() {
    if has ufw && grep -qsi '^ENABLED=.\?yes' /etc/ufw/ufw.conf && expect 'Status: (in)?active' ufw status &&
        [[ -z ${BASH_REMATCH[1]} ]]; then
        echo firewall=ufw
    elif has firewall-cmd && firewall-cmd --state &>/dev/null; then
        echo firewall=firewalld
    fi
}

# listeners KEY PORT...: prints the fact, with "80/tcp (nginx) " for each of these ports that is in use.
listeners() {
    local port found taken=''
    for port in "${@:2}"; do
        found=$(ss -Hlnp "--${port#*/}" "sport = :${port%/*}") || die "ss cannot tell whether $port is in use"
        [[ -n $found && $found != *'(("swarmd"'* ]] || continue
        if [[ $found =~ \(\(\"([^\"]+) ]]; then taken+="$port (${BASH_REMATCH[1]}) "; else taken+="$port "; fi
    done
    echo "$1=$taken"
}

swarm_facts() {
    # The join of an interrupted run may still be under way.
    while [[ $(api info --format '{{.Swarm.LocalNodeState}}') = pending && $SECONDS -lt 30 ]]; do sleep 1; done
    api info --format $'state={{.Swarm.LocalNodeState}}\nnode_id={{.Swarm.NodeID}}\nnode_address={{.Swarm.NodeAddr}}' || return 0
    [[ $(api info --format '{{.Swarm.ControlAvailable}}') = true ]] || return 0
    api node ls -q | xargs -r timeout 30 swarm -H "unix://$socket" node inspect \
        --format 'node={{.ID}} {{.Spec.Role}} {{.Status.State}} {{.Status.Addr}} {{.Description.Hostname}}' || return 0
    [[ $(api network encryption --format '{{.Stage}}') != required ]] || echo is_encrypted=yes
    [[ $(api info --format '{{.Swarm.Cluster.DataPathPort}}{{range .Swarm.RemoteManagers}} {{.Addr}}{{end}}') =~ \
        ^4789(\ [^ ]+:2377)*$ ]] || echo has_own_ports=yes
    ! grep -qs volume-port /etc/swarm/daemon.json || echo has_own_ports=yes
}

# ---- commands

# Prints what facts.h describes. It changes nothing, but the kernel may load WireGuard's module.
facts() {
    local networks
    has ss || die "it lacks the programs ip and ss: install iproute2"
    collect_probes >/dev/null # those of an interrupted run
    [[ $(unshare --net ip link add trial type wireguard 2>&1) != *@(Unknown device|not supported)* ]] ||
        echo lacks_wireguard=yes
    expect '^([^ ]+) ([0-9][^ ]+) ([^ ]+)$' uname -nrm
    printf '%s\n' "hostname=${BASH_REMATCH[1]}" "kernel=${BASH_REMATCH[2]}"
    sed 's/x86_64/amd64/; s/aarch64/arm64/' <<<"architecture=${BASH_REMATCH[3]}"
    expect ' ([0-9]+) +([0-9]+%|-) +/' df -Pk /var/lib # POSIX's options: Rust's df lacks some of GNU's
    echo "free_mib=$((BASH_REMATCH[1] / 1024))"
    echo "ssh_port=${ssh_port:-22}"
    echo "missing_helpers=$(missing_helpers)"
    firewall
    listeners taken_ports 2377/tcp 7946/tcp 4788/udp 4789/udp
    listeners taken_web_ports 80/tcp 443/tcp
    [[ ! -d /run/systemd/system ]] || echo has_systemd=yes
    ! takes_package || echo takes_package=yes
    ! has swarmd || echo has_swarmd=yes
    [[ ! -d $work ]] || echo is_half_installed=yes
    [[ -z ${SUDO_USER:-} || " $(id -nG "$SUDO_USER") " = *' swarm '* ]] || echo "user_to_add=$SUDO_USER"
    if has_real_docker; then
        echo has_docker=yes
        # While it is stopped or locked, its ports are free.
        [[ ! -e /var/lib/docker/swarm/state.json ]] || echo "taken_ports=those of its Docker swarm"
        # Asking a Docker that does not run would start it, by its socket unit.
        if [[ -s /run/docker.pid && -d /proc/$(</run/docker.pid) ]]; then
            networks=$(timeout 30 docker network ls -q | xargs -r timeout 30 docker network inspect) ||
                die "its Docker runs, but does not list its networks. Run there: docker network ls"
            [[ $networks != *'enable_icc": "false"'* ]] || echo docker_isolates=yes
        fi
    fi
    # The address that ssh came to is first. Bridges of containers and virtual machines lead to no other host.
    ip -o address show scope global up |
        sed -E -e '/^[0-9]+: lo | temporary /d' -e "s|.* inet6? ($ssh_address)[/ ].*|1 address=\1|" \
            -e '/^[0-9]+: (docker|br-|swarm|slb|sob|virbr|lx[cd]br|cni|podman)/d' -e 's|.* inet6? ([0-9a-f.:]+).*|2 address=\1|' |
        sort -s -k 1,1 | cut -c 3-
    ! has swarm || swarm_facts
}

# probe watch|send PORT ADDRESS...: probe.py follows on standard input. A host that cannot run it reports nothing.
probe() {
    if [[ $1 = send ]]; then python3 -I - "$@"; else python3 -I - "$@" &>/dev/null 3>&-; fi || true
}

# Ends the watcher, which holds the lock until it has written the file.
collect_probes() {
    [[ ! -e $probes ]] || (exec <$probes && rm $probes && flock --wait 30 0 && cat) || true
}

# scan PORT ADDRESS [PORT ADDRESS...]: prints an ssh host key that answers at each, for hosts without Python. Networks
# of different providers may use the same addresses, so an answer alone does not show that it is the host we mean.
scan() {
    while [[ $# -gt 0 ]]; do
        ssh-keyscan -T 5 -t ed25519,ecdsa,rsa -p "$1" "$2" 2>/dev/null | sed -n "s/^[^#]* /key=$2 /p" | sort | head -n 1 &
        shift 2
    done
    wait
}

# Runs a command silently. It waits for up to 10 minutes while apt is locked, as it is on a cloud host's first boot.
run() {
    local said told=''
    until said=$("$@" 2>&1 </dev/null 9>&-); do
        [[ $said = *'Could not get lock'* && $SECONDS -lt 600 ]] ||
            die "$1 failed: $(grep -E -m 3 'Depends:|^E: |rror' <<<"$said" | tr '\n' ' ' || tail -n 1 <<<"$said")"
        [[ -n $told ]] || echo "$(uname -n): waiting for another program that uses apt" >&3
        told=yes
        sleep 2
    done
}

apt_install() {
    (run apt-get update) >/dev/null || true # one broken source need not matter
    [[ -z $(ls -A /var/lib/dpkg/updates) ]] || (run dpkg --configure --pending) >/dev/null || true # after a power cut
    run apt-get install --yes --no-remove --no-install-recommends "$@"
}

# Only `swarm upgrade` on this host needs it, so a host without a mirror does without.
install_gpgv() {
    has gpgv || (if has apt-get; then apt_install gpgv; else run dnf install --assumeyes gnupg2; fi) >/dev/null ||
        echo "$(uname -n): gpgv cannot be installed, so swarm upgrade cannot verify a release there" >&3
}

# install_helpers [PACKAGE...]. Swarm runs an HAProxy of its own; one that was there before is the user's.
install_helpers() {
    local missing
    read -ra missing <<<"$(missing_helpers | sed s/gpgv//)"
    apt_install "${missing[@]}" "$@"
    [[ ${missing[0]:-} != haproxy ]] || run systemctl disable --now haproxy.service
    install_gpgv
}

install_tarball() {
    if has rsync && has tar && has ps; then
        :
    elif has apt-get; then
        apt_install rsync tar procps
    elif has dnf; then
        run dnf install --assumeyes rsync tar procps-ng
    fi
    install_gpgv
    run tar -xzf $work/swarm.tar -C $work --strip-components 1 --no-same-owner
    run bash $work/install
}

# install_release deb|tar SHA256: the file follows on standard input.
install_release() {
    exec 9>/run/swarm-setup.lock
    flock --wait 900 9 || die "an earlier swarm setup is still installing there"
    mkdir -p $work
    cat >"$work/swarm.$1"
    [[ $(sha256sum <"$work/swarm.$1") = "$2 "* ]] || die "the file did not arrive whole: is the disk full?"
    if has_real_docker; then # Docker sets up its firewall rules and its socket only if it starts first
        mkdir -p /etc/systemd/system/swarmd.service.d
        printf '[Unit]\nAfter=docker.service\n' >/etc/systemd/system/swarmd.service.d/after-docker.conf
    fi
    if [[ $1 = deb ]]; then install_helpers apparmor tzdata $work/swarm.deb; else install_tarball; fi
    run systemctl start swarmd.service # the host's policy-rc.d may have kept the package from it
    sync
    rm -r $work
}

add_user() { run usermod --append --groups swarm "$SUDO_USER"; }

# A reload would drop Docker's rules, so both configurations are changed.
firewalld_add() {
    local zone zones
    zones=$({ firewall-cmd --get-default-zone && firewall-cmd --get-active-zones; } | grep -o '^[^ ]\+' | sort -u) ||
        die "firewall-cmd does not list its zones"
    for zone in $zones; do
        [[ $zone != @(trusted|docker|libvirt*|drop|block) || $zone = "$(firewall-cmd --get-default-zone)" ]] || continue
        run firewall-cmd --zone="$zone" "$@"
        run firewall-cmd --zone="$zone" --permanent "$@"
    done
}

# open_to_nodes ufw|firewalld ADDRESS...
open_to_nodes() {
    local address port family rules=()
    for address in "${@:2}"; do
        if [[ $1 = ufw ]]; then
            run ufw prepend allow proto tcp from "$address" to any port 2377,7946 comment swarm
            run ufw prepend allow proto udp from "$address" to any port 4788:4790 comment swarm
        fi
        if [[ $address = *:* ]]; then family=ipv6; else family=ipv4; fi
        for port in 2377/tcp 7946/tcp 4788-4790/udp; do
            rules+=("--add-rich-rule=rule family=$family source address=$address port port=${port%/*} protocol=${port#*/} accept")
        done
    done
    [[ $1 = ufw || ${#rules[@]} -eq 0 ]] || firewalld_add "${rules[@]}"
}

# open_web ufw|firewalld
open_web() {
    if [[ $1 = ufw ]]; then run ufw allow 80,443/tcp comment swarm; else firewalld_add --add-service={http,https}; fi
}

exec 3>&2 2>&1
