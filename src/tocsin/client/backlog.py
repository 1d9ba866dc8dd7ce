"""Delivery of the reports of ``monitored``, and their retries during an outage of the server."""

import atexit
import os
import threading
import time
from bisect import insort
from collections import Counter
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from copy import copy
from dataclasses import dataclass, replace
from datetime import datetime, timezone
from typing import Any

from ._sync.client import Client
from .errors import NotFound, Refused, Unreachable
from .log import log, warn_once
from .resending import (
    LOSS_SHOWN_FOR,
    Refusal,
    Round,
    Verdict,
    describe_loss,
    describe_wait,
    explain_limit,
    strip_refused_fields,
)

MAX_REPORTS = 500
MAX_AGE = 86_400.0
"""Seconds after which an undelivered report is dropped."""

FIRST_BACKOFF = 0.25
MAX_BACKOFF = 5.0
"""Well below a source's interval, for which the server waits before it counts a miss."""

REJECTED_KEY_BACKOFF = 30.0
"""The server blocks an address that often sends a wrong key, which would harm other programs."""

EXIT_TIMEOUT = 5.0
"""Seconds that the process waits at exit for undelivered reports."""


@dataclass(frozen=True, kw_only=True)
class Destination:
    """A monitor, and either a client or the server and namespace to create one for."""

    monitor: str
    client: Client | None = None
    server: str = ""
    namespace: str | None = None
    source: str = ""
    """The source that the monitor belongs to, if any."""

    @property
    def route(self) -> object:
        """What is equal for all monitors that are reached through one server with one key."""
        return self.client, self.server, self.namespace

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

    def deliver(self, client: Client) -> Refusal | None:
        """Send the report; return the refusal if it must be sent again, and log any other."""
        name, server = self.destination.monitor, self.destination.server
        try:
            self._send_with_definition(client)
        except Refused as error:
            refusal = Refusal(str(error), error.status, error.problem)
        except Unreachable as error:
            refusal = Refusal(str(error))
        except Exception as error:  # noqa: BLE001  # such as a client that was closed
            self.log_dropped(error)
            return None
        else:
            return None
        if shorter := strip_refused_fields({**self.details, "status": self.status}, refusal):
            del shorter["status"]
            if shorter != self.details:
                return replace(self, details=shorter).deliver(client)
        if refusal.verdict.keeps_report:
            return refusal
        if refusal.verdict is Verdict.STORED:
            warn_once(server, f"the server ignored the settings of the monitor {name}: {refusal}")
        elif refusal.code == "other_environment":  # It recurs with every run, and the source warns.
            warn_once(server, f"runs are not reported to the monitor {name}: {refusal}")
        else:
            self._drop_refused(refusal)
        return None

    def log_dropped(self, reason: object) -> None:
        """Log that the report is lost, and keep that for the inventory of its monitor's source."""
        message = describe_loss(self.destination.monitor, self.status, reason)
        log.warning("%s", message)
        backlog.record_loss(self.destination.source, message)

    def _drop_refused(self, refusal: Refusal) -> None:
        self.log_dropped(refusal)

    def _send_with_definition(self, client: Client) -> None:
        try:
            # An empty definition would reset an existing monitor's settings.
            self._send(client, self.definition or None)
        except NotFound:
            if self.definition:
                raise
            self._send(client, self.definition)

    def _send(self, client: Client, definition: Mapping[str, Any] | None) -> None:
        name, at = self.destination.monitor, datetime.fromtimestamp(self.at, timezone.utc)
        client.monitors.report(
            name, self.status, run=self.run, at=at, monitor=definition, **self.details
        )


def without_retries(client: Client) -> Client:
    """Return a client that never waits out one monitor's rate limit, which would delay the rest."""
    client = copy(client)
    client.monitors = copy(client.monitors)
    client.monitors._transport = copy(client.monitors._transport)
    client.monitors._transport.max_attempts = 1
    return client


class Backlog:
    """Undelivered reports in memory, which one thread retries by the rule in ``resending``."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """Start empty, as a forked process must: its parent delivers the reports."""
        self._reports: list[Report] = []
        self._refusals: dict[Report, Refusal] = {}
        """The last refusal of each queued report that has had one."""
        self._losses: dict[str, tuple[str, float]] = {}
        """By source, the description of its last lost report and when that was."""
        self._changed = threading.Condition()
        self._exiting = threading.Event()
        self._sending = False

    def has_reports(self, destination: Destination) -> bool:
        """Return whether a new report to a monitor must wait for an earlier one."""
        with self._changed:
            refusals = [
                self._refusals.get(report)
                for report in self._reports
                if report.destination == destination
            ]
        return any(
            not refusal or refusal.verdict is not Verdict.HOLD_REPORT for refusal in refusals
        )

    def record_loss(self, source: str, message: str) -> None:
        """Keep the description of a lost report for ``list_problems``."""
        self._losses[source] = message, time.monotonic()

    def list_problems(self, source: str) -> list[str]:
        """Return a source's recent loss, and why a report waits while others are accepted."""
        with self._changed:
            waits = [
                describe_wait(report.destination.monitor, refusal)
                for report, refusal in self._refusals.items()
                if report.destination.source == source and refusal.verdict is not Verdict.HOLD_ALL
            ]
        loss, lost_at = self._losses.get(source, ("", 0.0))
        is_recent = loss and time.monotonic() < lost_at + LOSS_SHOWN_FOR
        return [*waits[:1], loss] if is_recent else waits[:1]

    def add(self, report: Report) -> None:
        """Queue a report."""
        with self._changed:
            insort(self._reports, report, key=lambda queued: queued.at)
            excess = self._drop_excess()
            if not self._sending:
                threading.Thread(target=self._retry, name="tocsin-backlog", daemon=True).start()
                self._sending = True
        for dropped in excess:
            dropped.log_dropped(explain_limit(f"more than {MAX_REPORTS} reports are undelivered"))

    def _drop_excess(self) -> list[Report]:
        """If the backlog is full, drop the oldest reports of the fullest monitor, failures last.

        Each monitor keeps one run, or a frequent job would make a rare one look missed.
        """
        if len(self._reports) <= MAX_REPORTS:
            return []
        counts = Counter(report.destination.monitor for report in self._reports)
        [(monitor, _)] = counts.most_common(1)
        own = [report for report in self._reports if report.destination.monitor == monitor]
        own.sort(key=lambda report: report.status == "failed")
        dropped = [report for report in own if report.run != own[-1].run]
        del dropped[len(self._reports) - MAX_REPORTS :]
        for report in dropped:
            self.remove(report)
        return dropped

    def remove(self, report: Report) -> None:
        """Remove a report if it is queued."""
        with self._changed, suppress(ValueError):
            self._refusals.pop(report, None)
            self._reports.remove(report)
            self._changed.notify_all()

    def close(self) -> None:
        """Retry at once for up to ``EXIT_TIMEOUT``, then drop what is left."""
        self._exiting.set()
        with self._changed:
            self._changed.wait_for(lambda: not self._reports, EXIT_TIMEOUT)
            left, self._reports = self._reports, []
        for report in left:
            self._drop_at_limit(report, "the program exits")

    def _retry(self) -> None:
        backoff = FIRST_BACKOFF
        paused_until: dict[object, float] = {}
        while True:
            time.sleep(FIRST_BACKOFF)
            self._exiting.wait(backoff - FIRST_BACKOFF)
            backoff = min(2 * backoff, MAX_BACKOFF)
            self._send_round(paused_until)
            with self._changed:
                if not self._reports:
                    self._sending = False
                    return

    def _send_round(self, paused_until: dict[object, float]) -> None:
        """Try the reports once. ``paused_until`` has the routes whose key was rejected."""
        rounds: dict[object, Round] = {}
        seen: set[Report] = set()
        while reports := self._list_except(seen):
            seen.update(reports)
            for report in reports:
                route, monitor = report.destination.route, report.destination.monitor
                this_round = rounds.setdefault(route, Round())
                is_paused = time.monotonic() < paused_until.get(route, 0.0)
                if time.time() - report.at > MAX_AGE:
                    self._drop_at_limit(report, "it was undelivered for too long")
                elif is_paused and not self._exiting.is_set():
                    continue
                elif this_round.may_send(monitor) and (refusal := self._try_to_deliver(report)):
                    verdict = this_round.record(monitor, refusal)
                    if refusal.is_key_rejected and self._exiting.is_set():
                        self._give_up(report, refusal, verdict)
                    elif refusal.is_key_rejected and verdict is Verdict.HOLD_ALL:
                        paused_until[route] = time.monotonic() + REJECTED_KEY_BACKOFF

    def _list_except(self, seen: set[Report]) -> list[Report]:
        with self._changed:
            return [report for report in self._reports if report not in seen]

    def _try_to_deliver(self, report: Report) -> Refusal | None:
        """Return the refusal if the report stays in the backlog."""
        with self._changed:
            if report not in self._reports:  # It was removed during this round.
                return None
        refusal = None
        try:
            with report.destination.connect() as client:
                refusal = report.deliver(without_retries(client))
        except Exception as error:  # noqa: BLE001  # the thread serves other reports too
            report.log_dropped(error)
        with self._changed:
            if refusal is None:
                self.remove(report)
            elif report in self._reports:
                self._refusals[report] = refusal
        return refusal

    def _give_up(self, refused: Report, refusal: Refusal, verdict: Verdict) -> None:
        """Drop a report and those that wait for it, as no new key comes while the program exits."""
        for report in self._list_except(set()):
            if report.destination == refused.destination or (
                verdict is Verdict.HOLD_ALL
                and report.destination.route == refused.destination.route
            ):
                report.log_dropped(f"{refusal}; give the program a key that may send this report")
                self.remove(report)

    def _drop_at_limit(self, report: Report, limit: str) -> None:
        refusal = self._refusals.get(report)
        report.log_dropped(explain_limit(f"{limit} ({refusal})" if refusal else limit))
        self.remove(report)


backlog = Backlog()
atexit.register(backlog.close)
if hasattr(os, "register_at_fork"):  # not on Windows
    os.register_at_fork(after_in_child=backlog.reset)
