"""A monitor's lost run is forgiven only if it is the only bad one among the last twenty."""

import pytest

from tests.support.stories.clock import HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email

pytestmark = pytest.mark.slow

WARNING = "Too many runs fail: sync"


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
        monitor = await site.api("GET", "/monitors/sync?include=condition")
        assert (site.inbox, monitor["health"], monitor["runs"]) == ([], "up", [])
        assert [lost["run"] for lost in monitor["condition"]["lost_runs"]] == ["killed"]

    simulate_with_email(story)


@pytest.mark.parametrize(
    "how", [{"sign_of_life": "log"}, {"sign_of_life": "heartbeat"}, {"longest_run": "90m"}], ids=str
)
def test_a_run_that_lives_or_is_past_its_own_limit_is_not_forgiven(how):
    async def story(site):
        await lose_a_run(site, **how)
        assert site.subjects() == ["Running too long: sync"]

    simulate_with_email(story)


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

    simulate_with_email(story)


async def live(site, runs, *, has_ids=True, first_hour=1):
    """Let an hourly export run: ``.`` succeeds, ``x`` is killed, and ``F`` fails."""
    for hour, result in enumerate(runs, first_hour):
        fields = {"run": f"run-{hour}"} if has_ids else {}
        await site.jump(hour * HOUR, stay=0)
        await site.report("sync", "started", **fields)
        await site.until(hour * HOUR + 2)
        if result != "x":
            await site.report("sync", "succeeded" if result == "." else "failed", **fields)
        await site.jump(hour * HOUR + 20 * MINUTE)


@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("has_ids", [True, False])
def test_three_days_of_every_third_run_killed_send_one_to_five_emails(has_ids, store):
    async def story(site):
        await site.add_monitor("sync", "0 * * * *")
        await live(site, "..x" * 24, has_ids=has_ids)
        assert (site.inbox[0][0] // HOUR, site.subjects()[0]) == (7, WARNING)
        assert len(site.inbox) <= 5
        assert len(await site.open_incidents()) == 1

    simulate_with_email(story, store)


def test_the_warning_lasts_until_twenty_runs_have_passed_without_a_loss():
    async def story(site):
        await site.add_monitor("sync", "0 * * * *")
        await live(site, ".x..x" + "." * 19)
        assert site.subjects() == [WARNING]
        await live(site, ".", first_hour=25)
        assert site.subjects()[1].startswith("Recovered: sync")

    simulate_with_email(story)


@pytest.mark.parametrize(
    ("runs", "fields", "rule", "warns"),
    [
        (".x" + "." * 18 + "x.", {}, {}, True),
        (".x" + "." * 19 + "x.", {}, {}, False),
        (".F..x.", {}, {}, True),
        (".F..x.", {"failures": 2}, {}, True),
        (".x..F.", {"failures": 2}, {}, True),
        (".F..F.", {"failures": 2}, {}, False),
        (".xx...x.", {}, {}, True),
        (".x.x.x.", {}, {"failed_percent": 15}, False),
        (".x.x.x.x.", {}, {"failed_percent": 15}, True),
        (".x.x.x.x.", {}, {"failed_percent": 100}, False),
    ],
    ids=str,
)
def test_what_opens_the_warning(runs, fields, rule, warns):
    async def story(site):
        await site.api("PUT", "/rules/all", rule)
        await site.add_monitor("sync", "0 * * * *", **fields)
        await live(site, runs)
        assert (WARNING in site.subjects()) == warns

    simulate_with_email(story)


@pytest.mark.parametrize("has_ids", [True, False])
def test_a_run_that_was_only_slow_is_no_loss(has_ids):
    async def story(site):
        await site.add_monitor("sync", "0 * * * *")
        await live(site, ".x.", has_ids=has_ids)
        await site.report("sync", "succeeded", **({"run": "run-2"} if has_ids else {}))
        await live(site, ".x.", has_ids=has_ids, first_hour=4)
        assert site.inbox == []

    simulate_with_email(story)


def test_the_end_of_a_slow_run_ends_the_warning_that_it_has_opened():
    async def story(site):
        await site.add_monitor("sync", "0 * * * *")
        await live(site, ".F..x.")
        assert site.subjects()[-1] == WARNING
        await site.report("sync", "succeeded", run="run-5")
        await site.until(site.time + 5)
        assert await site.open_incidents() == []

    simulate_with_email(story)


def test_the_warning_is_repeated_only_after_a_further_bad_run():
    async def story(site):
        await site.api("PUT", "/rules/all", {"remind": "1h"})
        await site.add_monitor("sync", "0 * * * *")
        await live(site, ".x.x.....")
        assert site.subjects() == [WARNING]
        await live(site, "x.....", first_hour=10)
        assert len(site.inbox) == 2

    simulate_with_email(story)
