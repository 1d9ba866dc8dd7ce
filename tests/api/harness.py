"""The API over a store, without an engine: a clock by hand, the bus's news, and a client."""

import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import httpx
from starlette.requests import Request

from tests.support import build
from tests.support.build import HOUR, NOW
from tests.support.processes.workers import shared_workers
from tests.support.shared_routes import shared_api
from tocsin.api.auth.authenticator import Authenticator, Caller, anonymous_caller
from tocsin.api.auth.loopback import LoopbackAuthenticator
from tocsin.api.auth.route_requirements import RoutePermission
from tocsin.api.context import ApiContext, BodyLimits, ReadinessCheck
from tocsin.api.events.log import EventLog
from tocsin.channels.registry import all_kinds, describe_kinds
from tocsin.cluster.bus import Bus, ChangeEvent, JobsChanged
from tocsin.delivery.preview import preview_request
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Attempt, Execution
from tocsin.domain.instant import DAY, Millis
from tocsin.services.access.authentication import SignInService
from tocsin.services.common.ids import Uuid7
from tocsin.services.container import ChannelDependencies, make_services
from tocsin.services.jobs.definitions import JobDefaults
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.stats.cluster import ClusterService
from tocsin.services.workers.pool import WorkerPool
from tocsin.store.port import Claim, StorageLimits, Store
from tocsin.telemetry.metrics import Metrics

JOB: dict[str, Any] = {"schedule": {"every": "15m"}, "target": {"url": "https://example.com/hook"}}
"""As little as a job can be."""

JOBS = "/api/v1/jobs"
EXECUTIONS = "/api/v1/executions"
KEYS = "/api/v1/keys"

if find_spec("sniffio") is None:
    # Otherwise httpx searches the file system for this optional module at each request.
    sys.modules["sniffio"] = None


class Everybody(LoopbackAuthenticator):
    """Lets everybody in as an admin, under whatever host: who may do what is tested elsewhere."""

    async def authorize(self, request: Request, need: RoutePermission) -> Caller:
        caller = await self.try_authenticate(request)
        assert caller is not None
        return caller

    async def try_authenticate(self, request: Request) -> Caller | None:
        return anonymous_caller(request)


@dataclass
class Clock:
    """The time, moved by hand."""

    now: Millis = NOW

    def __call__(self) -> Millis:
        return self.now


@dataclass(repr=False)  # asyncio formats the result of each fixture, and discards the text.
class Api:
    """A running API and what is around it."""

    client: httpx.AsyncClient
    store: Store
    context: ApiContext
    clock: Clock
    bus: Bus
    news: list[ChangeEvent] = field(default_factory=list)
    checks: list[ReadinessCheck] = field(default_factory=list)
    tried: list[Claim] = field(default_factory=list)
    """Calls that were to be made at once."""
    told: list[tuple[str, Notification]] = field(default_factory=list)
    """Tests of channels."""

    async def ask(
        self, method: str, path: str, *, status: int = 200, **options: Any
    ) -> httpx.Response:
        """Make a request that is to be answered with a status."""
        answer = await self.client.request(method, path, **options)
        assert answer.status_code == status, f"{answer.status_code}: {answer.text[:2_000]}"
        if status >= 400 and not path.startswith(("/readyz", "/api/v1/demo")):
            assert answer.headers["content-type"] == "application/problem+json"
            assert answer.json()["status"] == status
        return answer

    async def create(self, **fields: Any) -> dict[str, Any]:
        """A new job."""
        answer = await self.ask("POST", JOBS, status=201, json={**JOB, **fields})
        job: dict[str, Any] = answer.json()
        return job

    async def get(self, path: str, **params: Any) -> Any:
        """The JSON of a resource."""
        return (await self.ask("GET", path, params=params)).json()

    async def problems(
        self, method: str, path: str, *, status: int = 422, **options: Any
    ) -> list[tuple[str, str]]:
        """The fields and codes that a request is refused for."""
        answer = await self.ask(method, path, status=status, **options)
        return [(one["field"], one["code"]) for one in answer.json()["errors"]]

    async def claim(self, *, at: Millis | None = None, ahead: Millis = 0) -> Sequence[Claim]:
        """Claim what is due, as a node does."""
        at = self.clock.now if at is None else at
        if not any(node.incarnation == "inc-a" for node in await self.store.nodes()):
            await self.store.register(build.current_node(now=at))
        claimed = await self.store.claim(build.claim_request(at, ahead=ahead), plan_fires)
        return claimed.claims

    async def record(self, *results: Execution) -> None:
        """Record what came of claims."""
        await self.store.record(
            "inc-a", results, now=self.clock.now, cancel_check=cancellation_reason
        )

    async def run(self, *, ok: bool = True) -> list[Execution]:
        """Claim what is due and let all of it succeed or fail."""
        settle = build.succeed if ok else build.fail
        results = [settle(claim, self.clock.now) for claim in await self.claim()]
        await self.record(*results)
        return results

    def changes(self) -> list[str]:
        """The words of the job changes that were published."""
        return [one.change for one in self.news if isinstance(one, JobsChanged)]


@asynccontextmanager
async def serving(store: Store, **options: Any) -> AsyncIterator[Api]:
    """The API over an open store, as ``make_api`` makes it."""
    api = make_api(store, **options)
    async with api.client:
        yield api


def make_api(
    store: Store,
    *,
    limits: StorageLimits | None = None,
    body_limits: BodyLimits | None = None,
    defaults: JobDefaults | None = None,
    max_batch: int = 10_000,
    max_monitors: int = 100_000,
    demo: bool = False,
    degraded_ratio: float = 0.1,
    incarnation: str = "inc-a",
    authenticator: Authenticator | None = None,
    sign_in: SignInService | None = None,
    clock: Clock | None = None,
    headers: Mapping[str, str] | None = None,
    master_key: bool = True,
    ui: Path | None = None,
    attempt: Attempt | None = None,
    workers: WorkerPool | None = None,
    **options: Any,
) -> Api:
    """The API over an open store."""
    clock, bus = clock or Clock(), Bus()
    checks = [ReadinessCheck(name="store", ok=True)]

    async def readiness() -> Sequence[ReadinessCheck]:
        return checks

    sign_in = sign_in or SignInService(store=store, now=clock, new_id=Uuid7(clock), lifetime=HOUR)
    cipher = Cipher([b"k" * 32]) if master_key else None
    tried: list[Claim] = []

    async def call(claim: Claim) -> Attempt | None:
        tried.append(claim)
        return attempt

    kinds = all_kinds(apprise=False)

    async def tell(namespace: str, channel: str, notice: Notification) -> str | None:
        told.append((channel, notice))
        return None

    told: list[tuple[str, Notification]] = []
    services = make_services(
        store=store,
        bus=bus,
        now=clock,
        vault=Vault(store=store, cipher=cipher, now=clock),
        cipher=cipher,
        cluster=ClusterService(
            store=store,
            now=clock,
            node_name="node-a",
            incarnation=lambda: incarnation,
            database="sqlite",
            schema_revision="0001",
        ),
        call=call,
        is_held=lambda: False,
        render=preview_request,
        limits=limits or StorageLimits(max_jobs=10_000, max_bytes=100_000_000),
        defaults=defaults or JobDefaults(),
        max_batch=max_batch,
        max_monitors=max_monitors,
        degraded_ratio=degraded_ratio,
        retention=30 * DAY,
        sign_in=sign_in,
        sso_user=options["sso"].user_from_session if options.get("sso") else None,
        channels=ChannelDependencies(
            kinds=kinds, described=describe_kinds(kinds.values()), test=tell
        ),
        requires_keys=True,
        workers=workers or shared_workers(),
    )
    context = ApiContext(
        authenticator=authenticator or Everybody(),
        services=services,
        namespaces=store.namespaces,
        ui=ui,
        events=EventLog(bus, incarnation="boot", capacity=100),
        metrics=Metrics(version="0.0.test", node="node-a"),
        readiness=readiness,
        now=clock,
        version="0.0.test",
        body_limits=body_limits or BodyLimits(),
        demo=demo,
        ingest_ping=services.pings.ingest,
        **options,
    )
    transport = httpx.ASGITransport(app=shared_api(context))
    client = httpx.AsyncClient(
        transport=transport, base_url="http://tocsin.test", headers=dict(headers or {})
    )
    api = Api(client, store, context, clock, bus, checks=checks, tried=tried, told=told)
    bus.listen(api.news.append)
    return api
