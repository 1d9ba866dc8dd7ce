"""The health of jobs: one SQL expression, by which lists filter, sort, count and display them.

Health is derived and not stored, so it costs a run no write, and is right even while no node works.
"""

from typing import Any, TypeAlias

from sqlalchemy import (
    BigInteger,
    ColumnElement,
    Select,
    and_,
    bindparam,
    case,
    func,
    literal_column,
    or_,
    select,
    text,
)

from tocsin.domain.alerts.detection.job_deadlines import GRACE
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.incident_lifecycle import ONE_OFF_EXPIRY
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.schedule.kinds import At
from tocsin.store.sql.alerts.tables import (
    NOT_RECOVERED,
    STILL_DOWN,
    incident_subjects,
    job_deadlines,
)
from tocsin.store.sql.common.json_fields import JsonField
from tocsin.store.sql.executions.tables import LIVE, UNSUCCESSFUL, executions
from tocsin.store.sql.jobs.tables import EFFECTIVE_STATUS, FAILING, health, jobs, timers
from tocsin.store.sql.periods.tables import period_marks, undone_periods

RANKS = {state: rank for rank, state in enumerate(JobHealth)}

Now: TypeAlias = Millis | ColumnElement[int]

NOW = bindparam("now", type_=BigInteger)
"""For statements that are kept, because building one with ``build_rank`` takes milliseconds."""

_LEAVES_WORK_UNDONE = (
    Reason.MISFIRE,
    Reason.EXPIRED,
    Reason.UPSTREAM,
    Reason.PARENT_SKIPPED,
    Reason.REPLACED,
    Reason.LOST,
)

# Aliases, because the statements that use these expressions read the same tables.
_result, _timer = health.alias("h_result").c, timers.alias("h_timer").c
_run, _subject = executions.alias("h_run").c, incident_subjects.alias("h_subject").c
_deadline, _mark = job_deadlines.alias("h_deadline").c, period_marks.alias("h_mark").c
_entry = undone_periods.alias("h_entry").c


def _literal(value: str | int) -> ColumnElement[Any]:
    # Bound parameters would have no type on PostgreSQL, and take long to process.
    return literal_column(f"'{value}'" if isinstance(value, str) else str(value))


def _is_in(column: ColumnElement[Any], *values: str) -> ColumnElement[bool]:
    return column.in_([_literal(value) for value in values])


def _rank(state: JobHealth) -> ColumnElement[int]:
    return _literal(RANKS[state])


def _of_job(value: Any, job_id: Any, *conditions: Any, order: Any = None) -> ColumnElement[Any]:
    """Select a value from a job's first matching row. Unlike ``EXISTS``, this is never a join."""
    found = select(value).where(job_id == jobs.c.id, *conditions).order_by(order)
    return found.limit(_literal(1)).correlate(jobs).scalar_subquery()


_FAILING_SINCE = _of_job(_result.since, _result.job_id, text(FAILING))
_trouble = JsonField(_subject.data, _literal("trouble"))
_OF_ALERT = _of_job(
    case(
        (_FAILING_SINCE.is_not(None), _rank(JobHealth.DOWN)),
        (_is_in(_trouble, AlertType.LATE), _rank(JobHealth.LATE)),
        (_is_in(_trouble, AlertType.UNPROVEN, AlertType.DEGRADED), _rank(JobHealth.UNKNOWN)),
        else_=_rank(JobHealth.DOWN),
    ),
    _subject.subject_id,
    text(STILL_DOWN),
)
"""The health of a job that is in an incident, and null for others."""

HAS_RESULT = _of_job(_result.since, _result.job_id).is_not(None)
_DUE_AT = _of_job(_timer.due_at, _timer.job_id)
_IS_SCHEDULED = _is_in(_run.trigger, TriggerKind.SCHEDULE)
_UNFINISHED_SINCE = _of_job(_run.due, _run.job_id, text(LIVE), _IS_SCHEDULED, order=_run.id)
_DISMISSED_AT = _of_job(func.max(_subject.recovered_at), _subject.subject_id, text(NOT_RECOVERED))
_UNDONE_SINCE = _of_job(_entry.fire_time, _entry.job_id, order=_entry.fire_time)
_LOST_AT = _of_job(_deadline.ended_at, _deadline.job_id)

_is_marked = (
    select(_mark.marked_at)
    .where(_mark.subject_id == _run.job_id, _mark.marked_at >= _run.finished_at)
    .correlate_except(_mark.marked_at.table)
    .exists()
)
_was_stopped = and_(_is_in(_run.state, State.CANCELLED), _is_in(_run.reason, Reason.REQUESTED))
_GIVEN_UP_RUN = _of_job(
    case(
        (and_(or_(_is_in(_run.reason, *_LEAVES_WORK_UNDONE), _was_stopped), ~_is_marked), _run.id)
    ),
    _run.job_id,
    _run.finished_at.is_not(None),
    _run.due <= _run.finished_at,
    or_(_IS_SCHEDULED, _is_in(_run.state, State.SUCCEEDED)),
    order=_run.id.desc(),
)
"""The id of a job's last run, if that was given up and no mark has settled it."""

_DOWN, _LATE, _ENDED = map(_rank, (JobHealth.DOWN, JobHealth.LATE, JobHealth.ENDED))
_STATUS: ColumnElement[str] = literal_column(EFFECTIVE_STATUS)

HAS_NO_PROOF = or_(_is_in(jobs.c.kind, At.name), ~HAS_RESULT)
"""True for every new job. It is much cheaper than ``build_rank``."""

_OTHERWISE = case(
    (_UNDONE_SINCE.is_not(None), _LATE),
    (HAS_NO_PROOF, _rank(JobHealth.NEW)),
    else_=_rank(JobHealth.UP),
)


def build_rank(now: Now) -> ColumnElement[int]:
    """Build the expression for a job's health, as its value in ``RANKS``."""
    without_alert = case(
        (_is_in(jobs.c.status, JobStatus.PAUSED), _rank(JobHealth.PAUSED)),
        (~_is_in(jobs.c.status, JobStatus.ACTIVE, JobStatus.COMPLETED), _ENDED),
        (
            # A job without further runs cannot recover, so its failure expires with its incident.
            and_(_is_in(_STATUS, JobStatus.COMPLETED), _UNFINISHED_SINCE.is_(None)),
            case((now - ONE_OFF_EXPIRY < _FAILING_SINCE, _DOWN), else_=_ENDED),
        ),
        (_FAILING_SINCE.is_not(None), _DOWN),
        (now - GRACE > _DUE_AT, _LATE),
        # The history is read only after a problem. Closing its incident by hand has proved nothing.
        (func.coalesce(_LOST_AT, _DISMISSED_AT).is_(None), _OTHERWISE),
        (_UNFINISHED_SINCE < _DISMISSED_AT, _LATE),
        (_GIVEN_UP_RUN.is_not(None), _rank(JobHealth.UNKNOWN)),
        else_=_OTHERWISE,
    )
    return func.coalesce(_OF_ALERT, without_alert)


def select_troubled(now: Now) -> list[Select[Any]]:
    """Return queries, each on one index, for ids that include those of all unhealthy jobs."""
    overdue = select(timers.c.job_id).where(timers.c.due_at < now - GRACE)
    return [
        select(health.c.job_id).where(text(FAILING)),
        select(incident_subjects.c.subject_id).where(text(NOT_RECOVERED)),
        select(job_deadlines.c.job_id),
        select(undone_periods.c.job_id),
        *(overdue.where(timers.c.exact == exact) for exact in (False, True)),
    ]


_last_failure = _of_job(
    _run.id,
    _run.job_id,
    text(UNSUCCESSFUL),
    _is_in(_run.state, State.FAILED),
    order=_run.id.desc(),
)
CAUSES = select(
    jobs.c.id,
    _FAILING_SINCE.label("failing_since"),
    case((_FAILING_SINCE.is_(None), _GIVEN_UP_RUN), else_=_last_failure).label("execution_id"),
    func.coalesce(_UNFINISHED_SINCE, _DUE_AT).label("due"),
    _UNDONE_SINCE.label("undone_since"),
).where(jobs.c.id.in_(bindparam("ids", expanding=True)))
"""What explains the health of jobs that are in no incident."""
