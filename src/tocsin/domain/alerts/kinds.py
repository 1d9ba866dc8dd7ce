"""How each type of alert joins an incident, closes, and is summarized.

Grouping, the list of what needs attention and the daily summary read these declarations, and name
no type. The problems of components declare theirs in ``components/problem.py``.
"""

from collections.abc import Mapping

from tocsin.domain.alerts.incident import AlertType, Severity, Subject, SubjectKind
from tocsin.domain.components.problem import find_problem_kind
from tocsin.domain.value import Value


class AlertKind(Value, frozen=True, kw_only=True):
    """The behaviour of a type of alert.

    By default, an alert joins a recent incident with the same cause, host and routing. The next
    success ends it with a message. From the next day on, the daily summary repeats it.
    """

    severity: Severity = Severity.WARNING
    """Its severity, unless a rule sets one."""

    # Joining
    is_net_warning: bool = False
    """Whether it comes from the safety net, so that it yields to any other alert of its subject."""
    joins_any_host: bool = False
    """Whether jobs share its incident although they call different hosts."""
    joins_at_any_time: bool = False
    """Whether it joins an incident of any age."""
    joins_quietly: bool = False
    """Whether joining only edits messages. It then needs the incident's very severity."""
    is_failure: bool = False
    """Whether a run has failed. That outlasts later problems, and may make a rule pause the job."""
    is_miss: bool = False
    """Whether a run did not start, which a silence may excuse until the monitor's next run."""

    # Announcing
    may_wait: bool = False
    """Whether it waits for the next run of a job that has a ``second_chance``."""

    # Closing
    ends_by_share: bool = False
    """Whether only a lower share of failures ends it, and not one success."""
    is_doubtful: bool = False
    """Whether only a report may be lost, and not the work.

    It then ranks last, its end is announced only if it was critical, and the daily summary waits a
    week for the next run to settle it.
    """

    # Summarizing
    counts_runs: bool = False
    """Whether it stands for runs in a row whose work is not done."""
    is_static: bool = False
    """Whether a further occurrence is no change, so that it ages out of the daily summary."""
    leaves_health: bool = False
    """Whether lists show it as a warning beside the health, which it does not make down."""

    @property
    def is_warning(self) -> bool:
        """Whether no work is lost yet, whatever severity a rule gives it."""
        return self.severity is not Severity.CRITICAL


ALERT_KINDS: Mapping[str, AlertKind] = {
    AlertType.FAILED: AlertKind(
        severity=Severity.CRITICAL,
        is_failure=True,
        may_wait=True,
        counts_runs=True,
    ),
    AlertType.MISSED: AlertKind(
        severity=Severity.CRITICAL,
        joins_any_host=True,
        is_miss=True,
        may_wait=True,
        counts_runs=True,
    ),
    AlertType.STALE: AlertKind(severity=Severity.CRITICAL, may_wait=True),
    AlertType.OVERRUN: AlertKind(),
    AlertType.LATE: AlertKind(joins_any_host=True),
    AlertType.NEVER_REPORTED: AlertKind(is_miss=True, leaves_health=True),
    # Monitors join at their own deadlines, which follow one outage of Tocsin by hours or days.
    AlertType.SILENT: AlertKind(joins_at_any_time=True, is_doubtful=True, leaves_health=True),
    AlertType.UNPROVEN: AlertKind(
        is_net_warning=True,
        joins_any_host=True,
        joins_at_any_time=True,
        is_static=True,
        leaves_health=True,
    ),
    AlertType.DEGRADED: AlertKind(is_net_warning=True, ends_by_share=True, leaves_health=True),
    AlertType.UNAVAILABLE: AlertKind(severity=Severity.CRITICAL),
}


def find_kind(subject: SubjectKind, trouble: AlertType | None) -> AlertKind:
    """Return the behaviour of an alert. A component has only the severity of its alert type."""
    kind = ALERT_KINDS[trouble] if trouble else AlertKind()
    return AlertKind(severity=kind.severity) if subject is SubjectKind.COMPONENT else kind


def kind_of(subject: Subject) -> AlertKind:
    """Return the behaviour of a subject's alert, with what a component's problem declares."""
    kind = find_kind(subject.kind, subject.trouble)
    if (problem := find_problem_kind(subject)) and problem.gathers:
        return AlertKind(severity=kind.severity, joins_at_any_time=True, joins_quietly=True)
    return kind
