"""The warning about runs that are dropped as misfires between successes."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate

LIMITS = {"max_in_flight": 16, "max_in_flight_per_lane": 1, "poll_interval": "5s"}
DATED = {"url": "https://slow.example.com/?at={{ fire_time }}"}


class Receiver:
    def __init__(self, site, host="slow.example.com", takes=25):
        self.site, self.host, self.takes = site, host, takes
        site.hosts[host] = self.respond

    async def respond(self):
        await sleep(self.takes)
        return 200, None

    async def add_job(self, name, **fields):
        job = {"schedule": {"every": "20s"}, "target": {"url": f"https://{self.host}/"}}
        await self.site.api("PUT", f"/jobs/{name}", job | fields)


async def count_skips(site, reason):
    runs = await site.api("GET", "/executions?state=skipped&limit=200")
    return sum(run["reason"] == reason for run in runs["items"])


async def alerted_components(site):
    subjects = [subject for incident in await site.incidents() for subject in incident["subjects"]]
    return {subject["name"].partition("/")[0] for subject in subjects}


@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("overlap", [None, "allow"])
def test_jobs_behind_a_slow_receiver_share_one_warning_which_ends_by_itself(store, overlap):
    async def story(site):
        receiver = Receiver(site, takes=15)
        for name in "ab":
            await receiver.add_job(name, overlap=overlap)
        await sleep(5 * MINUTE)
        assert site.events() == []
        await sleep(5 * MINUTE)
        (incident,) = await site.incidents()
        assert incident["severity"] == "warning"
        assert {subject["name"] for subject in incident["subjects"]} == {"job/a", "job/b"}
        assert "slow.example.com" in incident["subjects"][0]["error"]
        assert "TOCSIN_MAX_IN_FLIGHT_PER_LANE" in incident["subjects"][0]["hint"]

        receiver.takes = 0
        await sleep(7 * MINUTE)
        assert [event for event in site.events() if event != "grew"] == ["opened", "closed"]

    simulate(story, store, **LIMITS)


@pytest.mark.slow
def test_the_warning_follows_its_job_and_each_receiver_has_its_own():
    async def story(site):
        await site.api("PUT", "/rules/quiet", {"when": {"names": ["muted"]}, "channels": []})
        for name in ("muted", "first", "second"):
            await Receiver(site, f"{name}.example.com", takes=28).add_job(
                name, overlap="allow", schedule={"every": "10s"}
            )
        await sleep(9 * MINUTE)
        assert len(await site.incidents()) == 3
        assert site.events() == ["opened", "opened"]

        await site.api("POST", "/jobs/first/pause")
        await site.api("DELETE", "/jobs/second")
        await sleep(MINUTE)
        assert [problem["name"] for problem in await site.problems()] == ["muted"]
        assert {incident["closing"] for incident in await site.incidents()} == {None, "paused"}

    simulate(story, **LIMITS)


async def overlap_skip(site):
    await Receiver(site).add_job("a", overlap="skip")
    await sleep(9 * MINUTE)
    assert await count_skips(site, "overlap") >= 5


async def two_hiccups(site):
    receiver = Receiver(site)
    for name in "ab":
        await receiver.add_job(name, overlap="allow")
    for _ in range(2):
        receiver.takes = 28
        await sleep(2 * MINUTE)
        receiver.takes = 0
        await sleep(4 * MINUTE)
    assert await count_skips(site, "misfire") >= 2


async def outages(site):
    await Receiver(site, takes=0).add_job("a")
    for _ in range(3):
        await sleep(30)
        await site.kill("node-1")
        await sleep(2 * MINUTE)
        await site.start("node-1")
    await sleep(2 * MINUTE)
    assert await count_skips(site, "misfire") == 3


@pytest.mark.slow
@pytest.mark.parametrize("events", [overlap_skip, two_hiccups, outages])
def test_other_skips_cause_no_warning(events):
    async def story(site):
        await events(site)
        assert "job" not in await alerted_components(site)

    simulate(story, **LIMITS)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "reason", "warns"),
    [
        pytest.param({}, "overlap", set(), id="a poll"),
        pytest.param({"overlap": "skip"}, "overlap", set(), id="on purpose"),
        pytest.param(
            {"target": DATED, "schedule": {"every": "10s"}},
            "queue_full",
            {"job", "undone"},
            id="it sends its time",
        ),
        pytest.param({"target": DATED, "overlap": "skip"}, "overlap", {"undone"}, id="and skips"),
        pytest.param(
            {"schedule": {"cron": "*/10 * 0-8 * * *"}}, "queue_full", {"job"}, id="no poll"
        ),
    ],
)
def test_a_job_that_outlasts_its_interval_warns_if_it_loses_work(fields, reason, warns):
    async def story(site):
        await Receiver(site).add_job("a", **fields)
        await sleep(11 * MINUTE)
        assert await count_skips(site, reason) >= 5
        assert await alerted_components(site) == warns

    simulate(story, poll_interval="1s", claim_horizon="2s")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("overlap", "reason", "spread"), [(None, "overlap", 0.5), ("allow", "misfire", 0)]
)
def test_a_saturated_node_causes_no_second_alert(overlap, reason, spread):
    async def story(site):
        receivers = [
            Receiver(site, f"host-{n}.example.com", 8 + spread * (n - 4)) for n in range(8)
        ]
        for number in range(80):
            await receivers[number % 8].add_job(f"job-{number}", overlap=overlap)
        await sleep(9 * MINUTE)
        assert await count_skips(site, reason) > 50
        for receiver in receivers:
            receiver.takes = 0
        await sleep(4 * MINUTE)
        assert await alerted_components(site) == {"node"}

    simulate(story, max_in_flight=16, max_in_flight_per_lane=8, poll_interval="1s")
