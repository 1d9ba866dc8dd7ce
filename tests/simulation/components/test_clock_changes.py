"""A source whose scheduler runs at its library's own times sends no alert when clocks change."""

from asyncio import sleep
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest
from apscheduler.triggers.cron import CronTrigger
from celery import Celery
from celery.schedules import crontab

from tests.support.schedule.library_times import (
    START,
    apscheduler_times,
    beat_times,
    kubernetes_millis,
)
from tests.support.stories.installation import simulate
from tocsin.cli.watch.kubernetes.objects import translate_schedule
from tocsin.client.sources import apscheduler_entries, celery_entries

ZONE = "Europe/Berlin"
CRON = "30 1-5 * * *"
"""The change in spring skips 02:30, and the one in autumn repeats it."""


def celery(_folder):
    app, clock = Celery(set_as_current=False), [START]
    app.conf.timezone = ZONE
    cron = crontab(*CRON.split()[:2], app=app)
    translated = celery_entries.translate(cron)
    cron.nowfun = lambda: clock[0].astimezone(ZoneInfo(ZONE))
    return translated, beat_times(cron, clock)


def apscheduler(_folder):
    trigger = CronTrigger.from_crontab(CRON, timezone=ZONE)
    return apscheduler_entries.translate(trigger), apscheduler_times(trigger)


def kubernetes(folder):
    [times] = kubernetes_millis([(CRON, ZONE)], folder)
    return translate_schedule(CRON, ZONE), {time // 1_000 for time in times}


@pytest.mark.exhaustive
@pytest.mark.parametrize("day", ["2027-03-28", "2027-10-31"])
@pytest.mark.parametrize(
    "source", [celery, apscheduler, pytest.param(kubernetes, marks=pytest.mark.needs("go-cron"))]
)
def test_only_a_run_that_is_left_out_alerts(source, day, tmp_path):
    schedule, times = source(tmp_path)
    midnight = int(datetime.fromisoformat(day).replace(tzinfo=ZoneInfo(ZONE)).timestamp())
    *runs, left_out = sorted(time for time in times if 0 < time - midnight < 12 * 3_600)
    entries = [{"key": "night", "schedule": schedule, "grace": "5m"}]
    inventory = {"kind": "test", "instance": "a", "interval": "15s", "entries": entries}

    async def story(site):
        for time in range(midnight, left_out + 3_600, 1_800):
            if time == left_out:
                assert site.events() == []
            await site.deployment.skip(time - site.deployment.clock.now() / 1_000)
            if time in runs:
                await site.api("POST", "/monitors/shop.night/reports", {"status": "succeeded"})
            for _ in range(12):  # After the skipped time, its deadlines are held for a while.
                await site.api("PUT", "/sources/shop", inventory | {"digest": "same"})
                await sleep(15)
        assert site.events() == ["opened"]

    simulate(story)
