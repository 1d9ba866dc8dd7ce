"""What is recorded about a period besides its runs."""

from enum import StrEnum
from typing import NamedTuple

from msgspec import field

from tocsin.domain.instant import DAY, Millis
from tocsin.domain.value import Value


class MarkKind(StrEnum):
    """A person's decision about a period, or the reason why it needs one."""

    DONE = "done"
    SKIPPED = "skipped"
    EXTRA_RUN = "extra_run"
    """An extra run succeeded while this period was the job's latest and was not done."""
    BACKFILL_CANCELLED = "backfill_cancelled"
    MOVED = "moved"
    """An edit moved a run to this time: one still to come into the past, or see ``Mark.holds``."""
    RESTORED = "restored"
    """The database was restored from a backup, after which the work may have been done."""


class Mark(Value, frozen=True, kw_only=True):
    """A period's latest mark. It decides the period's state until a later run has a result."""

    kind: MarkKind
    at: Millis
    by: str = ""
    note: str | None = None
    outputs: dict[str, str] = field(default_factory=dict)
    """The values of the job's ``outputs``, if the person who did the work has given them."""

    @property
    def settles(self) -> bool:
        """Whether a person marked the period as done or skipped. Tocsin records the other kinds."""
        return self.kind in {MarkKind.DONE, MarkKind.SKIPPED}

    def holds(self, time: Millis) -> bool:
        """Whether another run may have done the work of ``time``, which was then in the future.

        An edit has moved a run that was due, or somebody has triggered a one-off job early. The job
        skips that time, because it may repeat another run's work.
        """
        return self.kind is MarkKind.MOVED and self.at < time


class Times(StrEnum):
    """A person's choice about the work that a pause stops."""

    OWED = "owed"
    SKIPPED = "skipped"
    RUN = "run"


MAX_HELD: Millis = DAY
"""The longest pause with ``Times.RUN``. It sends no warning, so it must not be forgotten."""


class Pause(NamedTuple):
    """A past or present pause of a job or monitor."""

    began_at: Millis
    ended_at: Millis | None
    by_rule: bool
    """Whether an alert rule's ``pause_after`` began it, so no person chose to skip its runs."""
    owed: bool | None = None
    """Whether a job's scheduled times in it are owed.

    It is ``False`` if a person chose to skip them, or if the job has never been active. It is
    ``None`` if ``by_rule``, and for an untracked job until the end, when its latest time is owed.
    """
    review_at: Millis | None = None
    """When to look for further times that are owed; ``None`` if an older node has recorded it."""
    is_bulk: bool | None = False
    """Whether a bulk pause began it; ``None`` if an older node has recorded it."""

    is_held: bool | None = None
    """Whether it has ``Times.RUN``, until the repair of its work is stored: see ``held_work``."""

    def includes(self, time: Millis) -> bool:
        """Whether a scheduled time fell into it."""
        return self.began_at < time and (self.ended_at is None or time <= self.ended_at)
