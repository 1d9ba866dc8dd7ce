"""The audit entries of the jobs that a monitor's report starts."""

from collections.abc import Iterable

from tocsin.domain.access.audit import SYSTEM, AuditEntry, AuditSubject
from tocsin.domain.dependencies.graph import Follower, trace_success
from tocsin.domain.executions.model import execution_id
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.identity import PeriodKey


def audit_report(
    monitor: Monitor, key: PeriodKey, followers: Iterable[Follower], now: Millis
) -> list[AuditEntry]:
    """Build an entry for each follower of an unscheduled monitor that has succeeded.

    The actor is Tocsin, because a ping has no key. The report records its sender.
    """
    return [
        AuditEntry(
            id=execution_id(job.id, now, f"report {key.time}"),  # The same on every replica.
            at=now,
            actor=SYSTEM,
            action="job.trigger",
            subject=AuditSubject(type="job", id=job.id, name=job.name),
            namespace=job.namespace,
            after={"via": f"monitor {monitor.name}"},
        )
        for job in trace_success(monitor, followers)
    ]
