"""The search for jobs whose runs have lately been dropped as misfires."""

from collections import defaultdict
from collections.abc import Collection

from sqlalchemy import Connection, bindparam, func, literal_column, select, text

from tocsin.domain.components.misfires import Drop
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.periods.recovery import OVERLAP_SKIPS
from tocsin.store.sql.alerts.signals import find_alerting_subjects
from tocsin.store.sql.alerts.tables import incident_subjects
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.executions.tables import UNSUCCESSFUL, executions

SAMPLE = 500
"""How many of the newest skips of one reason are read to find their jobs, which bounds the cost."""

_DROP_REASONS = [reason.value for reason in (Reason.MISFIRE, *sorted(OVERLAP_SKIPS))]

_run = executions.c
_SKIPPED = (
    text(f"{UNSUCCESSFUL} AND state = 'skipped'"),
    _run.id >= bindparam("first"),
    _run.id < bindparam("before"),
)
_NEWEST = (
    select(_run.job_id)
    .where(*_SKIPPED, _run.reason == bindparam("why"))
    .order_by(_run.id.desc())
    .limit(SAMPLE)
    .with_hint(executions, "INDEXED BY executions_notable", "sqlite")
)
_BY_MINUTE = (
    select(_run.job_id, func.min(_run.fire_time), func.max(_run.finished_at))
    .add_columns(func.count().filter(text("reason = 'misfire'")))
    .where(in_ids(_run.job_id), *_SKIPPED, _run.reason.in_(_DROP_REASONS))
    .group_by(_run.job_id, literal_column(f"finished_at / {MINUTE}"))
    .with_hint(executions, "INDEXED BY executions_notable_job", "sqlite")
)
_ALERTED = select(incident_subjects.c.subject_id).where(
    in_ids(incident_subjects.c.subject_id), incident_subjects.c.incident_id >= bindparam("first")
)


def find_alerted_jobs(conn: Connection, job_ids: Collection[str], since: Millis) -> set[str]:
    """Implement ``ComponentStore.find_alerted_jobs``."""
    first = min_id_at_time(since)
    return {
        job_id
        for part in sorted_chunks(job_ids)
        for job_id in conn.scalars(_ALERTED, {"ids": part, "first": first})
    }


def list_drops(
    conn: Connection, job_ids: Collection[str], *, since: Millis, now: Millis
) -> dict[str, list[Drop]]:
    """Implement ``ComponentStore.list_drops``."""
    within = {"first": min_id_at_time(since), "before": min_id_at_time(now)}
    sampled = {
        job_id
        for reason in _DROP_REASONS
        for job_id in conn.scalars(_NEWEST, {**within, "why": reason})
    }
    sampled -= find_alerting_subjects(conn, sampled)
    found = defaultdict(list)
    for part in sorted_chunks(sampled.union(job_ids)):
        for job_id, fire_time, at, misfires in conn.execute(_BY_MINUTE, {"ids": part, **within}):
            found[job_id].append(Drop(fire_time, at, is_overlap=not misfires))
    return dict(found)
