"""Signals: health change events of jobs and monitors, which open and close incidents."""

from dataclasses import dataclass
from enum import StrEnum

from tocsin.domain.alerts.incident import AlertType, Closing, Subject, SubjectKind
from tocsin.domain.instant import Millis


class SignalKind(StrEnum):
    """The type of a health change."""

    DOWN = "down"
    """The job or monitor went down, or failed again."""
    UP = "up"
    """The job or monitor recovered."""
    SET_ASIDE = "set_aside"
    """The alert ended without a recovery: the job or monitor was paused or rescheduled."""
    DELETED = "deleted"


@dataclass(frozen=True, kw_only=True, slots=True)
class Signal:
    """A health change of a job or monitor, applied to incidents in the same transaction."""

    kind: SubjectKind
    id: str
    """The job or monitor id."""
    sign: SignalKind
    at: Millis
    trouble: AlertType | None = None
    since: Millis | None = None
    """When the problem began, if before ``at``."""
    count: int = 1
    """The number of consecutive failures or missed runs."""
    unfinished: int = 0
    """How many of them are overdue runs that may still succeed."""
    error: str | None = None
    host: str | None = None
    output: str | None = None
    from_worker: bool = False
    hint: str | None = None
    execution_id: str | None = None
    """The failed execution. Like the five fields above, it is shown in the incident."""
    attempt: int | None = None
    """The number of the execution's failed attempt, whose description the store adds."""
    late: Millis | None = None
    lasted: Millis | None = None
    """The start delay and duration of a successful run, to compare with its alert rule's limits."""
    after_success: bool = False
    """Whether the job has succeeded since it went down, so that only this problem remains."""
    paused_by: str | None = None
    """The name of the alert rule that has just paused the job."""
    blocked_by: tuple[str, ...] = ()
    """The jobs and monitors that hold up the run, nearest first. It joins their incident."""
    joins_only: bool = False
    """Whether it opens no incident of its own, because those parents may yet succeed."""
    ends: tuple[AlertType, ...] = ()
    """If set, it ends only these problems, and with ``execution_id`` only those of that run."""
    unless_overdue: bool = False
    """Whether it is void if the job is still overdue, which could not be checked at the time."""
    dismissal: Closing | None = None
    """Why the alert is set aside, if not by a pause."""
    cause: str | None = None
    """The key that groups jobs and monitors that fail for the same reason."""

    def applies_to(self, subject: Subject) -> bool:
        """Whether a recovery concerns the problem with which its job or monitor is down."""
        is_same_run = self.execution_id in {None, subject.execution_id}
        return not self.ends or (subject.trouble in self.ends and is_same_run)
