"""The earlier schedules of jobs: see ``domain.periods.starts``.

Each job has one metadata key, with a line of JSON for each schedule.
"""

from collections.abc import Iterable
from contextlib import suppress

from sqlalchemy import Connection, delete

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.starts import PastSchedule
from tocsin.domain.schedule import Schedule, schedule_from_json
from tocsin.store.sql.common.metadata_keys import get_metadata, set_metadata
from tocsin.store.sql.common.rows import UNREADABLE, dump_json, load_json
from tocsin.store.sql.common.tables import facts

MAX_SIZE = 32_000
"""The characters of a job's schedules before the last: about 200 without a calendar."""

_PREFIX = "past_schedules/"


def add_past_schedule(conn: Connection, job: Job, old: Schedule, now: Millis) -> None:
    """Record the repeating schedule that an edit replaces. The caller has locked the job."""
    if old == job.spec.schedule or old.is_once:
        return
    stored = get_metadata(conn, _PREFIX + job.id)
    kept = stored or ""
    if len(kept) > MAX_SIZE:
        kept = kept[-MAX_SIZE:].partition("\n")[2]
    line = dump_json([now, old.to_stored_json()])
    set_metadata(conn, _PREFIX + job.id, f"{kept}{line}\n", if_value=stored)


def load_past_schedules(conn: Connection, job_id: str) -> list[PastSchedule]:
    """Implement ``PeriodReader.list_past_schedules``."""
    found = []
    for line in (get_metadata(conn, _PREFIX + job_id) or "").split("\n")[:-1]:
        with suppress(*UNREADABLE):  # It must not fail the claims of other jobs.
            until, data = load_json(line)
            found.append(PastSchedule(until, schedule_from_json(data)))
    return found


def delete_past_schedules(conn: Connection, job_ids: Iterable[str]) -> None:
    """Forget the schedules of jobs that are purged."""
    conn.execute(delete(facts).where(facts.c.name.in_([_PREFIX + one for one in job_ids])))
