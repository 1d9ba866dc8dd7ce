"""Tocsin as process 1 of a container, which gets no signal that it has no handler for."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from tests.support.processes.process import WAIT_TIMEOUT, clean_environment, tocsin_command

pytestmark = pytest.mark.needs("user-namespaces")

AS_FIRST = ("unshare", "--user", "--map-root-user", "--pid", "--fork", "--kill-child")

LIBRARY = """
import time
print("loading", flush=True)
while True:
    time.sleep(0.05)  # `signal.pause` would miss a signal that comes just before it.
"""
"""What is loaded instead of the first library: it says so, and the program gets no further."""


@pytest.mark.parametrize("command", ["serve", "migrate"])
def test_sigterm_ends_the_process_during_startup(command: str, tmp_path: Path) -> None:
    (tmp_path / "typer.py").write_text(LIBRARY)
    with subprocess.Popen(
        [*AS_FIRST, *tocsin_command(), command],
        env=clean_environment({"PYTHONPATH": str(tmp_path)}),
        cwd=tmp_path,
        stdout=subprocess.PIPE,
    ) as unshare:
        try:
            assert unshare.stdout is not None
            assert unshare.stdout.readline() == b"loading\n"
            (first,) = Path(f"/proc/{unshare.pid}/task/{unshare.pid}/children").read_text().split()
            os.kill(int(first), signal.SIGTERM)
            assert unshare.wait(WAIT_TIMEOUT) == 128 + signal.SIGTERM
        finally:
            unshare.kill()
