"""The last log lines of failed containers."""

import time

from tocsin.cli.watch.kubernetes.connection import Connection, KubernetesError
from tocsin.cli.watch.kubernetes.pods import Log
from tocsin.cli.watch.reporter import Reporter

TIMEOUT = 3
PAUSE = 30
"""Seconds without logs after a timeout, so that a dead node cannot delay each alert."""

MAX_BYTES = 100_000


class LogReader:
    """Reads up to ``lines`` lines; with 0 it sends no request."""

    def __init__(self, api: Connection, reporter: Reporter, lines: int) -> None:
        self._api, self._reporter, self._lines = api, reporter, lines
        self._paused_until = 0.0

    def read(self, key: str, log: Log | None) -> str | None:
        """Return the end of an entry's log, or why it is missing."""
        if not (self._lines and log and self._reporter.includes(key)):
            return None
        query = {
            "container": log.container,
            "previous": str(log.is_previous).lower(),
            "tailLines": self._lines,
            "limitBytes": 10 * MAX_BYTES,
        }
        reason = "Kubernetes did not respond in time"
        try:
            if time.monotonic() >= self._paused_until:
                data: bytes = self._api.get(log.path, query, TIMEOUT).data
                return data[-MAX_BYTES:].decode(errors="replace")
        except KubernetesError as error:
            reason = str(error)
        except Exception:  # noqa: BLE001  # the failure is reported in any case
            self._paused_until = time.monotonic() + PAUSE
        return f"The log could not be read: {reason}"
