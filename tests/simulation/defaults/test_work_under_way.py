"""A child waits for the work that is under way before it. Every job runs each minute."""

import json
from asyncio import sleep
from collections import defaultdict
from itertools import pairwise

import pytest

from tests.support.stories.installation import MINUTE, Installation, simulate
from tests.support.tables import table

START = 2 * MINUTE
TIMES = [f"00:{minute:02}" for minute in range(1, 12)]
"""The scheduled times of a story. It goes on for a little longer, so that their runs can end."""

DATED = {"query": "?at={{ fire_time }}"}
TRACKED = {"track": "every"}
INHERITS = {"params": {"file": {"inherit": True}}, "query": "?file={{ param.file }}"}
NAMES_FILE = {"outputs": ["file"]}


class Chain(Installation):
    """Jobs whose targets record their calls. ``takes`` and ``fails`` get a job's name and time."""

    def __init__(self):
        super().__init__()
        self.calls = defaultdict(list)
        self.takes, self.fails = (lambda *_: 2), (lambda *_: False)

    async def _receive(self, url, headers, body):
        if ".chain." not in url:
            return await super()._receive(url, headers, body)
        name, time = url.split("/")[2].split(".")[0], headers["tocsin-fire-time"][11:16]
        call = {"time": time, "file": url.partition("file=")[2], "start": self.time}
        await sleep(self.takes(name, time))
        if self.fails(name, time):
            return 400, None
        self.calls[name].append(call | {"end": self.time})
        return 200, None, json.dumps({"file": time.replace(":", "")})

    async def put(self, name, *after, query="", timeout="30m", **fields):
        target = {"url": f"https://{name}.chain.example.com/{query}", "timeout": timeout}
        when = {"after": after} if after else {"schedule": {"cron": "* * * * *"}}
        await self.api("PUT", f"/jobs/{name}", when | fields | {"target": target})

    def slow_once(self, seconds, job="poll"):
        self.takes = lambda name, time: seconds if (name, time) == (job, "00:02") else 2

    def done(self, name):
        return sorted(call["time"] for call in self.calls[name] if call["time"] <= TIMES[-1])

    async def listed(self, name):
        entries = (await self.api("GET", f"/undone?job={name}"))["items"]
        return sorted(entry["period"]["fire_time"][11:16] for entry in entries)

    async def alerted(self):
        return {one["name"] for each in await self.incidents() for one in each["subjects"]}

    async def end(self):
        await self.until(15.5 * MINUTE)


def run(story):
    simulate(story, site=Chain(), poll_interval="1s", claim_horizon="2s")


async def trigger_before_time(chain):
    await chain.until(START - 5)
    chain.takes = lambda name, _: 10 if name == "poll" else 2
    await chain.api("POST", "/jobs/poll/trigger")


def slow_once(seconds):
    async def event(chain):
        chain.slow_once(seconds)

    return event


@pytest.mark.slow(except_for=["a dated parent takes 80 s once"])
@table(
    ("parent", "child", "event", "left_out"),
    {
        "a trigger, just before a dated parent's time": (DATED, {}, trigger_before_time, 0),
        "a dated parent takes 80 s once": (DATED, {}, slow_once(80), 0),
        "an undated parent takes 150 s once": ({}, {}, slow_once(150), 2),
        "the same, with a tracked child": ({}, TRACKED, slow_once(150), 0),
        "a parent that queues takes 150 s once": ({"overlap": "queue"}, {}, slow_once(150), 0),
    },
)
def test_a_slow_parent_costs_its_child_no_work(parent, child, event, left_out):
    async def story(chain):
        await chain.put("poll", **parent)
        await chain.put("load", "poll", **child)
        await event(chain)
        await chain.end()
        assert len(set(chain.done("load"))) == len(chain.done("load")) == len(TIMES) - left_out
        assert (await chain.listed("load"), await chain.alerted()) == ([], set())

    run(story)


@pytest.mark.slow
def test_a_parent_that_always_takes_90_s_gives_its_child_one_run_for_each_result():
    async def story(chain):
        await chain.put("poll")
        await chain.put("load", "poll")
        chain.takes = lambda name, _: 90 if name == "poll" else 2
        await chain.end()
        ends = [call["end"] for call in chain.calls["poll"]]
        starts = [call["start"] for call in chain.calls["load"]]
        assert len(ends) == 7
        assert starts == pytest.approx(ends, abs=1)
        assert await chain.alerted() == set()

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("fields", [{}, {"wait": "10m"}])
def test_two_parents_that_always_take_70_s_out_of_step_do_not_starve_their_child(fields):
    async def story(chain):
        chain.takes = lambda *call: 2 if call[0] == "load" or call == ("other", "00:01") else 70
        await chain.put("poll")
        await chain.put("other")
        await chain.put("load", "poll", "other", **fields)
        await chain.end()
        assert set(chain.done("poll")) & set(chain.done("other")) == {"00:01"}
        assert len(chain.done("load")) >= 8
        assert await chain.alerted() == set()

    run(story)


@pytest.mark.slow
def test_a_repair_of_45_s_in_a_gap_of_15_s_costs_no_run():
    async def story(chain):
        chain.takes = lambda name, _: 45 if name == "poll" else 2
        chain.fails = lambda *call: call == ("poll", "00:02") and chain.time < 4 * MINUTE
        await chain.put("poll", **DATED)
        await chain.put("load", "poll")
        await chain.until(4 * MINUTE + 10)
        await chain.api("POST", "/jobs/poll/repairs")
        await chain.end()
        assert chain.done("poll") == chain.done("load") == TIMES
        assert all(one["end"] <= then["start"] for one, then in pairwise(chain.calls["poll"]))
        assert await chain.open_incidents() == []

    run(story)


@pytest.mark.slow
def test_a_child_that_states_its_wait_gives_up_on_a_parent_at_work():
    async def story(chain):
        await chain.put("poll", **DATED)
        await chain.put("load", "poll", wait="1m")
        chain.slow_once(80)
        await chain.end()
        assert await chain.listed("load") == ["00:02"]

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("parent", [{}, DATED], ids=["poll", "dated"])
def test_a_hung_parent_alerts_by_itself(parent):
    async def story(chain):
        await chain.put("poll", timeout="8m", retry={"max_attempts": 1}, **parent)
        await chain.put("load", "poll")
        chain.slow_once(60 * MINUTE)
        await chain.until(START + 7 * MINUTE)
        assert await chain.alerted() == set()
        await chain.until(START + 9 * MINUTE)
        assert "poll" in await chain.alerted()

    run(story)


@pytest.mark.slow
def test_the_runs_that_wait_for_a_hung_poll_do_not_pile_up():
    async def story(chain):
        await chain.put("poll", schedule={"cron": "*/5 * * * * *"})
        await chain.put("load", "poll")
        chain.slow_once(20 * MINUTE)
        await chain.until(START + 7 * MINUTE)
        waiting = await chain.api("GET", "/jobs/load/executions?state=pending&limit=100")
        assert 45 < len(waiting["items"]) < 55

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("child", [{}, INHERITS], ids=["plain", "inheriting"])
def test_a_child_alerts_if_triggers_keep_its_healthy_poll_from_every_time(child):
    async def story(chain):
        await chain.put("poll", **NAMES_FILE)
        await chain.put("load", "poll", **child)
        chain.takes = lambda *_: 10
        for minute in range(2, 9):
            await chain.until(minute * MINUTE - 5)
            await chain.api("POST", "/jobs/poll/trigger")
        assert await chain.alerted() == {"load"}

    run(story)


async def slow_runs(chain):
    chain.takes = lambda name, time: 150 if name == "poll" and time < "00:07" else 2


async def one_failure(chain):
    chain.fails = lambda *call: call == ("poll", "00:02")


async def four_failures(chain):
    chain.fails = lambda name, time: name == "poll" and "00:02" <= time <= "00:05"


async def pause(chain):
    await chain.until(START - 20)
    await chain.api("POST", "/jobs/poll/pause")
    await sleep(8 * MINUTE)
    await chain.api("POST", "/jobs/poll/resume")


def stop_for(seconds):
    async def event(chain):
        await chain.until(START - 20)
        await chain.kill("node-1")
        await sleep(seconds)
        await chain.start("node-1")

    return event


@pytest.mark.slow
@table(
    ("event", "failed"),
    {
        "slow runs": (slow_runs, []),
        "one failure": (one_failure, ["00:02"]),
        "four failures": (four_failures, TIMES[1:5]),
        "a pause": (pause, []),
        "a restart": (stop_for(30), []),
        "an outage": (stop_for(8 * MINUTE), []),
    },
)
def test_each_file_is_loaded_once_and_each_time_is_done_or_listed(event, failed):
    async def story(chain):
        await chain.put("poll", **NAMES_FILE)
        await chain.put("load", "poll", **INHERITS)
        await chain.put("report", "load")
        await chain.put("dated", "poll", **DATED)
        for name, parent in (("nightly", "poll"), ("later", "load")):
            await chain.put(name, parent, schedule={"cron": "3 0 * * *"}, **INHERITS)
        await event(chain)
        await chain.end()
        files = {name: [call["file"] for call in chain.calls[name]] for name in list(chain.calls)}
        assert files["load"] == [call["time"].replace(":", "") for call in chain.calls["poll"]]
        assert await chain.listed("load") == failed
        assert sorted(chain.done("dated") + await chain.listed("dated")) == TIMES
        if not failed:
            assert not await chain.alerted() & {"load", "undone/load", "report", "undone/report"}
            assert len(files["later"]) == 1
        assert files["nightly"] == [next(file for file in files["load"] if file >= "0003")]
        await chain.api("POST", "/jobs/dated/repairs", {"repeat_uncertain": True})
        await sleep(2 * MINUTE)
        assert (chain.done("dated"), await chain.listed("dated")) == (TIMES, [])

    run(story)


@pytest.mark.slow
@pytest.mark.parametrize("has_url", [False, True])
def test_the_next_success_of_a_failed_poll_counts(has_url):
    async def story(chain):
        await chain.put("poll")
        if has_url:
            await chain.api("POST", "/jobs/poll/hook", {})
        await chain.put("dated", "poll", **DATED)
        await one_failure(chain)
        await chain.end()
        assert (chain.done("dated"), await chain.listed("dated")) == (TIMES, [])
        assert chain.events() == ["opened", "closed"]  # The poll's own incident.

    run(story)


@pytest.mark.slow
def test_a_late_repair_takes_the_first_result_after_its_time():
    async def story(chain):
        await chain.put("poll", **NAMES_FILE)
        await chain.put("nightly", "poll", schedule={"cron": "2 0 * * *"}, wait="10s", **INHERITS)
        await one_failure(chain)
        await chain.until(70 * MINUTE + 30)
        await chain.api("POST", "/jobs/nightly/repairs")
        await sleep(20)
        assert [call["file"] for call in chain.calls["nightly"]] == ["0003"]

    run(story)


@pytest.mark.slow
def test_the_repair_of_a_child_runs_its_failing_poll_only_once():
    async def story(chain):
        await chain.put("poll", **NAMES_FILE)
        await chain.put("dated", "poll", **DATED)
        await four_failures(chain)
        await chain.until(5.3 * MINUTE)
        chain.fails = lambda *_: False
        await chain.api("POST", "/jobs/dated/repairs")
        await sleep(30)
        assert (chain.done("poll"), chain.done("dated")) == (["00:01", "00:05"], TIMES[:5])

    run(story)
