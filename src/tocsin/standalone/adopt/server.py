"""What ``tocsin runner adopt`` asks the server."""

from __future__ import annotations

import signal
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from tocsin.standalone.runner.addresses import call_any_node
from tocsin.standalone.runner.clock import measure_offset
from tocsin.standalone.runner.failure import Failed
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.journal import ConnectionSettings
from tocsin.standalone.runner.schedules import read_schedules
from tocsin.standalone.runner.server import Unavailable
from tocsin.standalone.sockets import TIMEOUT

MAX_CLOCK_OFFSET_MS = 3_000
"""Cron follows this host's clock and jobs the server's. Both must agree on the current minute."""


class Server:
    """A server that takes schedules from this host's runner."""

    def __init__(self, settings: ConnectionSettings) -> None:
        self._settings = settings
        sent_at, response = time.time(), self.call("check", {})
        self.runner: str = response["name"]
        if "stored" not in response:
            raise Failed("the server is too old for this command; upgrade it")
        if not response["allow_schedules"]:
            raise Failed(f"an admin must first run: tocsin runners allow-schedules {self.runner}")
        if response["drained"]:
            raise Failed(f"this runner is drained; first run: tocsin runners resume {self.runner}")
        if (offset := abs(measure_offset(0, sent_at, response))) > MAX_CLOCK_OFFSET_MS:
            raise Failed(
                f"the clocks of this host and the server differ by {offset / 1_000:.0f} s, so a "
                "run could be missed; synchronize them first"
            )

    def call(
        self, action: str, body: Mapping[str, Any], timeout: float = TIMEOUT
    ) -> dict[str, Any]:
        """Return the response to a request; raise ``Failed`` or ``Unavailable``."""
        settings = self._settings
        status, response = call_any_node(
            settings.addresses, action, settings.read_key(), body, timeout
        )
        if status != 200:
            raise Failed(f"the server returned {status}: {response.get('detail')}")
        return response

    def confirm(
        self, files: ConfigFiles, commands: Collection[str], status: str, timeout: float
    ) -> set[str]:
        """Wait until the runner has stored the jobs with a status; return those that it has."""
        files.reload()
        schedules = {name: job for name, job in read_schedules(files).items() if name in commands}
        confirmed: set[str] = set()
        with _time_limit(timeout):
            while len(confirmed) < len(schedules):
                time.sleep(0.5)
                with suppress(Failed, Unavailable):
                    stored = self.call("check", {"schedules": schedules})["stored"]
                    confirmed = {name for name in schedules if stored.get(name) == status}
        return confirmed


class _TimeIsUp(BaseException):
    """Ends a wait, also in the middle of a request."""


@contextmanager
def _time_limit(seconds: float) -> Iterator[None]:
    def interrupt(*_: object) -> None:
        raise _TimeIsUp

    signal.signal(signal.SIGALRM, interrupt)
    with suppress(_TimeIsUp):
        signal.alarm(max(1, int(seconds)))
        try:
            yield
        finally:
            signal.alarm(0)
