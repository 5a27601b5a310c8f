# shellcheck shell=bash
# disk.sh - in a lab with --disks, each host's data root is a file system of its own, on a sparse image.
# `boot` mounts it in the host's mount namespace only, so its loop device is released when the host ends.

disk_image() { echo "$LAB_DIR/$1/data.img"; }
disk_exists() { [[ -e $LAB_DIR/$1/data.img ]]; }

# Makes the image if there is none, and waits until the host's previous boot has released it.
disk_prepare() {
    [[ -e $LAB_DIR/disks && $1 != "$REGISTRY_HOST" ]] || return 0
    local image deadline=$((SECONDS + LAB_WAIT_S))
    image=$(disk_image "$1")
    disk_exists "$1" || { truncate -s 32G "$image" && mkfs.ext4 -q -J size=32 "$image"; }
    while [[ -n $(losetup -j "$image") ]]; do
        [[ $SECONDS -lt $deadline ]] || die "the disk of $1 is still in use: close what has its files open"
        sleep 0.05
    done
}

disk_fail() {
    local pid
    disk_exists "$1" || die "$1 has no disk of its own: deploy/lab down, then up N --disks"
    pid=$(host_init_pid "$1") || die "$1 is not running: deploy/lab restart $1"
    "$LAB_HOME/lab.d/fail_disk.py" "/proc/$pid/root$LAB_DIR/$1/data" "$(disk_image "$1")"
}
