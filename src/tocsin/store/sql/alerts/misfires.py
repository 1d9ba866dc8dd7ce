"""The search for jobs whose runs have lately been dropped as misfires, or delayed."""

from collections import Counter, defaultdict
from collections.abc import Collection

from sqlalchemy import Connection, bindparam, exists, func, literal_column, or_, select, text

from tocsin.domain.components.misfires import Drop
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import MisfirePolicy
from tocsin.domain.periods.recovery import OVERLAP_SKIPS
from tocsin.store.port.components import LateRuns, MisfireCounts
from tocsin.store.sql.alerts.signals import find_alerting_subjects
from tocsin.store.sql.alerts.tables import incident_subjects
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.executions.tables import UNSUCCESSFUL, executions
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.periods.tables import undone_periods

SAMPLE = 500
"""How many of the newest skips of one reason are read to find their jobs, which bounds the cost."""

_DROP_REASONS = [reason.value for reason in (Reason.MISFIRE, *sorted(OVERLAP_SKIPS))]

_run = executions.c
_SKIPPED = (
    text(f"{UNSUCCESSFUL} AND state = 'skipped'"),
    _run.id >= bindparam("first"),
    _run.id < bindparam("before"),
)
_RECENT = (*_SKIPPED, text("reason = 'misfire'"))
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
_HAS_ALERTED = or_(
    exists().where(
        incident_subjects.c.subject_id == _run.job_id,
        incident_subjects.c.incident_id >= bindparam("first"),
    ),
    exists().where(
        undone_periods.c.job_id == _run.job_id,
        undone_periods.c.fire_time >= _run.fire_time,
        undone_periods.c.is_latest.is_(None),  # That entry causes no warning.
    ),
)
_later = executions.alias("later").c
# After a crash, the later run may be left out for the interrupted one, of the job or of its parent.
_LEFT_OUT = (Reason.OVERLAP, Reason.PARENT_SKIPPED)
_HAS_RUN_SINCE = exists().where(
    _later.job_id == _run.job_id,
    _later.id > _run.id,
    (_later.state != State.SKIPPED.value) | _later.reason.in_(list(map(str, _LEFT_OUT))),
)
_OLDEST = (
    select(
        _run.namespace,
        _run.job_id,
        _run.job_name,
        _run.skipped_count,
        _HAS_ALERTED.label("has_alerted"),
        _HAS_RUN_SINCE.label("has_run_since"),
    )
    .where(*_RECENT)
    .order_by(_run.id)
    .limit(bindparam("limit"))
    .with_hint(executions, "INDEXED BY executions_notable", "sqlite")
)
_LATE = (
    select(_run.namespace, _run.job_name, _run.due)
    .where(
        _run.id >= bindparam("first"),
        _run.id < bindparam("before"),
        _run.due < bindparam("until"),
        _run.trigger == TriggerKind.SCHEDULE.value,
        text("state NOT IN ('skipped', 'cancelled')"),
        or_(_run.finished_at.is_(None), _run.finished_at >= bindparam("until")),
    )
    .order_by(_run.id)
    .limit(bindparam("limit"))
)


def count_late_runs(conn: Connection, since: Millis, until: Millis, *, limit: int) -> LateRuns:
    """Implement ``ComponentStore.count_late_runs``."""
    within = {"first": min_id_at_time(since), "before": min_id_at_time(until), "limit": limit}
    rows = conn.execute(_LATE, within | {"until": until}).all()
    counts: defaultdict[str, Counter[str]] = defaultdict(Counter)
    first_due: dict[tuple[str, str], Millis] = {}
    for namespace, name, due in rows:
        counts[namespace][name] += 1
        first_due.setdefault((namespace, name), due)
    return LateRuns(by_namespace=dict(counts), first_due=first_due, is_partial=len(rows) == limit)


def count_misfires(
    conn: Connection,
    cache: JobCache,
    since: Millis,
    until: Millis,
    *,
    limit: int,
    omit_made_up: bool,
) -> MisfireCounts:
    """Implement ``ComponentStore.count_misfires``."""
    within = {"first": min_id_at_time(since), "before": min_id_at_time(until), "limit": limit}
    rows = conn.execute(_OLDEST, within).all()
    # Beyond the limit there may be runs that nothing has made up for.
    is_partial = len(rows) == limit
    ids = {row.job_id for row in rows} if omit_made_up and not is_partial else set()
    latest = {
        job.id
        for job in load_jobs(conn, cache, ids).values()
        if job.spec.misfire.policy is MisfirePolicy.LATEST
    }
    counts: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for row in rows:
        if not (row.has_alerted or (row.has_run_since and row.job_id in latest)):
            counts[row.namespace][row.job_name] += row.skipped_count or 1
    return MisfireCounts(by_namespace=dict(counts), is_partial=is_partial)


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
