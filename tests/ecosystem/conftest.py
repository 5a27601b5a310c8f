"""The fixtures and hooks of the end-to-end tests: a lab per file, `net verify` after each test, logs on failure."""
import os

from e2e.conftest import (lab, pytest_collection_modifyitems, pytest_runtest_call, pytest_runtest_makereport,
                          pytest_sessionstart)

__all__ = ["lab", "pytest_collection_modifyitems", "pytest_runtest_call", "pytest_runtest_makereport",
           "pytest_sessionstart"]

# tests/run says so if it could not download cAdvisor.
collect_ignore = [] if os.environ.get("CADVISOR") else ["test_cadvisor.py"]
