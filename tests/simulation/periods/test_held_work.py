"""A pause with ``times: run`` holds work, and does it afterwards."""

import json
from asyncio import sleep
from collections import defaultdict

import pytest

from tests.support.stories.installation import MINUTE, STORES, Installation, simulate
from tests.support.tables import table

BEGINS, ENDS = 5.5 * MINUTE, 45.5 * MINUTE
AT_TEN = {"schedule": {"cron": "10 0 * * *"}}
DATED = "?at={{ fire_time }}"


class Shop(Installation):
    """Jobs whose targets record the time of each success, and what it was for."""

    def __init__(self, store):
        super().__init__(store)
        self.done, self.names = defaultdict(list), []
        self.status, self.takes = defaultdict(lambda: 200), defaultdict(lambda: 1)

    async def _receive(self, url, headers, body):
        if ".shop." not in url:
            return await super()._receive(url, headers, body)
        name, time = url.split("/")[2].split(".")[0], headers["tocsin-fire-time"][11:16]
        await sleep(self.takes[name])
        if self.status[name] == 200:
            self.done[name].append((self.time, url.partition("work=")[2] or time))
        return self.status[name], None, json.dumps({"file": time.replace(":", "")})

    async def put(self, name, query="", **fields):
        self.names.append(name)
        target = {"url": f"https://{name}.shop.example.com/{query}"}
        await self.api("PUT", f"/jobs/{name}", fields | {"target": target})

    async def hold(self, *names, until="40m", times="run"):
        await self.until(BEGINS)
        body = {"jobs": names or self.names, "until": until, "times": times}
        items = (await self.api("POST", "/jobs:pause", body))["items"]
        assert [item["status"] for item in items] == [200] * len(items)

    def work(self, name, since=BEGINS):
        return [work for time, work in self.done[name] if time > since]

    async def listed(self):
        return [item["job_name"] for item in (await self.api("GET", "/undone"))["items"]]

    async def warned(self):
        return {one["name"] for each in await self.incidents() for one in each["subjects"]}


def run(story, store="sqlite"):
    simulate(story, store, site=Shop(store), poll_interval="1s", claim_horizon="2s")


async def build_nine(shop):
    await shop.put("export", **AT_TEN)
    await shop.put("load", after=["export"])
    await shop.put("reminder", schedule={"at": "2027-01-12T00:20:00Z"})
    number = {"n": {"path": "n"}}
    await shop.put("deploy", "?work={{ param.n }}", params=number, schedule={"on_demand": True})
    await shop.put("report", schedule={"cron": "5 0 * * *"})
    await shop.put("backup", schedule={"cron": "30 0 * * *"})
    await shop.put("vacuum", schedule={"cron": "15 * * * *"})
    await shop.put("poll", schedule={"cron": "* * * * *"})
    await shop.put("dated", DATED, schedule={"cron": "*/2 * * * *"})
    shop.status["report"] = 500
    return (await shop.api("POST", "/jobs/deploy/hook"))["url"].partition("/hooks/")[2]


async def until_the_end(shop):
    await shop.until(ENDS)


async def early_resume(shop):
    await shop.until(ENDS - 20)
    await shop.api("POST", "/jobs:resume", {"jobs": shop.names})


async def outage_across_the_end(shop):
    await shop.until(ENDS - 3 * MINUTE)
    await shop.kill("node-1")
    await shop.until(ENDS + 10)
    await shop.start("node-1")


@pytest.mark.slow(except_for=["until_the_end-sqlite"])
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("end", [until_the_end, early_resume, outage_across_the_end])
def test_nine_jobs_that_are_held_for_40_minutes_do_all_their_work_once(end, store):
    async def story(shop):
        hook = await build_nine(shop)
        await shop.hold()
        shop.status.clear()
        for number in range(5):
            await sleep(MINUTE)
            await shop.deployment.request("POST", f"/hooks/{hook}", {"n": str(number)})
        await shop.until(ENDS - 4 * MINUTE)
        assert [shop.work(name) for name in shop.names] == [[]] * 9
        assert {"deploy", "dated", "export", "reminder"} <= set(await shop.listed())
        assert all(item["held"] for item in (await shop.api("GET", "/undone"))["items"])
        assert (await shop.api("GET", "/attention"))["items"] == []
        await end(shop)
        await shop.until(ENDS + 4 * MINUTE)
        once = {"export": "00:10", "load": "00:10", "reminder": "00:20", "report": "00:05"}
        once |= {"backup": "00:30", "vacuum": "00:15"}
        assert {name: shop.work(name) for name in once} == {key: [once[key]] for key in once}
        assert shop.done["export"] < shop.done["load"]
        assert shop.work("deploy") == list("01234")
        assert shop.work("poll") == [f"00:{minute}" for minute in range(45, 50)]
        held = [time for time in shop.work("dated") if time < "00:45"]
        assert held == [f"00:{minute:02}" for minute in range(6, 45, 2)]
        assert await shop.listed() == []
        assert {name for name in await shop.warned() if "tocsin" not in name} == set()

    run(story, store)


@pytest.mark.slow
@table(
    ("fields", "calls", "warned"),
    {
        "a payment may have been made by that trigger": ({"preset": "never-twice"}, 1, True),
        "a backup needs no second run": ({}, 1, False),
    },
)
@pytest.mark.parametrize("takes", [1, 4 * MINUTE], ids=["ended", "still running"])
def test_work_that_was_triggered_in_the_pause_is_not_repeated(fields, calls, warned, takes):
    async def story(shop):
        await shop.put("job", **AT_TEN, **fields)
        await shop.hold()
        await shop.until(ENDS - MINUTE)
        shop.takes["job"] = takes
        await shop.api("POST", "/jobs/job/trigger?repeat=true")
        await shop.until(ENDS + 9 * MINUTE)
        assert len(shop.work("job")) == calls
        assert (await shop.listed(), await shop.warned()) == (
            (["job"], {"undone/job"}) if warned else ([], set())
        )

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("fields", [{}, {"track": "every"}], ids=["untracked", "tracked"])
@pytest.mark.parametrize("schedule", [{"on_demand": True}, AT_TEN["schedule"]])
def test_plain_triggers_that_wait_in_a_queue_are_listed_and_run(schedule, fields):
    async def story(shop):
        await shop.put("job", schedule=schedule, overlap="queue", **fields)
        await shop.until(BEGINS - 5)
        shop.takes["job"] = 20
        for _ in range(3):
            await shop.api("POST", "/jobs/job/trigger")
            await sleep(1)
        await shop.hold()
        assert await shop.listed() == ["job", "job"]
        await shop.until(ENDS + 4 * MINUTE)
        assert len(shop.work("job")) == 3 + ("cron" in schedule)
        assert (await shop.listed(), await shop.warned()) == ([], set())

    run(story)


@pytest.mark.slow
def test_the_repair_follows_a_running_backfill():
    async def story(shop):
        await shop.put("job", DATED, **AT_TEN)
        shop.takes["job"] = 100
        await shop.api("POST", "/jobs/job/backfills", {"from": "2027-01-01", "to": "2027-01-06"})
        await shop.hold()
        await shop.until(ENDS + 8 * MINUTE)
        assert len(shop.done["job"]) == 7
        assert (await shop.listed(), await shop.warned()) == ([], set())

    run(story)


@pytest.mark.slow
def test_a_child_that_resumes_first_waits_for_the_held_work_of_its_parent():
    async def story(shop):
        await shop.put("export", **AT_TEN)
        await shop.put("load", after=["export"])
        await shop.hold()
        await shop.until(20 * MINUTE)
        await shop.api("POST", "/jobs/load/resume")
        await shop.until(ENDS + MINUTE)
        assert shop.work("export", ENDS) == shop.work("load", ENDS) == ["00:10"]
        assert (await shop.listed(), await shop.warned()) == ([], set())

    run(story)


@pytest.mark.slow
def test_a_child_that_gave_up_on_the_held_job_is_repaired_with_it():
    async def story(shop):
        await shop.put("export", **AT_TEN)
        await shop.put("load", after=["export"], wait="1m")
        await shop.put("report", after=["load"], wait="1m")
        await shop.hold("export")
        await shop.until(ENDS + 2 * MINUTE)
        assert [shop.work(name, ENDS) for name in shop.names] == [["00:10"]] * 3
        assert (await shop.listed(), await shop.open_incidents()) == ([], [])

    run(story)


@pytest.mark.slow
def test_responses_warn_only_of_work_that_will_not_run():
    async def story(shop):
        await shop.put("upload", schedule={"on_demand": True})
        await shop.put("job", after=["upload"], overlap="queue")
        shop.takes["job"] = 20

        async def warning(path, body=None):
            await shop.api("POST", path, body)
            await sleep(2)
            return shop.deployment.warning or ""

        for _ in range(2):
            await warning("/jobs/upload/trigger")
        held = {"until": "5m", "times": "run"}
        assert await warning("/jobs/job/pause", held) == ""
        assert await warning("/jobs/upload/trigger") == ""
        assert await warning("/jobs/job/resume") == ""
        await sleep(2 * MINUTE)
        assert len(shop.done["job"]) == 3
        await warning("/jobs/job/pause", held)
        assert "will not run by itself" in await warning("/jobs/job/pause", {"until": "2d"})
        longer = {"jobs": ["upload"], "until": "9m"}
        await shop.api("POST", "/jobs:pause", longer | {"until": "5m"})
        (item,) = (await shop.api("POST", "/jobs:pause", longer | {"times": "run"}))["items"]
        assert "will not run by itself" in item["warnings"][0]

    run(story)


@pytest.mark.slow
def test_the_repair_runs_no_time_of_a_parent_that_was_not_held():
    """Whoever may pause the child need not be allowed to run its parent."""

    async def story(shop):
        await shop.put("export", DATED, overlap="skip", **AT_TEN)
        await shop.put("load", after=["export"])
        await shop.hold("load")
        await shop.until(10 * MINUTE - 5)
        shop.takes["export"] = 10
        await shop.api("POST", "/jobs/export/trigger", {"fire_time": "2027-01-11"})
        await shop.until(ENDS + 4 * MINUTE)
        assert shop.work("export", ENDS) == shop.work("load") == []
        assert sorted(await shop.listed()) == ["export", "load"]

    run(story)


@pytest.mark.slow
def test_the_repair_repeats_no_failure_of_a_parent():
    async def story(shop):
        await shop.put("export", retry={"max_attempts": 1}, **AT_TEN)
        await shop.put("load", after=["export"])
        shop.status["export"] = 400
        await shop.hold("load")
        await shop.until(20 * MINUTE)
        shop.status.clear()
        await shop.until(ENDS + 4 * MINUTE)
        assert shop.work("export") == shop.work("load") == []
        assert sorted(await shop.listed()) == ["export", "load"]

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("held", [["poll", "load", "dated"], ["poll"]], ids=["all", "the poll"])
def test_the_children_of_a_held_poll_get_its_result(held):
    async def story(shop):
        await shop.put("poll", schedule={"cron": "*/5 * * * *"}, outputs=["file"])
        inherits = {"file": {"inherit": True}}
        await shop.put("load", "?work={{ param.file }}", after=["poll"], params=inherits)
        if "dated" in held:
            await shop.put("dated", DATED, after=["poll"])
        await shop.hold(*held)
        await shop.until(ENDS + 6 * MINUTE)
        assert (shop.work("poll"), shop.work("load")) == (["00:45", "00:50"], ["0045", "0050"])
        if "dated" in held:
            assert shop.work("dated") == [f"00:{minute}" for minute in range(10, 51, 5)]
        assert (await shop.listed(), await shop.warned()) == ([], set())

    run(story)


@pytest.mark.slow
def test_a_child_that_resumes_before_its_polls_repair_starts_gets_that_result():
    async def story(shop):
        await shop.api("PUT", "/pools/db", {"concurrency": 2})
        await shop.put("poll", schedule={"cron": "*/5 * * * *"}, outputs=["file"], pool="db")
        inherits = {"file": {"inherit": True}}
        await shop.put("load", "?work={{ param.file }}", after=["poll"], params=inherits)
        await shop.hold()
        await shop.until(34 * MINUTE)
        await shop.api("POST", "/pools/db/pause")
        await shop.api("POST", "/jobs/poll/resume")
        await sleep(10)
        await shop.api("POST", "/jobs/load/resume")
        await shop.api("POST", "/pools/db/resume")
        await shop.until(ENDS + 2 * MINUTE)
        assert shop.work("load") == ["0030", "0035", "0040", "0045"]

    run(story)


@pytest.mark.slow
@table(
    ("change", "work"),
    {
        "a later end within a day still holds it": ({"until": "30m"}, ["00:10"]),
        "so does the same request again": ({"until": "30m", "times": "run"}, ["00:10"]),
        "a pause without an end leaves it to a person": ({}, []),
        "so does one of two days": ({"until": "2d"}, []),
        "and another choice": ({"until": "30m", "times": "owed"}, []),
    },
)
def test_what_a_second_pause_does_to_the_held_work(change, work):
    async def story(shop):
        await shop.put("job", DATED, **AT_TEN)
        await shop.hold()
        await shop.until(20 * MINUTE)
        await shop.api("POST", "/jobs/job/pause", change)
        await sleep(2 * MINUTE)
        assert await shop.warned() == (set() if work else {"undone/job"})
        await shop.api("POST", "/jobs/job/resume")
        await sleep(MINUTE)
        assert (shop.work("job"), await shop.listed()) == (work, [] if work else ["job"])

    run(story)


@pytest.mark.slow
def test_a_pause_that_stops_more_than_the_list_holds_warns_once():
    async def story(shop):
        await shop.put("job", DATED, schedule={"every": "1s", "starts_at": "2027-01-12T00:06:00Z"})
        await shop.hold()
        await shop.until(20 * MINUTE)
        assert await shop.warned() == set()
        await shop.until(44 * MINUTE)
        assert (await shop.warned(), shop.events()) == ({"undone/job"}, ["opened"])

    run(story)
