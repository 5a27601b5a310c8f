"""What tests/run coverage leaves for the other tools: each test's duration, and the functions that it ran."""
import json
import os
from typing import NamedTuple

from suite import ROOT

PATH = ROOT / "build-coverage/tests.json"


class Recorded(NamedTuple):
    seconds: float
    functions: frozenset[str]  # "name", or "file.c:name" for a static function

    def ran(self, source: str, function: str) -> bool:
        return function in self.functions or f"{os.path.basename(source)}:{function}" in self.functions


def load() -> dict[str, Recorded]:
    """Test's name -> its record. Empty if coverage was never measured in this tree."""
    if not PATH.exists():
        return {}
    return {name: Recorded(seconds, frozenset(functions))
            for name, (seconds, functions) in json.loads(PATH.read_text()).items()}


def save(records: dict[str, Recorded]) -> None:
    PATH.write_text(json.dumps({name: [r.seconds, sorted(r.functions)] for name, r in records.items()}))
