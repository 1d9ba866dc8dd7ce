"""Health, readiness, metrics and statistics."""

import asyncio

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import JOBS, Api, serving
from tests.support import build
from tests.support.build import HOUR, MINUTE, NOW
from tests.support.store.stores import InMemory
from tocsin.api.auth import authenticator
from tocsin.api.context import ReadinessCheck
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.instant import format_instant

REPORT = f"{JOBS}/report"


async def run_some(api: Api, *, failed: int, succeeded: int) -> None:
    """Executions that end now, one per minute."""
    await api.create(name="report", schedule={"every": "1m"}, retry={"max_attempts": 1})
    for number in range(failed + succeeded):
        api.clock.now += MINUTE
        for claim in await api.claim():
            settle = build.fail if number < failed else build.succeed
            await api.record(
                settle(claim, api.clock.now, started_at=api.clock.now + 10 * (number + 1))
            )


@pytest.mark.parametrize("path", ["/healthz", "/readyz", "/metrics", JOBS, "/api/v1/events"])
async def test_head_responds_like_get_without_a_body(api: Api, path: str) -> None:
    answer = await api.client.head(path)
    assert answer.status_code == 200
    assert answer.headers["content-type"]
    assert answer.content == b""


class TestHealth:
    async def test_an_idle_service_is_healthy(self, api: Api) -> None:
        assert await api.get("/healthz") == {
            "status": "ok",
            "version": "0.0.test",
            "window": "10m",
            "succeeded": 0,
            "failed": 0,
            "failed_ratio": None,
            "threshold": 0.1,
            "reason": None,
        }

    async def test_health_is_degraded_above_the_failure_threshold(self, api: Api) -> None:
        await run_some(api, failed=1, succeeded=4)
        health = await api.get("/healthz")
        assert (health["status"], health["failed_ratio"]) == ("degraded", 0.2)
        assert health["reason"] == "1 of 5 executions failed within the last 10m"

    async def test_health_is_ok_at_exactly_the_threshold(self) -> None:
        async with serving(InMemory(), degraded_ratio=0.2) as api:
            await run_some(api, failed=1, succeeded=4)
            assert (await api.get("/healthz"))["status"] == "ok"

    async def test_old_failures_do_not_affect_health(self, api: Api) -> None:
        await run_some(api, failed=1, succeeded=1)
        api.clock.now += 11 * MINUTE
        assert (await api.get("/healthz"))["status"] == "ok"

    async def test_health_statistics_are_cached_for_a_second(self, api: Api) -> None:
        assert (await api.get("/healthz"))["failed"] == 0
        await run_some(api, failed=1, succeeded=0)
        api.clock.now = NOW + 999
        assert (await api.get("/healthz"))["failed"] == 0
        api.clock.now = NOW + MINUTE
        assert (await api.get("/healthz"))["failed"] == 1

    async def test_an_unavailable_store_degrades_health(self) -> None:
        async def fail(_: str) -> None:
            raise StoreUnavailable("gone")

        async with serving(InMemory(before=fail)) as api:
            health = await api.get("/healthz")
        assert health["status"] == "degraded"
        assert health["reason"] == "the store does not respond (store_unavailable)"


class TestReadiness:
    async def test_readiness_lists_its_checks_with_reasons(self, api: Api) -> None:
        assert await api.get("/readyz") == {
            "ready": True,
            "checks": [{"name": "store", "ok": True, "detail": ""}],
        }
        api.checks.append(ReadinessCheck(name="engine", ok=False, detail="no lease"))
        answer = await api.ask("GET", "/readyz", status=503)
        assert answer.headers["content-type"] == "application/json"
        assert answer.json()["ready"] is False
        assert answer.json()["checks"][1] == {"name": "engine", "ok": False, "detail": "no lease"}

    @pytest.mark.parametrize("hangs", [False, True])
    async def test_readiness_responds_although_the_store_fails(
        self, monkeypatch: pytest.MonkeyPatch, hangs: bool
    ) -> None:
        """Who asks with a key cannot be known then, and gets the cause without the error."""
        monkeypatch.setattr(authenticator, "OPTIONAL_AUTH_TIMEOUT", 0.01)
        broken = False

        async def fail(_: str) -> None:
            if broken and hangs:
                await asyncio.Event().wait()
            if broken:
                raise StoreUnavailable("gone")

        async with guarded(InMemory(before=fail)) as them:
            them.api.checks[:] = [ReadinessCheck(name="store", ok=False, detail="it is gone")]
            broken = True
            answer = await them.api.ask("GET", "/readyz", status=503)
            broken = False
        cause = "the node cannot use its database, or verify this key; its log has the error"
        assert answer.json() == {
            "ready": False,
            "checks": [{"name": "store", "ok": False, "detail": cause}],
        }


class TestMetrics:
    async def test_metrics_include_the_gauges_of_the_store(self, api: Api) -> None:
        await api.create(name="report")
        await api.create(name="other")
        await api.ask("POST", f"{REPORT}/pause")
        await api.ask("POST", f"{JOBS}/other/trigger", status=202)
        for incarnation, ttl in (("inc-a", 5_000), ("inc-b", 5_000), ("inc-c", 500)):
            await api.store.register(build.node(incarnation, ttl=ttl))
        api.clock.now = (await api.store.nodes())[2].lease_until + 1
        api.context.metrics.add_gauges(
            in_flight=int, claimed=int, lease_valid=bool, clock_set_back=float
        )
        answer = await api.ask("GET", "/metrics")
        assert answer.headers["content-type"].startswith("text/plain; version=")
        lines = answer.text.splitlines()
        for line in (
            'tocsin_jobs{status="active"} 1.0',
            'tocsin_jobs{status="paused"} 1.0',
            'tocsin_queue_depth{state="pending"} 1.0',
            'tocsin_queue_depth{state="claimed"} 0.0',
            'tocsin_capacity_used{limit="jobs"} 2.0',
            'tocsin_capacity_limit{limit="jobs"} 10000.0',
            "tocsin_store_up 1.0",
            "tocsin_nodes 2.0",
            "tocsin_lease_held 0.0",
            "tocsin_in_flight 0.0",
            'tocsin_fires_total{state="succeeded"} 0.0',
            'tocsin_build_info{node="node-a",version="0.0.test"} 1.0',
        ):
            assert line in lines

    async def test_metrics_report_an_unavailable_store_as_down(self) -> None:
        async def fail(_: str) -> None:
            raise StoreUnavailable("gone")

        async with serving(InMemory(before=fail)) as api:
            text = (await api.ask("GET", "/metrics")).text
        assert "tocsin_store_up 0.0" in text
        assert "tocsin_jobs{" not in text
        assert "tocsin_nodes" not in text


class TestStats:
    async def test_an_idle_service_has_empty_statistics(self, api: Api) -> None:
        stats = await api.get("/api/v1/stats")
        assert stats == {
            "window": "1h",
            "since": format_instant(NOW - HOUR),
            "jobs": {"active": 0, "paused": 0, "completed": 0, "cancelled": 0},
            "executions": {
                "pending": 0,
                "claimed": 0,
                "succeeded": 0,
                "failed": 0,
                "cancelled": 0,
                "skipped": 0,
            },
            "waiting_for_runner": 0,
            "missed": 0,
            "success_ratio": None,
            "recent": {"succeeded": 0, "failed": 0, "degraded": False},
            "rates": {
                "ended_per_minute": 0.0,
                "failed_per_minute": 0.0,
                "attempts_per_minute": 0.0,
            },
            "lateness_ms": {"p50": None, "p95": None, "p99": None},
            "minutes": [],
            "next_fires": [],
            "capacity": {
                "jobs": {"used": 0, "limit": 10_000},
                "definition_bytes": {"used": 0, "limit": 100_000_000},
            },
        }

    async def test_statistics_count_executions_and_list_the_next_fires(self, api: Api) -> None:
        await run_some(api, failed=1, succeeded=3)
        await api.create(name="later", schedule={"every": "1h"})
        await api.ask("POST", f"{REPORT}/trigger", status=202)
        stats = await api.get("/api/v1/stats", window="10m")
        assert stats["jobs"]["active"] == 2
        assert stats["executions"] == {
            "pending": 1,
            "claimed": 0,
            "succeeded": 3,
            "failed": 1,
            "cancelled": 0,
            "skipped": 0,
        }
        assert stats["success_ratio"] == 0.75
        assert stats["rates"]["ended_per_minute"] == 0.4
        assert 10 <= stats["lateness_ms"]["p50"] <= 30 <= stats["lateness_ms"]["p99"] <= 50
        assert [one["minute"] for one in stats["minutes"]] == [
            format_instant(NOW + minute * MINUTE) for minute in (1, 2, 3, 4)
        ]
        assert stats["minutes"][0]["failed"] == 1
        assert [(one["job_name"], one["due"]) for one in stats["next_fires"]] == [
            ("report", format_instant(NOW + 5 * MINUTE)),
            ("later", format_instant(NOW + 4 * MINUTE + HOUR)),
        ]
        assert stats["capacity"]["jobs"]["used"] == 2


class TestJobStats:
    async def test_job_statistics_cover_the_requested_window(self, api: Api) -> None:
        await run_some(api, failed=1, succeeded=4)
        stats = await api.get(f"{REPORT}/stats", window="10m")
        assert stats["complete"] is True
        assert stats["executions"]["succeeded"] == 4
        assert stats["executions"]["failed"] == 1
        assert (stats["attempts"], stats["success_ratio"]) == (5, 0.8)
        assert stats["lateness_ms"] == {"p50": 30, "p95": 50, "p99": 50, "max": 50}
        assert stats["duration_ms"] == {"p50": 12.5, "p95": 12.5, "p99": 12.5, "max": 12.5}
        later = await api.get(f"{REPORT}/stats", window="2m")
        assert later["executions"]["succeeded"] == 3
        assert later["since"] == format_instant(NOW + 3 * MINUTE)

    async def test_a_job_without_executions_has_null_statistics(self, api: Api) -> None:
        await api.create(name="report")
        stats = await api.get(f"{REPORT}/stats")
        assert stats["success_ratio"] is None
        assert stats["duration_ms"] == dict.fromkeys(("p50", "p95", "p99", "max"))

    async def test_a_skipped_range_counts_each_fire_time(self, api: Api) -> None:
        await api.create(name="report", schedule={"every": "1m"})
        api.clock.now += 5 * MINUTE
        await api.ask("POST", f"{REPORT}/pause")
        stats = await api.get(f"{REPORT}/stats")
        assert stats["executions"]["skipped"] == 5

    async def test_a_long_history_is_cut(self, api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("tocsin.services.stats.service.SAMPLE", 3)
        monkeypatch.setattr("tocsin.services.stats.service._PAGE", 2)
        await run_some(api, failed=0, succeeded=6)
        stats = await api.get(f"{REPORT}/stats")
        assert stats["complete"] is False
        assert stats["executions"]["succeeded"] == 4
        assert stats["since"] == format_instant(NOW + 3 * MINUTE)
