"""Matching of the subjects that transactions have postponed, in short turns on the event loop."""

import asyncio
from collections.abc import Callable

from sqlalchemy import Connection

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.selectors import MAX_WAITING, STEP_COST, Selectors
from tocsin.store.port.pauses import pause_for_store
from tocsin.store.sql.alerts.policies import loaded_policies
from tocsin.store.sql.alerts.signals import subjects_with_deferred_signals


def find_ready_subjects(conn: Connection, limit: int) -> list[str]:
    """Like ``subjects_with_deferred_signals``, without those that have yet to be matched."""
    busy = [selectors for selectors, _ in _list_turns()]
    ids = subjects_with_deferred_signals(conn, limit + MAX_WAITING * len(busy))
    return [key for key in ids if not any(other.is_waiting(key) for other in busy)][:limit]


def _list_turns() -> list[tuple[Selectors, Subject]]:
    """Return the subject of each namespace that has waited longest."""
    return [
        (policy.selectors, subject)
        for policy in loaded_policies()
        if (subject := policy.selectors.next_waiting())
    ]


class BackgroundMatcher:
    """Gives each namespace with waiting subjects a turn, until none is left."""

    def __init__(self, on_matched: Callable[[], None]) -> None:
        self._on_matched = on_matched
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Begin if a subject is waiting."""
        if (self._task is None or self._task.done()) and _list_turns():
            self._task = asyncio.create_task(self._run(), name="alert-matching")

    async def stop(self) -> None:
        """Stop matching. What was postponed is stored, and will be tried again."""
        if (task := self._task) is not None:
            self._task = None
            task.cancel()
            await asyncio.wait([task])

    async def _run(self) -> None:
        while turns := _list_turns():
            for selectors, subject in turns:
                is_done, _ = selectors.try_match(subject, STEP_COST)
                if is_done and not selectors.next_waiting():
                    self._on_matched()
                await pause_for_store()
