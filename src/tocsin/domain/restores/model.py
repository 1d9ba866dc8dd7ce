"""The stored record of the latest restore, and the preview of its release."""

from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

from tocsin.domain.access.credentials import Credential
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.schedule.zones import describe_time
from tocsin.domain.value import Value

HELD = "this installation was restored from a backup, and starts no work until an admin releases it"
LOST_CHANGES = (
    "Cancellations, deletions, pauses, moves, skips and marks since the backup are lost, so the "
    "work that they stopped will run unless you repeat them. Cancel a one-off job that you moved "
    "to an earlier time and that has run, or it runs again at its old time. Jobs created since "
    "the backup are gone, so schedule them again. New passwords and second factors are lost too."
)
LOOK_AHEAD: Millis = DAY
"""How far ahead the preview of a release lists runs."""

_HOW_TO_RELEASE = "Release it in the web UI, or with `tocsin database release`."
_END_OF_DRILL = (
    "This is a drill, which cannot be released. To use this copy in place of the original, stop "
    "both, and run `tocsin database hold` without --drill."
)


class RestoreKind(StrEnum):
    """How a backup was put in place."""

    COMMAND = "command"
    DRILL = "drill"
    """Like ``COMMAND``, but it cannot be released, and nobody is reminded of the hold."""
    BY_HAND = "by_hand"
    """A node found the mark of a backup, so nobody may know of the hold yet."""


class Restore(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The latest restore of a database."""

    kind: RestoreKind
    backup_at: Millis
    """The last instant of which the backup knows."""
    restored_at: Millis
    released_at: Millis | None = None
    reviewed: str | None = ""
    """The id of the last job that the present review has finished; ``None`` between reviews."""

    @property
    def is_held(self) -> bool:
        """Whether no work may start. A release takes effect when its review has ended."""
        return self.released_at is None or self.reviewed is not None

    @property
    def until(self) -> Millis:
        """The instant up to which the present review takes work for possibly done."""
        return self.released_at or self.restored_at

    @property
    def is_first_review(self) -> bool:
        """Whether nobody can have changed anything since the restore."""
        return self.released_at is None

    @property
    def remedy(self) -> str:
        """How to end the hold."""
        return _END_OF_DRILL if self.kind is RestoreKind.DRILL else _HOW_TO_RELEASE

    def describe_backup(self) -> str:
        """Name the backup by its time."""
        return f"a backup of {describe_time(self.backup_at, 'UTC')}"


class AffectedJob(NamedTuple):
    """A job that has work which was unfinished at the backup, or has become due since."""

    namespace: str
    name: str
    periods: int
    """How many of its periods will need a check. With 0, it catches up as after an outage."""
    has_backfill: bool


class UpcomingJob(NamedTuple):
    """A protected job's runs that are due soon, and that may have been cancelled after the backup.

    They sort by time, with ordinary one-off jobs last, so that reminders do not hide a payment.
    """

    is_ordinary: bool
    first: Millis
    namespace: str
    name: str
    runs: int


class ReleasePreview(NamedTuple):
    """What a release would do, and what a person has to review."""

    restore: Restore | None
    jobs: Sequence[AffectedJob]
    credentials: Sequence[Credential]
    upcoming: Sequence[UpcomingJob] = ()
