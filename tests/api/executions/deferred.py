"""Deferred executions behind the API: the engine's steps, a manual clock and a fake target."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

import pytest

from tests.api.harness import EXECUTIONS, JOBS, Api, serving
from tests.support import build
from tests.support.engine.no_metrics import NoMetrics
from tests.support.store.stores import make_store
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.executions.model import ErrorKind, ResponseExcerpt, State, close_execution
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.model import SHORTEST_OUTAGE
from tocsin.engine.caller_port import CallResult
from tocsin.engine.deferred_start import DeferredAttemptStarter
from tocsin.engine.maintenance.deferred_timeouts import DeferredTimeouts
from tocsin.engine.options import EngineOptions
from tocsin.store.port import Claim, JobQuery

BEATING = {"deadline": "2h", "heartbeat_timeout": "1m"}


class NodeDied(Exception):
    """Raised during a call, to leave the attempt as a killed node does."""


class Lab:
    """Stands in for a node's clock, lease and caller."""

    ready = True
    incarnation = "inc-a"

    def __init__(self, api: Api) -> None:
        self.api = api
        self.urls: list[str] = []
        """The report URL of each call."""
        self.status: int | None = 202
        """The target's response; ``None`` is a timeout."""
        self.body: str | None = None
        self.retry_after: Millis | None = None
        self.during_call: Callable[[str], Awaitable[object]] | None = None
        parts: dict[str, Any] = {"store": api.store, "clock": self, "bus": api.bus}
        options = EngineOptions(node_name="node-a", public_url="http://tocsin.test/")
        starter = partial(
            DeferredAttemptStarter, caller=self, lease=self, meter=NoMetrics(), options=options
        )
        takes = api.context.services.command_runs.early_takes
        self.hand_over = starter(defer_attempts=takes.defer_attempts, **parts).run
        self.hand_over_elsewhere = starter(**parts).run
        """As on another node than the one at which the runners wait."""
        self._timeouts = DeferredTimeouts(**parts)

    def now(self) -> Millis:
        return self.api.clock.now

    async def call(self, claim: Claim) -> CallResult:
        self.urls.append(claim.report_url)
        if self.during_call is not None:
            await self.during_call(claim.report_url)
        status = self.status
        kind = ErrorKind.TIMEOUT if status is None else status >= 300 and ErrorKind.HTTP_STATUS
        number = len(claim.execution.attempts) + 1
        body = None if self.body is None else ResponseExcerpt(excerpt=self.body, truncated=False)
        attempt = build.attempt(number, http_status=status, error_kind=kind or None, response=body)
        return CallResult(attempt, True, self.retry_after)

    async def create(self, deferred: dict[str, Any], name: str = "export", **fields: Any) -> None:
        target = {"url": "https://example.com/export", "timeout": "30s", "deferred": deferred}
        fields = {"schedule": {"cron": "0 0 1 1 *"}, "overlap": "allow", **fields}
        fields["retry"] = build.QUICK_RETRIES | fields.get("retry", {"jitter": 0})
        await self.api.create(name=name, **fields | {"target": target | fields.get("target", {})})

    async def fire(self) -> int:
        """Claim and start what is due; return the number of executions."""
        store, now = self.api.store, self.now()
        await store.register(build.current_node(now=now))
        request = build.claim_request(now, ahead=0, capabilities=frozenset({"deferred", "command"}))
        claims = (await store.claim(request, plan_fires)).claims
        for claim in claims:
            await self.hand_over(claim)
        return len(claims)

    async def claim_due(self) -> Sequence[Claim]:
        """Claim what is due, as a node that has every capability."""
        store, now = self.api.store, self.now()
        jobs = (await store.list_jobs(JobQuery())).items
        needed = frozenset(filter(None, (one.job.spec.target.required_capability for one in jobs)))
        await store.register(build.current_node(now=now))
        request = build.claim_request(now, ahead=0, capabilities=needed)
        return (await store.claim(request, plan_fires)).claims

    async def fail(self, **attempt: Any) -> None:
        """Record that the one execution that is due has failed."""
        (claim,), now = await self.claim_due(), self.now()
        failed = (build.failed_attempt(started_at=now, **attempt),)
        await self.api.record(
            close_execution(claim.execution, State.FAILED, None, now, attempts=failed)
        )

    async def trigger(self, name: str = "export") -> str:
        """Trigger a job, start what is due, and return the new execution's id."""
        self.api.clock.now += 1
        created = await self.api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
        await self.fire()
        return created.json()["id"]

    async def advance(self, by: Millis, *, outage: bool = False) -> None:
        """Move the clock, and apply the timeouts. With ``outage``, no node ran meanwhile."""
        store = self.api.store
        await store.record_availability(self.now(), gap=10**12)
        self.api.clock.now += by
        if outage:
            await self._timeouts.step(self.now())
        await store.record_availability(self.now(), gap=SHORTEST_OUTAGE if outage else 10**12)
        pending = await store.pending_work(self.now(), key="")
        if self._timeouts.has_work(pending, self.now()):
            await self._timeouts.step(self.now())

    async def retry(self) -> None:
        """Wait for the backoff, and start the retry."""
        await self.advance(5 * SECOND)
        assert await self.fire() == 1

    async def report(self, what: str, url: str | None = None, **options: Any) -> dict[str, Any]:
        return (await self.api.ask("POST", f"{url or self.urls[-1]}/{what}", **options)).json()

    async def finish(self, status: str, url: str | None = None, **fields: Any) -> dict[str, Any]:
        return await self.report("result", url, json={"status": status, **fields})

    async def get(self, execution_id: str) -> dict[str, Any]:
        return await self.api.get(f"{EXECUTIONS}/{execution_id}")

    async def outcome(self, execution_id: str) -> tuple[str, str | None, list[str | None]]:
        """The execution's state and reason, and the error kind of each attempt."""
        found = await self.get(execution_id)
        return found["state"], found["reason"], [one["error_kind"] for one in found["attempts"]]

    async def troubles(self) -> list[tuple[str, str]]:
        """The kind and message of each subject of an open incident."""
        items = (await self.api.get("/api/v1/incidents"))["items"]
        return [
            (subject["trouble"], subject["error"])
            for incident in items
            if incident["closed_at"] is None
            for subject in incident["subjects"]
        ]

    async def output(self, execution_id: str, offset: int = 0) -> str:
        """All stored output, with ``<N>`` for omitted bytes."""
        text, more = "", True
        while more:
            page = await self.api.get(f"{EXECUTIONS}/{execution_id}/output", offset=offset)
            for item in page["items"]:
                text += (f"<{item['omitted']}>" if item["omitted"] else "") + item["text"]
            offset, more = page["next_offset"], page["more"]
        return text


@pytest.fixture(params=["sqlite", "postgres", "replicated"])
async def lab(request, tmp_path):
    store = make_store(request.param, tmp_path)
    await store.open()
    try:
        async with serving(store) as api:
            yield Lab(api)
    finally:
        await store.close()
