"""Who is said to be alerted about a job or monitor is who is alerted when it fails."""

import pytest

from tests.support.alerts.job_alerts import ONE_ATTEMPT, lab, store_kind  # noqa: F401  # fixtures

# ruff: noqa: F811  # the fixtures

HOOK = {"kind": "webhook", "settings": {"url": "https://hooks.example/alerts"}}


async def recipients(lab, path):
    return await lab.api.get(f"/api/v1/{path}/recipients")


@pytest.mark.common_sql
async def test_the_recipients_are_the_channels_of_the_incident_that_a_failure_opens(lab):
    await lab.put("channels/dba", default=False, **HOOK)
    await lab.put("channels/off", enabled=False, **HOOK)
    for name, channels in {"db": ["dba"], "stale": ["off"], "quiet": []}.items():
        await lab.put(f"rules/{name}", when={"tags": [name]}, channels=channels)
    expected = {"db": ["dba"], "plain": ["ops"], "quiet": [], "stale": ["ops"]}
    for name in expected:
        await lab.job(name, tags=[name], retry=ONE_ATTEMPT)
    await lab.put("monitors/own", tags=["quiet"], channels=["dba"])
    said = {name: await recipients(lab, f"jobs/{name}") for name in expected}
    said["own"], expected["own"] = await recipients(lab, "monitors/own"), ["dba"]
    assert {name: found["channels"] for name, found in said.items()} == expected
    assert [name for name, found in said.items() if found["muted"]] == ["quiet"]

    for status, claim in enumerate(await lab.claim_after(), 401):  # Each opens its own incident.
        await lab.end(claim, status)
    await lab.post("monitors/own/reports", status="failed")
    await lab.wait(60_000)
    incidents = (await lab.api.get("/api/v1/incidents"))["items"]
    assert {found["subjects"][0]["name"]: found["channels"] for found in incidents} == expected


@pytest.mark.common_sql
async def test_the_recipients_come_with_the_conditions_of_the_rule_and_a_silence(lab):
    await lab.job("sync")
    await lab.put("channels/boss", default=False, **HOOK)
    await lab.put(
        "rules/all", on=["failed"], failures=3, escalate={"after": "1h", "channels": ["boss"]}
    )
    assert not (await recipients(lab, "jobs/sync"))["silenced"]
    await lab.post("jobs/sync/silence", duration="1h")
    assert await recipients(lab, "jobs/sync") == {
        "channels": ["ops"],
        "missing_channels": [],
        "muted": False,
        "silenced": True,
        "on": ["failed"],
        "on_labels": ["failed"],
        "failures": 3,
        "escalate_to": ["boss"],
        "escalate_after": "1h",
    }
