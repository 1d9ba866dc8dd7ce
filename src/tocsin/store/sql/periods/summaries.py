"""Which kinds of records each of many jobs has, so that the others need not be searched."""

from collections.abc import Iterable
from typing import NamedTuple

from sqlalchemy import Connection, select

from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.executions.tables import job_windows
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


UNKNOWN = JobSummary()

_SUMMARIES = select(
    jobs.c.id,
    has_row(period_marks.c.subject_id),
    has_row(past_schedules.c.job_id),
    HAS_ENTRIES,
    has_row(job_windows.c.job_id),
    has_row(job_hooks.c.job_id),
    HAS_CHILDREN,
    HAS_UNFINISHED_RUNS,
).where(in_ids(jobs.c.id))


def load_summaries(conn: Connection, job_ids: Iterable[str]) -> dict[str, JobSummary]:
    """Return the summary of each stored job, by id."""
    return {
        job_id: JobSummary(*facts)
        for part in sorted_chunks(job_ids)
        for job_id, *facts in conn.execute(_SUMMARIES, {"ids": part})
    }
