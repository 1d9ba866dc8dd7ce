"""A run counts once, however many reports or attempts it has."""

import pytest

from tests.api.databases import ON_EACH_DATABASE
from tests.api.monitors.single_monitor import SYNC, ping_url, send, wait_until
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tocsin.domain.instant import format_instant

pytestmark = ON_EACH_DATABASE
SCHEDULES = [{"cron": "0 * * * *"}, {"every": "1h"}]


async def send_at(api, at, status, run="a", **fields):
    await wait_until(api, at)
    return await send(api, status, run=run, at=format_instant(at), **fields)


@pytest.mark.slow(except_for=["False-None-sqlite"])
@pytest.mark.parametrize("schedule", [*SCHEDULES, None])
@pytest.mark.parametrize("starts", [True, False])
async def test_failed_attempts_of_one_run_are_one_failure(api, schedule, starts):
    await ping_url(api, schedule=schedule, failures=3)
    for attempt in range(3):
        if starts:
            await send_at(api, NOW + attempt * MINUTE, "started")
        found = await send_at(api, NOW + attempt * MINUTE + SECOND, "failed", error=f"{attempt}")
    assert (found["health"], found["failures_in_a_row"], found["error"]) == ("up", 1, "2")
    await send_at(api, NOW + 5 * MINUTE, "failed", "b")
    assert (await send_at(api, NOW + 6 * MINUTE, "failed", "c"))["health"] == "down"


@pytest.mark.parametrize(("schedule", "gap"), [*((one, HOUR) for one in SCHEDULES), (None, DAY)])
async def test_a_reused_id_counts_once_for_each_due_time(api, schedule, gap):
    await ping_url(api, schedule=schedule, failures=3)
    reports = [await send_at(api, NOW + step * gap // 2, "failed") for step in range(5)]
    assert [found["failures_in_a_row"] for found in reports] == [1, 1, 2, 2, 3]


async def test_a_run_that_overruns_and_then_fails_is_one_failure(api):
    await ping_url(api, longest_run="10m")
    await send_at(api, NOW, "started")
    assert (await send_at(api, NOW + HOUR, "failed"))["failures_in_a_row"] == 1


async def test_an_attempt_that_will_be_retried_is_no_result(api):
    await ping_url(api, longest_run="2h", stale_after="70s")
    await send_at(api, NOW, "started")
    await send_at(api, NOW + MINUTE, "failed", will_retry=True, error="timeout")
    attempt = (await api.get(f"{SYNC}/reports"))["items"][0]
    assert (attempt["status"], attempt["error"]) == ("log", "timeout")
    assert (await send_at(api, NOW + HOUR, "started"))["health"] == "up"
    assert (await wait_until(api, NOW + HOUR + 70 * SECOND))["reason"] == "stale"


@pytest.mark.parametrize("starts", [True, False])
async def test_a_retry_that_never_comes_is_an_overrun(api, starts):
    await ping_url(api, longest_run="2h")
    if starts:
        await send_at(api, NOW, "started")
    await send_at(api, NOW, "failed", will_retry=True)
    assert (await wait_until(api, NOW + 2 * HOUR))["reason"] == "overrun"


@pytest.mark.parametrize("fields", [{"status": "failed"}, {"status": "succeeded", "run": "a"}])
async def test_only_a_failure_with_a_run_id_can_be_retried(api, fields):
    await ping_url(api)
    report = {"will_retry": True, **fields}
    problems = await api.problems("POST", f"{SYNC}/reports", json=report)
    assert problems == [("will_retry", "conflict")]


async def test_a_run_succeeds_with_its_last_part_which_may_be_delayed(api):
    await ping_url(api)
    await send(api, "failed")
    await send_at(api, NOW + MINUTE, "succeeded", new_parts=["x", "y"], resumes_in="2d")
    assert await api.store.next_monitor_check() == NOW + MINUTE + 3 * DAY
    assert (await send_at(api, NOW + HOUR, "succeeded", part="x"))["health"] == "down"
    assert (await send_at(api, NOW + 2 * DAY, "succeeded", part="y"))["health"] == "up"


async def test_a_blocked_run_fails_after_the_grace(api):
    await ping_url(api, schedule={"every": "1d"}, grace="1m")
    await send(api, "started", run="a")
    await send(api, "log", run="a", error="no image", blocked=True)
    assert (await wait_until(api, NOW + MINUTE))["error"] == "no image"


async def test_a_run_without_a_result_counts_before_its_source_is_known(api):
    await ping_url(api)
    assert (await send(api, "ended", run="a", environment="live"))["health"] == "unknown"


@pytest.mark.parametrize(
    ("field", "value", "rest"),
    [
        ("manual", True, {"status": "failed", "will_retry": True}),
        ("resumes_in", "1m", {"status": "failed"}),
        ("blocked", True, {"status": "log"}),
        ("blocked", True, {"status": "failed", "error": "no image"}),
        ("part", "x", {"status": "started"}),
        ("part", "x", {"status": "succeeded", "run": None}),
        ("new_parts", ["x"], {"status": "failed"}),
    ],
)
async def test_a_field_that_could_have_no_effect_on_the_run_is_refused(api, field, value, rest):
    await ping_url(api)
    assert await api.problems(
        "POST", f"{SYNC}/reports", json={"run": "a", field: value, **rest}
    ) == [(field, "conflict")]
