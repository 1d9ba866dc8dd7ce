"""The ``Store`` implementation for a node in a replicated cluster.

This module forwards a follower's own writes to the leader, such as lease renewals and the results
of calls that the node started while it was leader. API requests are proxied by a different layer.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from functools import partial
from operator import itemgetter
from typing import Any, override

from sqlalchemy import Connection

from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.deferred.attempts import DeferredAttempt
from tocsin.domain.errors import NO_LEADER, NotFound, NotLeader, StoreFull, StoreUnavailable
from tocsin.domain.executions import after_attempt
from tocsin.domain.executions.model import Attempt, Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import attempts_from_json, attempts_to_json
from tocsin.domain.jobs.model import Json
from tocsin.store.port import CancelCheck, Claim, Node, RecordResult
from tocsin.store.port.deferred import HandOverResult, RunRequest
from tocsin.store.port.replication import Peers
from tocsin.store.replicated.log import RETRY_DELAY
from tocsin.store.replicated.replica import Replica
from tocsin.store.sql.changes.staged_batches import StagedBatch
from tocsin.store.sql.common.rows import (
    execution_from_row,
    execution_row,
    node_from_row,
    node_row,
    timer_row,
)
from tocsin.store.sql.deferred.rows import decode_attempt, encode_attempt
from tocsin.store.sql.store import SqlStore
from tocsin.store.sqlite.statements import SqliteStatements

_FORWARDED = {
    "renew": "renew",
    "leave": "leave",
    "give_back": "release_claims",
    "note_key_use": "record_key_use",
    "set_fact": "set_metadata",
    "ensure_runner": "ensure_runner",
    "add_failures": "_add_failures",
}
"""Store methods with JSON arguments, by RPC name. Older nodes use the RPC and argument names."""
_REPEATABLE = frozenset({"renew", "time", "position", "insert_section"})


class _LeaderClockStatements(SqliteStatements):
    def __init__(self, now: Callable[[], Millis | None]) -> None:
        self._now = now

    @override
    def time(self, conn: Connection) -> Millis | None:
        return self._now()


class ReplicatedStore(SqlStore):
    """A ``Store`` on a local replica, which uses the leader's clock as the shared time."""

    _only_leader_claims = True

    def __init__(
        self,
        replica: Replica,
        *,
        peers: Peers,
        now: Callable[[], Millis | None],
    ) -> None:
        super().__init__(replica, _LeaderClockStatements(now))
        self._replica = replica
        self._status = replica.status
        self._timeout = 2 * replica.options.leader_timeout
        self._peers = peers
        self._now = now
        self._behind = False
        # The log gets a staged definition three times: stored aside, deleted and inserted. With
        # this margin no section is too large for an entry, which would leave its batch unfinished.
        self._max_staged_bytes = replica.options.max_entry // 4
        replica.rolled_back.add(self._cache.clear)

    @override
    async def open(self) -> None:
        try:
            await self._replica.open()
        except BaseException:
            await self.close()
            raise

    @override
    async def time(self) -> Millis | None:
        time: Millis | None = await self._run_on_leader(
            partial(self.handle_rpc, "time", None), "time", lambda: None
        )
        return time

    @override
    async def ping(self) -> None:
        # The leader's disk says nothing about this node's.
        if isinstance(error := self._status.last_error, StoreFull):
            raise StoreFull(str(error))
        await self._run_on_leader(super().ping, "ping", lambda: None)

    @override
    async def register(self, node: Node) -> None:
        await self._run_on_leader(
            partial(super().register, node), "register", lambda: node_row(node)
        )

    @override
    async def renew(
        self, incarnation: str, *, now: Millis, ttl: Millis, load: Json = None
    ) -> Millis | None:
        if self._behind:
            # A node that cannot read its claims must lose them, or nobody would run them.
            await self._catch_up_with_leader()
        until: Millis | None = await self._forward_call(
            "renew", incarnation=incarnation, now=now, ttl=ttl, load=load
        )
        return until

    @override
    async def leave(self, incarnation: str) -> None:
        await self._forward_call("leave", incarnation=incarnation)

    @override
    async def release_claims(self, incarnation: str, ids: Sequence[str], *, now: Millis) -> None:
        await self._forward_call("give_back", incarnation=incarnation, ids=list(ids), now=now)

    @override
    async def record_key_use(self, used: Mapping[str, Millis]) -> None:
        await self._forward_call("note_key_use", used=dict(used))

    @override
    async def set_metadata(self, name: str, value: str, *, if_value: str | None) -> bool:
        return bool(await self._forward_call("set_fact", name=name, value=value, if_value=if_value))

    @override
    async def ensure_runner(self, **params: Any) -> None:
        await self._forward_call("ensure_runner", **params)

    @override
    async def _add_failures(self, **params: Any) -> None:
        await self._forward_call("add_failures", **params)

    @override
    async def replan_timers(
        self, moves: Sequence[tuple[Timer, Millis]], *, key: str, value: str, if_value: str | None
    ) -> bool:
        condition = {"fact": key, "value": value, "if_value": if_value}
        return await self._run_on_leader(
            partial(super().replan_timers, moves, key=key, value=value, if_value=if_value),
            "plan_anew",
            lambda: [[(*timer_row(timer), was) for timer, was in moves], condition],
        )

    @override
    async def record(
        self,
        incarnation: str,
        results: Sequence[Execution],
        *,
        now: Millis,
        cancel_check: CancelCheck,
    ) -> RecordResult:
        return await self._run_on_leader(
            partial(super().record, incarnation, results, now=now, cancel_check=cancel_check),
            "record",
            lambda: [incarnation, list(map(execution_row, results)), now],
            lambda encoded: RecordResult(
                stored=list(map(execution_from_row, encoded[0])),
                rejected=encoded[1],
                has_unblocked=encoded[2],
            ),
        )

    @override
    async def defer_attempts(
        self,
        incarnation: str,
        attempts: Sequence[tuple[DeferredAttempt, int]],
        requests: Sequence[RunRequest] = (),
    ) -> HandOverResult:
        # Runners' requests are routed to the leader, so a follower has none to pass on.
        return await self._run_on_leader(
            partial(super().defer_attempts, incarnation, attempts, requests),
            "hand_over",
            lambda: [
                incarnation,
                [(encode_attempt(attempt), version) for attempt, version in attempts],
            ],
            lambda rows: HandOverResult(
                executions=[row and execution_from_row(row) for row in rows]
            ),
        )

    @override
    async def record_response(
        self,
        execution_id: str,
        call: Attempt,
        *,
        written: bool,
        retry_after: Millis | None,
        now: Millis,
    ) -> Sequence[Execution]:
        options: dict[str, Any] = {"written": written, "retry_after": retry_after, "now": now}
        return await self._run_on_leader(
            partial(super().record_response, execution_id, call, **options),
            "record_response",
            lambda: [execution_id, attempts_to_json([call]), options],
            lambda rows: list(map(execution_from_row, rows)),
        )

    @override
    async def _insert_section(self, namespace: str, known: StagedBatch | None) -> bool:
        # A node that stops leading continues through the next leader, and only then responds.
        local = partial(super()._insert_section, namespace, known)
        has_more = await self._run_on_leader(local, "insert_section", lambda: namespace)
        if not has_more:
            await self._catch_up_with_leader()
        return has_more

    @override
    async def _read_latest[T](self, work: Callable[[Connection], T]) -> T:
        await self._catch_up_with_leader()
        return await super()._read_latest(work)

    # Catch up first: a lagging replica would return claims already released or recorded.

    @override
    async def owned_job_versions(self, incarnation: str) -> dict[str, int]:
        await self._catch_up_with_leader()
        return await super().owned_job_versions(incarnation)

    @override
    async def owned_claims(
        self, incarnation: str, *, ids: Collection[str] | None = None
    ) -> Sequence[Claim]:
        await self._catch_up_with_leader()
        return await super().owned_claims(incarnation, ids=ids)

    @override
    async def still_owned(self, incarnation: str, ids: Sequence[str]) -> set[str]:
        await self._catch_up_with_leader()
        return await super().still_owned(incarnation, ids)

    async def handle_rpc(self, method: str, params: Any) -> Any:
        """Handle a follower's RPC request; raises ``NotLeader`` if this node is not the leader."""
        term = self._status.term
        if term is None or not self._status.is_leader:
            raise NotLeader("this node does not lead")
        match method:
            case "time":
                return self._now()
            case "position":
                await term.confirm_leadership(self._replica.copy.position)
                return self._replica.copy.position
            case "ping":
                return await super().ping()
            case "register":
                return await super().register(node_from_row(params))
            case "insert_section":
                return await super()._insert_section(params, None)
            case _ if method in _FORWARDED:
                return await getattr(super(), _FORWARDED[method])(**params)
            case "plan_anew":
                moves = [
                    (Timer(job_id=job, fire_at=fire, due_at=due, lane=lane, exact=exact), was)
                    for job, fire, due, lane, exact, was in params[0]
                ]
                key, value, old = itemgetter("fact", "value", "if_value")(params[1])
                return await super().replan_timers(moves, key=key, value=value, if_value=old)
            case "record":
                incarnation, rows, now = params
                results = list(map(execution_from_row, rows))
                # Callbacks cannot be sent over RPC; every engine passes this one.
                done = await super().record(
                    incarnation, results, now=now, cancel_check=after_attempt.cancellation_reason
                )
                recorded = list(map(execution_row, done.stored))
                return [recorded, list(done.rejected), done.has_unblocked]
            case "hand_over":
                attempts = [(decode_attempt(attempt), version) for attempt, version in params[1]]
                stored = await super().defer_attempts(params[0], attempts)
                return [execution and execution_row(execution) for execution in stored.executions]
            case "record_response":
                (call,) = attempts_from_json(params[1])
                changed = await super().record_response(params[0], call, **params[2])
                return list(map(execution_row, changed))
            case _:
                raise NotFound(f"the leader does not know {method!r}; it runs another version")

    async def _catch_up_with_leader(self) -> None:
        local = partial(self.handle_rpc, "position", None)
        position = await self._run_on_leader(local, "position", lambda: None)
        self._behind = not await self._status.wait_for_position(position, self._timeout)
        if self._behind:
            raise StoreUnavailable("this node's copy is behind the leader")

    async def _forward_call(self, method: str, **params: Any) -> Any:
        local = partial(getattr(super(), _FORWARDED[method]), **params)
        return await self._run_on_leader(local, method, lambda: params)

    async def _run_on_leader[T](
        self,
        local: Callable[[], Awaitable[T]],
        method: str,
        params: Callable[[], Any],
        read: Callable[[Any], T] = lambda encoded: encoded,
    ) -> T:
        """Run an operation on the leader, locally or by RPC, waiting for any election to end."""
        status, loop = self._status, asyncio.get_running_loop()
        give_up_at = loop.time() + self._timeout
        while True:
            await status.wait_until(
                lambda: status.is_leader or status.leader, give_up_at - loop.time()
            )
            try:
                if status.is_leader:
                    return await local()
                if not (leader := status.leader):
                    raise NotLeader(str(status.etcd_error or NO_LEADER))
                response = self._peers.call(leader, method, params(), timeout=5 * self._timeout)
                return read(await status.await_leader_response(leader, response))
            except StoreUnavailable as error:
                # Retry, so that a lease survives a leader crash during renewal.
                again = isinstance(error, NotLeader) or method in _REPEATABLE
                if not again or loop.time() + RETRY_DELAY >= give_up_at:
                    raise
                await asyncio.sleep(RETRY_DELAY)
