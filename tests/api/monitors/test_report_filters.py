"""A monitor's exit code, keyword, duration and method filters."""

import pytest

from tests.api.monitors.single_monitor import SYNC, ping_url
from tests.support.build import MINUTE
from tests.support.tables import table


@table(
    ("fields", "end", "body", "health", "error"),
    {
        "a listed exit code succeeds": ({"success_codes": [24]}, "/24", "", "up", None),
        "another exit code fails": (
            {"success_codes": [24]},
            "/23",
            "a\nb\n",
            "down",
            "exit status 23: b",
        ),
        "a failure keyword overrides a listed exit code": (
            {"success_codes": [24], "failure_keywords": ["ü"]},
            "/24",
            "ü",
            "down",
            'the output contains "ü"',
        ),
        "a keyword's case matters": ({"failure_keywords": ["ERROR"]}, "", "0 errors", "up", None),
        "a success needs its keyword": (
            {"success_keywords": ["done"]},
            "",
            "",
            "down",
            "the output contains no success keyword",
        ),
        "a start needs no keyword": ({"success_keywords": ["done"]}, "/start", "", "up", None),
        "a failure stays one": ({"success_keywords": ["done"]}, "/fail", "done", "down", "done"),
        "an ignored ping is no result": (
            {"success_keywords": ["done"], "unmatched": "ignore"},
            "",
            "x",
            "new",
            None,
        ),
        "an unknown duration is not too short": ({"shortest_run": "1m"}, "", "", "up", None),
    },
)
async def test_filters_decide_what_a_ping_means(api, fields, end, body, health, error):
    await api.client.post(await ping_url(api, **fields) + end, content=body)
    found = await api.get(SYNC)
    assert (found["health"], found["error"]) == (health, error)


async def test_a_run_below_the_minimum_duration_fails(api):
    url = await ping_url(api, shortest_run="1m")
    for took, status, health in ((MINUTE - 1, "failed", "down"), (MINUTE, "succeeded", "up")):
        await api.client.get(f"{url}/start")
        api.clock.now += took
        await api.client.get(url)
        assert (await api.get(SYNC))["health"] == health
        assert (await api.get(f"{SYNC}/reports"))["items"][0]["status"] == status
    await api.ask("PATCH", SYNC, status=422, json={"longest_run": "30s"})


async def test_post_only_applies_at_once_and_the_history_says_why(api):
    url = await ping_url(api)
    await api.client.get(url)
    await api.ask("PATCH", SYNC, status=200, json={"post_only": True})
    await api.client.get(f"{url}/fail")
    last = (await api.get(f"{SYNC}/reports"))["items"][0]
    assert (last["status"], last["error"]) == ("log", "ignored: sent by GET, and only POST counts")


@pytest.mark.parametrize(
    ("fields", "report", "health"),
    [
        ({"success_codes": [24]}, {"status": "failed", "exit_status": 24, "error": "24"}, "up"),
        ({"failure_keywords": ["ERROR"]}, {"message": "ERROR: disk full"}, "down"),
        ({"success_keywords": ["done"]}, {"message": "done"}, "up"),
        ({"success_keywords": ["done"]}, {"message": "begun"}, "down"),
        ({"shortest_run": "1m"}, {"duration": "59s"}, "down"),
    ],
)
async def test_filters_apply_to_reports_too(api, fields, report, health):
    await ping_url(api, **fields)
    await api.ask("POST", f"{SYNC}/reports", status=202, json={"status": "succeeded", **report})
    assert (await api.get(SYNC))["health"] == health
