"""A run waits for the right period of each parent, runs once, or is skipped with the reason."""

import pytest

from tests.api.dependencies.driver import instant, short, site
from tests.api.harness import EXECUTIONS, JOBS
from tests.support.build import DAY, MINUTE
from tocsin.store.sql.dependencies import store as dependencies

__all__ = ["site"]

ONCE = {"retry": {"max_attempts": 1}}
WAITING, SKIPPED = ("pending", "upstream"), ("skipped", "upstream")
RUNNING, SUCCEEDED = ("claimed", None), ("succeeded", None)


async def retry(site, name):
    site.api.clock.now += 1_000
    await site.api.ask("POST", f"{EXECUTIONS}/{(await site.runs(name))[0]['id']}/retry", status=202)
    return await site.go()


@pytest.mark.slow
@pytest.mark.common_sql
async def test_a_report_starts_as_soon_as_both_loads_have_succeeded(site):
    """New York changes its clocks on 14 March, two weeks before Berlin."""
    site.api.clock.now = instant("2027-03-11T12:00+01:00")
    await site.job("load-eu", schedule={"cron": "0 1 * * *", "timezone": "Europe/Berlin"})
    await site.job("load-us", schedule={"cron": "0 18 * * *", "timezone": "America/New_York"})
    await site.job("report", after=["load-eu", "load-us"])
    minutes = {"load-eu": [20, 20, 95, 20, 20], "load-us": [45, 130, 45, 45, 170]}
    ends, starts = {}, []
    while len(starts) < 5:
        fires = [instant((await site.api.get(f"{JOBS}/{one}"))["next_fire_at"]) for one in minutes]
        now = min([*fires, *ends])
        names = await site.go(now)
        if now in ends:
            names += await site.end(ends.pop(now))
        for name in names:
            if name == "report":
                starts.append(now)
                await site.end(name)
            else:
                ends[now + minutes[name].pop(0) * MINUTE] = name
    expected = ["12T01:20", "13T02:10", "14T02:35", "15T01:20", "16T01:50"]
    assert starts == [instant(f"2027-03-{one}+01:00") for one in expected]


async def test_yesterdays_success_and_a_manual_run_do_not_count_but_a_retry_does(site):
    await site.job("load", "0 1 * * *", **ONCE)
    await site.job("report", "30 8 * * *", after=["load"])
    await site.go("12T01:00")
    await site.end("load")
    assert await site.go("12T08:30") == ["report"]
    await site.end("report")
    await site.go("13T01:00")
    await site.end("load", ok=False)
    assert await site.go("13T08:30") == []
    assert await site.needs("report") == [("load", "13T01:00", False)]
    assert (await site.runs("report"))[-1]["wait_until"] == "2027-01-14T08:30:00Z"
    await site.api.ask("POST", f"{JOBS}/load/trigger", status=202)
    await site.go()
    assert await site.end("load") == []
    failed = (await site.runs("load"))[1]["id"]
    await site.api.ask("POST", f"{EXECUTIONS}/{failed}/retry", status=202)
    await site.go("13T09:00")
    assert await site.end("load") == ["report"]
    await site.end("report")
    run = (await site.runs("report"))[-1]
    assert (run["fire_time"], run["lateness_ms"]) == ("2027-01-13T08:30:00Z", 0)
    await retry(site, "load")
    assert await site.end("load") == [], "a finished run is not repeated"


@pytest.mark.slow(except_for=["sqlite-hangs"])
@pytest.mark.common_sql
@pytest.mark.parametrize("fate", ["fails", "hangs", "is paused", "is skipped", "is cancelled"])
async def test_a_child_is_skipped_after_its_wait_and_names_the_parent(site, fate):
    await site.job("load", "0 1 * * *", **ONCE)
    await site.job("report", after=["load"], wait="4h")
    verb = {"is paused": "pause", "is skipped": "skip", "is cancelled": "cancel"}.get(fate)
    if verb:
        await site.api.ask("POST", f"{JOBS}/load/{verb}")
    await site.go("12T01:00")
    if fate == "fails":
        await site.end("load", ok=False)
    await site.go("12T04:59")
    assert await site.outcomes("report") == [WAITING]
    assert await site.go("12T05:00") == []
    assert await site.outcomes("report") == [SKIPPED]
    (incident,) = (await site.api.get("/api/v1/incidents"))["items"]
    (subject,) = (one for one in incident["subjects"] if one["name"] == "report")
    assert (subject["trouble"], subject["error"]) == ("missed", "skipped after waiting for load")
    assert await retry(site, "report") == ["report"], "a user can run it all the same"


async def diamond(site, **waits):
    await site.job("a", "0 1 * * *", **ONCE)
    for name, parents in {"b": ["a"], "c": ["a"], "d": ["b", "c"]}.items():
        await site.job(name, after=parents, wait=waits.get(name))


async def test_a_failure_in_a_diamond_is_one_incident_until_all_have_recovered(site):
    await diamond(site)
    await site.go("12T01:00")
    await site.end("a", ok=False)
    assert await site.incidents() == [{"a": "failed", "b": "late", "c": "late", "d": "late"}]
    assert await site.go("13T01:00") == ["a"]
    assert await site.end("a") == ["b", "c"]
    assert await site.incidents() == [{"a": "up", "b": "missed", "c": "missed", "d": "missed"}]
    assert (await site.end("b"), await site.end("c"), await site.end("d")) == ([], ["d"], [])
    assert await site.incidents() == [dict.fromkeys("abcd", "up")]
    assert await site.outcomes("d") == [SKIPPED, SUCCEEDED]


@pytest.mark.common_sql
@pytest.mark.parametrize(
    "waits", [{"b": "1h", "c": "2h", "d": "3h"}, {"b": "3h", "c": "2h", "d": "1h"}]
)
async def test_a_parent_that_fails_after_its_children_were_skipped_joins_their_incident(
    site, waits
):
    await diamond(site, **waits)
    for hour in "1234":
        await site.go(f"12T0{hour}:00")
    await site.end("a", ok=False)
    assert await site.incidents() == [{"a": "failed", **dict.fromkeys("bcd", "missed")}]


async def test_a_long_wait_is_not_late_but_one_that_no_node_ends_is_reported(site):
    await site.api.ask(
        "PUT", "/api/v1/rules/r", status=201, json={"when": {"names": ["report"]}, "late": "1m"}
    )
    await site.job("load", "0 1 * * *", target={"url": "https://example.com", "timeout": "1h"})
    await site.job("report", after=["load"], wait="20m")
    await site.go("12T01:00")
    await site.go("12T01:19")
    assert await site.incidents() == []
    site.api.clock.now = instant("12T01:26")
    await site.api.store.record_availability(site.api.clock.now, gap=DAY)
    assert await site.incidents() == [{"report": "missed"}]


async def test_a_run_that_is_released_after_a_long_wait_is_neither_late_nor_missed(site):
    await site.api.ask(
        "PUT", "/api/v1/rules/r", status=201, json={"when": {"names": ["report"]}, "late": "1m"}
    )
    await site.job("load", "0 1 * * *", target={"url": "https://example.com", "timeout": "1h"})
    await site.job("report", after=["load"])
    await site.go("12T01:00")
    await site.go("12T01:50")
    assert await site.end("load") == ["report"]
    assert await site.incidents() == []
    await site.end("report")
    await site.go("12T02:30")
    assert await site.incidents() == []


async def test_an_outage_does_not_use_up_the_wait(site):
    await site.job("load", "0 1 * * *")
    await site.job("report", after=["load"], wait="10m")
    await site.go("12T01:00")
    await site.api.store.record_availability(instant("12T02:00"), gap=MINUTE)
    await site.go("12T02:00")
    assert await site.end("load") == ["report"]


@pytest.mark.parametrize(
    ("overlap", "expected"),
    [
        ("allow", [RUNNING, RUNNING]),
        ("skip", [("skipped", "overlap"), RUNNING]),
        ("queue", [("pending", None), RUNNING]),
        ("replace", [RUNNING, ("cancelled", "replaced")]),
    ],
)
async def test_overlap_applies_once_the_wait_is_over(site, overlap, expected):
    await site.job("load", "0 1 * * *")
    await site.job("report", after=["load"], overlap=overlap)
    await site.go("12T01:00")
    site.api.clock.now += MINUTE
    await site.api.ask("POST", f"{JOBS}/report/trigger", status=202)
    assert await site.go() == ["report"], "a trigger waits neither for parents nor for that run"
    await site.end("load")
    await site.go()
    assert await site.outcomes("report") == expected


async def test_a_released_run_waits_for_its_pool(site):
    await site.api.ask("PUT", "/api/v1/pools/db", status=201, json={"concurrency": 0})
    await site.job("load", "0 1 * * *")
    await site.job("report", after=["load"])
    await site.go("12T01:00")
    await site.patch("report", pool="db", overlap="queue")
    assert await site.go() == []
    assert await site.outcomes("report") == [WAITING]
    assert await site.end("load") == []
    await site.api.ask("PUT", "/api/v1/pools/db", json={"concurrency": 1})
    assert await site.go() == ["report"]


async def test_edits_and_pauses_apply_to_a_waiting_run(site):
    await site.job("load", "0 1 * * *")
    for name in ("freed", "shortened", "paused"):
        await site.job(name, after=["load"])
    await site.go("12T01:00")
    await site.go("12T02:00")
    freed = await site.patch("freed", after=None)
    assert freed["schedule"]["cron"] == "0 1 * * *", "it keeps running"
    await site.patch("shortened", wait="30m")
    await site.api.ask("POST", f"{JOBS}/paused/pause")
    assert await site.go() == ["freed"]
    assert await site.end("load") == []
    assert await site.outcomes("shortened") == [SKIPPED]
    assert await site.outcomes("paused") == [("cancelled", "paused")]


async def test_a_waiting_run_keeps_its_period_when_the_parent_is_rescheduled(site):
    await site.job("load", "0 1 * * *")
    await site.job("report", "30 8 * * *", after=["load"])
    await site.go("12T01:00")
    await site.go("12T08:30")
    await site.patch("load", schedule={"cron": "0 7 * * *"})
    assert await site.needs("report") == [("load", "12T01:00", False)]
    assert await site.end("load") == ["report"]
    await site.go("13T07:00")
    assert await site.go("13T08:30") == []


@pytest.mark.parametrize("at_once", [100, 1])
async def test_children_follow_a_new_name_and_schedule(site, monkeypatch, at_once):
    monkeypatch.setattr(dependencies, "EDITS_PER_TRANSACTION", at_once)
    await diamond(site)
    await site.patch("a", name="load", schedule={"cron": "0 3 * * *"})
    while at_once == 1 and await site.api.store.check_dependencies(now=site.api.clock.now):
        pass
    jobs = {one["name"]: one for one in (await site.api.get(JOBS))["items"]}
    assert {one["next_fire_at"] for one in jobs.values()} == {"2027-01-12T03:00:00Z"}
    assert (jobs["b"]["after"], jobs["c"]["after"]) == (["load"], ["load"])
    assert jobs["d"]["schedule"]["description"].startswith("After b: At 03:00")
    assert (await site.api.store.pending_work(site.api.clock.now, key="")).dependencies_at is None


async def test_many_children_are_released_in_batches(site, monkeypatch):
    monkeypatch.setattr(dependencies, "WAITS_PER_TRANSACTION", 2)
    await diamond(site)
    await site.job("e", after=["a"])
    await site.go("12T01:00")
    assert sorted(await site.end("a") + await site.go()) == ["b", "c", "e"]


async def test_a_success_from_before_the_link_counts_and_outlives_the_history(site):
    await site.job("load", "0 1 12 * *")
    await site.go("12T01:00")
    await site.end("load")
    await site.job("report", "0 9 25 * *", after=["load"])
    site.api.clock.now = instant("24T00:00")
    await site.api.store.delete_history(before=instant("20T00:00"), limit=100)
    assert await site.runs("load") == []
    assert await site.go("25T09:00") == ["report"]


async def test_a_new_parent_counts_by_its_first_run(site):
    await site.job("load", "0 13 * * *")
    await site.job("report", "30 12 * * *", after=["load"])
    assert await site.go("11T12:30") == []
    await site.go("11T13:00")
    assert await site.end("load") == ["report"]


@pytest.mark.parametrize("earlier_schedule", [None, "0 0 1 6 *"])
async def test_a_parent_that_is_saved_at_a_scheduled_time_counts_by_its_first_run(
    site, earlier_schedule
):
    """Its first run is at the following time, so a child would wait for this one in vain."""
    await site.go("12T12:00")
    await site.job("load", earlier_schedule or "0 * * * *")
    await site.job("report", "30 * * * *", after=["load"])
    if earlier_schedule:
        await site.patch("load", schedule={"cron": "0 * * * *"})
    assert await site.go("12T12:30") == []
    assert await site.incidents() == []
    await site.go("12T13:00")
    assert await site.end("load") == ["report"]


async def test_each_success_of_a_parent_without_a_schedule_starts_its_followers(site):
    await site.job("a")
    for name, parents in {"b": ["a"], "c": ["a"], "d": ["b", "c"]}.items():
        await site.job(name, after=parents)
    for time in ("12T10:00", "12T11:00"):
        await site.go(time)
        await site.api.ask("POST", f"{JOBS}/a/trigger", status=202)
        await site.go()
        assert await site.end("a") == ["b", "c"]
        assert await site.end("b") == []
        await site.patch("d", description=time)
        assert await site.end("c") == ["d"]
        assert site.started[-1] == ("d", instant(time))
        await site.end("d")


async def test_a_monitor_counts_by_the_run_for_its_due_time(site):
    await site.monitor("feed", schedule={"cron": "0 6 * * *"}, longest_run="30h")
    await site.job("import", "0 7 * * *", after=[{"monitor": "feed"}], wait="2d", overlap="allow")
    await site.go("12T05:58")
    await site.report("feed")
    assert await site.go("12T07:00") == ["import"], "a little early"
    await site.go("13T06:00")
    await site.report("feed", "started")
    assert await site.go("13T07:00") == []
    assert await site.go("14T07:00") == []
    assert await site.report("feed") == ["import"]
    assert site.started[-1] == ("import", instant("13T07:00"))
    assert await site.report("feed", "failed") == []
    assert await site.outcomes("import") == [RUNNING, RUNNING, WAITING]


async def test_an_interval_monitor_counts_by_a_success_since_the_previous_run(site):
    await site.monitor("feed", schedule={"every": "1d"})
    await site.job("import", "0 7 * * *", after=[{"monitor": "feed"}], overlap="allow")
    await site.report("feed")
    assert await site.go("12T07:00") == ["import"]
    assert await site.go("13T07:00") == []
    await site.go("13T09:00")
    assert await site.report("feed") == ["import"]


@pytest.mark.parametrize("site", ["sqlite"], indirect=True)
async def test_results_and_reports_do_not_touch_the_tables_unless_a_job_has_parents(site):
    await site.job("load", "0 1 * * *")
    await site.monitor("feed", schedule={"every": "1d"})
    await site.go("12T01:00")
    statements = []
    driver = await site.api.store._db.read(lambda conn: conn.connection.driver_connection)
    driver.set_trace_callback(statements.append)
    await site.end("load")
    await site.api.client.post("/api/v1/monitors/feed/reports", json={"status": "succeeded"})
    first, second = (one for one in statements if "parent" in one)
    assert "health" in first, "the flag is part of a statement that every batch of results runs"
    assert "watches" in second


async def test_a_backfill_of_the_period_releases_the_run(site):
    await site.job("load", "0 1 * * *", **ONCE)
    await site.job("report", after=["load"], wait="3d", overlap="allow")
    for day in (12, 13):
        await site.go(f"{day}T01:00")
        await site.end("load", ok=day == 13)
    await site.go("13T09:00")
    body = {"from": "2027-01-12", "to": "2027-01-12"}
    backfill = (await site.api.client.post(f"{JOBS}/load/backfills", json=body)).json()
    await site.api.store.advance_backfill(backfill["id"], now=site.api.clock.now)
    assert await site.go() == ["load"]
    assert await site.end("load") == ["report"]
    assert site.started[-1] == ("report", instant("12T01:00"))


async def test_a_child_follows_the_calendar_of_its_parent(site):
    office = "/api/v1/calendars/office"
    await site.api.ask("PUT", office, status=201, json={"closed": ["2027-01-12"]})
    await site.job("load", schedule={"cron": "0 1 * * *", "calendar": "office"})
    follower = await site.job("follower", after=["load"])
    assert (follower["next_fire_at"], follower["version"]) == ("2027-01-13T01:00:00Z", 1)
    await site.api.ask("PUT", office, json={"closed": ["2027-01-12", "2027-01-14"]})
    await site.job("daily", "0 9 14 * *", after=["load"])
    await site.go("13T01:00")
    assert await site.end("load") == ["follower"]
    assert await site.go("14T09:00") == ["daily"], "the last open day counts"
    assert (await site.patch("follower", wait="1h"))["next_fire_at"] == "2027-01-15T01:00:00Z"


@pytest.mark.slow(except_for=["sqlite-own0-after"])
@pytest.mark.common_sql
@pytest.mark.parametrize("linked", ["before", "after"])
@pytest.mark.parametrize("own", [{"params": {"customer": "42"}}, {"body": {"customer": 42}}])
async def test_a_run_with_its_own_parameters_or_body_does_not_stand_for_the_period(
    site, own, linked
):
    params = {"customer": {"default": "all"}} if "params" in own else None
    await site.job("load", "0 1 * * *", params=params, **ONCE)
    if linked == "before":
        await site.job("report", "30 8 * * *", after=["load"])
    await site.go("12T01:00")
    await site.end("load", ok=False)

    async def trigger(time, **fields):
        await site.go(time)
        body = {"fire_time": "2027-01-12T01:00:00Z", **fields}
        await site.api.ask("POST", f"{JOBS}/load/trigger", status=202, json=body)
        await site.go()
        return await site.end("load")

    await trigger("12T02:00", **own)
    if linked == "after":
        await site.job("report", "30 8 * * *", after=["load"])
    assert await site.go("12T08:30") == []
    assert await trigger("12T09:00", **own) == []
    assert await trigger("12T10:00") == ["report"]


async def test_a_downstream_backfill_finds_old_results_with_other_parameters(site):
    await site.job("load", "0 1 1 * *", params={"mode": {"default": "changes"}})
    await site.job("report", after=["load"])
    body = {"from": "2026-10-01", "downstream": True, "params": {"mode": "full"}}
    await site.api.ask("POST", f"{JOBS}/load/backfills", status=202, json=body)

    async def run_period(job, time):
        await site.go(time)
        (backfill,) = (await site.api.get(f"{JOBS}/{job}/backfills"))["items"]
        await site.api.store.advance_backfill(backfill["id"], now=site.api.clock.now)
        return await site.go()

    for day in (12, 15, 18, 21):
        assert await run_period("load", f"{day}T00:00") == ["load"]
        await site.end("load")
    assert await run_period("report", "24T00:00") == ["report"]


async def test_a_parent_without_a_schedule_counts_with_any_parameters(site):
    await site.job("load", params={"customer": {}})
    await site.job("report", after=["load"])
    await site.api.ask(
        "POST", f"{JOBS}/load/trigger", status=202, json={"params": {"customer": "4"}}
    )
    await site.go()
    assert await site.end("load") == ["report"]


@pytest.mark.slow(except_for=["sqlite-order0-failed"])
@pytest.mark.parametrize("newer", ["failed", "succeeded"])
@pytest.mark.parametrize("order", [(12, 13), (13, 12)])
async def test_overlapping_runs_of_a_monitor_count_for_their_own_times(site, newer, order):
    await site.monitor("feed", schedule={"cron": "0 6 * * *"}, longest_run="3d")
    await site.job("import", after=[{"monitor": "feed"}], wait="3d", overlap="allow")

    async def report(day, status):
        body = {"status": status, "run": f"run-{day}"}
        answer = await site.api.client.post("/api/v1/monitors/feed/reports", json=body)
        assert answer.is_success, answer.text
        await site.go(site.api.clock.now + MINUTE)

    for day in (12, 13):
        await site.go(f"{day}T06:00")
        await report(day, "started")
    for day in order:
        await report(day, newer if day == 13 else "succeeded")
    assert await site.outcomes("import") == [RUNNING, WAITING if newer == "failed" else RUNNING]


@pytest.mark.parametrize("own_channel", [False, True])
async def test_a_child_joins_an_acknowledged_incident_unless_others_must_be_notified(
    site, own_channel
):
    if own_channel:
        channel = {"kind": "webhook", "settings": {"url": "https://example.com/hook"}}
        for name in ("ops", "sales"):  # The first is the default.
            await site.api.ask("PUT", f"/api/v1/channels/{name}", status=201, json=channel)
        rule = {"when": {"names": ["report"]}, "channels": ["sales"]}
        await site.api.ask("PUT", "/api/v1/rules/sales", status=201, json=rule)
    await site.job("load", "0 1 * * *", **ONCE)
    await site.job("report", "30 8 * * *", after=["load"], wait="1h")
    await site.go("12T01:00")
    await site.end("load", ok=False)
    await site.api.ask("POST", "/api/v1/incidents/1/acknowledge")
    await site.go("12T08:30")
    await site.incidents()
    await site.go("12T09:30")
    load, report = {"load": "failed"}, {"report": "missed"}
    assert await site.incidents() == ([load, report] if own_channel else [load | report])
    assert (await site.api.get("/api/v1/incidents/1"))["acknowledged_at"]


async def test_removing_the_parents_keeps_the_times_unless_the_patch_sets_others(site):
    await site.job("load", "0 1 * * *")
    patches = {
        "12T01:00": {},
        "12T00:00": {"schedule": {"timezone": "Europe/Berlin"}},
        "12T03:00": {"schedule": {"cron": "0 3 * * *"}},
        None: {"schedule": {"on_demand": True}},
    }
    for number, (expected, patch) in enumerate([*patches.items(), (None, {"schedule": None})]):
        await site.job(f"child-{number}", after=["load"])
        job = await site.patch(f"child-{number}", after=None, **patch)
        assert short(job["next_fire_at"]) == expected, patch
    exported = (await site.api.get("/api/v1/export"))["resources"]
    plan = await site.api.ask("POST", "/api/v1/plan", json={"resources": exported})
    assert {one["action"] for one in plan.json()["steps"]} == {"keep"}
