"""Upkeep and figures."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Protocol

from tocsin.domain.instant import Millis
from tocsin.domain.job import Job, JobStatus
from tocsin.domain.planning import Timer
from tocsin.domain.tally import Tally


@dataclass(frozen=True, kw_only=True, slots=True)
class Stats:
    """The state of things, at a cost that does not grow with the tables."""

    jobs: dict[JobStatus, int]
    pending: int
    claimed: int
    tally: Tally
    """Executions that ended since the requested minute, across all nodes."""
    minutes: Sequence[tuple[Millis, Tally]]
    """The same by minute, oldest first, minutes without any left out."""
    next_fires: Sequence[tuple[Job, Millis]] = field(default=())
    """The jobs whose fires are next, with the due instant."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Outlook:
    """Whether the duties of a node have anything to do."""

    look_at: Millis | None = None
    alarm_at: Millis | None = None
    notice_at: Millis | None = None
    """As ``next_look``, ``next_alarm`` and ``next_due`` say."""
    lapse_at: Millis | None = None
    """When the first lease ends."""
    orphans: bool = False
    """Whether executions are claimed by a node that is gone."""
    documents: int = 0
    """Changes whenever a document does."""
    secrets: int = 0
    """The same of secrets."""
    boards: bool = False
    fact: str | None = None


class UpkeepStore(Protocol):
    """Retention, facts and statistics."""

    async def ping(self) -> None:
        """Prove that the store answers and that it can be written to; raises a ``StoreError``."""

    async def outlook(self, now: Millis, *, fact: str) -> Outlook:
        """What is due next, and one fact, at a cost that grows with neither jobs nor monitors."""

    async def get_fact(self, name: str) -> str | None:
        """A store-wide fact, or ``None`` if it is unset."""

    async def set_fact(self, name: str, value: str, *, if_value: str | None) -> bool:
        """Set a fact, on condition that it has the value ``if_value`` (``None``: it is not set).

        Whether it was set.
        """

    async def plan_anew(
        self,
        moves: Sequence[tuple[Timer, Millis]],
        *,
        fact: str,
        value: str,
        if_value: str | None,
    ) -> bool:
        """Set a fact like ``set_fact`` and, if that succeeds, replace timers too.

        Each on condition that the stored one still has the given ``fire_at``.
        """

    async def delete_history(self, *, before: Millis, limit: int) -> int:
        """Delete ended executions with a fire time before an instant, oldest first.

        Returns how many were deleted, ``limit`` at most. Also deletes tallies, requests that are
        more than 24 h older than ``before`` or than the newest request and, when their executions
        are gone, tombstones and their health (``limit`` and those of the deleted executions at
        most; the rest goes with the next call).
        """

    async def stats(
        self,
        *,
        since: Millis,
        now: Millis,
        next_fires: int = 10,
        namespace: str | None = None,
    ) -> Stats:
        """The data for ``/stats``, for one namespace or all."""
