"""What the period report says about a night. Each story begins on 2027-01-12 at 00:00 UTC."""

import asyncio

import pytest

from tests.simulation.periods.default_jobs import FIVE_MINUTES, HOURLY, NIGHTLY, story
from tests.simulation.periods.world import at, rfc3339
from tocsin.domain.period_report import model
from tocsin.domain.wording.period_report import WHY_WORDS
from tocsin.store.sql.period_report import unusual_runs

COUNTS = ("due", "done", "late", "not_done", "check", "skipped", "in_progress")
ONCE = {"retry": {"max_attempts": 1}}


async def report(site, query=""):
    return await site.require("GET", f"/timeline/report?since={rfc3339(0)}{query}")


def rows(found):
    """By name, in order: the counts that are not 0, and the reason."""
    return {
        row["name"]: (
            {name: row[name] for name in COUNTS if row[name]},
            row["why"] and row["why"]["text"],
        )
        for row in found["items"]
    }


def test_each_reason_has_words():
    kinds = model.Why.__annotations__["kind"].__args__
    assert {member for kind in kinds for member in kind} <= WHY_WORDS.keys()


@story
async def test_a_night_with_an_outage_and_a_pause(site):
    await site.add_channel()
    await site.put("backup", "15 3 * * *", misfire={"policy": "skip"})
    await site.put("vacuum", "20 2 * * *")
    await site.put("invoices", "0 3 * * *")
    await site.put("sync", HOURLY)
    await site.put("early", "0 1 * * *")
    await site.visit("01-12T01:00", "01-12T02:00")
    await site.pause("vacuum", "01-12T02:39", note="migration")
    await site.outage(until="01-12T05:42")
    found = await report(site)
    assert rows(found) == {
        "backup": ({"due": 1, "check": 1}, "outage"),
        "vacuum": ({"due": 1, "check": 1}, 'paused: "migration"'),
        "sync": ({"due": 5, "done": 3, "late": 1, "check": 2}, "outage"),
        "invoices": ({"due": 1, "done": 1, "late": 1}, "outage"),
    }
    assert [*rows(found)] == ["backup", "vacuum", "sync", "invoices"]
    assert found["items"][-1]["why"]["started_at"].startswith("2027-01-12T05:42")
    assert [(own["kind"], own["note"], own["effect"]) for own in found["events"]] == [
        ("pause", "migration", "1 run to check"),
        ("outage", None, "3 runs to check, 2 late"),
    ]
    assert found["clean"] == {"rows": 1, "done": 1, "in_progress": 0}
    assert found["trouble"] == "Tocsin was down for 3h3m, 4 runs did not start and 2 runs were late"
    assert "early" in rows(await report(site, "&all=true"))

    (notice,) = (
        own
        for found in await site.incidents()
        for own in found["subjects"]
        if "outage" in own["name"]
    )
    assert "skipped 3 runs of sync, backup" in notice["error"]
    assert "late in starting 2 runs of invoices, sync" in notice["error"]
    assert ("tocsin undone" in notice["hint"], "trigger" in notice["hint"]) == (True, False)

    down = "Tocsin was down for 3h3m at this time"
    (skipped,), (late,) = [await site.executions(job) for job in ("backup", "invoices")]
    assert (skipped["reason_text"], late["outage"]) == (down, down)
    assert (await site.items("/jobs/backup/periods"))[0]["description"].startswith(down)
    assert "paused" in (await site.items("/jobs/vacuum/periods"))[0]["description"]


@story
async def test_a_quiet_night_has_no_trouble(site):
    await site.put("backup", NIGHTLY)
    await site.visit("01-12T02:00")
    found = await report(site)
    assert (found["items"], found["events"], found["trouble"]) == ([], [], None)
    assert (found["clean"]["rows"], found["totals"]["done"]) == (1, 1)


@story
async def test_a_paused_job_without_runs_has_a_row_and_a_lane(site):
    await site.put("sync", FIVE_MINUTES)
    await site.act("/jobs/sync/pause")
    await site.go("01-12T06:01")
    found = await report(site)
    assert (rows(found), found["trouble"]) == (
        {"sync": ({"due": 72, "skipped": 72}, "paused")},
        None,
    )
    assert (await site.items("/jobs/sync/periods"))[0]["description"].startswith(
        "The job was paused at this time."
    )
    lanes = await site.require("GET", f"/timeline/lanes?since={rfc3339(0)}&step=15m")
    assert [(lane["job_name"], lane["report"]["skipped"]) for lane in lanes["items"]] == [
        ("sync", 72)
    ]


@story
async def test_expired_history_is_no_record_and_never_clean(site):
    await site.put("sync", "*/10 1-9 0 12 1 *", success_retention="1d")
    await site.live_until("01-12T00:11")
    await site.visit("01-12T13:00", "01-13T02:00")
    await site.expire_history()
    found = await report(site)
    (row,) = found["items"]
    assert (row["due"], row["why"]["text"]) == (54, "no record, since its history has expired")
    assert 0 < row["no_record"] == row["check"] == 54 - row["done"]
    assert (found["clean"]["rows"], found["trouble"]) == (0, None)


@story
async def test_what_a_restore_has_lost_is_no_record(site):
    await site.put("bill", HOURLY, track="every")
    await site.visit("01-12T01:00")
    await site.restore("01-12T03:30")
    await site.release()
    found = await report(site)
    assert rows(found) == {"bill": ({"due": 3, "done": 1, "check": 2}, "no record since a restore")}
    assert [event["kind"] for event in found["events"]] == ["restore"]


@story
async def test_a_job_counts_the_times_at_which_it_was_due(site):
    await site.put("moved", HOURLY)
    await site.put("deleted", HOURLY)
    await site.visit("01-12T01:00", "01-12T02:00")
    await site.edit("moved", schedule={"cron": "30 * * * *"})
    await site.act("/jobs/deleted", method="DELETE")
    await site.put("created", HOURLY)
    await site.visit("01-12T02:30", "01-12T03:00", "01-12T03:30")
    assert rows(await report(site, "&all=true")) == {
        name: ({"due": due, "done": due}, None)
        for name, due in (("created", 1), ("deleted (deleted)", 2), ("moved", 4))
    }


@story
async def test_a_recovered_failure_stays_below_listed_work_which_is_late_once_repaired(site):
    await site.put("a-poll", HOURLY, **ONCE)
    await site.put("bill", HOURLY, track="every", **ONCE)
    site.broken |= {"a-poll", "bill"}
    await site.visit("01-12T01:00")
    site.broken.clear()
    await site.visit("01-12T02:00")
    found = await report(site)
    assert [(row["name"], row["not_done"], row["listed"]) for row in found["items"]] == [
        ("bill", 1, 1),
        ("a-poll", 1, 0),
    ]
    assert found["items"][0]["why"]["text"].startswith("failed: ")
    await site.repair("bill")
    assert rows(await report(site))["bill"] == ({"due": 2, "done": 2, "late": 1}, "repaired")


@pytest.mark.parametrize(("fields", "is_said"), [({}, True), ({"overlap": "skip"}, False)])
@story
async def test_a_poll_that_skips_two_runs_of_three_is_not_folded(site, fields, is_said):
    target = {"url": f"https://app.example.com/{site.name}/poll", "timeout": "10m"}
    await site.put("poll", "*/10 * * * * *", target=target, **fields)
    await asyncio.sleep(15)
    for _ in range(60):
        site.slow.add("poll")
        await asyncio.sleep(3)
    (row,) = (await report(site))["items"]
    assert (row["skipped"] > row["done"] > 0, row["outgrows_interval"]) == (
        True,
        is_said,
    )


@story
async def test_a_child_that_waits_for_its_parent_is_not_late(site):
    await site.put("dump", NIGHTLY, retry={"max_attempts": 2, "initial": "10m", "max": "10m"})
    await site.put("upload", after=["dump"])
    site.failures["dump"] = 1
    await site.go("01-12T02:00")
    await site.live_until("01-12T02:05")
    assert rows(await report(site)) == {
        "dump": ({"due": 1, "in_progress": 1}, "waits for a retry"),
        "upload": ({"due": 1, "in_progress": 1}, "waits for its parents"),
    }
    await site.live_until("01-12T02:20")
    assert (await report(site))["clean"] == {"rows": 2, "done": 2, "in_progress": 0}


@pytest.mark.parametrize("cause", ["outage", "pause"])
@story
async def test_rows_with_only_one_common_cause_fold_under_its_line(site, cause):
    for number in range(12):
        await site.put(f"job-{number}", HOURLY, tags=["erp"], **ONCE)
    site.failures["job-0"] = 1
    await site.visit("01-12T01:00")
    if cause == "outage":
        await site.outage(until="01-12T04:30")
    else:
        jobs = [f"job-{number}" for number in range(12)]
        await site.act("/jobs:pause", {"jobs": jobs, "note": "upgrade"})
        await site.go("01-12T04:30")
    found = await report(site)
    (event,) = found["events"]
    assert (event["kind"], event["folded"], event["due"]) == (cause, 11, 36)
    assert [*rows(found)] == ["job-0"]
    assert len(rows(await report(site, "&all=true"))) == 12


@story
async def test_beyond_the_limit_counts_are_lower_bounds_and_a_poll_hides_nothing(site, monkeypatch):
    monkeypatch.setattr(unusual_runs, "MAX_DERIVED", 6)
    await site.put("backup", "1 0 * * *", **ONCE)
    await site.put("poll", "* * * * *", **ONCE)
    site.broken |= {"backup", "poll"}
    await site.live_until("01-12T00:10:30")
    found = await report(site)
    assert [(row["name"], row["not_done"], row["at_least"]) for row in found["items"]] == [
        ("backup", 1, False),
        ("poll", 5, True),
    ]
    assert (found["at_least"], found["trouble"]) == (True, "at least 6 runs were not done")


@story
async def test_if_an_index_has_too_many_rows_nothing_is_clean(site, monkeypatch):
    monkeypatch.setattr(unusual_runs, "MAX_SCANNED", 3)
    await site.put("fine", "* * * * *")
    await site.put("poll", "* * * * *", **ONCE)
    site.broken.add("poll")
    await site.live_until("01-12T00:10:30")
    found = await report(site)
    assert (found["at_least"], found["clean"]["rows"]) == (True, 0)
    assert rows(found)["poll"][0] == {"due": 2, "not_done": 2}


@story
async def test_monitors_with_and_without_fixed_times(site):
    for name in ("steady", "missing", "failing", "tardy"):
        await site.require(
            "PUT", f"/monitors/{name}", {"schedule": {"cron": HOURLY}, "grace": "5m"}
        )
    await site.require("PUT", "/monitors/beat", {"schedule": {"every": "1h"}, "grace": "5m"})
    for hour in range(5):
        await site.live_until(f"01-12T0{hour}:00:10")
        for name in ("steady", "missing", "failing", "tardy", "beat"):
            if hour != 2 or name == "steady":
                await send(site, name)
        if hour == 2:
            await send(site, "failing", "failed")
            await site.live_until("01-12T02:20")
            await send(site, "tardy")
    await site.live_until("01-12T04:30")
    found = await site.require("GET", f"/timeline/report?since={rfc3339(at('01-12T00:30'))}")
    assert rows(found) == {
        "beat": ({"due": 3, "done": 3}, None),
        "failing": ({"due": 4, "done": 3, "not_done": 1}, "failed"),
        "missing": ({"due": 4, "done": 3, "not_done": 1}, "no report"),
        "tardy": ({"due": 4, "done": 4, "late": 1}, "reported late"),
    }
    assert 54 <= found["items"][0]["down_ms"] / 60_000 <= 56
    assert found["clean"] == {"rows": 1, "done": 4, "in_progress": 0}


@story
async def test_each_trigger_counts_as_due_and_one_off_jobs_share_rows_by_tag(site):
    await site.put("deploy", **ONCE)
    await site.put("backup", NIGHTLY)
    once = {"schedule": {"at": rfc3339(at("01-12T01:00"))}, **ONCE}
    for name, tags in (("a", ["mail"]), ("b", ["mail"]), ("c", ["mail"]), ("d", [])):
        await site.put(name, tags=tags, **once)
    site.failures.update(["deploy", "b"])
    for job in ("deploy", "deploy", "backup"):
        await site.trigger(job)
    await site.visit("01-12T01:00", "01-12T02:00")
    found = await report(site, "&all=true")
    assert {name: counts for name, (counts, _) in rows(found).items()} == {
        "deploy": {"due": 2, "done": 1, "not_done": 1},
        "one-off: mail": {"due": 3, "done": 2, "not_done": 1},
        "backup": {"due": 2, "done": 2},
        "one-off jobs": {"due": 1, "done": 1},
    }
    assert [row["why"]["name"] for row in found["items"] if row["name"] == "one-off: mail"] == ["b"]
    assert [*rows(await report(site, "&all=true&tag=mail"))] == ["one-off: mail"]


@story
async def test_a_pause_names_each_one_off_job_that_it_has_held(site):
    for name in "ab":
        await site.put(name, schedule={"at": rfc3339(at("01-12T01:00"))})
    await site.act("/jobs:pause", {"jobs": ["a", "b"]})
    await site.go("01-12T02:00")
    assert [(own["names"], own["due"]) for own in (await report(site))["events"]] == [
        ("a and b", 2)
    ]


async def add_monitor(site, name, **schedule):
    await site.require("PUT", f"/monitors/{name}", {"schedule": schedule, "grace": "5m"})


async def send(site, name, status="succeeded", **fields):
    await site.require("POST", f"/monitors/{name}/reports", {"status": status, **fields})


async def monitor_rows(site):
    return rows(await site.require("GET", f"/timeline/report?since={rfc3339(1_800)}&all=true"))


@story
async def test_reports_that_an_outage_has_delayed_count_and_lost_ones_need_a_check(site):
    for name in ("kept", "lost"):
        await add_monitor(site, name, cron=HOURLY)
        await send(site, name)
    await site.outage(until="01-12T03:40")
    for hour in "123":
        for status in ("started", "succeeded"):
            await send(site, "kept", status, run=hour, at=rfc3339(at(f"01-12T0{hour}:00:02")))
    await site.live_until("01-12T03:59")
    assert await monitor_rows(site) == {
        "kept": ({"due": 3, "done": 3}, None),
        "lost": ({"due": 3, "check": 3}, "outage"),
    }
    assert "3 runs need a check" in (await report(site))["trouble"]


@story
async def test_a_report_that_a_pause_has_ignored_is_no_failure(site):
    await add_monitor(site, "paused", cron=HOURLY)
    await site.act("/monitors/paused", {"resume_on_report": False}, "PATCH")
    await site.act("/monitors/paused/pause")
    await site.go("01-12T01:00:05")
    await send(site, "paused")
    await site.go("01-12T02:30")
    assert await monitor_rows(site) == {"paused": ({"due": 2, "skipped": 2}, "paused")}


@story
async def test_an_interval_monitor_that_has_never_reported_has_a_row(site):
    await add_monitor(site, "silent", every="1h")
    await site.live_until("01-12T00:59")
    assert await monitor_rows(site) == {}
    await site.live_until("01-12T01:10")
    assert await monitor_rows(site) == {"silent": ({"due": 1, "not_done": 1}, "no report")}


@story
async def test_pauses_that_began_together_but_ended_apart_have_a_line_each(site):
    for name in "ab":
        await site.put(name, FIVE_MINUTES)
        await site.act(f"/jobs/{name}/pause")
    await site.go("01-12T00:11")
    await site.act("/jobs/a/resume")
    events = (await report(site))["events"]
    assert [(own["names"], own["until"] is None) for own in events] == [("a", False), ("b", True)]


@story
async def test_a_poll_without_its_runner_has_not_outgrown_its_interval(site):
    job = {"schedule": {"every": "1m"}, "target": {"command": "sync", "runner": ["gone"]}}
    await site.require("PUT", "/jobs/poll", job)
    await site.live_until("01-12T00:05:30")
    (row,) = (await report(site))["items"]
    assert (row["skipped"], row["outgrows_interval"]) == (4, False)
