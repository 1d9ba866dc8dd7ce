"""The audit entries of the jobs that a monitor's report starts."""

from collections.abc import Iterable

from tocsin.domain.access.audit import SYSTEM, AuditEntry, AuditSubject
from tocsin.domain.executions.model import execution_id
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey


def audit_report(
    monitor_name: str, key: PeriodKey, followers: Iterable[Job], now: Millis
) -> list[AuditEntry]:
    """Build an audit entry for each job that a report to an unscheduled monitor has started.

    The actor is Tocsin, because a ping has no API key. The report itself records its sender.
    """
    return [
        AuditEntry(
            # The id is derived, not random, so that every replica of the database has the same one.
            id=execution_id(job.id, now, f"report {key.time}"),
            at=now,
            actor=SYSTEM,
            action="job.trigger",
            subject=AuditSubject(type="job", id=job.id, name=job.name),
            namespace=job.namespace,
            after={"via": f"monitor {monitor_name}"},
        )
        for job in followers
    ]
