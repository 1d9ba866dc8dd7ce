"""``tocsin exec`` as a process, in front of a server that answers as it is told."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from tests.support.processes.process import WAIT_TIMEOUT, clean_environment, tocsin_command
from tests.support.standalone.single_file import single_file
from tests.unit.cli.fake_api import FakeApi

REPORTS = "/monitors/nightly/reports"
PROGRAMS = ("installed", pytest.param("single-file", marks=pytest.mark.needs("python39")))


class Lab:
    """Runs commands under a monitor named ``nightly``."""

    def __init__(self, api: FakeApi, folder: Path, program: str = "installed") -> None:
        self.api = api
        self.program = tocsin_command() if program == "installed" else [single_file(folder)]
        self.kept = folder / "state" / "tocsin" / "kept"
        self.environment = clean_environment(
            {
                "TOCSIN_SERVER": api.url,
                "TOCSIN_KEY": "secret",
                "XDG_STATE_HOME": str(folder / "state"),
            }
        )
        self.switches = ["--no-background"]
        """No process may outlive a test and call a port that another test has taken since."""
        api.on("POST", REPORTS, {"health": "up"}, status=202)

    def command(self, *command: str, options: tuple[str, ...] = ()) -> list[str]:
        """The command line that runs a command."""
        options = (*self.switches, *options)
        return [*self.program, "exec", "--monitor", "nightly", *options, "--", *command]

    def run(
        self, *command: str, options: tuple[str, ...] = (), **more: Any
    ) -> subprocess.CompletedProcess[bytes]:
        """Run a command to its end."""
        more = {"capture_output": True, "env": self.environment, "timeout": WAIT_TIMEOUT} | more
        return subprocess.run(self.command(*command, options=options), check=False, **more)

    def start(self, *command: str, **more: Any) -> subprocess.Popen[bytes]:
        """Start a command whose output can be read."""
        more = {"stdout": subprocess.PIPE, "env": self.environment} | more
        return subprocess.Popen(self.command(*command), **more)

    def with_beats(self, *command: str, seconds: float) -> subprocess.Popen[bytes]:
        """The same with a heartbeat every so many seconds."""
        program = (
            "import sys; from tocsin.standalone.exec import options, wrapper; "
            f"wrapper.HEARTBEAT_INTERVAL = {seconds}; "
            "sys.exit(wrapper.run(options.parse_args(sys.argv[1:])))"
        )
        line = [sys.executable, "-c", program, *self.command(*command)[len(self.program) + 1 :]]
        return subprocess.Popen(line, env=self.environment, stdin=subprocess.PIPE)

    @property
    def reports(self) -> list[dict[str, Any]]:
        """What the server was told of the monitor."""
        return [one.body for one in self.api.asked if one.path == REPORTS]

    @property
    def said(self) -> list[str]:
        """What the reports say, in short."""
        return [report["status"] for report in self.reports]


def python(program: str) -> tuple[str, ...]:
    """A command that runs a Python program."""
    return (sys.executable, "-c", program)


def make_fifo(path: Path) -> Path:
    """A pipe with a name."""
    os.mkfifo(path)
    return path


def background_senders(state: Path) -> list[int]:
    """The background processes of ``tocsin exec`` that use this ``XDG_STATE_HOME``."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (process / "cmdline").read_bytes().endswith(b"exec.background\0"):
                variables = (process / "environ").read_bytes().split(b"\0")
                if f"XDG_STATE_HOME={state}".encode() in variables:
                    found.append(int(process.name))
    return found


@contextmanager
def ending_senders(state: Path) -> Iterator[None]:
    """End the background processes that a failed test leaves."""
    try:
        yield
    finally:
        for pid in background_senders(state):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
