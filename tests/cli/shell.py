"""Run commands in a folder against a real server."""

from pathlib import Path

import pytest

from tests.support.processes.process import Tocsin
from tocsin.cli.main import run

Captured = pytest.CaptureFixture[str]
FILE = """\
owner: shop
jobs:
  - name: yearly
    schedule: {cron: "0 0 1 1 *"}
    target: {log: "{{ fire_time }}"}
    tags: [old]
    metadata: {ticket: null}
  - name: resting
    status: paused
    schedule: {every: 1s}
    target: {log: hi}
monitors:
  - {name: import, schedule: {every: 30d}}
channels:
  - {name: ops, kind: webhook, settings: {url: "http://127.0.0.1:PORT/alerts"}}
rules:
  - {name: loud, when: {tags: [old]}, failures: 2, channels: [ops]}
silences:
  - {name: night, recurring: {every: 1d}, duration: 8h}
"""


class Shell:
    """Runs commands in a folder, against a server."""

    def __init__(self, server: Tocsin, folder: Path, capfd: Captured) -> None:
        self.server = server
        self.path = folder / "tocsin.yaml"
        self.capfd = capfd
        self.text = ""
        self.port = 0
        """Ours, so that nobody else is called."""

    def write(self, text: str) -> None:
        """Make it the file."""
        self.text = text
        self.path.write_text(text)

    def edit(self, old: str, new: str) -> None:
        """Change the file."""
        assert old in self.text
        self.write(self.text.replace(old, new))

    def apply(self, *options: str, status: int = 0) -> str:
        """Apply the file; what was printed."""
        return self.run("apply", str(self.path), *options, status=status)

    def run(self, *words: str, status: int = 0) -> str:
        """Run a command; what was printed."""
        found = run(list(words))
        out, err = self.capfd.readouterr()
        assert found == status, out + err
        return err + out
