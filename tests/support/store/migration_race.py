"""Processes that migrate one database at the same moment."""

import subprocess
import sys

from tests.support.processes.process import WAIT_TIMEOUT

_PROGRAM = """
import multiprocessing, sys
import alembic.command
from tocsin.store.{store} import migrate

def race():
    start.wait()
    sys.stdout.write(f"{{migrate(sys.argv[1])}} ")

forks = multiprocessing.get_context("fork")
start = forks.Barrier({count})
for _ in range({count}):
    forks.Process(target=race).start()
"""


def race_migrations(store: str, database: str, count: int) -> list[bool]:
    """Return for each process that has succeeded whether it changed the schema."""
    command = [sys.executable, "-c", _PROGRAM.format(store=store, count=count), database]
    output = subprocess.check_output(command, text=True, timeout=WAIT_TIMEOUT)
    return sorted(word == "True" for word in output.split())
