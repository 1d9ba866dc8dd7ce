"""The store's methods that claim due work, release claims and record the results of calls."""

from collections.abc import Collection, Sequence
from typing import override

from sqlalchemy import ColumnElement, Connection, bindparam, select, text, update

from tocsin.domain.errors import LeaseRevoked
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Overlap
from tocsin.store.port import (
    CancelCheck,
    Claim,
    ClaimRequest,
    ClaimResult,
    ClaimStore,
    Planner,
    RecordResult,
)
from tocsin.store.sql.claims.due_work import claim_due_work
from tocsin.store.sql.claims.duplicate_results import (
    build_execution_update,
    cancel_forbidden_retries,
    is_already_recorded,
    lock_executions,
)
from tocsin.store.sql.common.base import StoreBase, engine_transaction, read_transaction
from tocsin.store.sql.common.bulk_query import BulkQuery
from tocsin.store.sql.common.ids import id_chunks
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.common.statements import WriteOutcome
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.claimed_executions import load_claimed_rows, load_jobs_for_rows
from tocsin.store.sql.executions.tables import CLAIMED, executions
from tocsin.store.sql.executions.trigger_bodies import read_bodies
from tocsin.store.sql.executions.unfinished import write_attempts
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.pools.pause_and_retry_after import hold_pools
from tocsin.store.sql.results.finished_runs import record_outcomes

# Reading a member from its enum class is slow, so the code for every fire uses these aliases.
_STORED = WriteOutcome.STORED
_ALLOW = Overlap.ALLOW

_OWNED_VERSIONS = BulkQuery(
    select(executions.c.id, jobs.c.version)
    .select_from(executions.outerjoin(jobs, jobs.c.id == executions.c.job_id))
    .where(text(CLAIMED), executions.c.owner == bindparam("of"))
)


class SqlClaims(StoreBase, ClaimStore):
    """Claims work for nodes and stores their results in SQL, as ``ClaimStore`` specifies."""

    @override
    async def claim(self, request: ClaimRequest, plan: Planner) -> ClaimResult:
        return await self._write(
            lambda tx: claim_due_work(tx, request, plan),
            "urgent" if request.is_urgent else "ahead" if request.overtakes else "engine",
        )

    @override
    @read_transaction
    def owned_job_versions(self, conn: Connection, incarnation: str) -> dict[str, int]:
        rows = _OWNED_VERSIONS.all(conn, {"of": incarnation})
        return {execution_id: version or 0 for execution_id, version in rows}

    @override
    @read_transaction
    def owned_claims(
        self, conn: Connection, incarnation: str, *, ids: Collection[str] | None = None
    ) -> Sequence[Claim]:
        parts = [None] if ids is None else id_chunks(ids)
        rows = [row for part in parts for row in load_claimed_rows(conn, incarnation, ids=part)]
        by_id = load_jobs_for_rows(conn, self._statements, self._cache, rows)
        claims = [
            Claim(execution=execution, job=by_id[execution.job_id])
            for execution in map(try_decode_execution, rows)
            if execution is not None and execution.job_id in by_id
        ]
        return read_bodies(conn, claims)

    @override
    @read_transaction
    def still_owned(self, conn: Connection, incarnation: str, ids: Sequence[str]) -> set[str]:
        queries = (
            select(executions.c.id).where(*_owned_conditions(incarnation, part))
            for part in id_chunks(ids)
        )
        return {execution_id for query in queries for execution_id in conn.scalars(query)}

    @override
    @engine_transaction
    def release_claims(
        self, tx: Transaction, incarnation: str, ids: Sequence[str], *, now: Millis
    ) -> None:
        del now  # the release time is not stored
        release = update(executions).values(state=State.PENDING.value, owner=None)
        for part in id_chunks(ids):
            tx.conn.execute(release.where(*_owned_conditions(incarnation, part)))

    @override
    @engine_transaction
    def record(
        self,
        tx: Transaction,
        incarnation: str,
        results: Sequence[Execution],
        *,
        now: Millis,
        cancel_check: CancelCheck,
    ) -> RecordResult:
        conn = tx.conn
        if not self._statements.node_exists(conn, incarnation):
            raise LeaseRevoked(incarnation)
        if holds := {
            result.id: until
            for result in results
            if result.attempts and (until := result.attempts[-1].holds_pool_until)
        }:
            hold_pools(conn, holds)
        batch = cancel_forbidden_retries(
            conn, self._statements, self._cache, results, now=now, cancel_check=cancel_check
        )
        outcomes = self._statements.store_results(
            conn, [build_execution_update(incarnation, result) for result in batch]
        )
        if outcomes.count(_STORED) == len(outcomes):
            record_outcomes(
                tx,
                batch,
                node=incarnation,
                limits=self._cache.limits,
                now=now,
                cached=self._cache.peek,
            )
            has_unblocked = self._has_unblocked(conn, batch)
            return RecordResult(stored=batch, rejected=[], has_unblocked=has_unblocked)
        pairs = list(zip(batch, outcomes, strict=True))
        not_owned = [result.id for result, outcome in pairs if outcome is WriteOutcome.NOT_OWNED]
        rows = lock_executions(conn, not_owned)
        stored: list[Execution] = []
        ended: list[Execution] = []
        rejected: list[str] = []
        for result, outcome in pairs:
            if outcome is _STORED:
                stored.append(result)
                if result.finished_at is not None:
                    ended.append(result)
                continue
            row = rows.get(result.id) if outcome is WriteOutcome.NOT_OWNED else None
            if row is not None and is_already_recorded(row, result):
                stored.append(row)
                continue
            rejected.append(result.id)
            if (
                row is not None
                and row.state is State.CANCELLED
                and row.owner == incarnation
                and len(result.attempts) > len(row.attempts)
            ):
                write_attempts(conn, result)
        if ended:
            record_outcomes(tx, ended, node=incarnation, limits=self._cache.limits, now=now)
        has_unblocked = self._has_unblocked(conn, ended)
        return RecordResult(stored=stored, rejected=rejected, has_unblocked=has_unblocked)

    def _has_unblocked(self, conn: Connection, results: Sequence[Execution]) -> bool:
        """Return whether a run is queued behind one of these results that was claimed ahead.

        The end of every exact run wakes the claim loop. That would cost a claim for each fire here.
        """
        peek = self._cache.peek
        ids = [
            run.job_id
            for run in results
            if not run.exact
            and (job := peek(run.job_id)) is not None
            and job.spec.overlap is not _ALLOW
        ]
        live = self._statements.count_unfinished(conn, ids) if ids else {}
        return any(counts.queued and not counts.running for counts in live.values())


def _owned_conditions(incarnation: str, ids: Sequence[str]) -> tuple[ColumnElement[bool], ...]:
    row = executions.c
    return row.id.in_(ids), row.state == State.CLAIMED.value, row.owner == incarnation
