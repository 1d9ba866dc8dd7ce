"""The reports that a watcher has not delivered yet, on a host or in Kubernetes."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from typing import Generic, Protocol, TypeVar

from tocsin.client.resending import (
    Refusal,
    Round,
    Verdict,
    describe_loss,
    describe_wait,
    explain_limit,
)
from tocsin.domain.sources.names import monitor_name

MAX_REPORTS = 50_000

MAX_HOLD = 86_400
"""Seconds for which a report is kept while the server accepts others."""


class _Report(Protocol):
    @property
    def key(self) -> str: ...

    @property
    def status(self) -> str: ...


R = TypeVar("R", bound=_Report)


class ReportQueue(Generic[R]):
    """Sends reports in order, and sets aside those that must not hold back the others."""

    def __init__(
        self,
        source: str,
        send: Callable[[R], Refusal | None],
        on_loss: Callable[[str], None],
        postponed: Iterable[tuple[R, float]] = (),
    ) -> None:
        """``postponed`` is the attribute of that name from before a restart."""
        self._source, self._send, self._on_loss = source, send, on_loss
        self.postponed = list(postponed)
        """The reports that are set aside, each with the Unix time since which it is."""
        self._ready: deque[tuple[R, float | None]] = deque()
        self._round = Round()
        self._refusals: dict[str, Refusal] = {}

    @property
    def has_ready_reports(self) -> bool:
        """Whether ``flush`` has something to do."""
        return bool(self._ready)

    @property
    def problem(self) -> str:
        """Why reports are set aside, for the first monitor that has some; otherwise empty."""
        return next((describe_wait(*pair) for pair in self._refusals.items()), "")

    @property
    def is_catching_up(self) -> bool:
        """Whether a monitor's rate limit delays reports, as it may after a long outage.

        The watcher then sends no inventory, or the server would count those runs as missed.
        """
        return any(refusal.code == "rate_limited" for refusal in self._refusals.values())

    def add(self, reports: Iterable[R]) -> None:
        """Append reports, oldest first."""
        self._ready.extend((report, None) for report in reports)
        if (excess := len(self.postponed) + len(self._ready) - MAX_REPORTS) > 0:
            self._drop_excess(excess)

    def retry_postponed(self) -> None:
        """Begin a new round, in which ``flush`` first sends the reports that were set aside."""
        self._ready.extendleft(reversed(self.postponed))
        self.postponed, self._round, self._refusals = [], Round(), {}

    def hold_all(self, now: float) -> None:
        """Set everything aside, so that ``postponed`` has all that a restart must not lose."""
        self.postponed += [(report, since or now) for report, since in self._ready]
        self._ready.clear()

    def flush(self, now: float) -> Refusal | None:
        """Send what is ready. If all reports must wait, stop and return why."""
        while self._ready:
            report, postponed_since = self._ready[0]
            monitor, since = monitor_name(self._source, report.key), postponed_since or now
            is_expired = now - since >= MAX_HOLD
            if not self._round.may_send(monitor):
                if is_expired:
                    self._lose(report, self._refusals[monitor])
                else:
                    self.postponed.append((report, since))
            elif refusal := self._send(report):
                verdict = self._round.record(monitor, refusal)
                if verdict is Verdict.HOLD_ALL:
                    self.retry_postponed()
                    return refusal
                if verdict.keeps_report:
                    self._refusals.setdefault(monitor, refusal)
                if verdict.keeps_report and not is_expired:
                    self.postponed.append((report, since))
                elif verdict is not Verdict.STORED:
                    self._lose(report, refusal)
            self._ready.popleft()
        return None

    def _drop_excess(self, excess: int) -> None:
        """Drop the oldest, and first those set aside, which must not push out all others."""
        dropped, self.postponed = (
            [report for report, _ in self.postponed[:excess]],
            self.postponed[excess:],
        )
        dropped += [self._ready.popleft()[0] for _ in range(excess - len(dropped))]
        for report in dropped:
            self._lose(report, explain_limit(f"more than {MAX_REPORTS:,} reports are undelivered"))

    def _lose(self, report: R, reason: object) -> None:
        self._on_loss(describe_loss(monitor_name(self._source, report.key), report.status, reason))
