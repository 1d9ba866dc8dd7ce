"""Queries for the executions that decide the state of a job's periods.

A period's first run is found by its id, and the others in the index of reruns. So the cost depends
on the number of periods, and not on their age.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace
from sqlalchemy import (
    Connection,
    Select,
    bindparam,
    case,
    func,
    literal_column,
    or_,
    select,
    text,
    union_all,
)

from tocsin.domain.executions.model import (
    FAILED_CHECKS,
    ErrorKind,
    Execution,
    Reason,
    State,
    TriggerKind,
)
from tocsin.domain.executions.run_context import context_from_text, context_to_text
from tocsin.domain.executions.unknown_outcomes import ABORTS, GATEWAY_ERRORS, NO_RESPONSE
from tocsin.domain.instant import DAY, MAX_INSTANT, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.state import has_unknown_outcome
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import CHUNK, min_id_at_time, sorted_chunks
from tocsin.store.sql.common.json_fields import json_ends_with, json_equals
from tocsin.store.sql.common.planner_hints import Likely
from tocsin.store.sql.common.row_batches import update_rows
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.executions.tables import LIVE, RERUN, UNSUCCESSFUL, executions

WINDOWS_READ = 20
"""How many later successes are searched for a window that includes a period."""

UNCONFIRMED_READ = 1_000
"""Likewise, the calls that were sent and got no response."""

NEWEST_READ = 10

TRIGGERS_SEARCHED = 10_000
"""How many of the newest executions are searched for runs by hand, which have no index."""

MAX_RECORDED = 10_000
"""How many of the newest calls without a response keep their delivery mode through an edit."""

_run = executions.c
_SUCCEEDED = _run.state == State.SUCCEEDED.value
_IS_SCHEDULED = _run.trigger == TriggerKind.SCHEDULE.value
_LIMIT: Any = bindparam("limit")
_LIGHT: dict[str, Any] = {
    "input": case((_run.input.is_not(None), literal_column("'true'"))).label("input"),
    "attempts": case((~_SUCCEEDED, _run.attempts)).label("attempts"),
}
# Prebuilt: building these statements takes longer than running them.
_RUNS = select(*(_LIGHT.get(column.name, column) for column in executions.columns))
_OF_JOB = _RUNS.where(_run.job_id == bindparam("of"))
_IS_FIRST = _run.original_fire_time.is_(None), _run.retry_of.is_(None)
# The bound on ids serves until an upgrade has added the index.
_IS_RERUN = text(f"({RERUN})"), Likely(_run.id >= bindparam("floor"))
_RERUNS = _OF_JOB.where(*_IS_RERUN)
_OF_PERIODS = union_all(
    _OF_JOB.where(in_ids(_run.id), *_IS_FIRST),
    _RERUNS.where(_run.original_fire_time.in_(bindparam("times", expanding=True))),
    _RERUNS.where(_run.original_fire_time.is_(None)),  # The retries of 0.1.0.
)
_WHOLE = select(executions).where(in_ids(_run.id))
_BY_ID = _RUNS.where(in_ids(_run.id))
_FIRST_BY_ID = _RUNS.where(in_ids(_run.id), *_IS_FIRST)
_RERUNS_OF_JOBS = _RUNS.where(in_ids(_run.job_id), *_IS_RERUN)
_RECENT_RERUNS = union_all(
    _RERUNS_OF_JOBS.where(_run.original_fire_time.between(bindparam("first"), bindparam("last"))),
    _RERUNS_OF_JOBS.where(_run.original_fire_time.is_(None)),
)
_IN_RANGE = _OF_JOB.where(_run.id >= bindparam("low"), _run.id < bindparam("high"))
_FIRST_RUNS = _IN_RANGE.where(_run.original_fire_time.is_(None))
_RERUNS_IN_RANGE = _RERUNS.where(
    _run.original_fire_time.between(bindparam("first"), bindparam("last"))
)
_MAY_HAVE_WINDOW = _run.context.is_not(None), ~json_equals(_run.context, "partial", value=True)
_WINDOWS = (
    _FIRST_RUNS.where(*_MAY_HAVE_WINDOW).order_by(_run.id).limit(_LIMIT),
    _RERUNS_IN_RANGE.where(*_MAY_HAVE_WINDOW).order_by(_run.original_fire_time).limit(_LIMIT),
)
_COVERING = [query.where(or_(_SUCCEEDED, text(LIVE))) for query in _WINDOWS]
_BROKE_BOUND = _run.error_kind.in_([kind.value for kind in FAILED_CHECKS])
HAS_NO_RESPONSE = or_(
    _BROKE_BOUND,
    _run.error_kind.in_(sorted(kind.value for kind in NO_RESPONSE))
    & ~json_ends_with(_run.attempts, "sent", value=False),
    (_run.error_kind == ErrorKind.EXIT.value) & _run.attempts.contains('"signal":'),
    (_run.error_kind == ErrorKind.HTTP_STATUS.value)
    & or_(
        _run.attempts.contains('"router_timeout":'),
        *(_run.attempts.contains(f'"http_status":{status}') for status in GATEWAY_ERRORS),
    ),
    _run.reason.in_(sorted(reason.value for reason in ABORTS)) & _run.owner.is_not(None),
)
"""Preselects the runs for ``has_unknown_outcome``. An outage leaves any number of unsent calls."""

_UNCONFIRMED = [query.where(text(UNSUCCESSFUL), HAS_NO_RESPONSE) for query in _WINDOWS]
_WAS_AT_MOST_ONCE = json_equals(_run.context, "at_most_once", value=True)
_UNCONFIRMED_BEFORE_EDIT = [query.where(_WAS_AT_MOST_ONCE | _BROKE_BOUND) for query in _UNCONFIRMED]
_WAS_CLAIMED = or_(_run.attempt_count > 0, _run.owner.is_not(None))
_FAILED_WINDOWS = [query.where(text(UNSUCCESSFUL), _WAS_CLAIMED) for query in _WINDOWS]
_IN_SEARCH = _run.job_id == bindparam("of"), _run.id < bindparam("high")
_SEARCHED = select(_run.id).where(*_IN_SEARCH, _run.id >= bindparam("low"))
_OLDEST_SEARCHED = _SEARCHED.order_by(_run.id.desc()).offset(TRIGGERS_SEARCHED).limit(1)
_TRIGGERED = select(
    *(_LIGHT["attempts"] if column.name == "attempts" else column for column in executions.columns)
).where(
    *_IN_SEARCH,
    _run.id >= func.coalesce(_OLDEST_SEARCHED.correlate(None).scalar_subquery(), bindparam("low")),
    or_(
        (_run.trigger == TriggerKind.MANUAL.value) & _run.original_fire_time.is_(None),
        _run.retry_of.is_not(None) & json_equals(_run.context, "extra", value=True),
    ),
)
_EARLIEST = union_all(
    *(
        select(query.where(_run.id < bindparam("high")).order_by(order).limit(1).subquery())
        for query, order in ((_OF_JOB, _run.id), (_RERUNS_IN_RANGE, _run.original_fire_time))
    )
)
_SCHEDULED = _IN_RANGE.where(_IS_SCHEDULED).order_by(_run.id).limit(_LIMIT)
_HAS_TRIED = (_run.state != State.SKIPPED.value) | (_run.reason == Reason.UPSTREAM.value)
_NEXT_RUNS = union_all(
    *(
        select(query.where(condition).order_by(order).limit(1).subquery())
        for query, order in (
            (_IN_RANGE.where(_IS_SCHEDULED), _run.id),
            (_RERUNS_IN_RANGE, _run.original_fire_time),
        )
        for condition in (_HAS_TRIED, _SUCCEEDED)
    )
)
_NEWEST_SUCCESSES = _IN_RANGE.where(_SUCCEEDED).order_by(_run.id.desc()).limit(NEWEST_READ)
_NEWEST_STARTED = (
    _OF_JOB.where(or_(_run.reason.is_(None), _run.attempt_count > 0))
    .order_by(_run.id.desc())
    .limit(NEWEST_READ)
)
_NEWEST_CALLS = _NEWEST_STARTED.limit(100)


def _unsuccessful(state: State) -> Select[Any]:
    return (
        _FIRST_RUNS.where(text(UNSUCCESSFUL), _run.state == state.value)
        .with_hint(executions, "INDEXED BY executions_notable_job", "sqlite")
        .order_by(_run.id.desc())
    )


_SKIPPED = _unsuccessful(State.SKIPPED)
_LAST_SKIPPED = _SKIPPED.where(_IS_SCHEDULED).limit(1)
_RANGES = _SKIPPED.where(_run.skipped_until.is_not(None))
_LEFT_OPEN = (Reason.UPSTREAM, Reason.EXPIRED, Reason.QUEUE_FULL, Reason.PARENT_SKIPPED)
_NEWEST_RERUNS = _RERUNS_IN_RANGE.order_by(_run.original_fire_time.desc())
_ALL_SOURCES = (_FIRST_RUNS.order_by(_run.id.desc()), _NEWEST_RERUNS)
_UNSETTLED_SOURCES = (
    _FIRST_RUNS.where(text(LIVE))
    .with_hint(executions, "INDEXED BY executions_live", "sqlite")
    .order_by(_run.id.desc()),
    _unsuccessful(State.FAILED),
    _unsuccessful(State.CANCELLED),
    _SKIPPED.where(_run.reason.in_([reason.value for reason in _LEFT_OPEN])),
    _NEWEST_RERUNS.where(~_SUCCEEDED),
)
_SOURCES = {
    unsettled: [(query, query.limit(_LIMIT)) for query in queries]
    for unsettled, queries in ((False, _ALL_SOURCES), (True, _UNSETTLED_SOURCES))
}


def load_runs(conn: Connection, job_id: str, keys: Collection[PeriodKey]) -> list[Execution]:
    """Load the first runs of periods, and all reruns for their times."""
    ordered, found = sorted(keys), []
    for start in range(0, len(ordered), CHUNK):
        part = ordered[start : start + CHUNK]
        ids = [run_id for key in part for run_id in key.first_run_ids(job_id)]
        times = sorted({key.time for key in part})
        found += _fetch(conn, _OF_PERIODS, job_id, times[0], ids=ids, times=times)
    return found


def load_whole_runs(conn: Connection, ids: Collection[str]) -> list[Execution]:
    """Load runs by id, with the attempts that the other queries omit from a success."""
    return [
        run for part in sorted_chunks(ids) for run in _decode(conn.execute(_WHOLE, {"ids": part}))
    ]


def load_light_runs(conn: Connection, ids: Collection[str]) -> list[Execution]:
    """Load runs by id as a period has them: without a body, and a success without its attempts."""
    return [
        run for part in sorted_chunks(ids) for run in _decode(conn.execute(_BY_ID, {"ids": part}))
    ]


def load_runs_of_jobs(
    conn: Connection, keys: Mapping[str, Collection[PeriodKey]]
) -> dict[str, list[Execution]]:
    """Like ``load_runs``, for periods of many jobs that are close in time."""
    found: dict[str, list[Execution]] = {job_id: [] for job_id in keys}
    times = [key.time for own in keys.values() for key in own]
    ids = [
        run_id
        for job_id, own in keys.items()
        for key in own
        for run_id in key.first_run_ids(job_id)
    ]
    for query, wanted in ((_FIRST_BY_ID, ids), (_RECENT_RERUNS, keys)):
        for part in sorted_chunks(wanted):
            for run in _fetch(conn, query, "", min(times), max(times), ids=part):
                found.get(run.job_id, []).append(run)
    return found


def load_newest_runs(
    conn: Connection, job_id: str, first: Millis, last: Millis, *, limit: int, unsettled: bool
) -> tuple[list[Execution], Millis]:
    """Load the runs of the newest periods in a range, and the time from which none is missing."""
    found: list[Execution] = []
    for unlimited, limited in _SOURCES[unsettled]:
        runs = _fetch(conn, limited, job_id, first, last, limit=limit)
        if len(runs) == limit:
            oldest = runs[-1]
            first = oldest.original_fire_time or oldest.fire_time
            runs += _fetch(conn, unlimited, job_id, first, first)
        found += runs
    return found, first


def load_windows(conn: Connection, job: Job, times: Sequence[Millis]) -> list[Execution]:
    """Load the unfinished, successful and uncertain runs that follow ascending times closely."""
    found = _load_following(conn, _COVERING, job.id, times, WINDOWS_READ)
    found += load_uncertain_calls(conn, job, times)
    return sorted(found, key=lambda run: run.logical_time)


def load_uncertain_calls(conn: Connection, job: Job, times: Sequence[Millis]) -> list[Execution]:
    """Load those of ``load_windows`` that have an unknown outcome."""
    is_at_most_once = job.spec.delivery is DeliveryMode.AT_MOST_ONCE
    queries = _UNCONFIRMED if is_at_most_once else _UNCONFIRMED_BEFORE_EDIT
    calls = _load_following(conn, queries, job.id, times, UNCONFIRMED_READ)
    return [run for run in calls if has_unknown_outcome(job, run)]


def load_failed_windows(conn: Connection, job_id: str, times: Sequence[Millis]) -> list[Execution]:
    """Implement ``PeriodReader.list_failed_windows``."""
    return _load_following(conn, _FAILED_WINDOWS, job_id, times, UNCONFIRMED_READ)


def load_triggered_runs(
    conn: Connection, job_id: str, first: Millis, last: Millis
) -> list[Execution]:
    """Implement ``PeriodReader.list_triggered_runs``."""
    return _fetch(conn, _TRIGGERED, job_id, first, last)


def record_delivery_mode(conn: Connection, job_id: str, *, at_most_once: bool) -> None:
    """Store the mode that an edit replaces with the calls whose outcome may be unknown."""
    of_job = select(_run.id, _run.context).where(_run.job_id == job_id).with_for_update()
    ended = of_job.where(text(UNSUCCESSFUL), HAS_NO_RESPONSE).order_by(_run.id.desc())
    found = [*conn.execute(ended.limit(MAX_RECORDED))]
    if at_most_once:
        found += conn.execute(of_job.where(text(LIVE), _run.state == State.CLAIMED.value))
    contexts = {row.id: context_from_text(row.context or "{}") for row in found}
    rows = [
        {"id": run_id, "context": context_to_text(replace(context, at_most_once=at_most_once))}
        for run_id, context in contexts.items()
        if context.at_most_once is None
    ]
    update_rows(conn, executions, rows)


def load_earliest_period(conn: Connection, job_id: str, created_until: Millis) -> Millis | None:
    """Return the earliest period among the runs that were created up to a time."""
    runs = _fetch(conn, _EARLIEST, job_id, 0, created_until)
    return min((run.logical_time for run in runs), default=None)


def _load_following(
    conn: Connection, queries: Iterable[Any], job_id: str, times: Sequence[Millis], limit: int
) -> list[Execution]:
    found: dict[str, Execution] = {}
    for query in queries:
        reached = 0
        for time in times:
            if time < reached:
                continue
            runs = _fetch(conn, query, job_id, time, limit=limit)
            found.update((run.id, run) for run in runs)
            if len(runs) < limit:
                break
            reached = runs[limit // 2].logical_time
    return list(found.values())


def load_skipped_ranges(
    conn: Connection, job_id: str, first: Millis, last: Millis
) -> list[Execution]:
    """Load the executions that may stand for several fire times in a range, oldest first."""
    inside = _fetch(conn, _RANGES, job_id, first, last) if first < last else []
    return [*_fetch(conn, _LAST_SKIPPED, job_id, 0, first), *reversed(inside)]


def load_scheduled_runs(
    conn: Connection, job_id: str, first: Millis, last: Millis, limit: int
) -> list[Execution]:
    """Load the oldest scheduled runs in ``[first, last]``."""
    return _fetch(conn, _SCHEDULED, job_id, first, last, limit=limit)


def load_next_runs(conn: Connection, job_id: str, first: Millis, last: Millis) -> list[Execution]:
    """Load the runs for ``PeriodReader.find_next_runs``, among first runs and among reruns."""
    return _fetch(conn, _NEXT_RUNS, job_id, first, last)


def load_newest_successes(conn: Connection, job_id: str, first: Millis = 0) -> list[Execution]:
    """Load a job's last few successes that were created from a time on."""
    return _fetch(conn, _NEWEST_SUCCESSES, job_id, first)


def load_newest_calls(conn: Connection, job_id: str) -> list[Execution]:
    """Implement ``PeriodReader.list_newest_calls``."""
    return _fetch(conn, _NEWEST_CALLS, job_id, 0)


def load_last_start(conn: Connection, job_id: str) -> Millis | None:
    """Implement ``PeriodReader.last_start``."""
    return max((run.due for run in _fetch(conn, _NEWEST_STARTED, job_id, 0)), default=None)


def _fetch(
    conn: Connection,
    query: Any,
    job_id: str,
    first: Millis,
    last: Millis = MAX_INSTANT,
    **others: object,
) -> list[Execution]:
    parameters = {
        "of": job_id,
        "first": first,
        "last": last,
        "low": min_id_at_time(first),
        "high": min_id_at_time(last + 1),
        "floor": min_id_at_time(first - DAY),  # Clocks differ, and are set back.
        **others,
    }
    return _decode(conn.execute(query, parameters))


def _decode(rows: Iterable[Any]) -> list[Execution]:
    return [run for run in map(try_decode_execution, rows) if run is not None]
