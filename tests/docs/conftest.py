import os
import pathlib

import pytest

from lib.lab import ROOT


@pytest.fixture
def programs():
    return pathlib.Path(os.environ.get("LAB_BIN", f"{ROOT}/build/bin"))
