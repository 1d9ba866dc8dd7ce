"""Translated schedules expect a run when the library starts one, over a year with clock changes."""

import json
from datetime import UTC, datetime, timedelta, timezone
from zoneinfo import ZoneInfo

import pytest
from apscheduler.triggers.cron import CronTrigger
from apscheduler.triggers.interval import IntervalTrigger
from celery import Celery
from celery.schedules import crontab, schedule
from django_celery_beat.tzcrontab import TzAwareCrontab
from redbeat import RedBeatSchedulerEntry
from redbeat.decoder import RedBeatJSONEncoder

from tests.support.monitors.monitors import Watching
from tests.support.schedule.library_times import END, START, apscheduler_times, beat_times
from tocsin.client.sources import apscheduler_entries, celery_entries
from tocsin.domain.schedule.parsing import parse_schedule

ZONES = [
    "Europe/Berlin",
    *(
        pytest.param(zone, marks=pytest.mark.exhaustive)
        for zone in ("UTC", "America/New_York", "Australia/Lord_Howe")
    ),
]
BOTH = [
    *("0 3 * * *", "30 2 * * *", "30 1 * * *", "15 */6 * * *", "0 0 * * 0", "0 6 * * */2"),
    *("0 9 * * 1-5", "0 9 * * mon-fri", "0 9 1-7 * mon", "0 0 13 * 5", "0 0 31 * *"),
    *("0 0 */2 * *", "0 0 1 */3 *", pytest.param("0 * * * *", marks=pytest.mark.exhaustive)),
]
CELERY = [
    *BOTH,
    "*/60 4 * * *",
    "0 */24 * * *",
    "0 0 * * saturday",
    "0 22-2 * * *",
    "0 8 * * fri-mon",
]
APSCHEDULER = [
    *BOTH,
    "0 0 last * *",
    {"day": "2nd fri", "hour": 9},
    {"day": "5th mon"},
    {"day": "last sun", "hour": 12},
    {"year": "2027", "month": "feb-apr", "day": "3-20/4", "second": "*/20", "hour": 5, "minute": 7},
]


def expected_times(translated):
    instant = int(START.timestamp() * 1_000)
    parsed, times = parse_schedule(translated, now=instant), set()
    while (instant := parsed.next_after(instant)) and instant < END.timestamp() * 1_000:
        times.add(instant // 1_000)
    return times


def assert_agree(translated, actual, zone):
    """The times differ only at a clock change, and a monitor of the actual runs never alerts."""

    def is_at_change(second):
        around = (datetime.fromtimestamp(second + shift, ZoneInfo(zone)) for shift in (-7200, 7200))
        return len({moment.utcoffset() for moment in around}) == 2

    expected = expected_times(translated)
    assert actual
    for second in expected ^ actual:
        when = datetime.fromtimestamp(second, ZoneInfo(zone))
        assert is_at_change(second), f"{when} differs; expected: {second in expected}"
        if second in expected:
            assert any(0 < run - second <= 3_600 for run in actual), f"no run near {when}"
    created = int(START.timestamp() * 1_000)
    monitor = Watching(parse_schedule(translated, now=created), at=created)
    for second in sorted(actual):
        monitor.look(second * 1_000).succeed(second * 1_000)
    assert monitor.signals == []


@pytest.mark.slow(except_for=["beat-30 2 * * *-Europe/Berlin"])
@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.parametrize("text", CELERY)
@pytest.mark.parametrize("kind", ["beat", pytest.param("django", marks=pytest.mark.exhaustive)])
def test_a_year_of_celery(kind, text, zone):
    app, clock = Celery(set_as_current=False), [START]
    minute, hour, day, month, weekday = text.split()
    if kind == "django":
        cron = TzAwareCrontab(minute, hour, weekday, day, month, tz=ZoneInfo(zone), app=app)
    else:
        app.conf.timezone = zone
        cron = crontab(minute, hour, weekday, day, month, app=app)
    translated = celery_entries.translate(cron)
    cron.nowfun = lambda: clock[0].astimezone(ZoneInfo(zone))
    assert_agree(translated, beat_times(cron, clock), zone)


def redbeat_times(entry, clock):
    """RedBeat asks `is_due` only from the score on, which it computes after each run."""
    entry.last_run_at, times = entry.schedule.now(), set()
    while (score := datetime.fromtimestamp(entry.score, UTC)) < END:
        entry.last_run_at, clock[0] = through_redis(entry.last_run_at), max(clock[0], score)
        while not (state := entry.is_due()).is_due:
            clock[0] += timedelta(seconds=min(max(1, state.next), 3_600))
        times.add(int(clock[0].timestamp()))
        entry.last_run_at = entry.schedule.now()
    return {time for time in times if time < END.timestamp()}


def through_redis(value):
    return RedBeatSchedulerEntry.decode_definition(json.dumps(value, cls=RedBeatJSONEncoder))


@pytest.mark.slow
@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.parametrize("text", [text for text in CELERY if isinstance(text, str)])
def test_a_year_of_redbeat(text, zone):
    app, clock = Celery(set_as_current=False), [START]
    app.conf.update(timezone=zone, redbeat_redis_url="redis://unused.invalid")
    minute, hour, day, month, weekday = text.split()
    stored = through_redis(crontab(minute, hour, weekday, day, month))
    entry = RedBeatSchedulerEntry("entry", "task", stored, app=app)
    translated = celery_entries.translate(entry.schedule)
    entry.schedule.nowfun = lambda: clock[0].astimezone(ZoneInfo(zone))
    actual, expected = redbeat_times(entry, clock), expected_times(translated)

    def has_jitter(second):
        clock[0] = datetime.fromtimestamp(second, UTC)
        return "jitter" in celery_entries.translate_for_redbeat(entry.schedule)

    assert sum(map(has_jitter, sorted(expected)[:: len(expected) // 12 or 1])) <= 2
    for due in filter(has_jitter, expected - actual):
        late = {run for run in range(due, due + 3_601, 1_800) if run in actual}
        if (late or due + 3_600 >= END.timestamp()) and has_jitter(due + 7_200):
            actual = actual - (late - expected) | {due}
    assert_agree(translated, actual, zone)


@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.parametrize("fields", APSCHEDULER, ids=str)
def test_a_year_of_apscheduler(fields, zone):
    if isinstance(fields, str):
        trigger = CronTrigger.from_crontab(fields, timezone=zone)
    else:
        trigger = CronTrigger(**fields, timezone=zone)
    assert_agree(apscheduler_entries.translate(trigger), apscheduler_times(trigger), zone)


def test_intervals_have_no_anchor_and_allow_for_jitter():
    assert celery_entries.translate(schedule(timedelta(hours=1))) == {"every": "3600s"}
    assert celery_entries.translate(schedule(0.2)) == {"every": "1s"}
    assert apscheduler_entries.translate(IntervalTrigger(minutes=1, jitter=5)) == {"every": "65s"}
    assert apscheduler_entries.translate(CronTrigger(hour=1, jitter=5))["jitter"] == "5s"


def test_a_fixed_offset_gets_the_name_of_a_zone():
    trigger = CronTrigger(hour=1, timezone=timezone(timedelta(hours=2)))
    assert apscheduler_entries.translate(trigger)["timezone"] == "Etc/GMT-2"


@pytest.mark.parametrize("fields", [{"week": 3}, {"day": "1,last"}])
def test_what_no_calendar_expression_says_is_refused(fields):
    with pytest.raises(ValueError, match="cannot be translated"):
        apscheduler_entries.translate(CronTrigger(**fields))
