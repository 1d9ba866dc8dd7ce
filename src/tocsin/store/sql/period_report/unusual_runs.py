"""The runs that the report must look at: all but the punctual successes of scheduled times."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from sqlalchemy import Connection, Select, bindparam, case, func, or_, select, text

from tocsin.domain.executions.model import State, TriggerKind, execution_id, fire_time_from_id
from tocsin.domain.instant import Millis, parse_instant
from tocsin.domain.period_report.jobs import UnusualRun
from tocsin.domain.period_report.model import LATE_AFTER, MAX_DERIVED, ReportQuery
from tocsin.domain.stats.counters import lateness
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.executions.period_runs import load_whole_runs
from tocsin.store.sql.executions.tables import LIVE, UNSUCCESSFUL, UNUSUAL_SUCCESS, executions

MAX_SCANNED = 10 * MAX_DERIVED
"""The most rows that are read from each index."""

_run = executions.c
_SUCCEEDED = State.SUCCEEDED.value
_STARTED_AT = re.compile(r'"started_at": ?"([^"]+)"')
_MAY_BE_LATE = (_run.state == _SUCCEEDED) & (_run.finished_at > _run.due + LATE_AFTER)
_ROWS = select(
    *_run["id", "job_id", "state", "trigger", "reason", "skipped_until", "due", "attempt_count"],
    (_run.original_fire_time.is_not(None) | _run.retry_of.is_not(None)).label("is_repeat"),
    # The start of the first attempt. The rest can be large.
    case((_MAY_BE_LATE, func.substr(_run.attempts, 1, 80))).label("head"),
).where(
    _run.namespace == bindparam("namespace"),
    _run.id >= bindparam("low"),
    # A later trigger can raise a doubt about a period, and a later repeat can have done it.
    or_(_run.id < bindparam("high"), _run.trigger != TriggerKind.SCHEDULE.value),
)


def _from_index(index: str, *conditions: Any) -> Select[Any]:
    found = _ROWS.where(*conditions).with_hint(executions, f"INDEXED BY {index}", "sqlite")
    return found.order_by(_run.id.desc())


_SOURCES = (
    _from_index("executions_live", text(LIVE)),
    _from_index("executions_unusual", text(UNUSUAL_SUCCESS)),
    *(
        _from_index("executions_notable", text(UNSUCCESSFUL), _run.state == state.value)
        for state in (State.FAILED, State.CANCELLED, State.SKIPPED)
    ),
)


class Scan(NamedTuple):
    """The unusual runs since the start of a range, by the id of their job."""

    since: Millis
    """Later than the query's if an index had too many rows. The scan is complete from here."""
    unusual: Mapping[str, list[UnusualRun]]
    triggers: Mapping[str, list[Millis]]
    """The times of the triggers that have succeeded on time, and are not repeats."""


def scan_runs(conn: Connection, query: ReportQuery, floor: Millis) -> Scan:
    """Read the unusual runs from ``floor`` on, where a range that reaches the report may begin."""
    bounds = {"low": min_id_at_time(floor), "high": min_id_at_time(query.until)}
    since, rows = query.since, list[Any]()
    for source in _SOURCES:
        own = source.where(_run.job_id == query.job_id) if query.job_id else source
        found = conn.execute(own.limit(MAX_SCANNED), {"namespace": query.namespace, **bounds}).all()
        if len(found) == MAX_SCANNED:
            since = max(since, fire_time_from_id(found[-1].id) + 1)
        rows += found
    starts = dict(_find_late_starts(conn, [row for row in rows if row.head]))
    unusual, triggers = defaultdict(list), defaultdict(list)
    for run_id, job_id, state, trigger, reason, skipped_until, _, _, is_repeat, _ in rows:
        time, late_start = fire_time_from_id(run_id), starts.get(run_id)
        if (skipped_until or time) < since:
            continue
        if state != _SUCCEEDED or is_repeat or late_start:
            is_scheduled = not is_repeat and run_id == execution_id(job_id, time)
            run = UnusualRun(run_id, time, is_scheduled, reason, skipped_until, late_start)
            unusual[job_id].append(run)
        elif trigger != TriggerKind.SCHEDULE.value:
            triggers[job_id].append(time)
    return Scan(since, dict(unusual), dict(triggers))


def _find_late_starts(
    conn: Connection, rows: Sequence[Any]
) -> Iterator[tuple[str, tuple[Millis, Millis]]]:
    """Of the successes that ended over a minute after they were due, yield those that began so."""
    retried = []
    for row in rows:
        if row.attempt_count != 1 or not (found := _STARTED_AT.search(row.head)):
            retried.append(row.id)  # Its first attempt may not have started.
        elif (started_at := parse_instant(found[1])) - row.due > LATE_AFTER:
            yield row.id, (row.due, started_at)
    for run in load_whole_runs(conn, retried):
        if (delay := lateness(run) or 0) > LATE_AFTER:
            yield run.id, (run.due, run.due + delay)


def find_cuts(unusual: Mapping[str, Sequence[UnusualRun]]) -> dict[str, Millis]:
    """Keep to ``MAX_DERIVED``: return from when the jobs with the most unusual runs are read.

    All jobs get an equal share, so that a poll's skips do not hide the failure of a backup.
    """
    left, cuts = MAX_DERIVED, {}
    ordered = sorted(unusual.items(), key=lambda pair: len(pair[1]))
    for position, (job_id, runs) in enumerate(ordered):
        share = max(1, left // (len(ordered) - position))
        if len(runs) > share:
            cuts[job_id] = sorted((run.time for run in runs), reverse=True)[share] + 1
        left -= min(share, len(runs))
    return cuts
