"""Group commit for the job batches of several callers.

All rows are inserted together. If that fails, invalid batches are rejected and the rest inserted.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import chain

from tocsin.domain.errors import CapacityExceeded, InvalidInput
from tocsin.store.port import CreateOutcome, JobBatch, NewJob, StorageLimits
from tocsin.store.sql.access.audit import write_audits
from tocsin.store.sql.changes.bookkeeping import (
    SIZE,
    capacity_error,
    count_by_namespace,
    count_new_jobs,
    find_name_conflicts,
    find_taken_names,
    insert_related_rows,
)
from tocsin.store.sql.common.idempotency_keys import (
    delete_request,
    find_duplicate_request,
    store_request,
)
from tocsin.store.sql.common.rows import Row, job_row
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.batch_lock import require_no_unfinished_batch


class BatchConflict(Exception):
    """An insert conflict that cannot be attributed to a single batch."""


def create_job_batches(
    tx: Transaction, sets: Sequence[JobBatch], *, limits: StorageLimits
) -> list[CreateOutcome]:
    """Store batches of new jobs, each atomically, and return each batch's outcome.

    Raises ``BatchConflict`` if an insert fails and the responsible batch is unknown.
    """
    outcomes: list[CreateOutcome] = [None] * len(sets)
    todo = list(range(len(sets)))
    while todo:
        part = _BatchGroup(tx, sets, outcomes)
        # A batch that repeats an idempotency key waits for the earlier batch's outcome.
        todo = part.select_batches(todo)
        part.store(limits)
    return outcomes


class _BatchGroup:
    """A group of job batches that have distinct idempotency keys and are inserted together."""

    def __init__(
        self, tx: Transaction, sets: Sequence[JobBatch], outcomes: list[CreateOutcome]
    ) -> None:
        self._tx = tx
        self._conn = tx.conn
        self._statements = tx.statements
        self._sets = sets
        self._outcomes = outcomes
        self._pending: list[int] = []

    def select_batches(self, todo: Sequence[int]) -> list[int]:
        """Add batches to the group until an idempotency key repeats; return the remainder.

        Also stores the idempotency keys of the added batches.
        """
        keyed: dict[tuple[str, str, str], int] = {}
        chosen = list(todo)
        for position, index in enumerate(todo):
            request = self._sets[index].request
            if request is None:
                continue
            key = (request.namespace, request.operation, request.key)
            if key in keyed:
                chosen = list(todo[:position])
                break
            keyed[key] = index
        # Lock in a fixed order to avoid deadlocks.
        for _, index in sorted(keyed.items()):
            request = self._sets[index].request
            taken = find_duplicate_request(self._conn, request)
            self._outcomes[index] = taken
            if taken is None:
                store_request(self._conn, request)
        self._pending = [index for index in chosen if self._outcomes[index] is None]
        return list(todo[len(chosen) :])

    def store(self, limits: StorageLimits) -> None:
        """Store the jobs of the selected batches that are valid."""
        rows = {index: _job_rows(self._sets[index].jobs) for index in self._pending}
        kept = self._pending
        added = count_by_namespace(chain.from_iterable(self._sets[index].jobs for index in kept))
        for namespace in sorted(added):
            require_no_unfinished_batch(self._tx, namespace)
        growth = _count_bytes(chain.from_iterable(rows.values()))
        over = capacity_error(self._conn, self._statements, limits, added=added, growth=growth)
        if over is not None or not self._insert_job_rows(rows, kept):
            kept = self._validate_batches(rows, limits)
            if not self._insert_job_rows(rows, kept):
                raise BatchConflict
            for index in set(self._pending).difference(kept):
                delete_request(self._conn, self._sets[index].request)
        new = list(chain.from_iterable(self._sets[index].jobs for index in kept))
        whole = list(chain.from_iterable(rows[index] for index in kept))
        insert_related_rows(self._tx, new)
        count_new_jobs(self._tx, new, whole)
        batches = (self._sets[index] for index in kept)
        write_audits(
            self._tx,
            [(batch.audit, {new.job.namespace for new in batch.jobs}) for batch in batches],
        )

    def _insert_job_rows(self, rows: dict[int, list[Row]], kept: Sequence[int]) -> bool:
        whole = list(chain.from_iterable(rows[index] for index in kept))
        return not whole or self._statements.insert_jobs(self._conn, whole)

    def _validate_batches(self, rows: dict[int, list[Row]], limits: StorageLimits) -> list[int]:
        """Validate the batches in order, record their errors, and return the valid ones."""
        new = list(chain.from_iterable(self._sets[index].jobs for index in self._pending))
        taken = find_taken_names(self._conn, new)
        kept: list[int] = []
        jobs: Counter[str] = Counter()
        growth = 0
        for index in self._pending:
            mine = self._sets[index].jobs
            problems = find_name_conflicts(mine, taken)
            more_jobs, more_growth = count_by_namespace(mine), _count_bytes(rows[index])
            over: CapacityExceeded | None = None
            if not problems:
                over = capacity_error(
                    self._conn,
                    self._statements,
                    limits,
                    added=more_jobs,
                    growth=more_growth,
                    beside=(jobs, growth),
                )
            if problems:
                self._outcomes[index] = InvalidInput(problems)
            elif over is not None:
                self._outcomes[index] = over
            else:
                kept.append(index)
                jobs, growth = jobs + more_jobs, growth + more_growth
                taken.update((new_job.job.namespace, new_job.job.name) for new_job in mine)
        return kept


def _job_rows(new: Sequence[NewJob]) -> list[Row]:
    return [job_row(new_job.job, new_job.written) for new_job in new]


def _count_bytes(rows: Iterable[Row]) -> int:
    return sum(row[SIZE] for row in rows)
