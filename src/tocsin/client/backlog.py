"""Delivery of the reports of ``monitored``, and their retries during an outage of the server."""

import atexit
import os
import threading
import time
from bisect import insort
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Any

from ._sync.client import Client
from .errors import Conflict, NotFound, Refused, Unreachable
from .log import log, warn_once

MAX_REPORTS = 500
MAX_AGE = 86_400.0
"""Seconds after which an undelivered report is dropped."""

FIRST_BACKOFF = 0.25
MAX_BACKOFF = 5.0
"""Well below a source's interval, for which the server waits before it counts a miss."""

EXIT_TIMEOUT = 5.0
"""Seconds that the process waits at exit for undelivered reports."""


@dataclass(frozen=True, kw_only=True)
class Destination:
    """A monitor, and either a client or the server and namespace to create one for."""

    monitor: str
    client: Client | None = None
    server: str = ""
    namespace: str | None = None

    def connect(self) -> AbstractContextManager[Client]:
        """Return the client, which is closed after use only if it was created here."""
        if self.client is not None:
            return nullcontext(self.client)
        return Client(self.server, namespace=self.namespace, timeout=10.0)


@dataclass(frozen=True, kw_only=True, eq=False)
class Report:
    """The start or the end of a run."""

    destination: Destination
    definition: Mapping[str, Any]
    run: str
    status: str
    at: float
    """Seconds since 1970."""
    details: Mapping[str, Any]

    def deliver(self, client: Client) -> Exception | None:
        """Send the report; return the error if a retry may succeed, and log any other."""
        try:
            self._send_with_definition(client)
        except Exception as error:  # noqa: BLE001  # such as a client that was closed
            if _is_temporary(error):
                return error
            self.log_dropped(error)
        return None

    def log_dropped(self, reason: object) -> None:
        """Log that the report is lost."""
        name = self.destination.monitor
        log.warning("%s was not reported to the monitor %s: %s", self.status, name, reason)

    def _send_with_definition(self, client: Client) -> None:
        name, server = self.destination.monitor, self.destination.server
        try:
            # An empty definition would reset an existing monitor's settings.
            self._send(client, self.definition or None)
        except NotFound:
            self._send(client, self.definition)
        except Conflict as error:
            if error.code == "other_environment":
                warn_once(server, f"runs are not reported: {error}")
            elif error.code == "conflict":  # The server has stored the report.
                warn_once(server, f"the server ignored the settings of the monitor {name}: {error}")
            else:
                raise

    def _send(self, client: Client, definition: Mapping[str, Any] | None) -> None:
        name, at = self.destination.monitor, datetime.fromtimestamp(self.at, timezone.utc)
        client.monitors.report(
            name, self.status, run=self.run, at=at, monitor=definition, **self.details
        )


def _is_temporary(error: Exception) -> bool:
    if not isinstance(error, Refused):
        return isinstance(error, Unreachable)
    # A proxy may respond with 404 or 500 while the server restarts. Only Tocsin sends a code.
    from_proxy = error.status in {404, 500} and not error.code
    return from_proxy or error.status in {408, 429} or error.status > 500


class Backlog:
    """Undelivered reports in memory, which one thread retries in order for each monitor."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """Start empty, as a forked process must: its parent delivers the reports."""
        self._reports: list[Report] = []
        self._changed = threading.Condition()
        self._exiting = threading.Event()
        self._sending = False

    def has_reports(self, destination: Destination) -> bool:
        """Return whether a new report to a monitor would overtake an earlier one."""
        with self._changed:
            return any(report.destination == destination for report in self._reports)

    def add(self, report: Report) -> None:
        """Queue a report."""
        with self._changed:
            insort(self._reports, report, key=lambda queued: queued.at)
            excess = self._drop_excess(report.destination.monitor)
            if not self._sending:
                threading.Thread(target=self._retry, name="tocsin-backlog", daemon=True).start()
                self._sending = True
        for dropped in excess:
            dropped.log_dropped(f"more than {MAX_REPORTS} reports are undelivered")

    def _drop_excess(self, monitor: str) -> list[Report]:
        """If the backlog is full, drop a monitor's oldest reports, and failures last.

        Each monitor keeps one run, or a frequent job would make a rare one look missed.
        """
        if len(self._reports) <= MAX_REPORTS:
            return []
        own = [report for report in self._reports if report.destination.monitor == monitor]
        own.sort(key=lambda report: report.status == "failed")
        dropped = [report for report in own if report.run != own[-1].run]
        del dropped[len(self._reports) - MAX_REPORTS :]
        for report in dropped:
            self._reports.remove(report)
        return dropped

    def remove(self, report: Report) -> None:
        """Remove a report if it is queued."""
        with self._changed, suppress(ValueError):
            self._reports.remove(report)
            self._changed.notify_all()

    def close(self) -> None:
        """Retry at once for up to ``EXIT_TIMEOUT``, then drop what is left."""
        self._exiting.set()
        with self._changed:
            self._changed.wait_for(lambda: not self._reports, EXIT_TIMEOUT)
            left, self._reports = self._reports, []
        for report in left:
            report.log_dropped("the program exits")

    def _retry(self) -> None:
        backoff = FIRST_BACKOFF
        while True:
            time.sleep(FIRST_BACKOFF)
            self._exiting.wait(backoff - FIRST_BACKOFF)
            backoff = min(2 * backoff, MAX_BACKOFF)
            failed: set[Destination] = set()
            while report := self._find_next(failed):
                if not self._try_to_deliver(report):
                    failed.add(report.destination)
            with self._changed:
                if not self._reports:
                    self._sending = False
                    return

    def _find_next(self, skipped: set[Destination]) -> Report | None:
        with self._changed:
            return next(
                (report for report in self._reports if report.destination not in skipped), None
            )

    def _try_to_deliver(self, report: Report) -> bool:
        """Return false if the report must be retried."""
        if time.time() - report.at > MAX_AGE:
            report.log_dropped("it was undelivered for too long")
        else:
            try:
                with report.destination.connect() as client:
                    if report.deliver(client) is not None:
                        return False
            except Exception as error:  # noqa: BLE001  # the thread serves other reports too
                report.log_dropped(error)
        self.remove(report)
        return True


backlog = Backlog()
atexit.register(backlog.close)
if hasattr(os, "register_at_fork"):  # not on Windows
    os.register_at_fork(after_in_child=backlog.reset)
