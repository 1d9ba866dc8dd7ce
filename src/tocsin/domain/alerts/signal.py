"""Signals: health change events of jobs and monitors, which open and close incidents."""

from dataclasses import dataclass
from enum import StrEnum

from tocsin.domain.alerts.incident import AlertType, Awaited, Closing, Subject, SubjectKind
from tocsin.domain.alerts.kinds import kind_of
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
    outage_end: Millis | None = None
    """If a report may have been lost in an outage of Tocsin, its end. It began at ``since``."""
    count: int = 1
    """The number of consecutive failures or missed runs."""
    unfinished: int = 0
    """How many of the runs in ``count`` are overdue but unfinished, and may still succeed."""
    error: str | None = None
    host: str | None = None
    output: str | None = None
    from_worker: bool = False
    hint: str | None = None
    execution_id: str | None = None
    """The failed execution. Like the five fields above, it is shown in the incident."""
    attempt: int | None = None
    """The number of the execution's failed attempt, whose description the store adds."""
    http_status: int | None = None
    """The status of the response to that attempt, if it had one."""
    may_have_worked: bool = False
    """Whether a call of that execution may have done its work."""
    is_custom: bool = False
    """Whether that execution has its own parameters or body."""
    waits_until: Millis | None = None
    """When the second chance of a component ends."""
    is_forgiven: bool = False
    """Whether a monitor's latest results include a lost run that raised no alert."""
    late: Millis | None = None
    lasted: Millis | None = None
    """The start delay and duration of a successful run, to compare with its alert rule's limits."""
    failed_runs: int | None = None
    """How many of the latest results are failures, to compare with the limit for their share."""
    follows_alert: bool = False
    """Whether the bad runs before the job's last success were too many for a second chance."""
    after_success: bool = False
    """Whether the job has succeeded since it went down, so that only this problem remains."""
    paused_by: str | None = None
    """The name of the alert rule that has just paused the job."""
    blocked_by: tuple[str, ...] = ()
    """The ids of the jobs and monitors that the run waits for, direct parents first.

    The run's job joins the incident of one of them if it can.
    """
    lacks_worker: bool = False
    """Whether no worker has taken the run, or its worker has stopped reporting."""
    offline_runners: tuple[str, ...] = ()
    awaited: tuple[Awaited, ...] = ()
    is_estimate: bool = False
    """See ``Subject``."""
    joins_only: bool = False
    """Whether the signal may only join an incident, not open one: the parents may yet succeed."""
    ends: tuple[AlertType, ...] = ()
    """If not empty, the only alert types that this signal ends.

    If ``execution_id`` is set too, the alert must also be about that run.
    """
    unless_overdue: bool = False
    """Whether to drop this signal of a success if the job is still overdue when it is applied."""
    dismissal: Closing | None = None
    """Why a ``SET_ASIDE`` signal ends the alert, if not because of a pause."""
    marked_by: str | None = None
    note: str | None = None
    """If a recovery is only a period that a person has marked as done: who did that, and why.

    A component's ``SET_ASIDE`` signal has a note if the end of its incident must be announced.
    """
    cause: str | None = None
    """The key that groups jobs and monitors that fail for the same reason."""

    def applies_to(self, subject: Subject) -> bool:
        """Whether a recovery concerns the problem with which its job or monitor is down."""
        if kind_of(subject).ends_by_share and self.sign in {SignalKind.UP, SignalKind.DOWN}:
            return self.failed_runs is not None
        is_same_run = self.execution_id in {None, subject.execution_id}
        return not self.ends or (subject.trouble in self.ends and is_same_run)
