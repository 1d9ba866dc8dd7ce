"""What its owner has declared dispensable is announced only if its next chance fails too."""

import re
from asyncio import sleep

import pytest

from tests.simulation.alerts.announcements.pager import add_pager
from tests.simulation.components.runners import add_runner
from tests.simulation.components.sources import Instance
from tests.support.stories.clock import DAY, HOUR, MINUTE, to_rfc3339
from tests.support.stories.installation import STORES, simulate_with_email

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

    simulate_with_email(story, store)


@pytest.mark.parametrize("store", STORES)
def test_the_second_failure_is_announced_at_once_and_so_is_its_recovery(store):
    async def story(site):
        await add_poll(site)
        await site.jump(15 * MINUTE, stay=20)
        assert site.subjects() == ["Failed: poll, 2 in a row"]
        del site.receivers["poll"]
        await site.jump(20 * MINUTE, stay=3 * MINUTE)
        assert site.subjects()[1].startswith("Recovered: poll")

    simulate_with_email(story, store)


def test_a_failed_trigger_is_announced_at_once():
    async def story(site):
        await add_poll(site)
        await site.api("POST", "/jobs/poll/trigger")
        await sleep(20)
        assert len(site.inbox) == 1

    simulate_with_email(story)


def test_a_next_run_that_hangs_is_announced_after_seventy_minutes():
    async def story(site):
        await add_poll(site, "0 * * * *", HOUR, timeout="50m")
        site.receivers["poll"] = lambda: sleep(HOUR)
        await site.jump(3 * HOUR, stay=9 * MINUTE)
        assert site.inbox == []
        await sleep(90)
        assert len(site.inbox) == 1

    simulate_with_email(story)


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

    simulate_with_email(story)


def test_a_poll_that_has_never_succeeded_gets_no_second_chance():
    async def story(site):
        site.receivers["poll"] = refuse
        await site.add_job("poll", "*/5 * * * *", track="latest")
        await site.jump(5 * MINUTE, stay=30)
        assert len(site.inbox) == 1

    simulate_with_email(story)


def test_a_threshold_is_not_followed_by_a_wait():
    async def story(site):
        await site.api("PUT", "/rules/twice", {"failures": 2})
        await add_poll(site)
        assert site.inbox == []
        await site.jump(15 * MINUTE, stay=20)
        assert len(site.inbox) == 1

    simulate_with_email(story)


def test_a_job_that_may_not_wait_releases_the_incident():
    async def story(site):
        site.receivers["bill"] = refuse
        await site.add_job("bill", "12 0 * * *")
        await add_poll(site)
        await site.jump(12 * MINUTE, stay=20)
        ((_, _, text),) = site.inbox
        assert ("bill" in text, "poll" in text) == (True, True)

    simulate_with_email(story)


def test_a_job_that_waits_is_no_growth_of_an_announced_incident():
    async def story(site):
        site.receivers["bill"] = refuse
        await site.add_job("bill", "7 0 * * *")
        await add_poll(site)
        await site.jump(14 * MINUTE)
        assert (len(site.inbox), len(await site.open_incidents())) == (1, 1)
        await site.jump(15 * MINUTE, stay=90)
        assert "poll" in site.inbox[1][2]

    simulate_with_email(story)


@pytest.mark.parametrize("store", STORES)
def test_a_poll_that_fails_every_second_run_is_heard_of(store):
    async def story(site):
        await site.add_job("poll", "*/5 * * * *", track="latest")
        for number in range(1, 25):
            site.receivers = {} if number % 2 else {"poll": refuse}
            await site.jump(number * 5 * MINUTE, stay=30)
        ((_, subject, text),) = site.inbox
        assert ("Too many runs fail" in subject, "9 of the last 20" in text) == (True, True)

    simulate_with_email(story, store)


def test_a_poll_that_fails_two_runs_of_three_gets_no_warning_beside_its_alerts():
    async def story(site):
        await site.add_job("poll", "*/20 * * * *", track="latest")
        for number in range(1, 26):
            site.receivers = {} if number % 3 == 1 else {"poll": refuse}
            await site.jump(number * 20 * MINUTE, stay=30)
        assert [title.partition(":")[0] for title in site.subjects()] == ["Failed", "Recovered"] * 8

    simulate_with_email(story)


async def remind(site, count, *, fails=False, host="app.example.com", **fields):
    for _ in range(count):
        name = f"remind-{next(site.runs)}"
        if fails:
            site.receivers[name] = refuse
        body = {
            "schedule": {"at": to_rfc3339(site.time + 1)},
            "target": {"url": f"https://{host}/{name}"},
            "retry": {"max_attempts": 1},
            "track": "latest",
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

    simulate_with_email(story, store)


@pytest.mark.parametrize(
    ("before", "lost"),
    [
        ({"count": 9}, {}),
        ({"count": 12, "host": "app.other.example"}, {}),
        ({"count": 12, "track": "every"}, {}),
        ({"count": 12, "track": None}, {}),
        ({"count": 12}, {"track": None}),
        ({"count": 12}, {"track": "every"}),
        ({"count": 12}, {"delivery": "at_most_once"}),
    ],
    ids=["few", "other-host", "other-jobs", "no-history", "not-set", "tracked", "never-repeat"],
)
def test_other_lost_calls_are_announced_at_once(before, lost):
    async def story(site):
        await remind(site, **before)
        await remind(site, 1, fails=True, **lost)
        assert site.inbox

    simulate_with_email(story)


def test_each_failed_end_of_a_trial_is_announced_beside_reminders_that_work():
    async def story(site):
        for half_day in range(1, 7):
            await remind(site, 12, track=None)
            await remind(site, 1, fails=True, track=None)
            alerts = [title for title in site.subjects() if title.startswith("Failed")]
            assert (len(alerts), await level(site)) == (half_day, "critical")
            await site.jump(half_day * 12 * HOUR)

    simulate_with_email(story)


def test_a_call_that_is_lost_every_five_hours_keeps_no_incident_open():
    async def story(site):
        pager = await add_pager(site)
        await remind(site, 12)
        await remind(site, 3, fails=True)
        for number in range(1, 11):
            await site.jump(number * 5 * HOUR)
            await remind(site, 20)
            await remind(site, 1, fails=True)
        assert (len(pager.pages), pager.open, await level(site)) == (1, set(), "ok")
        await remind(site, 1, fails=True, track=None)
        number = (await site.incidents())[0]["number"]
        retry = await site.api("POST", f"/incidents/{number}/retry", {"dry_run": True})
        assert retry["found"] <= 3

    simulate_with_email(story)


@pytest.mark.parametrize(
    ("fields", "count", "is_advised"),
    [
        ({"track": None}, 1, True),
        ({"track": None}, 2, False),
        ({}, 1, False),
        ({"track": "every"}, 1, False),
        ({"track": None, "delivery": "at_most_once"}, 1, False),
    ],
    ids=["not-set", "two", "latest", "tracked", "never-repeat"],
)
def test_the_alert_about_a_single_call_names_the_declaration(fields, count, is_advised):
    async def story(site):
        await remind(site, count, fails=True, **fields)
        await sleep(MINUTE)
        assert ("`track: latest`" in site.inbox[-1][2]) == is_advised

    simulate_with_email(story)


DATED = {"target": {"url": "https://app.example.com/poll", "body": {"at": "{{ fire_time }}"}}}


@pytest.mark.parametrize(
    ("cron", "every", "bad_runs", "fields", "is_advised"),
    [
        ("*/5 * * * *", 5 * MINUTE, 1, {}, True),
        ("0 * * * *", HOUR, 1, {}, True),
        ("*/5 * * * *", 5 * MINUTE, 2, {}, False),
        ("0 */2 * * *", 2 * HOUR, 1, {}, False),
        ("*/5 * * * *", 5 * MINUTE, 1, {"track": "every"}, False),
        ("0 * * * *", HOUR, 1, DATED, False),
        ("*/5 * * * *", 5 * MINUTE, 1, {"delivery": "at_most_once"}, False),
    ],
    ids=["frequent", "hourly", "twice", "rare", "tracked", "tracked-by-default", "never-repeat"],
)
def test_a_jobs_recovery_names_the_declaration(cron, every, bad_runs, fields, is_advised):
    async def story(site):
        await add_poll(site, cron, every, **{"track": None, **fields})
        await site.jump((1 + bad_runs) * every, stay=30)
        site.receivers.clear()
        await site.jump((2 + bad_runs) * every, stay=30)
        assert "Recovered" in site.subjects()[-1]
        advised = ["`tocsin jobs update poll --track latest`" in text for _, _, text in site.inbox]
        assert advised == [False, is_advised]

    simulate_with_email(story)


def test_the_recovery_from_a_first_run_names_no_declaration():
    async def story(site):
        site.receivers["poll"] = refuse
        await site.add_job("poll", "*/5 * * * *")
        await site.jump(5 * MINUTE, stay=30)
        site.receivers.clear()
        await site.jump(10 * MINUTE, stay=30)
        assert "latest" not in site.inbox[1][2]

    simulate_with_email(story)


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

    simulate_with_email(story)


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

    simulate_with_email(story)


@pytest.mark.parametrize(
    ("kind", "minutes", "emails"), [("host", 10, 0), ("host", 17, 2), ("celery", 10, 2)]
)
def test_only_a_watched_host_has_the_fifteen_minutes_of_a_runner(kind, minutes, emails):
    async def story(site):
        await site.add_channel()
        source = Instance(site, "web-1")
        source.envelope = {"kind": kind}
        source.entries = {"backup": {"key": "backup", "schedule": {"cron": "0 5 * * *"}}}
        source.idle = {"backup"}
        for source.on, seconds in [(True, 130), (False, minutes * MINUTE), (True, 4 * MINUTE)]:
            await sleep(seconds)
        assert (len(site.inbox), site.events()) == (emails, ["opened", "closed"])

    simulate_with_email(story)


def test_a_run_that_a_host_has_missed_alerts_after_its_return():
    async def story(site):
        source = Instance(site, "web-1", "backup", idle=["backup"])
        source.envelope = {"kind": "host"}
        source.entries["backup"] |= {"schedule": {"cron": "5 0 * * *"}, "grace": "1m"}
        await sleep(130)
        source.on = False
        await sleep(10 * MINUTE)
        assert site.inbox == []
        source.on = True
        await sleep(6 * MINUTE)
        assert site.subjects() == ["Never reported: backup (shop)"]

    simulate_with_email(story)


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

    simulate_with_email(story)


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

    simulate_with_email(story)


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

    simulate_with_email(story)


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
        *first, last = site.subjects()
        assert first == ["Failed: bill", "Recovered: bill; 1 still down"]
        assert last.startswith("Recovered: bill and 1 more")
        assert site.inboxes["boss"] == []

    simulate_with_email(story)


def test_a_runner_that_keeps_dropping_out_is_heard_of():
    async def story(site):
        runner = await add_runner(site)
        for runner.on, seconds in [(False, 12 * MINUTE), (True, 70)] * 2:
            await sleep(seconds)
        assert "db-1 offline" in site.subjects()[0]

    simulate_with_email(story)
