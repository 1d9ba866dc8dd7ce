"""Against which rate limit each request counts."""

import httpx
import pytest
from starlette.responses import Response

from tocsin.api.auth.rate_limit_counters import RateCounters, parse_rate
from tocsin.api.auth.rate_limit_middleware import RateLimitMiddleware

READS, WRITES = '"reads";q=20;w=172800', '"writes";q=1;w=172800'


@pytest.fixture
def client():
    app = RateLimitMiddleware(Response(), rates=RateCounters(), writes=parse_rate("1 per 2 days"))
    return httpx.AsyncClient(
        transport=httpx.ASGITransport(app), base_url="http://tocsin.test/api/v1"
    )


@pytest.mark.parametrize(
    ("method", "paths", "policy"),
    [
        ("POST", "plan schedules:preview jobs:compare jobs:rehearse calendars/a/rehearse", READS),
        ("GET", "monitors/a/reports runs/a/output runners", READS),
        ("HEAD", "jobs", READS),
        ("POST", "apply runners jobs/plan/trigger monitors/a/pause", WRITES),
        ("DELETE", "jobs/a schedulers/registered", WRITES),
        ("POST", "monitors/a/reports runs/a/heartbeat runs/a/output runs/a/result", None),
        ("POST", "schedulers/register schedulers/a/status schedulers/a/heartbeat", None),
        ("POST", "runner/poll demo/echo", None),
    ],
)
async def test_previews_count_as_reads_and_reports_do_not_count(client, method, paths, policy):
    for path in paths.split():
        assert (await client.request(method, f"/{path}")).headers.get(
            "ratelimit-policy"
        ) == policy, path


async def test_each_session_has_its_own_limit(client):
    for token, status in (("a", 200), ("b", 200), ("a", 429)):
        response = await client.post("jobs", headers={"Cookie": f"tocsin_session={token}"})
        assert response.status_code == status


async def test_too_many_reads_are_refused_and_leave_the_writes(client):
    responses = [await client.get("jobs") for _ in range(21)]
    assert [response.status_code for response in responses] == [200] * 20 + [429]
    assert "more than 20 reads" in responses[-1].text
    assert (await client.post("jobs")).status_code == 200
