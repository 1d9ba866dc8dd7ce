"""The rule for which reports are sent again, and which other reports wait for them.

``tocsin exec``, the library and both watchers follow it. A failure that nobody hears of is the
worst outcome, so a report is dropped only if Tocsin itself says that it can never accept it. Each
sender bounds what it keeps, and logs every loss with ``describe_loss``.

A sender goes through its reports, oldest first, with a new ``Round`` each time::

    if round.may_send(monitor) and (refusal := send(report)):
        verdict = round.record(monitor, refusal)

This file is part of ``tocsin.pyz`` and of ``tocsin-client``. It therefore runs on Python 3.9, and
imports nothing that would slow the start of ``exec``.
"""

from __future__ import annotations

from enum import Enum

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

NO_RESPONSE = 0
"""The status of a request that got no response."""

OTHER_KEY = "other_key"
"""The code that ``exec`` gives to a refusal of a report that only another key can deliver."""

LOSS_SHOWN_FOR = 900
"""Seconds for which a source sends a lost report as its error, which is long enough to alert."""

_SERVER_STATUSES = frozenset({401, 404, 405, 407, 408, 421, 425, 429})
"""Those between 400 and 500 that concern the key, the address or the load, and so every report."""

_INVALID_STATUSES = frozenset({400, 413, 415, 422})


class Verdict(Enum):
    """What happens to a report that got an error."""

    STORED = "stored"
    """The server has it, and refused only the monitor's settings that came with it."""
    DROP = "drop"
    """It can never be accepted."""
    HOLD_REPORT = "hold report"
    """Its content may be the cause, so it is kept and no other report waits for it."""
    HOLD_MONITOR = "hold monitor"
    """It is kept, and the later reports of its monitor wait, so that they arrive in order."""
    HOLD_ALL = "hold all"
    """It is kept, and all others wait, because they would fail too and add to the load."""

    @property
    def keeps_report(self) -> bool:
        """Whether the report is sent again."""
        return self not in {Verdict.STORED, Verdict.DROP}


class Refusal:
    """An error response to a report, or the lack of a response."""

    def __init__(
        self, cause: str, status: int = NO_RESPONSE, problem: Mapping[str, object] | None = None
    ) -> None:
        """``cause`` describes it to people, and ``problem`` is the response's JSON object."""
        code = (problem or {}).get("code")
        self.cause, self.status = cause, status
        self.code = code if isinstance(code, str) else ""
        """Empty unless Tocsin has responded, rather than a proxy in front of it."""

    def __str__(self) -> str:
        return f"{self.cause}; {self.cure}" if self.cure else self.cause

    @property
    def verdict(self) -> Verdict:
        """What happens to the report."""
        if self.code == "other_environment" or self.is_monitor_missing:
            return Verdict.DROP
        if self.code and self.status in _INVALID_STATUSES:
            return Verdict.DROP
        if self.code and self.status == 409:
            return Verdict.STORED
        # A key may be limited to tags, and the limit of monitors affects only new ones.
        if self.code in {"forbidden", "rate_limited", "capacity_exceeded", OTHER_KEY}:
            return Verdict.HOLD_MONITOR
        if self.status in _SERVER_STATUSES or not 400 <= self.status <= 500:
            return Verdict.HOLD_ALL
        return Verdict.HOLD_REPORT

    @property
    def cure(self) -> str:
        """What a person can do, unless the server's own message says so."""
        if self.is_monitor_missing:
            return "create the monitor, or use a key that covers its tags"
        if self.code and self.status in _INVALID_STATUSES:
            return "correct that, and check that the server's version is not older than this one"
        if self.status == 413:
            return "raise the proxy's limit for request bodies"
        if self.verdict is Verdict.HOLD_REPORT:
            return f"see the log of the {'server' if self.code else 'proxy'}"
        return ""

    @property
    def is_monitor_missing(self) -> bool:
        """Whether Tocsin knows no such monitor."""
        return self.code == "not_found"

    @property
    def is_key_rejected(self) -> bool:
        """Whether only a person can help, by giving the sender another key or more rights."""
        return bool(self.code) and self.status in {401, 403}


class Round:
    """One attempt at each waiting report for one server, which remembers what must wait."""

    def __init__(self) -> None:
        self._is_stopped = False
        self._postponed_monitors: set[str] = set()
        self._overtaken_monitors: set[str] = set()

    def may_send(self, monitor: str) -> bool:
        """Return whether a monitor's next report may be sent in this round."""
        return not (self._is_stopped or monitor in self._postponed_monitors)

    def record(self, monitor: str, refusal: Refusal) -> Verdict:
        """Take note of a refusal, and return what happens to its report."""
        verdict = refusal.verdict
        if refusal.is_monitor_missing and monitor in self._overtaken_monitors:
            # The report that this one has overtaken may be the one that creates the monitor.
            return Verdict.HOLD_REPORT
        if verdict is Verdict.HOLD_REPORT:
            self._overtaken_monitors.add(monitor)
        elif verdict is Verdict.HOLD_MONITOR:
            self._postponed_monitors.add(monitor)
        elif verdict is Verdict.HOLD_ALL:
            self._is_stopped = True
        return verdict


def strip_refused_fields(report: Mapping[str, object], refusal: Refusal) -> dict[str, object]:
    """Return a report without the fields that may have caused its refusal, or else nothing.

    Firewalls refuse long bodies, SQL and tracebacks, and a failure's alert matters more than its
    output. A success keeps its output, in which the monitor's keywords may find a failure.
    """
    is_from_proxy = not refusal.code and refusal.verdict is Verdict.HOLD_REPORT
    has_output = report.get("error") or report.get("message")
    if not (is_from_proxy and has_output and report.get("status") == "failed"):
        return {}
    error = f"failed, and a proxy refused the run's output with status {refusal.status}"
    return {name: report[name] for name in report if name != "message"} | {"error": error}


def describe_loss(monitor: str, status: object, reason: object) -> str:
    """Return the line for a report that is dropped. ``reason`` gives the cause and the cure."""
    return f"{status} was not reported to the monitor {monitor}: {reason}"


def describe_wait(monitor: str, refusal: Refusal) -> str:
    """Return the line for a monitor whose reports are kept."""
    return f"reports to the monitor {monitor} are waiting: {refusal}"


def explain_limit(limit: str) -> str:
    """Return the reason for ``describe_loss`` if a sender's limit is the cause."""
    return f"{limit}; check that the server is reachable and accepts this monitor's reports"
