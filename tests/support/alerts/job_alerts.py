"""Jobs on the API, with the alert loops of a node and calls whose results the test chooses."""

import pytest

from tests.api.harness import serving
from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import MINUTE, SECOND
from tocsin.channels import alert_body, texts
from tocsin.domain.executions.after_attempt import settle_attempt
from tocsin.domain.executions.model import ErrorKind
from tocsin.engine.maintenance.alert_timers import AlertTimers
from tocsin.services.common.scope import CallerScope

ONE_ATTEMPT = {"max_attempts": 1}


class JobAlerts:
    def __init__(self, api, desk):
        self.api = api
        self._desk = desk
        desk.timers = AlertTimers(store=api.store, clock=desk.clock, pause=self._pause)

    async def _pause(self, request):
        scope = CallerScope(namespace=request.namespace, actor=request.actor)
        await self.api.context.services.jobs.with_scope(scope).pause(request.job_id)

    async def put(self, path, **fields):
        response = await self.api.client.put(f"/api/v1/{path}", json=fields)
        assert response.is_success, response.text
        await self.wait(0)

    async def post(self, path, **fields):
        response = await self.api.client.post(f"/api/v1/{path}", json=fields or None)
        assert response.is_success, response.text
        await self.wait(SECOND)
        return response.json()

    async def job(self, name, every="5m", **fields):
        await self.api.create(name=name, schedule={"every": every}, **fields)

    async def wait(self, millis):
        """Let time pass, in which no node claims anything."""
        desk = self._desk
        desk.timers.has_work(await self.api.store.pending_work(0, key=""), desk.clock.now())
        await desk.wait(millis)
        self.api.clock.now = desk.clock.now()

    async def claim_after(self, millis=5 * MINUTE):
        await self.wait(millis)
        return sorted(await self.api.claim(), key=lambda claim: claim.job.name)

    async def end(self, claim, status=200, *, retry_after=None, took=0):
        """Record the response to a claim's call."""
        now = self.api.clock.now
        failure = {"error_kind": ErrorKind.HTTP_STATUS, "error": f"HTTP {status}"}
        attempt = build.attempt(
            len(claim.execution.attempts) + 1,
            started_at=now - took,
            duration_ms=float(took),
            http_status=status,
            **(failure if status != 200 else {}),
        )
        spec, options = claim.job.spec, {"request_written": True, "retry_after": retry_after}
        await self.api.record(settle_attempt(claim.execution, attempt, spec, now=now, **options))
        await self.wait(0)

    async def run(self, count, status=200, *, step=5 * MINUTE, **options):
        """Claim after each step, and end every call at once; return the claims."""
        claims = []
        for _ in range(count):
            for claim in await self.claim_after(step):
                await self.end(claim, status, **options)
                claims.append(claim)
        return claims

    async def down(self):
        """The subjects that are down by name, each with the severity of its incident."""
        incidents = (await self.api.get("/api/v1/incidents", open="true"))["items"]
        return {
            subject["name"]: subject | {"severity": incident["severity"]}
            for incident in incidents
            for subject in incident["subjects"]
            if not subject["recovered_at"]
        }

    async def troubles(self):
        return {name: one["trouble"] for name, one in (await self.down()).items()}

    def messages(self):
        """The headline and body of each message since the last call, except for silent edits."""
        notices = [one.notice for one in self._desk.channels.news if not one.notice.quiet]
        self._desk.channels.news.clear()
        return [f"{texts.format_headline(one)}\n{alert_body.body_text(one)}" for one in notices]


@pytest.fixture(
    params=["sqlite", "postgres", pytest.param("replicated", marks=pytest.mark.exhaustive)]
)
def store_kind(request):
    return request.param


@pytest.fixture
async def lab(store):
    async with serving(store) as api:
        yield JobAlerts(api, await AlertDesk(store).open())
