"""A server program on a free loopback port, which does not run as root."""

import shutil
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Self

from tests.support.postgres.postgres import _as_nobody
from tests.support.processes.process import WAIT_TIMEOUT, die_together, free_port, wait_until


class Daemon:
    """Set ``command``, then enter it. It can be stopped and started again on the same port."""

    def __init__(self) -> None:
        self.port = free_port()
        self.command: list[str] = []
        self.folder = Path(tempfile.mkdtemp(prefix="tocsin-daemon-"))
        self._process: subprocess.Popen[bytes] | None = None
        if user := _as_nobody().get("user"):
            shutil.chown(self.folder, user)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        shutil.rmtree(self.folder)

    def write(self, name: str, text: str) -> str:
        """Create a file in its folder, and return the path."""
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def start(self) -> None:
        with (self.folder / "log").open("ab") as log:
            command = [*die_together(), *self.command]
            self._process = subprocess.Popen(command, stdout=log, stderr=log, **_as_nobody())
        wait_until(self._is_listening, f"{self.command[0]} listens")

    def stop(self) -> None:
        assert self._process
        self._process.terminate()
        self._process.wait(WAIT_TIMEOUT)

    def _is_listening(self) -> bool:
        assert self._process
        assert self._process.poll() is None, (self.folder / "log").read_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0
