"""A problem of a component opens, changes and closes one incident."""

from asyncio import sleep
from pathlib import Path

import pytest

from tests.support.scale import sampled
from tests.support.stories.installation import MINUTE, STORES, simulate
from tocsin.api.alerts.render import alerting_json
from tocsin.channels.registry import all_kinds
from tocsin.domain.components import tracking
from tocsin.domain.components.problem import LIMIT_NEAR, PROBLEM_KINDS
from tocsin.services.alerts.incidents import AlertingStatus

NO_STATUS = AlertingStatus(undeliverable=[], enabled_channels=1, failing_channels={})
PROBLEM = LIMIT_NEAR.problem("x", cause="It is\nfull", remedy="Empty it.")


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_two_nodes_open_update_and_close_one_incident(store):
    async def story(site):
        await site.start("node-2")
        site.memory["node-1"] = site.memory["node-2"] = [PROBLEM]
        await sleep(40)
        (incident,) = await site.incidents()
        (subject,) = incident["subjects"]
        assert (incident["severity"], subject["kind"]) == ("warning", "component")
        assert (subject["name"], subject["host"]) == ("limit/x", "node-1, node-2")
        assert (subject["error"], subject["hint"]) == ("It is full", "Empty it.")
        assert await site.metric() == dict.fromkeys(PROBLEM_KINDS, 0) | {"limit_near": 1}
        for part in ("", "/timeline", "/deliveries"):
            await site.api("GET", f"/incidents/1{part}")

        site.memory["node-1"] = []
        site.memory["node-2"] = [LIMIT_NEAR.problem("x", cause="Worse", remedy="", critical=True)]
        await sleep(40)
        (incident,) = await site.incidents()
        assert (incident["severity"], incident["subjects"][0]["error"]) == ("critical", "Worse")

        site.memory["node-2"] = []
        await sleep(3 * MINUTE)
        assert [one["closing"] for one in await site.incidents()] == ["recovered"]
        assert site.events() == ["opened", "reminder", "closed"]
        assert await site.problems() == []
        report = await site.api("GET", "/reliability")
        assert not (report["current"] or {}).get("incidents")

    simulate(story, store)


@pytest.mark.slow
@pytest.mark.parametrize(("returns", "closing"), [(True, None), (False, "paused")])
def test_the_death_of_the_only_node_that_knows_is_no_recovery(returns, closing):
    async def story(site):
        await site.start("node-2")
        site.memory["node-2"] = [PROBLEM]
        await sleep(40)
        await site.kill("node-2")
        await sleep(90)
        if returns:
            await site.start("node-2")
        await sleep(2 * MINUTE)
        assert [one["closing"] for one in await site.incidents()] == [closing]
        assert len(await site.problems()) == returns

    simulate(story)


def test_the_installation_alerts_the_namespace_that_has_a_channel_without_details():
    async def story(site):
        site.memory["node-1"] = [PROBLEM]
        await sleep(40)
        await site.add_channel("shop", "shop")
        await sleep(40)
        assert site.events("shop") == ["opened"]
        (problem,) = await site.problems()
        assert (problem["namespace"], problem["cause"]) == ("shop", "It is full")
        (stored,) = (await site.node().parts.store.list_problems()).problems
        seen = [alerting_json(NO_STATUS, 0, [stored], sees_all=False)]
        await site.add_channel()
        await sleep(40)
        assert site.events() == ["opened"]
        assert [one["closing"] for one in await site.incidents("shop")] == ["paused"]
        (incident,) = await site.incidents("shop")
        path = f"/incidents/{incident['id']}/timeline"
        seen += [incident, site.messages["shop"], await site.api("GET", path, namespace="shop")]
        for detail in ("limit/x", "It is full", "Empty it.", "node-1"):
            assert (detail in str(seen), detail in str(site.messages["ops"])) == (False, True)

    simulate(story, channel=False)


@pytest.mark.slow
def test_a_relapse_does_not_reopen_the_incident_of_another_namespace():
    async def story(site):
        await site.add_channel("shop", "shop")
        site.memory["node-1"] = [PROBLEM]
        await sleep(2 * MINUTE)
        site.memory["node-1"] = []
        while await site.problems():
            await sleep(5)
        await site.add_channel()
        site.memory["node-1"] = [PROBLEM]
        await sleep(40)
        assert site.events() == ["opened"]
        assert "It is full" not in str(await site.incidents("shop"))

    simulate(story, channel=False)


@pytest.mark.slow
def test_rules_route_and_silences_hold_but_alert_types_do_not_mute():
    async def story(site):
        await site.add_channel("infra", default=False)
        when = {"kinds": ["component"], "tags": ["limit_near"], "names": ["limit/*"]}
        rule = {"when": when, "channels": ["infra"], "on": ["missed"], "failures": 3}
        await site.api("PUT", "/rules/infra", rule)
        await site.api("PUT", "/silences/work", {"when": when})
        site.memory["node-1"] = [PROBLEM]
        await sleep(40)
        assert (len(await site.incidents()), site.events("infra")) == (1, [])
        await site.api("DELETE", "/silences/work")
        await sleep(5)
        assert (site.events("infra"), site.events()) == (["opened"], [])
        await site.api("POST", "/incidents/1/silence", {"duration": "1h"})
        await sleep(5)
        assert (await site.incidents())[0]["suppressed"]

    simulate(story)


@pytest.mark.slow
def test_a_problem_that_outlasts_a_manual_close_is_reported_again(monkeypatch):
    monkeypatch.setattr(tracking, "REPEAT_AFTER", 100_000)

    async def story(site):
        site.memory["node-1"] = [PROBLEM]
        await sleep(40)
        await site.api("POST", "/incidents/1/close")
        await sleep(90)
        assert (len(await site.incidents()), len(await site.problems())) == (1, 1)
        await sleep(30)
        assert [one["closing"] for one in await site.incidents()] == [None, "by_hand"]

    simulate(story)


def test_an_error_that_varies_does_not_flood_a_webhook():
    async def story(site):
        site.node().parts.components.node_checks.append(
            lambda now: [LIMIT_NEAR.problem("x", cause=f"Request {now} failed", remedy="")]
        )
        await sleep(4 * MINUTE)
        assert len(site.messages["ops"]) == 2

    simulate(story)


def test_the_manual_lists_every_kind_with_its_component():
    page = (Path(__file__).parents[3] / "docs/monitoring/components.md").read_text()
    for kind in PROBLEM_KINDS.values():
        assert f"| `{kind.name}` | `{kind.component}/" in page


@pytest.mark.slow
def test_a_check_that_fails_ends_no_problem():
    async def story(site):
        answers = [[PROBLEM]]

        async def check(_known, _now):
            return answers.pop()

        site.node().parts.components.stored_checks.append(check)
        await sleep(2 * MINUTE)
        assert site.events() == ["opened"]
        site.deployment.errors.clear()

    simulate(story)


def test_the_job_limit_warns_before_it_refuses():
    async def story(site):
        job = {"schedule": {"cron": "0 0 1 1 *"}, "target": {"url": "https://example.com"}}
        for count, expected in ((8, []), (1, [False]), (1, [True])):
            for _ in range(count):
                await site.api("POST", "/jobs", job)
            await sleep(20)
            assert [one["critical"] for one in await site.problems()] == expected
        assert "TOCSIN_MAX_JOBS" in (await site.problems())[0]["remedy"]

    simulate(story, max_jobs=10)


def test_a_namespace_is_warned_of_its_own_limit():
    async def story(site):
        await site.add_channel("shop", "shop")
        for name, count in {"shop": 1, "frozen": 0}.items():
            await site.api("PUT", f"/limits/{name}", {"max_jobs": count})
        job = {"schedule": {"cron": "0 0 1 1 *"}, "target": {"url": "https://example.com"}}
        await site.api("POST", "/jobs", job, namespace="shop")
        await sleep(20)
        assert (site.events("shop"), site.events()) == (["opened"], [])
        assert (await site.metric())["limit_near"] == 1

    simulate(story)


CHANNELS = {
    "discord": {"url": "https://hooks.example.com/api/webhooks/1/discord"},
    "opsgenie": {"api_key": "key", "api_url": "https://hooks.example.com"},
    "pagerduty": {"routing_key": "0" * 32, "api_url": "https://hooks.example.com"},
    "slack": {
        "token": "xoxb-1-token",
        "channel": "C0123456789",
        "api_url": "https://hooks.example.com",
    },
    "slack_webhook": {"url": "https://hooks.example.com/slack"},
    "teams": {"url": "https://hooks.example.com/teams"},
    "telegram": {"token": "123456:aBcD", "chat": 1, "api_url": "https://hooks.example.com"},
    "webhook": {"url": "https://hooks.example.com/webhook"},
}
HTTP_KINDS = sorted(all_kinds(apprise=True).keys() - {"email", "apprise"})
"""Those two send the text that the others are built from."""


@pytest.mark.slow
@pytest.mark.parametrize("kind", sampled(HTTP_KINDS, "slack", "pagerduty"))
def test_each_kind_of_channel_shows_the_cause_and_the_remedy(kind):
    async def story(site):
        await site.api("PUT", "/channels/ops", {"kind": kind, "settings": CHANNELS[kind]})
        site.memory["node-1"] = [LIMIT_NEAR.problem("x", cause="CAUSE", remedy="REMEDY")]
        await sleep(35)
        assert any("CAUSE" in str(one) and "REMEDY" in str(one) for one in site.messages.values())

    simulate(story, channel=False)
