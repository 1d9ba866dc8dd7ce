"""A key with tags or actions keeps what is its own, beside what it cannot see or do."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.resources.plans import API, job, send
from tests.api.runners.commands import RUNNERS, CommandLab
from tests.support.build import DAY
from tocsin.domain.access.permissions import Grant, Role
from tocsin.services.common.scope import CallerScope

MINE = {"tags": ["mine"]}


@pytest.fixture
async def editor(site):
    return await site.server.of(role="editor", **MINE)


async def test_a_runner_and_a_pool_show_only_visible_runs(site, editor):
    lab, runs = CommandLab(site.api), {}
    runner = await lab.runner("db-1")
    await site.admin.put(f"{API}/pools/db", json={"concurrency": 2})
    for name in ("mine", "hidden"):
        await lab.job(name=name, tags=[name], pool="db")
        runs[name] = await lab.trigger(name)
        await runner.start()
    await lab.job(name="waiting", pool="db", **MINE)
    for path in (f"{RUNNERS}/db-1", f"{EXECUTIONS}/{await lab.trigger('waiting')}"):
        text = (await editor.get(path)).text
        assert [name for name, run in runs.items() if run in text] == ["mine"], text


async def test_the_timeline_shows_only_the_pauses_of_visible_jobs(site, editor):
    for name in ("mine", "hidden"):
        await site.api.create(name=name, tags=[name])
        await site.admin.post(f"{JOBS}/{name}/pause")
    site.api.clock.now += 1_000
    bands = (await editor.get(f"{API}/timeline/bands")).json()["items"]
    assert [band["job_name"] for band in bands] == ["mine"]


async def test_a_chain_neither_lists_nor_counts_hidden_jobs(site, editor, monkeypatch):
    monkeypatch.setattr("tocsin.domain.periods.chain_graph.MAX_SHOWN", 2)
    await site.api.create(name="mine", **MINE)
    for name, fields in (("hidden", {}), ("first", MINE), ("second", MINE)):
        await site.api.create(name=name, schedule=None, after=["mine"], **fields)
    seen, whole = [(await who.get(f"{JOBS}/mine/chain")).json() for who in (editor, site.admin)]
    assert [member["name"] for member in seen["members"]] == ["mine", "first"]
    assert (seen["omitted"], whole["omitted"]) == (1, 2)
    for route in ("chain", "recipients"):
        assert (await editor.get(f"{JOBS}/hidden/{route}")).status_code == 404


async def test_only_the_visible_parents_of_a_job_are_described(site, editor):
    await site.api.create(name="mine", **MINE)
    await site.api.create(name="hidden", schedule={"cron": "7 7 7 7 *"})
    await site.api.create(name="child", schedule=None, after=["mine", "hidden"], **MINE)
    seen, whole = [
        (await client.get(f"{JOBS}/child/dependencies")).json()["parents"]
        for client in (editor, site.admin)
    ]
    # The run that is shown as an example must not reveal the hidden parent's schedule either.
    assert whole[0]["fire_time"] == "2026-07-07T07:15:00Z"
    assert seen[0] == whole[0] | {"fire_time": "2026-01-01T00:15:00Z"}
    assert seen[1]["fire_time"] is None
    assert (seen[1]["id"], "hidden" in str(seen)) == (None, False)
    child = (await editor.get(f"{JOBS}/child")).json()
    assert child["schedule"]["description"].startswith("After mine")


async def test_a_blocked_job_is_late_and_its_health_names_no_hidden_parent(site, editor):
    await site.api.create(name="vault", schedule={"every": "1d"}, retry={"max_attempts": 1})
    await site.api.create(name="child", schedule=None, after=["vault"], **MINE)
    site.api.clock.now += DAY
    await site.api.run(ok=False)
    for client, parent in ((site.admin, "vault"), (editor, "a hidden parent")):
        (child,) = (await client.get(f"{JOBS}?health=late&include=health")).json()["items"]
        assert child["health"]["error"] == f"waiting for {parent}"
        assert len(child["health"]["awaited"]) == (client is site.admin)
        member = (await client.get(f"{JOBS}/child/chain")).json()["members"][-1]
        assert member["condition"]["label"] == f"Waiting for {parent}"
    counts = (await editor.get(f"{JOBS}:count")).json()
    assert {state: count for state, count in counts.items() if count} == {"late": 1}


async def test_a_refused_cycle_names_no_hidden_job(site, editor):
    await site.api.create(name="first", **MINE)
    await site.api.create(name="hidden", after=["first"])
    await site.api.create(name="last", after=["hidden"], **MINE)
    refusal = await editor.patch(f"{JOBS}/first", json={"after": ["last"]})
    assert ("cycle" in refusal.text, "hidden" in refusal.text) == (True, False)


async def test_a_plan_names_a_parent_that_it_creates(site, editor):
    await site.api.create(**job("child", **MINE))
    plan = await send(
        editor, "plan", jobs=[job("child", after=["new"], **MINE), job("new", **MINE)]
    )
    assert [change["after"] for change in plan["steps"][0]["differences"]] == [["new"]]


async def test_a_key_with_tags_cannot_export_a_file_set(editor):
    assert (await editor.get(f"{API}/export?owner=shop")).status_code == 403


async def test_a_trigger_url_needs_the_permission_that_it_passes_on(site):
    await site.api.create(name="job")
    for actions, status in ((["define"], 403), (["define", "trigger"], 201)):
        client = await site.server.of(role="editor", actions=actions)
        assert (await client.post(f"{JOBS}/job/hook")).status_code == status


async def test_a_viewers_plan_reads_no_source_of_a_secret(site):
    secrets = [{"name": "A", "source": "file:/not/allowed"}]
    jobs = [job("a", target={"url": "https://example.com/?key={{ secret.A }}"})]
    for client, action in ((await site.server.of(), "create"), (site.admin, "refuse")):
        plan = await send(client, "plan", secrets=secrets, jobs=jobs)
        assert [step["action"] for step in plan["steps"]] == [action] * 2


async def test_advice_names_only_the_visible_monitors(site):
    for name in ("mine", "other"):
        await site.admin.put(f"{API}/monitors/{name}", json={"tags": [name]})
    scope = CallerScope(grant=Grant(role=Role.VIEWER, tags=frozenset({"mine"})))
    advice = "It needs the monitor mine, the monitor other and the monitor gone first."
    shown = await site.api.context.services.hidden_parents.with_scope(scope).conceal(
        {"advice": advice}
    )
    assert shown["advice"] == "It needs the monitor mine, a hidden parent and a parent first."


@pytest.mark.parametrize("cut", [False, True])
async def test_a_hidden_parent_stays_hidden_in_any_wording(site, cut):
    hidden = await site.api.create(name="payroll-export")
    mine = await site.api.create(name="mine", **MINE)
    awaited = [{"kind": "job", "id": one["id"], "name": one["name"]} for one in (mine, hidden)]
    text = "Held up. " * 12 + "Blame mine, or " + ("payroll-ex…" if cut else "payroll-export.")
    scope = CallerScope(grant=Grant(role=Role.VIEWER, tags=frozenset({"mine"})))
    concealer = site.api.context.services.hidden_parents.with_scope(scope)
    shown = await concealer.conceal({"error": text, "awaited": awaited})
    assert ("payroll" in str(shown), "mine, or a hidden parent" in shown["error"]) == (False, True)
