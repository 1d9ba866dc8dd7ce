"""Problems that only a node knows of. Triggers make the database refuse single statements."""

from asyncio import sleep
from functools import partial

import pytest
from msgspec.structs import replace

from tests.support.stories.installation import MINUTE, Installation, simulate
from tocsin.domain.components.problem import PROBLEM_KINDS, RETENTION_FAILING

FAST = {"poll_interval": "5s", "heartbeat_interval": "5s"}


def refuse(site, name, event):
    site.execute(f"CREATE TRIGGER {name} BEFORE {event} BEGIN SELECT RAISE(ABORT, 'no'); END")


async def run_job(site, name):
    job = {"schedule": {"cron": "0 0 1 1 *"}, "target": {"url": "https://example.com/job"}}
    await site.api("PUT", f"/jobs/{name}", job)
    return (await site.api("POST", f"/jobs/{name}/trigger"))["id"]


async def kinds(site):
    """Return the kinds of the open problems, which the metric must count too."""
    found = [one["kind"] for one in await site.problems()]
    assert [kind for kind, count in (await site.metric()).items() if count] == found
    return found


def refuse_results(site, condition="1"):
    refuse(site, "results", f"UPDATE ON executions WHEN NEW.finished_at > 0 AND {condition}")


@pytest.mark.slow
def test_a_recorder_that_stores_nothing_opens_an_incident_and_is_not_ready():
    async def story(site):
        refuse_results(site)
        for name in "ab":
            await run_job(site, name)
        await sleep(1.5 * MINUTE)
        assert (await kinds(site), site.events()) == (["recorder_stuck"], ["opened"])
        (check,) = (one for one in await site.node().parts.context.readiness() if not one.ok)
        assert check.detail.startswith("no result has been stored for a minute: ")
        await sleep(2 * MINUTE)
        site.execute("DROP TRIGGER results")
        await sleep(1.5 * MINUTE)
        assert site.events() == ["opened", "closed"]
        assert site.node().parts.engine.core.problems() == []
        site.deployment.errors.clear()

    simulate(story, **FAST)


@pytest.mark.slow
def test_results_of_one_job_that_cannot_be_stored_are_reported_but_leave_the_node_ready():
    async def story(site):
        refuse_results(site, "NEW.job_name = 'bad'")
        for name in ("bad", "good"):
            await run_job(site, name)
        await site.api("POST", "/jobs/bad/trigger")
        await sleep(2 * MINUTE)
        assert (await kinds(site), site.node().parts.engine.core.problems()) == (
            ["recorder_stuck"],
            [],
        )
        site.deployment.errors.clear()

    simulate(story, **FAST)


@pytest.mark.slow
@pytest.mark.parametrize(
    "table", [pytest.param("incidents", marks=pytest.mark.exhaustive), "component_problems"]
)
def test_channels_are_notified_directly_if_the_incident_cannot_be_stored_either(table):
    async def story(site):
        refuse_results(site)
        refuse(site, "alerts", f"INSERT ON {table}")
        await run_job(site, "a")
        await sleep(3.5 * MINUTE)
        (message,) = site.messages["ops"]
        assert "cannot open incidents" in message["data"]["incident"]["subjects"][0]["error"]
        site.deployment.errors.clear()

    simulate(story, **FAST)


@pytest.mark.slow
def test_failing_retention_is_reported(monkeypatch):
    monkeypatch.setitem(PROBLEM_KINDS, "retention_failing", replace(RETENTION_FAILING, after=0))

    async def story(site):
        refuse(site, "history", "DELETE ON executions")
        await run_job(site, "a")
        await sleep(2.5 * MINUTE)
        assert await kinds(site) == ["retention_failing"]
        site.execute("DROP TRIGGER history")
        await sleep(1.5 * MINUTE)
        assert site.events() == ["opened", "closed"]
        site.deployment.errors.clear()

    simulate(story, retention="1m", retention_interval="1m")


@pytest.mark.slow
def test_a_vault_login_is_reported_once_it_has_failed_for_a_minute():
    """tests/integration/secrets/test_vault_client.py has the rejections of a real Vault."""

    async def story(site):
        errors = site.node().parts.out.vault.external.login_errors
        errors["vault"] = "Vault rejected the approle login"
        await sleep(50)
        errors.clear()
        await sleep(40)
        errors["vault"] = "Vault rejected the approle login"
        await sleep(50)
        assert await kinds(site) == []
        await sleep(50)
        assert (await kinds(site), site.events()) == (["vault_failing"], ["opened"])

    simulate(story)


def test_a_node_with_a_rule_for_any_repository_starts_and_opens_an_incident():
    rule, key, site = "editor@shop:ref=refs/heads/main", "k" * 32, Installation("sqlite")
    site.api = partial(site.api, key=key)

    async def story(site):
        await sleep(MINUTE)
        assert (await kinds(site), site.events()) == (["sso_rule_refused"], ["opened"])
        assert (await site.problems())[0]["name"] == rule
        assert [kept.role for kept in site.node().parts.context.sso.rules] == ["viewer"]
        site.deployment.errors.clear()

    simulate(
        story,
        site=site,
        auth="on",
        bootstrap_key=key,
        oidc_issuer="https://token.actions.githubusercontent.com",
        oidc_audience="tocsin",
        oidc_roles=f"{rule},viewer@shop:repository_owner=acme",
    )


@pytest.mark.slow
def test_a_batch_that_cannot_be_finished_opens_an_incident():
    async def story(site):
        refuse(site, "marks", "DELETE ON unfinished_operations")
        row = "'job_batch', 'default', 'default', 'default/0', ''"
        site.execute(f"INSERT INTO unfinished_operations VALUES ({row})")
        await sleep(2 * MINUTE)
        assert (await kinds(site), site.events()) == (["batch_unfinished"], ["opened"])
        site.execute("DROP TRIGGER marks")
        await sleep(10 * MINUTE)
        assert site.events() == ["opened", "closed"]
        site.deployment.errors.clear()

    simulate(story, **FAST)
