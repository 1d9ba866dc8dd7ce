"""Which kinds of records each of many jobs has, so that the others need not be searched."""

from collections.abc import Iterable
from typing import NamedTuple

from sqlalchemy import Connection, literal_column, select, text

from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.executions.tables import RERUN, executions, job_windows
from tocsin.store.sql.hooks.tables import job_hooks
from tocsin.store.sql.jobs.related_rows import (
    HAS_CHILDREN,
    HAS_ENTRIES,
    HAS_UNFINISHED_RUNS,
    has_row,
)
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.periods.tables import past_schedules, period_marks


class JobSummary(NamedTuple):
    """What a job may have. The defaults rule nothing out."""

    has_marks: bool = True
    has_past_schedules: bool = True
    has_entries: bool = True
    has_windows: bool = True
    has_trigger_url: bool = True
    has_children: bool = True
    has_unfinished_runs: bool = True
    latest_run: Millis = MAX_INSTANT
    """No execution has a later fire time, or is for a later period."""


UNKNOWN = JobSummary()

_run = executions.c
_OF_JOB = select().where(_run.job_id == jobs.c.id).limit(literal_column("1"))
_RERUNS = _OF_JOB.where(text(f"({RERUN})"), _run.original_fire_time.is_not(None))
_SUMMARIES = select(
    jobs.c.id,
    has_row(period_marks.c.subject_id),
    has_row(past_schedules.c.job_id),
    HAS_ENTRIES,
    has_row(job_windows.c.job_id),
    has_row(job_hooks.c.job_id),
    HAS_CHILDREN,
    HAS_UNFINISHED_RUNS,
    _OF_JOB.add_columns(_run.fire_time).order_by(_run.id.desc()).scalar_subquery(),
    _RERUNS.add_columns(_run.original_fire_time)
    .order_by(_run.original_fire_time.desc())
    .scalar_subquery(),
).where(in_ids(jobs.c.id))


def load_summaries(conn: Connection, job_ids: Iterable[str]) -> dict[str, JobSummary]:
    """Return the summary of each stored job, by id."""
    return {
        job_id: JobSummary._make([*facts, max(fire_time or 0, period or 0)])
        for part in sorted_chunks(job_ids)
        for job_id, *facts, fire_time, period in conn.execute(_SUMMARIES, {"ids": part})
    }
