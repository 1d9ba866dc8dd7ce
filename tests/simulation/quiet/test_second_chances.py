"""What its owner can afford to lose is announced to people only if its next chance fails too."""

import re
from asyncio import sleep

import pytest

from tests.simulation.alerts.clock import DAY, HOUR, MINUTE, to_rfc3339
from tests.simulation.components.installation import STORES
from tests.simulation.components.runners import add_runner
from tests.simulation.proof.site import run

pytestmark = pytest.mark.slow


async def refuse():
    return 500, None


async def add_poll(site, cron="*/5 * * * *", every=5 * MINUTE, **fields):
    """Add a job that succeeds once, and fails from then on. Return just after its first failure."""
    await site.add_channel()
    await site.add_job("poll", cron, **{"track": "latest", **fields})
    await site.jump(every, stay=30)
    site.receivers["poll"] = refuse
    await site.jump(2 * every, stay=30)


async def level(site):
    return (await site.api("GET", "/attention:summary"))["headline"]["level"]


@pytest.mark.parametrize("store", STORES)
def test_a_poll_that_heals_itself_is_known_only_to_programs(store):
    async def story(site):
        await add_poll(site)
        assert (len(await site.open_incidents()), site.events()) == (1, ["opened"])
        del site.receivers["poll"]
        await site.jump(15 * MINUTE, stay=10 * MINUTE)
        assert (site.inbox, site.events()) == ([], ["opened", "closed"])

    run(story, store)


@pytest.mark.parametrize("store", STORES)
def test_the_second_failure_is_announced_at_once_and_so_is_its_recovery(store):
    async def story(site):
        await add_poll(site)
        await site.jump(15 * MINUTE, stay=20)
        assert site.subjects() == ["Failed: poll, 2 in a row"]
        del site.receivers["poll"]
        await site.jump(20 * MINUTE, stay=3 * MINUTE)
        assert site.subjects()[1].startswith("Recovered: poll")

    run(story, store)


def test_a_failed_trigger_is_announced_at_once():
    async def story(site):
        await add_poll(site)
        await site.api("POST", "/jobs/poll/trigger")
        await sleep(20)
        assert len(site.inbox) == 1

    run(story)


def test_a_next_run_that_hangs_is_announced_after_seventy_minutes():
    async def story(site):
        await add_poll(site, "0 * * * *", HOUR, timeout="50m")
        site.receivers["poll"] = lambda: sleep(HOUR)
        await site.jump(3 * HOUR, stay=9 * MINUTE)
        assert site.inbox == []
        await sleep(90)
        assert len(site.inbox) == 1

    run(story)


@pytest.mark.parametrize(
    ("cron", "every", "fields", "rule"),
    [
        ("*/5 * * * *", 5 * MINUTE, {"track": None}, None),
        ("*/5 * * * *", 5 * MINUTE, {"track": "every"}, None),
        ("0 */2 * * *", 2 * HOUR, {}, None),
        ("*/5 * * * *", 5 * MINUTE, {}, {"pause_after": 1}),
    ],
    ids=["not-set", "every", "rare", "paused"],
)
def test_other_jobs_are_announced_at_their_first_failure(cron, every, fields, rule):
    async def story(site):
        if rule:
            await site.api("PUT", "/rules/stop", rule)
        await add_poll(site, cron, every, **fields)
        assert site.inbox

    run(story)


def test_a_poll_that_has_never_succeeded_gets_no_second_chance():
    async def story(site):
        site.receivers["poll"] = refuse
        await site.add_job("poll", "*/5 * * * *", track="latest")
        await site.jump(5 * MINUTE, stay=30)
        assert len(site.inbox) == 1

    run(story)


def test_a_threshold_is_not_followed_by_a_wait():
    async def story(site):
        await site.api("PUT", "/rules/twice", {"failures": 2})
        await add_poll(site)
        assert site.inbox == []
        await site.jump(15 * MINUTE, stay=20)
        assert len(site.inbox) == 1

    run(story)


def test_a_job_that_may_not_wait_releases_the_incident():
    async def story(site):
        site.receivers["bill"] = refuse
        await site.add_job("bill", "12 0 * * *")
        await add_poll(site)
        await site.jump(12 * MINUTE, stay=20)
        ((_, _, text),) = site.inbox
        assert ("bill" in text, "poll" in text) == (True, True)

    run(story)


def test_a_job_that_waits_is_no_growth_of_an_announced_incident():
    async def story(site):
        site.receivers["bill"] = refuse
        await site.add_job("bill", "7 0 * * *")
        await add_poll(site)
        await site.jump(14 * MINUTE)
        assert (len(site.inbox), len(await site.open_incidents())) == (1, 1)
        await site.jump(15 * MINUTE, stay=90)
        assert "poll" in site.inbox[1][2]

    run(story)


@pytest.mark.parametrize("store", STORES)
def test_a_poll_that_fails_every_second_run_is_heard_of(store):
    async def story(site):
        await site.add_job("poll", "*/5 * * * *", track="latest")
        for number in range(1, 25):
            site.receivers = {} if number % 2 else {"poll": refuse}
            await site.jump(number * 5 * MINUTE, stay=30)
        ((_, subject, text),) = site.inbox
        assert ("Too many runs fail" in subject, "9 of the last 20" in text) == (True, True)

    run(story, store)


async def remind(site, count, *, fails=False, host="app.example.com", **fields):
    for _ in range(count):
        name = f"remind-{next(site.runs)}"
        if fails:
            site.receivers[name] = refuse
        body = {
            "schedule": {"at": to_rfc3339(site.time + 1)},
            "target": {"url": f"https://{host}/{name}"},
            "retry": {"max_attempts": 1},
        }
        await site.api("PUT", f"/jobs/{name}", body | fields)
        await sleep(2)
    await sleep(15)


@pytest.mark.parametrize("store", STORES)
def test_the_third_lost_call_among_twenty_is_announced(store):
    async def story(site):
        await site.add_channel()
        await remind(site, 12)
        await remind(site, 2, fails=True)
        await site.jump(2 * HOUR)
        assert (site.inbox, site.events()[0], await level(site)) == ([], "opened", "ok")
        await remind(site, 1, fails=True)
        assert (len(site.inbox), await level(site)) == (1, "critical")

    run(story, store)


@pytest.mark.parametrize(
    ("before", "lost"),
    [
        ({"count": 9}, {}),
        ({"count": 12, "host": "app.other.example"}, {}),
        ({"count": 12, "track": "every"}, {}),
        ({"count": 12}, {"track": "every"}),
        ({"count": 12}, {"delivery": "at_most_once"}),
    ],
    ids=["few", "other-host", "other-jobs", "tracked", "never-repeat"],
)
def test_other_lost_calls_are_announced_at_once(before, lost):
    async def story(site):
        await remind(site, **before)
        await remind(site, 1, fails=True, **lost)
        assert site.inbox

    run(story)


@pytest.mark.parametrize("is_sent_anyway", [True, False])
def test_mondays_summary_counts_the_lost_calls_if_it_is_sent_anyway(is_sent_anyway):
    async def story(site):
        await remind(site, 12)
        await remind(site, 2, fails=True)
        if is_sent_anyway:
            await site.api("PUT", "/monitors/backup", {})
            await site.report("backup", "failed")
        for day in range(7):
            await site.jump(day * DAY + 8 * HOUR, stay=20)
        counted = [time // DAY for time, _, text in site.inbox if "2 untracked one-off" in text]
        assert (counted, bool(site.inbox)) == ([6] * is_sent_anyway, is_sent_anyway)

    run(story)


@pytest.mark.parametrize(("minutes", "emails"), [(10, 0), (17, 2)])
def test_an_offline_runner_has_fifteen_minutes(minutes, emails):
    async def story(site):
        await site.add_channel()
        runner = await add_runner(site)
        runner.on = False
        await sleep(minutes * MINUTE)
        runner.on = True
        await sleep(4 * MINUTE)
        assert (len(site.inbox), site.events()) == (emails, ["opened", "closed"])

    run(story)


def test_an_offline_runner_is_announced_when_a_command_waits_for_it():
    async def story(site):
        runner = await add_runner(site)
        runner.on = False
        target = {"command": "backup", "runner": ["db"]}
        await site.add_job("dump", "6 0 * * *", target=target)
        await site.until(6 * MINUTE)
        assert site.inbox == []
        await sleep(MINUTE)
        assert "db-1 offline" in site.subjects()[0]

    run(story)


async def lose_a_run(site, sign_of_life=None, **fields):
    """The run of 01:00 never ends, and that of 02:00 succeeds."""
    await site.add_monitor("sync", "0 * * * *", **fields)
    await site.jump(HOUR, stay=0)
    await site.report("sync", "started", run="killed")
    await site.jump(2 * HOUR, stay=0)
    await site.work("sync")
    if sign_of_life:
        await site.report("sync", sign_of_life, run="killed")
    await site.jump(2 * HOUR + 40 * MINUTE, stay=30)


def test_a_lost_run_is_forgiven_after_a_later_success():
    async def story(site):
        await lose_a_run(site)
        assert (site.inbox, await site.health("sync")) == ([], "up")

    run(story)


@pytest.mark.parametrize(
    "how", [{"sign_of_life": "log"}, {"sign_of_life": "heartbeat"}, {"longest_run": "90m"}], ids=str
)
def test_a_run_that_lives_or_is_past_its_own_limit_is_not_forgiven(how):
    async def story(site):
        await lose_a_run(site, **how)
        assert site.subjects() == ["Running too long: sync"]

    run(story)


@pytest.mark.parametrize("way", ["lost", "missed"])
def test_a_monitor_that_loses_every_second_run_is_heard_of(way):
    async def story(site):
        await site.add_monitor("sync", "0 * * * *", misses=2 if way == "missed" else 1)
        for hour in range(1, 25):
            await site.jump(hour * HOUR, stay=0)
            if hour % 2:
                await site.work("sync")
            elif way == "lost":
                await site.report("sync", "started", run=f"killed-{hour}")
            await site.jump(hour * HOUR + 20 * MINUTE)
        assert site.subjects()[0] == "Too many runs fail: sync"

    run(story)


@pytest.mark.parametrize(
    ("bad", "runs", "option"),
    [("failed", 1, "--failures 2"), ("missed", 1, "--misses 2"), ("missed", 4, None)],
)
def test_a_monitor_alerts_at_once_and_its_recovery_names_the_tolerance(bad, runs, option):
    async def story(site):
        await site.add_monitor("sync", "*/10 * * * *", grace="1m")
        await site.jump(10 * MINUTE, stay=0)
        await site.report("sync", "succeeded")
        for number in range(runs):
            await site.jump((20 + 10 * number) * MINUTE, stay=0)
            if bad == "failed":
                await site.report("sync", bad)
            await sleep(90)
        assert len(site.inbox) == 1
        await site.jump((20 + 10 * runs) * MINUTE, stay=0)
        await site.report("sync", "succeeded")
        await sleep(30)
        named = re.findall("monitors update sync (.*?)`", site.inbox[1][2])
        assert named == [option] * bool(option)

    run(story)


ESCALATE = {"remind": "20m", "escalate": {"after": "20m", "channels": ["boss"]}}


def test_the_team_has_the_whole_time_before_an_escalation():
    async def story(site):
        await site.add_inbox("boss")
        await site.api("PUT", "/rules/page", ESCALATE)
        await add_poll(site, "*/30 * * * *", 30 * MINUTE)
        for minutes in (80, 90, 109, 110):
            assert site.inboxes["boss"] == []
            await site.jump(minutes * MINUTE, stay=30)
        assert [len(site.inboxes["boss"]), site.inbox[0][0] // MINUTE] == [1, 90]

    run(story)


def test_a_job_that_waits_causes_no_reminder_after_the_announced_one_has_recovered():
    async def story(site):
        await site.add_inbox("boss")
        await site.api("PUT", "/rules/page", ESCALATE)
        await site.add_job("poll", "0 * * * *", track="latest")
        await site.add_job("bill", "59 1 * * *")
        await site.jump(HOUR, stay=30)
        site.receivers = {"poll": refuse, "bill": refuse}
        await site.jump(2 * HOUR - MINUTE, stay=2 * MINUTE)
        site.receivers = {}
        await site.api("POST", "/jobs/bill/trigger")
        await sleep(20)
        for minutes in (20, 40, 60):
            await site.jump(2 * HOUR + minutes * MINUTE, stay=2 * MINUTE)
        assert [title.partition(":")[0] for title in site.subjects()] == ["Failed", "Recovered"]
        assert site.inboxes["boss"] == []

    run(story)


def test_a_runner_that_keeps_dropping_out_is_heard_of():
    async def story(site):
        runner = await add_runner(site)
        for runner.on, seconds in [(False, 12 * MINUTE), (True, 70)] * 2:
            await sleep(seconds)
        assert "db-1 offline" in site.subjects()[0]

    run(story)
