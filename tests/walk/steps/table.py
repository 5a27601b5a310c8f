"""What a step is, and the hosts that one can be done to."""
import dataclasses
import typing

# Which requests a step must not lose: those to any host, those to the other hosts, or it promises nothing.
ALL, OTHERS, NONE = "all", "others", "none"


@dataclasses.dataclass
class Step:
    do: typing.Callable  # (cluster, shop, host)
    weight: int
    hosts: typing.Callable  # (cluster): the hosts that it can be done to now
    keeps: str
    restarts_others: bool  # whether daemons restart on hosts other than the chosen one


STEPS = {}  # in an order in which one host can go through all of them, and ends as the worker that it was


def step(weight, hosts=lambda c: [None], keeps=ALL, restarts_others=False):
    def add(function):
        STEPS[function.__name__] = Step(function, weight, hosts, keeps, restarts_others)
        return function
    return add


def when(condition):
    """For a step that is done to no host in particular."""
    return lambda c: [None] if condition(c) else []


def promotable(c):
    """Once no manager runs the release, the swarm's feature level rises, and no manager of the release can join."""
    return [host for host in c.workers if host not in c.old or c.old & c.managers]


def demotable(c):
    """The managers that remain must have a quorum."""
    def leaves_a_quorum(host):
        return 2 * len(c.managers - c.off - {host}) > len(c.managers) - 1
    return [host for host in sorted(c.managers) if leaves_a_quorum(host)]


def replaceable(c):
    return [] if c.old else [host for host in sorted(c.ids) if not c.managers & c.off - {host}]
