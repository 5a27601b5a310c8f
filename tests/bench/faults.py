"""A peer's fault costs its cells in one benchmark; a fault of ours ends the benchmark with an error.

A `side` is "ours" or the name of a peer. Whatever drives or checks one side goes through attempt(), and its samples
reach the table through series()."""
import traceback
from collections.abc import Callable, Iterable
from typing import Any

from table import Fault, Series

noted: dict[str, Fault] = {}  # by peer; `run` empties it before each benchmark


def attempt(side: str, action: Callable[..., Any], *args: Any) -> Any:
    """Returns action(*args). If a peer fails, returns None, and does not call that peer's later actions."""
    if side in noted:
        return None
    try:
        return action(*args)
    except Exception as error:
        if side == "ours":
            raise
        traceback.print_exc()
        noted[side] = Fault(" ".join(f"{type(error).__name__}: {error}".split()))
        return None


def series(side: str, samples: Iterable[float]) -> Series | Fault:
    """A peer that has failed gets no figure: its earlier samples may be as wrong as the one that was noticed."""
    return noted.get(side) or Series(samples)
