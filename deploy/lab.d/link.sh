# shellcheck shell=bash
# link.sh - a slow, lossy or narrow link on a host's eth0.
#
# For delay and loss, the frames that leave the bridge by port pN take a detour: tap device dN, delay.py, dN, pN.

link_degrade() {
    local name=$1 delay_ms=0 loss=0 rate='' number='^[0-9]+(\.[0-9]+)?$'
    local usage="degrade HOST [--delay MS] [--loss PERCENT] [--rate 20mbit]"
    shift
    while [[ $# -gt 1 ]]; do
        case $1 in
        --delay) delay_ms=$2 ;;
        --loss) loss=$2 ;;
        --rate) rate=$2 ;;
        *) misused "$usage" ;;
        esac
        shift 2
    done
    [[ $# -eq 0 && $delay_ms =~ $number && $loss =~ $number && $rate =~ ^([1-9][0-9]*[kmg]bit)?$ ]] || misused "$usage"
    host_running "$name" || die "$name is not running: deploy/lab restart $name"
    link_restore "$name"
    : >"$LAB_DIR/$name/degraded"
    [[ $delay_ms = 0 && $loss = 0 ]] || link_delay "$(host_index "$name")" "$delay_ms" "$loss"
    [[ -z $rate ]] || link_narrow "$name" "$rate"
}

link_delay() {
    (
        close_inherited_fds
        cgroup_enter lan
        in_lan "$LAB_HOME/lab.d/delay.py" "d$1" "$2" "$3" </dev/null >>"$LAB_DIR/lan.log" 2>&1
    ) || die "cannot delay frames: $(tail -n 1 "$LAB_DIR/lan.log")"
    in_lan ip link set "d$1" up
    # The filter with indev lets the frames pass that return from the detour.
    in_lan tc -batch - <<TC
qdisc add dev d$1 clsact
filter add dev d$1 ingress u32 match u32 0 0 action mirred egress redirect dev p$1
qdisc add dev p$1 clsact
filter add dev p$1 egress prio 1 u32 match u32 0 0 indev d$1 classid 1:1
filter add dev p$1 egress prio 2 u32 match u32 0 0 action mirred egress redirect dev d$1
TC
}

link_narrow() {
    local queue=(root tbf rate "$2" burst 32k latency 500ms)
    in_lan tc qdisc add dev "p$(host_index "$1")" "${queue[@]}"
    (host_exec "$1" tc qdisc add dev eth0 "${queue[@]}")
}

# Deletes whichever of the parts exist.
link_restore() {
    [[ -e $LAB_DIR/$1/degraded ]] || return 0
    local n
    n=$(host_index "$1")
    {
        in_lan tc qdisc del dev "p$n" clsact
        in_lan tc qdisc del dev "p$n" root
        in_lan ip link del "d$n"
        (host_exec "$1" tc qdisc del dev eth0 root)
    } 2>/dev/null || true
    rm "$LAB_DIR/$1/degraded"
}
