"""A job's health, in the words that monitors use. ``store/sql/jobs/health.py`` has the rules."""

from dataclasses import dataclass
from enum import StrEnum

from tocsin.domain.alerts.incident import Awaited
from tocsin.domain.instant import Millis


class JobHealth(StrEnum):
    """Whether a job works. The values are in the order of urgency."""

    DOWN = "down"
    """Its last run failed, or it is in an incident for a failed, missed or hanging run."""
    UNKNOWN = "unknown"
    """It lacks a proven success or fails too often, or its last run was skipped or cancelled."""
    LATE = "late"
    """A run is overdue or blocked, or started later than a rule allows, or work is still undone."""
    NEW = "new"
    """It has no result yet, or is a one-off job whose run is still to come."""
    PAUSED = "paused"
    UP = "up"
    """Its last run succeeded, and nothing is overdue."""
    ENDED = "ended"
    """It is completed, cancelled, retired or deleted."""


UNHEALTHY = (JobHealth.DOWN, JobHealth.UNKNOWN, JobHealth.LATE)

UNDONE = "undone"
"""The reason of a job that works again, but is still on the list of undone work."""


@dataclass(frozen=True, kw_only=True, slots=True)
class JobCondition:
    """A job's health with its cause. Only an unhealthy job has a cause."""

    health: JobHealth
    reason: str | None = None
    """An ``AlertType``, or ``UNDONE``."""
    error: str | None = None
    since: Millis | None = None
    missed_since: Millis | None = None
    """The first run that was missed after the last failure."""
    execution_id: str | None = None
    awaited: tuple[Awaited, ...] = ()
    waits_for_parent: bool = False
    """Whether ``error`` names the parents that hold the job up."""
    undone: int = 0
    """Its entries on the list of undone work, whatever its health."""
