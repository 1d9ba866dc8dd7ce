"""Reports of a source's runs, which the backlog's thread delivers."""

import hashlib
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._sync.client import Client
from ..backlog import Destination, Report, backlog
from ..definitions import sanitize_text
from ..log import log


def monitor_name(source: str, key: str) -> str:
    """Return the name that the server gives to an entry's monitor."""
    if re.fullmatch(r"[a-z0-9]([a-z0-9._-]*[a-z0-9])?", key) and len(source) + len(key) < 100:
        return f"{source}.{key}"
    words = re.sub(r"[^a-z0-9._]+", "-", key.lower())[:48].strip("-._")
    digest = hashlib.sha256(key.encode("utf-8", "replace")).hexdigest()[:8]
    return f"{source}.{words}-{digest}" if words else f"{source}.{digest}"


@contextmanager
def errors_logged() -> Iterator[None]:
    """Keep an error in a hook from reaching the scheduler or the task."""
    try:
        yield
    except Exception:  # noqa: BLE001
        log.warning("a run was not reported to Tocsin", exc_info=True)


class Run:
    """One run of an entry. Its methods only queue a report."""

    def __init__(self, client: Client, source: str, key: str, run_id: str) -> None:
        self._destination = Destination(monitor=monitor_name(source, key), client=client)
        # With the tag, a run that precedes the inventory creates a monitor that the source adopts.
        self._definition = {"tags": [f"source:{source}"]}
        self._id = run_id
        self._has_ended = False

    def start(self, at: float | None = None) -> None:
        """Report the start, by default as of now."""
        self._queue("started", at)

    def explain_wait(self, reason: str) -> None:
        """Report why the run has not started, which an alert for a missed run then shows."""
        self._queue("log", error=sanitize_text(reason))

    def succeed(self) -> None:
        """Report a success, unless the run has a result."""
        self._end("succeeded")

    def fail(
        self, cause: BaseException | str, traceback: str = "", *, will_retry: bool = False
    ) -> None:
        """Report the failure of the run or of an attempt, unless it has a result."""
        if isinstance(cause, BaseException):
            cause = f"{type(cause).__name__}: {cause}".removesuffix(": ")
        message = sanitize_text(traceback)[-100_000:] or None
        error = sanitize_text(cause)[:1_000]
        self._end("failed", error=error, message=message, will_retry=will_retry)

    def _end(self, status: str, **details: Any) -> None:
        if not self._has_ended:
            self._has_ended = True
            self._queue(status, **details)

    def _queue(self, status: str, at: float | None = None, **details: Any) -> None:
        report = Report(
            destination=self._destination,
            definition=self._definition,
            run=self._id,
            status=status,
            at=at or time.time(),
            details=details,
        )
        backlog.add(report)
