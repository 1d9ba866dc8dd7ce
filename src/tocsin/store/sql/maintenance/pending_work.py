"""The single query that an idle node uses to poll for maintenance work."""

from collections.abc import Iterator

from sqlalchemy import (
    Connection,
    bindparam,
    exists,
    func,
    select,
    text,
)

from tocsin.domain.instant import Millis
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.maintenance import PendingWork
from tocsin.store.sql.alerts.outbox_rows import NEXT_DUE
from tocsin.store.sql.alerts.signals import FULL_SWEEP_AT
from tocsin.store.sql.alerts.tables import incidents, signals
from tocsin.store.sql.backfills.tables import RUNNING, backfills
from tocsin.store.sql.common.scans import select_minimum
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.deferred.tables import OPEN_ATTEMPT, deferred_attempts
from tocsin.store.sql.dependencies.tables import STALE, job_parents, parent_waits
from tocsin.store.sql.executions.tables import CLAIMED, LIVE, executions
from tocsin.store.sql.jobs.tables import TIMED_PAUSE, jobs, timers
from tocsin.store.sql.monitors.tables import CHECK_SCHEDULED, monitors, watches
from tocsin.store.sql.nodes.formats import STORED_FORMAT
from tocsin.store.sql.nodes.tables import nodes
from tocsin.store.sql.operations.rows import HAS_OPERATIONS
from tocsin.store.sql.periods.marks import ENDED_HELD
from tocsin.store.sql.resources.tables import documents
from tocsin.store.sql.secrets.tables import secrets

_OWNER = select_minimum(executions.c.owner, f"{CLAIMED} AND owner IS NOT NULL")
_NEXT_OWNER = _OWNER.where(executions.c.owner > bindparam("after"))
_LIVING = select(nodes.c.incarnation)

NEXT_ALARM = select(
    select(func.min(signals.c.at)).scalar_subquery(),
    select_minimum(incidents.c.look_at, CHECK_SCHEDULED).scalar_subquery(),
)
_ALL = NEXT_ALARM.add_columns(
    select_minimum(watches.c.look_at, CHECK_SCHEDULED).scalar_subquery(),
    NEXT_DUE.scalar_subquery(),
    select(func.min(nodes.c.lease_until)).scalar_subquery(),
    _OWNER.scalar_subquery(),
    select(func.sum(documents.c.updated_at + documents.c.version)).scalar_subquery(),
    select(func.sum(secrets.c.updated_at + secrets.c.version)).scalar_subquery(),
    exists().where(documents.c.kind == DocumentKind.BOARD.value),
    select(facts.c.value).where(facts.c.name == bindparam("key")).scalar_subquery(),
    select_minimum(deferred_attempts.c.check_at, OPEN_ATTEMPT).scalar_subquery().label("deferred"),
    select(facts.c.value).where(facts.c.name == FULL_SWEEP_AT).scalar_subquery().label("sweep"),
    select_minimum(jobs.c.paused_until, TIMED_PAUSE).scalar_subquery().label("resume"),
    ENDED_HELD.limit(1).scalar_subquery().label("held"),
    select(func.min(parent_waits.c.check_at)).scalar_subquery().label("wait"),
    select_minimum(job_parents.c.stale_since, STALE).scalar_subquery().label("stale"),
    select_minimum(backfills.c.check_at, RUNNING).scalar_subquery().label("backfill"),
    exists().where(documents.c.kind == DocumentKind.SOURCE.value).label("sources"),
    STORED_FORMAT.scalar_subquery().label("format"),
    HAS_OPERATIONS.label("operations"),
    select(func.count()).select_from(nodes).scalar_subquery().label("nodes"),
    select_minimum(executions.c.job_id, LIVE).scalar_subquery().label("unfinished"),
    select_minimum(timers.c.due_at, "exact = false").scalar_subquery().label("timer"),
    select_minimum(timers.c.due_at, "exact = true").scalar_subquery().label("exact_timer"),
    *(
        select(pick(table.c.namespace)).where(text("namespace >= ''")).scalar_subquery()
        for table in (jobs, monitors)
        for pick in (func.min, func.max)
    ),
)


def load_pending_work(conn: Connection, now: Millis, *, key: str) -> PendingWork:
    """Return the next due time of each maintenance task, and the value of the metadata ``key``."""
    found = conn.execute(_ALL, {"key": key}).one()
    (
        signal,
        alerts_at,
        monitors_at,
        outbox_at,
        lease_end_at,
        owner,
        doc_sum,
        secret_sum,
        boards,
        value,
    ) = found[:10]
    timer = min({found.timer, found.exact_timer} - {None}, default=None)
    return PendingWork(
        runs_at=0 if found.unfinished else timer,
        monitors_at=monitors_at,
        alerts_at=alerts_at if signal is None else now,
        outbox_at=outbox_at,
        sweep_at=None if found.sweep is None else int(found.sweep),
        deferred_at=found.deferred,
        dependencies_at=now if found.stale is not None else found.wait,
        resume_at=found.resume,
        held_work=found.held is not None,
        backfill_at=found.backfill,
        lease_end_at=lease_end_at,
        format=found.format,
        has_several_nodes=found.nodes > 1,
        has_several_namespaces=len(set(found[-4:]) - {None}) > 1,
        orphans=owner is not None
        and not set(conn.scalars(_LIVING)).issuperset(list_claim_owners(conn)),
        operations=bool(found.operations),
        documents=int(doc_sum or 0),
        secrets=int(secret_sum or 0),
        boards=bool(boards),
        sources=bool(found.sources),
        metadata=value,
    )


def list_claim_owners(conn: Connection) -> Iterator[str]:
    """Yield the id of each node process that currently owns at least one execution."""
    owner = conn.scalar(_OWNER)
    while owner is not None:
        yield owner
        owner = conn.scalar(_NEXT_OWNER, {"after": owner})
