"""The search for the users of a resource. SQL selects candidates, and their definitions decide."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, suppress
from typing import Any

from sqlalchemy import Connection, Select, exists, select, text

from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.resources.kinds import JOB, MONITOR, SECRET, DocumentKind
from tocsin.domain.resources.references import (
    CAN_RUN,
    NEEDED_TO_RUN,
    Reference,
    calendar_references,
    job_references,
)
from tocsin.domain.schedule import Schedule, schedule_from_json
from tocsin.store.port.documents import Document, ResourceUser
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.common.rows import job_from_row, load_json, sanitize_text
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.jobs.columns import STATUS
from tocsin.store.sql.jobs.streaming import STREAM_JOBS, stream_job_rows
from tocsin.store.sql.jobs.tables import (
    NOT_DELETED,
    USES_SECRET,
    USES_SECRET_POSTGRES,
    job_capabilities,
    jobs,
)
from tocsin.store.sql.monitors.rows import FIND_MONITORS, try_decode_monitor
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.resources.lookup import load_documents

_HAS_UNFINISHED_RUN = exists().where(executions.c.job_id == jobs.c.id, text(LIVE))
_CAN_RUN = STATUS.in_([status.value for status in CAN_RUN]) | _HAS_UNFINISHED_RUN


def load_users(
    conn: Connection,
    namespace: str,
    kind: str,
    name: str | None = None,
    *,
    limit: int | None = None,
) -> Sequence[ResourceUser]:
    """Implement ``DocumentStore.find_users``."""
    users: list[ResourceUser] = []

    def add(user_kind: str, user: str, references: Iterable[Reference]) -> None:
        used = {found.name: found for found in references if found.kind == kind}
        users.extend(
            ResourceUser(user_kind, user, used[key]) for key in used if name in (None, key)
        )

    # An expression, or the database may prefer the index of all names to that of secrets.
    order = jobs.c.name + "" if kind == SECRET else jobs.c.name
    candidates = select_job_candidates(conn, namespace, kind, name).order_by(order)
    with closing(stream_job_rows(conn, candidates)) as rows:
        for row in rows:
            with suppress(StoreCorrupt, ValueError):  # The error is reported when the job is read.
                job = job_from_row(row)
                add(JOB, job.name, job_references(job.spec))
            if limit is not None and len(users) >= limit:
                break
    if kind == DocumentKind.CHANNEL:
        for monitor, channels in _load_monitor_channels(conn, namespace):
            add(MONITOR, monitor, (Reference("channels", kind, channel) for channel in channels))
    if kind == DocumentKind.CALENDAR:
        by_name = select_monitor_candidates(namespace, name).order_by(monitors.c.name)
        for found in map(try_decode_monitor, conn.execute(by_name).all()):
            if isinstance(found, MonitorWithState):
                add(MONITOR, found.monitor.name, calendar_references(found.monitor.spec.schedule))
        for silence, schedule in load_calendar_silences(conn, namespace, name):
            add(silence.kind, silence.name, calendar_references(schedule, "recurring"))
    return users[:limit]


def select_job_candidates(
    conn: Connection, namespace: str, kind: str, name: str | None
) -> Select[Any]:
    """Select the jobs that may use a resource, for ``stream_job_rows``."""
    query = STREAM_JOBS.where(jobs.c.namespace == sanitize_text(namespace), text(NOT_DELETED))
    if kind == SECRET:  # These have an index.
        is_sqlite = conn.dialect.name == "sqlite"
        return query.where(text(USES_SECRET if is_sqlite else USES_SECRET_POSTGRES))
    if kind == DocumentKind.CREDENTIAL:
        query = query.where(jobs.c.id.in_(select(job_capabilities.c.job_id)))
    query = query.where(jobs.c.spec.contains(_stored_text(kind, name), autoescape=True))
    return query.where(_CAN_RUN) if kind in NEEDED_TO_RUN else query


def select_monitor_candidates(namespace: str, calendar: str | None) -> Select[Any]:
    """Select the monitors that may use a calendar."""
    stored = _stored_text(DocumentKind.CALENDAR, calendar)
    mentions = monitors.c.spec.contains(stored, autoescape=True)
    return FIND_MONITORS.where(monitors.c.namespace == namespace, mentions)


def _load_monitor_channels(conn: Connection, namespace: str) -> Iterator[tuple[str, list[str]]]:
    """Yield the monitors that name channels. Decoding each in full would be much slower."""
    names_channels = monitors.c.spec.contains('"channels":["', autoescape=True)
    query = select(monitors.c.name, monitors.c.spec).order_by(monitors.c.name)
    for row in conn.execute(query.where(monitors.c.namespace == namespace, names_channels)).all():
        with suppress(StoreCorrupt, ValueError):
            yield row.name, load_json(row.spec).get("channels") or []


def load_calendar_silences(
    conn: Connection, namespace: str, calendar: str | None
) -> Iterator[tuple[Document, Schedule]]:
    """Yield the silences that use a calendar, or else all that recur, with their schedules."""
    for document in load_documents(conn, namespace, DocumentKind.SILENCE):
        recurring = document.data.get("recurring")
        if isinstance(recurring, dict) and calendar in (None, recurring.get("calendar")):
            yield document, schedule_from_json(recurring)


def _stored_text(kind: str, name: str | None) -> str:
    """Return a text that the stored definition of each user of a document contains."""
    if kind == DocumentKind.CHANNEL:
        return '"notify_output":'
    return f'"{kind}":"' + ("" if name is None else f'{name}"')
