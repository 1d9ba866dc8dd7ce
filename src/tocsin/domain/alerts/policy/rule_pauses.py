"""The pause of a job by an alert rule with ``pause_after``."""

from dataclasses import dataclass, replace

from tocsin.domain.access.audit import SYSTEM, Actor
from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import SubjectInfo

_RULE_ACTOR = "rule "


@dataclass(frozen=True, kw_only=True, slots=True)
class JobPauseRequest:
    """An alert rule's request to pause a job that keeps failing."""

    namespace: str
    job_id: str
    rule: str

    @property
    def actor(self) -> Actor:
        """Who pauses the job, for the audit log."""
        return Actor(type=SYSTEM.type, name=_RULE_ACTOR + self.rule)


def pausing_rule(actor: Actor) -> str | None:
    """Return the name of the alert rule that an actor stands for, if any."""
    is_rule = actor.type == SYSTEM.type and actor.name.startswith(_RULE_ACTOR)
    return actor.name.removeprefix(_RULE_ACTOR) if is_rule else None


def request_pause(
    signal: Signal, info: SubjectInfo, subject: Subject, rule: Rule
) -> JobPauseRequest | None:
    """Return the request to pause a job, if it has now failed as often as its rule allows."""
    failed_job = info.kind is SubjectKind.JOB and kind_of(subject).is_failure
    if not failed_job or info.stopped_at is not None or rule.pause_after is None:
        return None
    if signal.count - signal.unfinished < rule.pause_after:
        return None
    return JobPauseRequest(namespace=info.namespace, job_id=info.id, rule=rule.name)


def mark_as_paused(subject: Subject, rule: str) -> Subject:
    """Return a job's entry in an incident after a rule has paused the job."""
    failures = f"{subject.count} failure{'s in a row' if subject.count > 1 else ''}"
    return replace(subject, changed=f"paused by the rule {rule}, after {failures}", is_paused=True)
