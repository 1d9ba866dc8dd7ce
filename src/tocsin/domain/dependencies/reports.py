"""The audit entries of the jobs that a monitor's report starts."""

from collections.abc import Iterable

from tocsin.domain.access.audit import SYSTEM, AuditEntry, AuditSubject
from tocsin.domain.executions.model import execution_id
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.identity import PeriodKey


def audit_report(
    monitor: Monitor, key: PeriodKey, followers: Iterable[tuple[str, str]], now: Millis
) -> list[AuditEntry]:
    """Build an entry for the id and name of each job that an unscheduled monitor has started.

    The actor is Tocsin, because a ping has no key. The report records its sender.
    """
    return [
        AuditEntry(
            id=execution_id(job_id, now, f"report {key.time}"),  # The same on every replica.
            at=now,
            actor=SYSTEM,
            action="job.trigger",
            subject=AuditSubject(type="job", id=job_id, name=name),
            namespace=monitor.namespace,
            after={"via": f"monitor {monitor.name}"},
        )
        for job_id, name in followers
    ]
