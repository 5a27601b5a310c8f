"""Shows whether two instances of a service have written to shared storage at once, by what they wrote there."""
import pathlib

INTERVAL_S = 0.1
# Appends the instance's name to /data/writers for as long as the container runs. `read` waits without a new process.
STAMP = ("read name </proc/sys/kernel/random/uuid; busybox sleep 9999999 | "
         f"while :; do echo $name >>/data/writers; read -t {INTERVAL_S}; done")


def stamps(directory):
    return pathlib.Path(directory, "writers").read_text().split("\n")[:-1]


def overlap_s(names):
    """For how long instances went on writing after a successor's first write."""
    order = {}
    return INTERVAL_S * sum(order.setdefault(name, len(order)) < len(order) - 1 for name in names)
