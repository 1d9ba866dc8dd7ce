"""The jobs of an emulated API behave as in its own server, whatever Tocsin's defaults are."""

import pytest

from tests.api.access.callers import Guarded
from tests.api.compat.client import NAMESPACE
from tocsin.domain.compat import NAMES, ROOT

URL = "https://example.com/hook"
SOON = "2026-01-01T08:00:00Z"
NETWORK = ["connection", "dns", "tls", "protocol", "timeout"]
ANY_FAILURE = [*NETWORK, "3xx", "4xx", "5xx"]

REQUESTS = {
    "distributed-scheduler": (
        "/api/schedules",
        {"name": "a", "cronExpression": "0 9 * * *", "agentId": "a", "agentUrl": URL},
    ),
    "job-scheduler": ("/api/jobs", {"schedule": "0 * * * * *", "api": URL, "type": "ATLEAST_ONCE"}),
    "scheduled-db": (
        "/jobs",
        {"type": "recurrente", "cron_expression": "0 9 * * *", "webhook_url": URL},
    ),
    "task-scheduler": ("/tasks", {"description": "Water", "time": SOON, "recurring": True}),
}
RECORDED = {
    "distributed-scheduler": ("30s", 3, "1s", 2, [*NETWORK, "5xx"]),
    "job-scheduler": ("30s", 4, "1s", 1, ANY_FAILURE),
    "scheduled-db": ("5m", 3, "1s", 2, ANY_FAILURE),
    "task-scheduler": (
        None,
        3,
        "1s",
        2,
        ["connection", "dns", "timeout", "408", "425", "429", "5xx"],
    ),
}
"""The timeout, attempts, first delay, factor and conditions that 0.9.0 gave each job."""
ONE_OFF_REQUESTS = {
    "scheduled-db": ("/jobs", {"type": "unico", "timestamp": SOON, "webhook_url": URL}),
    "task-scheduler": ("/tasks", {"description": "Water", "time": SOON, "recurring": False}),
}


async def create(gate: Guarded, dialect: str, path: str, body: object) -> str:
    """Create a job as a client of a dialect, and return its address in Tocsin's own API."""
    async with gate.anonymous as client:
        (await client.post(f"{ROOT}{dialect}{path}", json=body)).raise_for_status()
    [job] = (await gate.api.get("/api/v1/jobs", namespace=NAMESPACE))["items"]
    return f"/api/v1/jobs/{job['id']}"


@pytest.mark.parametrize("dialect", NAMES)
async def test_a_job_overlaps_and_keeps_its_timeout_and_retries(
    gate: Guarded, dialect: str
) -> None:
    address = await create(gate, dialect, *REQUESTS[dialect])
    job = await gate.api.get(address, namespace=NAMESPACE)
    retry = (job["retry"][name] for name in ("max_attempts", "initial", "factor", "on"))
    assert (job["target"].get("timeout"), *retry) == RECORDED[dialect]
    assert job["overlap"] == "allow"
    assert "defaults" not in job


@pytest.mark.parametrize("dialect", ONE_OFF_REQUESTS)
async def test_a_one_off_job_is_not_tracked(gate: Guarded, dialect: str) -> None:
    address = await create(gate, dialect, *ONE_OFF_REQUESTS[dialect])
    summary = await gate.api.get(f"{address}/periods:summary", namespace=NAMESPACE)
    assert summary["track"] == "latest"
