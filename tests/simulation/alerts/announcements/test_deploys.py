"""The restart of a watched application postpones its intervals, but hides no starved job."""

import pytest

from tests.simulation.alerts.announcements.beginnings import Application
from tests.support.stories.clock import DAY, HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_an_interval_counts_from_the_restart_and_a_run_that_is_missed_then_alerts(store):
    async def story(site):
        app = await Application(site).start()
        await app.restart_at(40 * MINUTE)
        await app.until(65 * MINUTE)
        assert await site.health("shop.sync") == "up"
        assert "restart" not in await app.assert_alert(106 * MINUTE)

    simulate_with_email(story, store)


@pytest.mark.slow
def test_a_rolling_deploy_counts_from_the_last_worker_that_starts():
    async def story(site):
        app = await Application(site).start()
        await app.restart_at(20 * MINUTE, "first", "a")
        for minute, workers in [(25, "ab"), (30, "abc"), (35, "bcd"), (40, "cde"), (45, "def")]:
            await app.restart_at(minute * MINUTE - minute, *workers)
        await app.run_at(105 * MINUTE)
        await app.assert_alert(171 * MINUTE)

    simulate_with_email(story)


@pytest.mark.slow
@pytest.mark.parametrize("has_run", [True, False])
def test_frequent_restarts_alert_after_three_intervals_and_name_the_cure(has_run):
    async def story(site):
        app = Application(site)
        await (app.start() if has_run else app.contact())
        for minute in range(25, 180, 25):
            await app.restart_at(minute * MINUTE)
        subject = "Missed: sync (shop)" if has_run else "Never reported: sync (shop)"
        text = await app.assert_alert(3 * HOUR, subject)
        assert "Tue 01:00" in text
        assert "The latest restart came 2h5" in text
        assert "Use a cron schedule" in text

    simulate_with_email(story)


def test_a_crash_loop_that_goes_on_does_not_hold_the_alert():
    async def story(site):
        app = await Application(site, "20m").start()
        for minute in range(5, 90, 5):
            await app.restart_at(minute * MINUTE)
        assert site.subjects() == ["Missed: sync (shop)"]

    simulate_with_email(story)


@pytest.mark.slow
def test_a_daily_interval_keeps_its_deadline_and_the_alert_names_the_restart():
    async def story(site):
        app = await Application(site, "1d").start()
        await app.restart_at(10 * HOUR)
        assert "The latest restart came 10h" in await app.assert_alert(DAY + HOUR)

    simulate_with_email(story)


def test_the_restart_of_a_watcher_is_not_that_of_its_scheduler():
    async def story(site):
        app = await Application(site, cursor="-").start()
        await app.restart_at(40 * MINUTE)
        assert "restart" not in await app.assert_alert(66 * MINUTE)

    simulate_with_email(story)


@pytest.mark.slow
@pytest.mark.parametrize(("restart", "deadline"), [(65, 131), (100, 166)])
def test_a_restart_after_a_reboot_of_tocsin_at_the_due_time_is_quiet_too(restart, deadline):
    async def story(site):
        app = await Application(site).start()
        await app.until(59 * MINUTE)
        await site.kill("node-1")
        await site.until(61 * MINUTE)
        await site.start("node-1")
        await app.restart_at(restart * MINUTE)
        await app.assert_alert(deadline * MINUTE)

    simulate_with_email(story)
