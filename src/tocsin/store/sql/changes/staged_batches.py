"""An atomic batch of jobs that would hold up the writes of other namespaces for too long.

1. Short transactions stage the jobs in sections, which have no effect.
2. One transaction makes every check, counts the jobs and stores an operation. This is the commit.
3. The operation moves the jobs to their tables, and keeps out the writes that could make that fail.
"""

import secrets
from collections import Counter
from collections.abc import Sequence
from graphlib import CycleError, TopologicalSorter

from sqlalchemy import Connection, bindparam, delete, func, insert, select

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.dependencies.graph import cycle_error, parent_job_names, unknown_parent_error
from tocsin.domain.errors import Conflict
from tocsin.domain.instant import Millis
from tocsin.store.port import IdempotentRequest, NewJob, StorageLimits
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.port.write_cost import MAX_WRITE_COST, divide_by_cost, write_cost
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.calendars.stale_copies import require_current_calendars
from tocsin.store.sql.changes.bookkeeping import (
    capacity_error,
    insert_related_rows,
    reject_taken_names,
)
from tocsin.store.sql.common.idempotency_keys import find_duplicate_request, store_request
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import dump_json, job_from_row, job_row, load_json, timer_row
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.batch_lock import (
    find_unfinished_batch,
    require_no_unfinished_batch,
)
from tocsin.store.sql.jobs.columns import PAUSE_COLUMNS
from tocsin.store.sql.jobs.names import HAS_NAME
from tocsin.store.sql.jobs.tables import job_batch_sections
from tocsin.store.sql.jobs.tables import jobs as job_table
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.operations.rows import finish_operation, lock_operation, save_operation
from tocsin.store.sql.stats import counters

SECTION_COST = MAX_WRITE_COST // 2
"""Less, because a process that continues the batch of another also has to decode it."""

RESERVED = 1_500
"""The bytes that are staged for each job's other rows and index entries, so that a disk without
room for them refuses the batch before its commit."""

_PARENT_NAMES = {
    SubjectKind.JOB: select(job_table.c.name).select_from(job_table).where(HAS_NAME),
    SubjectKind.MONITOR: select(monitors.c.name).where(
        monitors.c.namespace == bindparam("namespace"),
        monitors.c.name.in_(bindparam("names", expanding=True)),
    ),
}
_section = job_batch_sections.c
_OF_BATCH = _section.batch == bindparam("key")
_LOCK_FIRST = (
    select(_section.number).where(_OF_BATCH).order_by(_section.number).limit(1).with_for_update()
)
_DELETE = delete(job_batch_sections).where(_OF_BATCH, _section.number == bindparam("first"))


class StagedBatch:
    """The new jobs of one namespace, in sections, with parents ahead of their children."""

    def __init__(self, jobs: Sequence[NewJob]) -> None:
        self.namespace = jobs[0].job.namespace
        self.key = f"{self.namespace}/{secrets.token_hex(16)}"
        self.sections = list(divide_by_cost(_parents_first(jobs), write_cost, SECTION_COST))
        self._jobs = jobs
        counted = ((new.job.status, len(new.text.encode()), self.namespace) for new in jobs)
        self._changes = counters.compute_deltas((), counted)
        self.size = self._changes[counters.BYTES]
        own = {(SubjectKind.JOB, new.job.name) for new in jobs}
        named = {(entry.kind, entry.name) for new in jobs for entry in new.job.spec.after}
        stored = named - own
        self._stored_parents = [
            (kind, names)
            for kind in _PARENT_NAMES
            for names in sorted_chunks((name for of, name in stored if of is kind), 5_000)
        ]

    def stage(self, conn: Connection, number: int) -> None:
        """Store a section. It has two lines for a job; the second is its definition."""
        lines: list[str] = []
        for new in self.sections[number]:
            job = new.job
            head = job.id, job.name, job.status, job.version, job.created_at, job.updated_at
            lines += dump_json([head, new.timer and timer_row(new.timer)]).ljust(RESERVED), new.text
        row = {"batch": self.key, "number": number, "created_at": self._jobs[0].job.created_at}
        conn.execute(insert(job_batch_sections), row | {"jobs": "\n".join(lines)})

    def commit(
        self,
        tx: Transaction,
        limits: StorageLimits,
        request: IdempotentRequest | None,
        audit: Sequence[AuditEntry],
    ) -> IdempotentRequest | None:
        """Commit the staged jobs, with the results and errors of ``create_jobs``."""
        conn, jobs = tx.conn, self._jobs
        if (taken := find_duplicate_request(conn, request)) is not None:
            return taken
        store_request(conn, request)
        require_no_unfinished_batch(tx, self.namespace, shared=False)
        if conn.scalar(_LOCK_FIRST, {"key": self.key}) != 0:  # It was taken for abandoned.
            raise Conflict("saving took too long; nothing was changed; try again", code="contended")
        reject_taken_names(conn, jobs)
        added = Counter({self.namespace: len(jobs)})
        if over := capacity_error(conn, tx.statements, limits, added=added, growth=self.size):
            raise over
        require_current_calendars(conn, ((self.namespace, new.job.spec.schedule) for new in jobs))
        self._require_parents(conn)
        save_operation(
            conn, Operation(OperationKind.JOB_BATCH, self.namespace, self.namespace, self.key)
        )
        tx.statements.add_to_counters(conn, self._changes)
        write_audit(tx, audit, [self.namespace])
        return None

    def _require_parents(self, conn: Connection) -> None:
        missing: set[tuple[SubjectKind, str]] = set()
        for kind, names in self._stored_parents:
            # There may be 20 for each job, and counting is much faster than fetching them.
            query, values = _PARENT_NAMES[kind], {"namespace": self.namespace, "names": names}
            if conn.scalar(query.with_only_columns(func.count()), values) != len(names):
                found = set(conn.scalars(query, values))
                missing.update((kind, name) for name in names if name not in found)
        if missing:
            for new in self._jobs:
                for position, entry in enumerate(new.job.spec.after):
                    if (entry.kind, entry.name) in missing:
                        raise unknown_parent_error(position, entry)


def insert_next_section(tx: Transaction, namespace: str, known: StagedBatch | None) -> bool:
    """Insert some jobs of a namespace's unfinished batch; return whether more may be left.

    ``known`` is the caller's own batch, which need not be decoded.
    """
    conn = tx.conn
    batch = find_unfinished_batch(conn, namespace)
    if batch is None or (batch := lock_operation(conn, batch)) is None:
        return False
    # Deleted first, so that the jobs reuse its pages.
    if not (section := _take_section(conn, batch, known)):
        finish_operation(conn, batch)
        return False
    if not tx.statements.insert_jobs(conn, [job_row(new.job, new.written) for new in section]):
        raise Conflict(f"a name of the batch {batch.state} is taken; try again", code="contended")
    insert_related_rows(tx, section)
    return True


def list_staged_batches(conn: Connection, before: Millis) -> Sequence[str]:
    """Return the keys of the batches that were staged before a time."""
    return conn.scalars(select(_section.batch).where(_section.created_at < before).distinct()).all()


def discard_section(conn: Connection, key: str) -> bool:
    """Delete a section of a batch that is not committed; return whether there was one."""
    first = conn.scalar(_LOCK_FIRST, {"key": key})  # This waits for a commit in progress.
    committed = find_unfinished_batch(conn, key.rpartition("/")[0])
    if first is None or (committed and committed.state == key):
        return False
    conn.execute(_DELETE, {"key": key, "first": first})
    return True


def _take_section(
    conn: Connection, batch: Operation, known: StagedBatch | None
) -> Sequence[NewJob]:
    key = batch.state
    first: int | None = conn.scalar(_LOCK_FIRST, {"key": key})
    if first is None:
        return ()
    if known is not None and known.key == key:
        conn.execute(_DELETE, {"key": key, "first": first})
        return known.sections[first]
    text = conn.scalar(_DELETE.returning(_section.jobs), {"key": key, "first": first})
    return () if text is None else _decode_section(text, batch.namespace)


def _decode_section(text: str, namespace: str) -> list[NewJob]:
    lines = text.split("\n")
    section = []
    for line, spec in zip(lines[::2], lines[1::2], strict=True):
        (job_id, *head), stored = load_json(line)
        job = job_from_row((job_id, namespace, *head, spec, *(None for _ in PAUSE_COLUMNS)))
        timer = None
        if stored is not None:
            _, fire_at, due_at, lane, exact = stored
            timer = Timer(job_id=job_id, fire_at=fire_at, due_at=due_at, lane=lane, exact=exact)
        section.append(NewJob(job=job, timer=timer, written=spec))
    return section


def _parents_first(jobs: Sequence[NewJob]) -> Sequence[NewJob]:
    parents = {new.job.name: parent_job_names(new.job.spec) for new in jobs if new.job.spec.after}
    try:
        ranks = {name: rank for rank, name in enumerate(TopologicalSorter(parents).static_order())}
    except CycleError:
        raise cycle_error() from None
    return sorted(jobs, key=lambda new: ranks.get(new.job.name, 0))
