"""The fixtures and hooks of the end-to-end tests: a lab per file, `net verify` after each test, logs on failure."""
from e2e.conftest import lab, pytest_runtest_call, pytest_runtest_makereport, pytest_sessionstart

__all__ = ["lab", "pytest_runtest_call", "pytest_runtest_makereport", "pytest_sessionstart"]
