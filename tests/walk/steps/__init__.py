"""The table of steps. Each does what the manual tells an operator to do, and records what must hold afterwards."""
from steps import usage, projects, hosts  # noqa: F401 (they fill the table, in this order)
