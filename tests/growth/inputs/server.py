"""The API in this process, with a request that succeeds for each of its routes."""

import asyncio
import json
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from itertools import count
from unittest.mock import AsyncMock, Mock

import httpx

from tests.api.compat.client import served
from tests.api.harness import JOBS
from tests.api.operations import API, Operations
from tests.api.runners.commands import CommandLab
from tests.growth.inputs import samples
from tests.support import build
from tests.support.processes.workers import shared_workers, workers_in_this_process
from tests.support.store.stores import InMemory
from tocsin.domain.claims.misfire_and_overlap import plan_fires

ENDLESS = f"{API}/events"
WORKER = "sample-command"
"""The name of a job, and the label of the runner that takes its runs."""


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    """The path of the operation, with its parameters in braces."""
    url: str
    body: object
    headers: dict[str, str] = field(default_factory=dict)
    query: dict[str, object] = field(default_factory=dict)

    @property
    def content(self) -> bytes:
        text = self.body if isinstance(self.body, str) else json.dumps(self.body)
        return text.encode(errors="surrogatepass") if self.body else b""


class Server:
    """Takes requests from synchronous code. Calls, notifications and sign-ins are imitated."""

    def __init__(self) -> None:
        self._runner, self._numbers = asyncio.Runner(), count()
        self._exits = ExitStack()
        self._runner.run(self._open())

    def close(self) -> None:
        self._exits.close()
        self._runner.run(self._gate.sign_in.flush_usage())
        self._runner.run(self.api.client.aclose())
        self._runner.run(self.api.store.close())
        self._runner.close()

    async def _open(self) -> None:
        sso = AsyncMock(session_lifetime=1_000)
        sso.begin_sign_in.return_value = ("https://login.example.com", "state", "verifier")
        sso.complete_sign_in.return_value = "token"
        membership = AsyncMock()
        membership.admit_node.return_value = "node-b"
        membership.require_removable.return_value = Mock()
        membership.require_removable.return_value.name = "node-b"
        workers = shared_workers()  # Their work must be measured and traced too.
        self._exits.enter_context(workers_in_this_process(workers))
        self._gate = await served(
            InMemory(), demo=True, sso=sso, attempt=build.attempt(1), workers=workers
        )
        self.api = self._gate.api
        self.api.context.services.members._optional_membership = membership
        self._lab = CommandLab(self.api)
        self.document = await self.api.get("/api/openapi.json")
        self._operations = await Operations(self.api, self.document).open()
        await self._operations.send("put", f"{API}/credentials/aws", samples.CREDENTIAL)

    def list_operations(self) -> list[tuple[str, str]]:
        paths = self.document["paths"]
        return [(method, path) for path in paths for method in paths[path] if path != ENDLESS]

    def body_schema(self, method: str, path: str) -> dict | None:
        return self._operations.content(method, path).get("schema")

    def has_body(self, method: str, path: str) -> bool:
        return "requestBody" in self.document["paths"][path][method]

    def prepare(self, method: str, path: str) -> list[Request]:
        """Return the operation's example last, after the further samples."""
        url, example = self._runner.run(self._operations.prepare(method, path))
        if method == "post" and "name" in example:
            example["name"] = samples.UNIQUE
        request = Request(method, path, url, example, query={"q": "a"} if "search" in path else {})
        bodies = samples.BODIES.get((method, path), ())
        return [*(replace(request, body=body) for body in bodies), request]

    def prepare_undocumented(self) -> list[Request]:
        return self._runner.run(self._prepare_undocumented())

    async def _prepare_undocumented(self) -> list[Request]:
        send, name = self._operations.send, f"sample-{next(self._numbers)}"
        monitor = await send("put", f"{API}/monitors/{name}", {"failure_keywords": ["fatal"]})
        await self.api.create(name=name, overlap="allow", **samples.JOB_FIELDS)
        hook = await send("post", f"{JOBS}/{name}/hook")
        check = await send("post", "/api/v3/checks/", {"name": f"{name}-check"})
        runner = await send("post", f"{API}/runners", {"name": name, "allow_schedules": True})
        enrolment = await send("post", f"{API}/enrolment-tokens", {"expires_in": "7d"})
        self._worker = await self._lab.runner(f"{name}-worker", labels=[WORKER])
        self._worker.claim = samples.CLAIM["claim"]
        await self._lab.job({"runner": [WORKER]}, name=WORKER, overlap="allow")

        async def create(collection: str) -> dict:
            return await send("post", collection, samples.UNDOCUMENTED["post", collection])

        parameters = {
            "ping": monitor["ping_url"].rpartition("/")[2],
            "token": hook["url"].rpartition("/")[2],
            "version": 3,
            "check": check["uuid"],
            "ref": "{ref}",  # See `renew`.
            "schedule_id": (await create(samples.DISTRIBUTED_SCHEDULES))["data"]["id"],
            "task_id": (await create(samples.TASKS))["id"],
        }
        job_ids = {
            samples.SCHEDULER_JOBS: (await create(samples.SCHEDULER_JOBS))["jobId"],
            samples.SCHEDULED_DB_JOBS: (await create(samples.SCHEDULED_DB_JOBS))["id"],
        }
        keys = {
            samples.RUN: self._worker.key,
            f"{samples.RUNNER}/enrol": enrolment["token"],
            samples.RUNNER: runner["key"],
        }
        requests = []
        for (method, path), body in samples.UNDOCUMENTED.items():
            url = path.format(job_id=job_ids.get(path.partition("/{")[0]), **parameters)
            key = next((key for start, key in keys.items() if path.startswith(start)), None)
            headers = {"Authorization": f"Bearer {key}"} if key else {}
            query = samples.CLAIM | {"offset": 0} if path == f"{samples.RUN}/output" else {}
            requests.append(Request(method, path, url, body, headers, query))
        return requests

    def renew(self, request: Request) -> Request:
        """Give a runner's request a new run, since a repeated take, output or result is ignored."""
        if not request.path.startswith(samples.RUN):
            return request
        return replace(request, url=request.path.format(ref=self._runner.run(self._offer(request))))

    async def _offer(self, request: Request) -> str:
        execution = await self._operations.send("post", f"{JOBS}/{WORKER}/trigger")
        due = build.claim_request(self.api.clock.now, ahead=0, capabilities=frozenset({"command"}))
        await self.api.store.register(build.current_node(now=self.api.clock.now))
        while claims := (await self.api.store.claim(due, plan_fires)).claims:
            for claim in claims:
                if claim.execution.id == execution["id"]:
                    await self._lab.hand_over(claim)
        run = f"{execution['id']}.1"
        if not request.path.endswith("/take"):
            await self._worker.send(run, "take")
        return run

    def send(self, request: Request, content: bytes | None = None) -> httpx.Response:
        """Send a request, perhaps with another body. No input may cause a server error."""
        self.api.clock.now += 1_000
        self._gate.watch.now += 1_000  # Wrong keys and tokens are forgotten.
        if "{ref}" in request.url:
            request = self.renew(request)
        content = request.content if content is None else content
        response = self._runner.run(
            self.api.client.request(
                request.method,
                request.url,
                params=request.query or None,
                headers={"Content-Type": "application/json"} | request.headers,
                content=content.replace(samples.UNIQUE.encode(), b"new%d" % next(self._numbers)),
            )
        )
        assert response.status_code != 500, response.text
        return response
