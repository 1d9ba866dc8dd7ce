"""What a request changes or starts in other jobs is checked and audited as if it were direct."""

import pytest

from tests.api.access.callers import AUDIT
from tests.api.access.chains import API, COMMAND, DAYS, ETL, LOAD, LOG, OFTEN, PROGRAM, chains
from tests.api.dependencies.driver import site
from tests.api.harness import JOBS, serving
from tests.api.runners.schedules import NIGHTLY, errors
from tests.api.sources.inventories import send
from tests.store.rows import sql
from tests.support.store.staged_batches import stage_each_job
from tests.support.tables import table
from tocsin.domain.errors import StoreFull
from tocsin.services.jobs.definitions import JobDefaults

__all__ = ["chains", "site"]

HOURLY = {"schedule": {"cron": "0 * * * *"}}
EVERY_MINUTE = {"schedule": {"cron": "* * * * *"}}
DEFINE = ["read", "define"]


async def refusal(request, status=403):
    response = await request
    assert response.status_code == status, response.text
    return response.text


@pytest.mark.slow
async def test_a_parent_is_rescheduled_only_by_a_key_that_may_edit_its_followers(chains):
    for grant, reason in (
        ({"tags": ["etl"], "actions": DEFINE}, "none of the tags"),
        ({"tags": ["etl"], "actions": [*DEFINE, "command"]}, "none of the tags"),
        ({}, "the job hidden-grandchild"),
    ):
        editor = await chains.server.of(role="editor", **grant)
        assert reason in await refusal(editor.patch(f"{JOBS}/load", json=OFTEN))
        assert reason in await refusal(editor.patch(f"{JOBS}/middle", json=OFTEN))
        assert reason in await refusal(editor.patch(f"{JOBS}/middle", json={"after": ["build"]}))
        file = {"resources": {"jobs": [{"name": "load", **LOAD, **OFTEN}]}}
        assert reason in (await editor.post(f"{API}/plan", json=file)).text
    assert await chains.audited("job.update") == {}

    deployer = await chains.server.of(name="ci", role="editor", actions=[*DEFINE, "command"])
    assert (await deployer.put(f"{JOBS}/load", json=LOAD | HOURLY)).is_success
    via = {"load": None, "middle": "job load", "hidden-grandchild": "job load"}
    assert await chains.audited("job.update") == via
    entries = (await chains.api.get(AUDIT, action="job.update"))["items"]
    (entry,) = (entry for entry in entries if entry["subject"]["name"] == "hidden-grandchild")
    crons = [entry[side]["inherited_schedule"]["cron"] for side in ("before", "after")]
    assert (entry["actor"]["name"], crons) == ("ci", ["0 2 * * *", "0 * * * *"])


async def test_an_alert_says_who_changed_an_inherited_schedule(site):
    await site.job("load", "0 1 * * *")
    await site.job("report", after=["load"], retry={"max_attempts": 1})
    await site.go("11T13:00")
    await site.patch("load", **NIGHTLY)
    await site.go("12T02:00")
    await site.end("load")
    await site.end("report", ok=False)
    (incident,) = (await site.api.get(f"{API}/incidents"))["items"]
    assert incident["subjects"][0]["changed"].endswith(" by anonymous (inherited_schedule)")


async def test_a_limited_key_still_makes_the_edits_that_reach_no_other_job(chains):
    editor = await chains.server.of(role="editor", tags=["etl"])
    jitter = {"schedule": {"jitter": "1m"}}
    for patch in ({"description": "new"}, {"target": {"log": "new"}}, jitter):
        assert (await editor.patch(f"{JOBS}/load", json=patch)).is_success
    assert (await editor.patch(f"{API}/monitors/feed", json={"grace": "1h"})).is_success
    await chains.put("jobs/hidden-grandchild", {"after": ["middle"], **NIGHTLY, **COMMAND})
    assert (await editor.put(f"{JOBS}/load", json=LOAD | HOURLY)).is_success
    assert await chains.audited("job.update") == {
        "load": None,
        "middle": "job load",
        "hidden-grandchild": None,
    }


async def test_a_new_name_changes_the_children_but_not_theirs(chains):
    editor = await chains.server.of(role="editor", tags=["etl"])
    await refusal(editor.patch(f"{JOBS}/load", json={"name": "extract"}))
    await chains.api.ask("DELETE", f"{JOBS}/hidden-with-schedule", status=204)
    assert (await editor.patch(f"{JOBS}/load", json={"name": "extract"})).is_success
    assert await chains.audited("job.update") == {"extract": None, "middle": "job extract"}


async def test_a_monitor_cannot_give_a_job_a_schedule_below_the_limit(site):
    api, feed = site.api, f"{API}/monitors/feed"
    await site.monitor("feed", **NIGHTLY)
    await site.job("load", after=[{"monitor": "feed"}])
    await site.job("report", after=["load"])
    await api.ask("PUT", f"{API}/limits/default", status=201, json={"min_interval": "1h"})
    response = await api.ask("PATCH", feed, status=422, json=EVERY_MINUTE)
    (problem,) = response.json()["errors"]
    assert (problem["field"], problem["code"]) == ("schedule.cron", "too_often")
    assert "the job load" in problem["message"]
    assert (await api.get(feed))["schedule"]["cron"] == "0 2 * * *"
    file = {"resources": {"monitors": [{"name": "feed", **EVERY_MINUTE}]}}
    assert "too_often" in (await api.ask("POST", f"{API}/plan", json=file)).text

    await api.ask("PATCH", feed, json=HOURLY)
    assert (await api.get(f"{JOBS}/report"))["inherited_schedule"]["cron"] == "0 * * * *"
    entries = (await api.get(AUDIT, action="job.update"))["items"]
    assert sorted(entry["subject"]["name"] for entry in entries) == ["load", "report"]
    await site.patch("load", **HOURLY)
    await api.ask("PATCH", feed, json=EVERY_MINUTE)


async def test_a_monitor_that_changes_during_the_review_is_reviewed_again(chains, monkeypatch):
    editor, store = await chains.server.of(role="editor"), chains.api.store
    list_followers = store.list_followers

    async def edit_meanwhile(*arguments, **options):
        monkeypatch.undo()
        found = await list_followers(*arguments, **options)
        await chains.api.ask("PATCH", f"{API}/monitors/spare", json=HOURLY)
        await chains.put("jobs/late", {"after": [{"monitor": "spare"}], **COMMAND})
        return found

    await chains.put("monitors/spare", NIGHTLY)
    monkeypatch.setattr(store, "list_followers", edit_meanwhile)
    assert "the job late" in await refusal(editor.put(f"{API}/monitors/spare", json=OFTEN))


async def test_the_minimum_interval_of_the_server_applies_too(store):
    async with serving(store, defaults=JobDefaults(min_interval=3_600_000)) as api:
        await api.ask("PUT", f"{API}/monitors/feed", status=201, json=NIGHTLY)
        await api.create(schedule=None, after=[{"monitor": "feed"}])
        problems = await api.problems("PUT", f"{API}/monitors/feed", json=EVERY_MINUTE)
        assert problems == [("schedule.cron", "too_often")]


async def test_a_program_whose_new_schedule_is_refused_still_reports(chains):
    report = {"status": "succeeded", "monitor": ETL | OFTEN}
    text = await refusal(chains.pinger.post(f"{API}/monitors/feed/reports", json=report), 409)
    assert "the report was stored" in text
    assert "permission define" in text
    reports = (await chains.api.get(f"{API}/monitors/feed/reports"))["items"]
    assert reports[0]["status"] == "succeeded"
    registered = await chains.pinger.post(f"{API}/schedulers/register", json=PROGRAM | OFTEN)
    assert registered.is_success
    assert "permission define" in registered.text

    await chains.api.ask("DELETE", f"{JOBS}/hidden-standby", status=204)
    assert (await chains.pinger.post(f"{API}/monitors/feed/reports", json=report)).is_success


@pytest.mark.slow
async def test_the_days_of_a_calendar_belong_to_its_users(chains):
    editor, days = await chains.server.of(role="editor"), f"{API}/calendars/days"
    schedule = {"cron": "0 2 * * *", "calendar": "days"}
    await chains.put("monitors/bank", {"schedule": schedule})
    await chains.put("silences/night", {"recurring": schedule, "duration": "1h"})
    weekend = {"weekend": ["sat", "sun"]}
    assert (await editor.put(days, json=weekend | {"description": "new"})).is_success
    assert "permission command" in await refusal(editor.put(days, json={"weekend": []}))

    await chains.put("calendars/days", {"weekend": []})
    users = dict.fromkeys(["load", "middle", "hidden-grandchild"], "calendar days")
    assert await chains.audited("job.update") == users
    assert await chains.audited("monitor.update") == {"bank": "calendar days"}
    assert await chains.audited("silence.reschedule") == {"night": "calendar days"}


async def test_a_calendar_cannot_move_runs_closer_than_the_limit(api):
    days = f"{API}/calendars/days"
    await api.ask("PUT", days, status=201, json={"weekend": []})
    await api.create(name="older", schedule={"cron": "* * * * *", "calendar": "days"})
    await api.ask("PUT", f"{API}/limits/default", status=201, json={"min_interval": "1h"})
    times = {"oncalendar": "Sat 10:00\nMon 10:01", "calendar": "days", "when_closed": "next"}
    await api.create(name="load", schedule=times)
    text = (await api.ask("PUT", days, status=422, json={"weekend": ["sat", "sun"]})).text
    assert "the job load" in text
    assert "too_often" in text
    await api.ask("PUT", days, json={"weekend": ["sun"]})


async def test_a_runner_reschedules_only_its_own_jobs(chains):
    (error,) = await errors(chains.runner, backup=HOURLY, other=NIGHTLY)
    assert error.startswith("backup ")
    assert "not in this runner's files" in error
    assert (await chains.api.get(f"{JOBS}/db-1.other"))["status"] == "active"

    await chains.put("jobs/hidden-after-runner", {"after": ["db-1.backup"], **NIGHTLY, **LOG})
    follower = {"after": ["backup"]}
    assert await errors(chains.runner, backup=NIGHTLY, other=follower) == []
    assert await errors(chains.runner, backup=HOURLY, other=follower) == []
    assert (await chains.api.get(f"{JOBS}/db-1.other"))["inherited_schedule"]["cron"] == "0 * * * *"


async def test_removing_a_runner_needs_the_permissions_to_delete_its_jobs(chains):
    await chains.api.ask("DELETE", f"{JOBS}/hidden-after-runner", status=204)
    admin = await chains.server.of(role="admin", actions=["admin"])
    await refusal(admin.delete(f"{API}/runners/db-1"))
    await refusal(admin.patch(f"{API}/runners/db-1", json={"allow_schedules": False}))
    await chains.api.ask("DELETE", f"{API}/runners/db-1", status=204)
    assert "db-1.backup" in await chains.audited("job.delete")


async def test_a_trigger_also_starts_the_followers_of_an_unscheduled_job(chains):
    editor = await chains.server.of(role="editor", tags=["etl"])
    for path in (
        "jobs/build/trigger",
        "jobs/build/hook",
        f"executions/{chains.failed_run.id}/retry",
    ):
        assert "none of the tags" in await refusal(editor.post(f"{API}/{path}"))
    bulk = await editor.post(f"{API}/executions:retry", json={"since": "2020-01-01T00:00:00Z"})
    assert (bulk.json()["started"], bulk.json()["left_out"]) == (0, 1)
    assert (await editor.post(f"{JOBS}/load/trigger")).is_success

    operator = await chains.server.of(role="operator")
    assert (await operator.post(f"{JOBS}/build/trigger")).is_success
    hook = (await chains.api.ask("POST", f"{JOBS}/build/hook", status=201)).json()
    assert (await chains.server.anonymous.post(hook["url"])).is_success
    entries = (await chains.api.get(AUDIT, action="job.trigger"))["items"]
    started = [entry for entry in entries if entry["subject"]["name"] == "hidden-on-demand"]
    assert [entry["actor"]["type"] for entry in started] == ["hook", "key", "key"]

    await chains.api.ask("POST", f"{JOBS}/hidden-on-demand/pause")
    assert (await editor.post(f"{JOBS}/build/trigger")).is_success


async def test_a_downstream_backfill_is_started_and_cancelled_for_each_job(chains):
    operator, path = await chains.server.of(role="operator", tags=["etl"]), f"{JOBS}/load/backfills"
    body = DAYS | {"downstream": True}
    await refusal(operator.post(path, json=body))
    await chains.api.ask("POST", path, status=202, json=body)
    via = dict.fromkeys(["middle", "hidden-grandchild", "hidden-with-schedule"], "job load")
    assert await chains.audited("job.backfill") == {"load": None, **via}

    (seen,) = (await operator.get(path)).json()["items"]
    assert seen["downstream"] == [child["job_name"] for child in seen["children"]] == ["middle"]
    assert set((await chains.api.get(path))["items"][0]["downstream"]) == via.keys()

    await refusal(operator.post(f"{path}:cancel"))
    await refusal(operator.post(f"{JOBS}/load/cancel"))
    await chains.api.ask("POST", f"{path}:cancel")
    assert await chains.audited("job.cancel_backfill") == {"load": None, **via}


async def test_the_refusal_of_a_long_backfill_names_no_hidden_job(chains):
    await chains.put("jobs/hidden-often", {"after": ["load"], **EVERY_MINUTE, **LOG})
    body = {"from": "2025-01-01", "to": "2025-03-01", "downstream": True}
    path, viewer = f"{JOBS}/load/backfills:preview", await chains.server.of(tags=["etl"])
    assert "hidden-often" in await refusal(chains.api.client.post(path, json=body), 422)
    assert "hidden-" not in await refusal(viewer.post(path, json=body), 422)


async def test_a_repair_takes_only_jobs_that_the_key_may_retry(chains):
    operator = await chains.server.of(role="operator", tags=["etl"])
    assert "hidden-" not in await refusal(operator.post(f"{JOBS}/build/repairs"))
    await chains.api.ask("POST", f"{JOBS}/build/repairs", status=202)
    assert (await chains.audited("job.repair")).keys() == {"build", "hidden-on-demand"}


@pytest.mark.slow(except_for=["sqlite-actions0-params0-403"])
@pytest.mark.parametrize(
    ("actions", "params", "status"),
    [
        (["retry"], {"customer": "42"}, 403),
        (["retry"], {"customer": "all"}, 202),
        (["retry", "trigger"], {"customer": "42"}, 202),
    ],
)
async def test_choosing_the_parameters_of_a_backfill_needs_trigger(chains, actions, params, status):
    await chains.put("jobs/export", {**NIGHTLY, **LOG, "params": {"customer": {"default": "all"}}})
    operator = await chains.server.of(role="operator", actions=actions)
    response = await operator.post(f"{JOBS}/export/backfills", json=DAYS | {"params": params})
    assert response.status_code == status, response.text


async def test_the_limits_of_a_pool_belong_to_its_jobs(chains):
    editor, pool = await chains.server.of(role="editor"), f"{API}/pools/db"
    assert (await editor.put(pool, json={"concurrency": 5, "description": "new"})).is_success
    assert "permission command" in await refusal(editor.put(pool, json={"concurrency": 50}))
    file = {"resources": {"pools": [{"name": "db", "concurrency": 50}]}}
    assert "permission command" in (await editor.post(f"{API}/plan", json=file)).text
    await chains.api.ask("PATCH", f"{JOBS}/hidden-grandchild", json={"pool": None})
    assert (await editor.put(pool, json={"concurrency": 50})).is_success


async def test_a_purge_is_audited_for_each_job_that_loses_runs(chains):
    await chains.api.ask("POST", f"{API}/pools/db/pause")
    await chains.api.ask("POST", f"{JOBS}/load/trigger", status=202)
    await chains.api.claim()
    assert (await chains.api.ask("POST", f"{API}/pools/db/purge")).json() == {"purged": 1}
    assert await chains.audited("job.purge") == {"load": "pool db"}


async def test_the_pause_of_a_pool_is_audited_for_each_of_its_jobs(chains):
    limited = await chains.server.of(role="operator", tags=["etl"])
    operator = await chains.server.of(role="operator")
    for action in ("pause", "resume"):
        assert "hidden-" not in await refusal(limited.post(f"{API}/pools/db/{action}"))
        for _ in range(2):
            assert (await operator.post(f"{API}/pools/db/{action}")).is_success
        entries = (await chains.api.get(AUDIT, action=f"job.{action}_pool"))["items"]
        found = sorted((entry["subject"]["name"], entry["after"]["via"]) for entry in entries)
        assert found == [("hidden-grandchild", "pool db"), ("load", "pool db")]


async def test_a_change_of_a_pool_is_audited_for_each_of_its_jobs(chains):
    await chains.put("pools/db", {"concurrency": 5, "description": "new"})
    assert await chains.audited("job.limit") == {}
    await chains.put("pools/db", {"concurrency": 1})
    users = dict.fromkeys(["load", "hidden-grandchild"], "pool db")
    assert await chains.audited("job.limit") == users


async def test_a_source_obeys_the_minimum_interval_of_the_server(store):
    async with serving(store, defaults=JobDefaults(min_interval=3_600_000)) as api:
        await send(api, {"key": "load", **NIGHTLY})
        await api.create(name="child", schedule=None, after=[{"monitor": "shop.load"}])
        (warning,) = (await send(api, {"key": "load", **EVERY_MINUTE}))["warnings"]
        assert "the job child" in warning["message"]
        assert (await api.get(f"{JOBS}/child"))["inherited_schedule"]["cron"] == "0 2 * * *"


@pytest.mark.parametrize("parent", ["mine", {"monitor": "mine"}])
async def test_a_key_cannot_link_hidden_followers_to_its_own_url(chains, parent):
    editor = await chains.server.of(role="editor", tags=["etl"])
    for path, body in (("monitors/mine", ETL), ("jobs/mine", ETL | LOG)):
        assert (await editor.put(f"{API}/{path}", json=body)).is_success
    assert (await editor.post(f"{JOBS}/mine/hook")).is_success
    link = {"after": [parent]}
    assert "none of the tags" in await refusal(editor.patch(f"{JOBS}/build", json=link))
    file = {"resources": {"jobs": [{"name": "build", **ETL, **LOG, **link}]}}
    assert "none of the tags" in (await editor.post(f"{API}/plan", json=file)).text

    await chains.api.ask("PATCH", f"{JOBS}/build", json=link)
    assert await chains.audited("job.link") == {"hidden-on-demand": "job build"}
    assert (await editor.patch(f"{JOBS}/build", json={"wait": "1h"})).is_success


async def test_a_trigger_url_needs_the_permissions_for_one_of_each_follower(chains):
    editor, hook = await chains.server.of(role="editor"), f"{JOBS}/build/hook"
    await chains.api.ask("POST", f"{JOBS}/hidden-on-demand/pause")  # The URL outlasts a pause.
    assert "permission command" in await refusal(editor.post(hook))
    await chains.api.ask("POST", hook, status=201)
    via = {"build": None, "hidden-on-demand": "job build"}
    assert await chains.audited("job.create_hook") == via


async def test_a_report_starts_the_jobs_that_were_linked_to_its_monitor(chains):
    await chains.put("monitors/upload", ETL)
    await chains.put("jobs/hidden-import", {"after": [{"monitor": "upload"}], **LOG})
    await chains.put("jobs/hidden-mail", {"after": ["hidden-import"], **LOG})
    pinger = await chains.server.of(role="operator", actions=["ping"], tags=["etl"])
    for status in ("started", "succeeded"):
        response = await pinger.post(f"{API}/monitors/upload/reports", json={"status": status})
        assert (response.is_success, "hidden-" in response.text) == (True, False)
    await chains.run_everything()
    (run,) = (await chains.api.get(f"{JOBS}/hidden-import/executions"))["items"]
    assert run["state"] == "succeeded"
    via = {"build": None, "hidden-on-demand": "job build"}
    via |= dict.fromkeys(["hidden-import", "hidden-mail"], "monitor upload")
    assert await chains.audited("job.trigger") == via


@pytest.mark.slow(except_for=["sqlite-a trigger starts the children"])
@table(
    ("parent", "method", "path", "body"),
    {
        "a job's edit affects its children": ("job", "PATCH", "jobs/parent", OFTEN),
        "a monitor's edit affects its children": ("monitor", "PATCH", "monitors/parent", HOURLY),
        "a trigger starts the children": ("unscheduled", "POST", "jobs/parent/trigger", None),
    },
)
async def test_the_followers_in_an_unfinished_batch_are_reviewed(
    chains, monkeypatch, parent, method, path, body
):
    def fail(*_):
        raise StoreFull("the disk is full")

    if parent == "monitor":
        await chains.put("monitors/parent", NIGHTLY | ETL)
    else:
        await chains.put("jobs/parent", (NIGHTLY if parent == "job" else {}) | ETL | LOG)
    after = [{"monitor": "parent"} if parent == "monitor" else "parent"]
    children = [{"name": f"staged-{name}", "after": after, **LOG} for name in "ab"]
    await sql(chains.api.store, "DELETE FROM nodes")
    with monkeypatch.context() as patch:
        stage_each_job(patch)
        patch.setattr("tocsin.store.sql.changes.large_writes.insert_next_section", fail)
        await chains.api.ask("POST", f"{JOBS}:batch", json={"jobs": children}, status=201)
    assert await chains.api.store.list_operations()
    editor = await chains.server.of(role="editor", tags=["etl"])
    assert "none of the tags" in await refusal(editor.request(method, f"{API}/{path}", json=body))
