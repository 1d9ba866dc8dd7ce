"""A channel that passes its test, but that nothing selects, is flagged."""

import pytest

from tests.api.harness import JOB, Api

API = "/api/v1"
HOOK = {"kind": "webhook", "settings": {"url": "https://hooks.example/alerts"}}
SLACK = {"kind": "slack", "settings": {"token": "xoxb-1", "channel": "#ops"}}
MONITOR = {"schedule": {"every": "1d"}}
NOT_NAMED = "it is not a default channel, and no rule or monitor names it"

SELECTORS = {
    "default": ("channels/real", SLACK | {"default": True}),
    "first by name": ("channels/demo", HOOK | {"enabled": False}),
    "rule": ("rules/db", {"when": {"tags": ["db"]}, "channels": ["real"]}),
    "escalation": ("rules/db", {"escalate": {"after": "1h", "channels": ["real"]}}),
    "monitor": ("monitors/backup", MONITOR | {"channels": ["real"]}),
    "board": ("boards/night", {"channel": "real"}),
    "digest": ("digests/weekly", {"channel": "real"}),
    "output": ("jobs/report", JOB | {"name": "report", "notify_output": ["real"]}),
}


async def put(api: Api, path: str, body: object) -> None:
    (await api.client.put(f"{API}/{path}", json=body)).raise_for_status()


async def unselected(api: Api) -> dict[str, str]:
    channels = (await api.get(f"{API}/channels"))["items"]
    return {found["name"]: found["unselected"] for found in channels if found["unselected"]}


@pytest.fixture(autouse=True)
async def channels(api: Api) -> None:
    await put(api, "channels/demo", HOOK)
    await put(api, "channels/real", SLACK)


@pytest.mark.slow(except_for=["escalation"])
@pytest.mark.parametrize("selector", SELECTORS)
async def test_a_second_channel_is_flagged_until_something_selects_it(api: Api, selector) -> None:
    assert await unselected(api) == {"real": NOT_NAMED}
    await put(api, *SELECTORS[selector])
    assert await unselected(api) == {}


@pytest.mark.parametrize("selector", ["rule", "board", "digest"])
async def test_what_is_disabled_selects_nothing(api: Api, selector) -> None:
    path, body = SELECTORS[selector]
    await put(api, path, body | {"enabled": False})
    assert await unselected(api) == {"real": NOT_NAMED}


async def test_a_rule_for_everything_hides_the_defaults_and_later_rules(api: Api) -> None:
    await put(api, "rules/all", {"channels": ["real"]})
    await put(api, "rules/db", {"when": {"tags": ["db"]}, "channels": ["demo"], "position": 1})
    assert await unselected(api) == {
        "demo": "the rule db names it, but the earlier rule all hides that one"
    }


async def test_a_plan_warns_of_the_state_after_it(api: Api) -> None:
    async def warnings(**monitor: object) -> list[str]:
        listed = (await api.get(f"{API}/channels"))["items"]
        resources = {"channels": listed, "monitors": [MONITOR | {"name": "backup"} | monitor]}
        plan = (await api.ask("POST", f"{API}/plan", json={"resources": resources})).json()
        assert not any(step.get("error") for step in plan["steps"])
        return list(plan["warnings"])

    expected = [f"after this plan, the channel real receives no alerts: {NOT_NAMED}"]
    assert await warnings() == expected
    assert await warnings(channels=["real"]) == []
    await put(api, *SELECTORS["monitor"])
    assert await warnings() == expected
