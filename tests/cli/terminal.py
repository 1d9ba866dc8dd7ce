"""Runs the command line as a person at a terminal does."""

import os
import pty
import subprocess
from contextlib import suppress

from tests.support.processes.process import WAIT_TIMEOUT, clean_environment, tocsin_command


def run_at_terminal(*words, answer="", **streams):
    """Run a command in a terminal of 80 columns; return its exit code and what it showed."""
    settings = {name: os.environ[f"TOCSIN_{name}"] for name in ("SERVER", "KEY", "NAMESPACE")}
    environment = {f"TOCSIN_{name}": value for name, value in settings.items()}
    screen, terminal = pty.openpty()
    os.write(screen, f"{answer}\n".encode())
    ended = subprocess.run(
        [*tocsin_command(), *words],
        env=clean_environment(environment | {"COLUMNS": "80", "TERM": "dumb"}),
        timeout=WAIT_TIMEOUT,
        check=False,
        **dict.fromkeys(("stdin", "stdout", "stderr"), terminal) | streams,
    )
    os.close(terminal)
    shown = b""
    with suppress(OSError):  # Linux reports the end of a terminal's output as an error.
        while chunk := os.read(screen, 4_096):
            shown += chunk
    os.close(screen)
    return ended.returncode, shown.decode()
