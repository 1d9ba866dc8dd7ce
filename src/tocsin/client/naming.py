"""The rule for when a process names its runs that are still in progress.

A naming is a ``log`` report that has only a run id. It tells the server that the run is alive, so
that another run's success does not end the alert about it. Unlike a heartbeat, it sets no deadline.
A naming is never kept or sent again, because the next one replaces it.

The library and both watchers follow this rule. The file is part of ``tocsin.pyz``, so it runs on
Python 3.9.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Generic, TypeVar

from .resending import Refusal, Verdict

FIRST_NAMING = 20.0
"""Seconds before a run is first named, and before the next attempt after a refusal."""

NAMING_INTERVAL = 60.0
"""The server counts a run as alive for three times as long."""

R = TypeVar("R", bound=Hashable)


class Namings(Generic[R]):
    """Names each live run when it is due."""

    def __init__(self, send: Callable[[R], Mapping[str, object] | Refusal]) -> None:
        """``send`` names a run, and returns the response or the refusal."""
        self._send = send
        self._due: dict[R, float] = {}

    def step(self, live: Iterable[R], now: float) -> None:
        """Name those of the ``live`` runs that are due at ``now``, in monotonic seconds."""
        self._due = {run: self._due.get(run, now + FIRST_NAMING) for run in live}
        for run in sorted(self._due, key=self._due.__getitem__):
            if self._due[run] > now:
                return
            response = self._send(run)
            if isinstance(response, Refusal):
                self._due[run] = now + FIRST_NAMING
                if response.verdict is Verdict.HOLD_ALL:
                    return
            else:
                self._due[run] = now + NAMING_INTERVAL
