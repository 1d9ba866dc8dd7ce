"""Which jobs are tracked, and which of their periods get on the list of undone work."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.support import build
from tests.support.build import DAY, HOUR, every, failed_attempt
from tests.support.tables import table
from tests.unit.periods.facts import (
    AFTER_CAM,
    CANCELLED,
    DAILY,
    DATED,
    DELETED,
    EVERY,
    HOURLY,
    LATEST,
    MONTHLY,
    NOW,
    ON_DEMAND,
    ONCE,
    PAUSED,
    POLLS,
    SINCE,
    STRICT,
    TOMORROW,
    YESTERDAY,
    Facts,
    T,
    after,
    job,
    key_of,
    keys,
    marked,
    monitor,
    ran,
    retried,
    times_of,
    triggered,
)
from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.jobs.model import Misfire, MisfirePolicy
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.starts import PastSchedule
from tocsin.domain.periods.tracking import (
    count_unattended_entries,
    find_latest_period,
    find_track,
    is_extra,
    list_undone_between,
    may_have_entries,
    select_entries,
    tracks_schedule,
)

URL = {"has_url": True}


@pytest.mark.parametrize(
    ("record", "track"),
    [
        (job(), "latest"),
        (job(POLLS, **EVERY), "every"),
        (job(MONTHLY, **LATEST), "latest"),
        (job(every(20 * DAY)), "every"),
        (job(MONTHLY), "every"),
        (job(every(20 * DAY - 1)), "latest"),
        (job(POLLS, misfire=Misfire(policy=MisfirePolicy.ALL)), "every"),
        (job(POLLS, **SINCE), "every"),
        (job(POLLS, **URL), "every"),
        (job(every(HOUR), **STRICT), "every"),
        (job(every(HOUR - 1), **STRICT), "latest"),
        (job(**DATED), "every"),
        (job(POLLS, **DATED), "latest"),
        (job(ONCE, **STRICT), "every"),
        (job(ONCE), "every"),
        (job(ONCE, **LATEST), "latest"),
        (job(ONCE, tags=("scheduled-db",), **URL), "latest"),
        (job(ON_DEMAND, **STRICT), "latest"),
    ],
)
def test_a_definition_implies_whether_every_period_matters(record, track):
    assert find_track(Facts(record), record.subject) == track


def child(schedule, *parents, **values):
    return job(schedule, name="mail", **after(*parents or ["pay"]), **values)


@pytest.mark.parametrize(
    ("records", "track"),
    [
        ([child(DAILY), job(**LATEST)], "every"),
        ([job(), child(POLLS)], "every"),
        ([child(POLLS), job(POLLS)], "latest"),
        ([child(POLLS), job(POLLS, **EVERY)], "every"),
        ([child(POLLS, **LATEST), job(**EVERY)], "latest"),
        ([child(POLLS, "pay", "load"), job(**EVERY), job(name="load", **LATEST)], "every"),
        ([child(POLLS, "pay", "load"), job(**EVERY), job(ONCE, name="load")], "every"),
        ([child(ONCE), job(ONCE, **LATEST)], "every"),
        ([child(ONCE, inherits_schedule=True), job(ONCE, **LATEST)], "latest"),
        ([child(ONCE, inherits_schedule=True), job(ONCE, **EVERY)], "every"),
        ([job(POLLS, **AFTER_CAM), monitor()], "latest"),
    ],
)
def test_links_between_jobs_make_every_period_matter(records, track):
    facts = Facts(*records)
    assert find_track(facts, facts.job) == track


@pytest.mark.parametrize(
    ("records", "has_entries", "has_times"),
    [
        ([job()], False, False),
        ([job(**EVERY)], True, True),
        ([job(**EVERY, **CANCELLED)], False, False),
        ([job(**EVERY, **DELETED)], False, False),
        ([job(HOURLY, **URL)], True, True),
        ([job(POLLS, **URL)], True, False),
        ([child(ON_DEMAND), job(POLLS, **URL)], True, False),
        ([child(POLLS), job(ON_DEMAND, **URL)], True, False),
        ([job(ON_DEMAND, **STRICT)], True, False),
        ([job(ON_DEMAND)], True, False),
        ([job(ON_DEMAND, **LATEST)], False, False),
        ([job(POLLS, **STRICT)], False, False),
    ],
)
def test_a_trigger_url_tracks_deliveries_but_not_polls(records, has_entries, has_times):
    facts = Facts(*records)
    assert may_have_entries(facts, facts.job) is has_entries
    assert tracks_schedule(facts, facts.job) is has_times


def delivery(ending, **values):
    return triggered(ending, T, extra=False, **values)


def first_period(facts, record):
    is_trigger = record.runs and record.runs[0].trigger is TriggerKind.MANUAL
    return facts.period(key_of(record.runs[0]) if is_trigger else T)


OWED, LATER = {"evidence": {"owed_since": YESTERDAY}}, build.at(TOMORROW)


@pytest.mark.parametrize(
    ("record", "is_listed"),
    [
        (job(DAILY, ran("failed"), **EVERY), True),
        (job(DAILY, ran("succeeded"), **EVERY), False),
        (job(DAILY, ran("failed")), False),
        (job(DAILY, ran("failed"), **PAUSED), False),
        (job(DAILY, ran("restored")), True),
        (job(DAILY, ran("skipped"), marks=marked("moved", at=T - 1)), True),
        (job(DAILY, triggered("failed"), **EVERY), False),
        (job(POLLS, ran("failed"), **URL), False),
        (job(POLLS, delivery("failed"), **URL), True),
        (job(**OWED, **PAUSED), True),
        (job(**OWED), False),
        (job(ON_DEMAND, delivery("timed_out"), **STRICT), True),
        (job(ON_DEMAND, delivery("timed_out", at_most_once=False), **STRICT), True),
        (job(ON_DEMAND, delivery("failed"), **STRICT), False),
        (job(ON_DEMAND, delivery("failed"), triggered("succeeded"), **STRICT), False),
        (job(LATER, ran("changed"), updated_at=T - 1, **EVERY), False),
        (job(LATER, ran("changed"), updated_at=T, **EVERY), True),
        (job(LATER, ran("changed"), updated_at=T + 1, **EVERY), True),
        (job(LATER, ran("changed", attempts=(failed_attempt(),)), **EVERY), True),
        (job(LATER, ran("misfired"), **EVERY), True),
        (job(DAILY, ran("changed"), **EVERY), True),
    ],
)
def test_which_periods_become_entries(record, is_listed):
    facts = Facts(record)
    period = first_period(facts, record)
    assert select_entries(facts, facts.job, [period]) == ([period] if is_listed else [])


UNRECORDED = triggered("failed", extra=None)


@pytest.mark.parametrize(
    ("record", "extra"),
    [
        (job(DAILY, ran("failed")), False),
        (job(DAILY, triggered("failed"), **URL), True),
        (job(DAILY, delivery("failed")), False),
        (job(DAILY, triggered("failed", since=T)), False),
        (job(DAILY, UNRECORDED), True),
        (job(DAILY, UNRECORDED, **URL), False),
        (job(ON_DEMAND, UNRECORDED), False),
        (job(ON_DEMAND, UNRECORDED, past=[PastSchedule(NOW, DAILY)]), True),
        (job(DAILY, replace(UNRECORDED, input="{}")), False),
        (
            job(
                DAILY,
                UNRECORDED,
                retried("failed", NOW, T + HOUR, retry_of=UNRECORDED.id, extra=False),
            ),
            True,
        ),
    ],
)
def test_an_extra_run_is_a_plain_trigger_of_a_scheduled_job(record, extra):
    facts = Facts(record)
    assert is_extra(facts, facts.job, first_period(facts, record)) is extra


@pytest.mark.parametrize("runs", [[], [ran("failed", trigger_id="parent")]])
def test_the_period_of_a_parents_trigger_is_no_extra_run(runs):
    facts = Facts(job(DAILY, *runs))
    assert is_extra(facts, facts.job, facts.period(PeriodKey(T, "parent"))) is False


@pytest.mark.parametrize(
    ("record", "now", "time"),
    [
        (job(DAILY, ran("failed"), triggered("succeeded")), NOW, T),
        (job(ON_DEMAND, delivery("failed"), triggered("succeeded")), NOW, T + HOUR),
        (job(evidence={"paused_by_rule": True}), T, T),
        (job(evidence={"paused_by_rule": True}), T - 1, None),
        (job(DAILY, ran("failed", YESTERDAY)), NOW, YESTERDAY),
        (job(created_at=T), NOW, None),
        (job(ON_DEMAND), NOW, None),
    ],
)
def test_the_latest_period_is_the_newest_that_was_due(record, now, time):
    period = find_latest_period(Facts(record, now=now), record.subject)
    assert (period and period.key.time) == time


@table(
    ("schedule", "first", "last", "hours"),
    {
        "both ends are included": (HOURLY, T, T + HOUR, [0, 1]),
        "running and extra runs are left out": (HOURLY, T - 1, NOW, [0, 1]),
        "an earlier entry is left out": (HOURLY, T + 1, NOW, [1]),
        "a later failure is left out": (HOURLY, T - 1, T, [0]),
        "nothing went wrong in the range": (HOURLY, T - HOUR, T - 1, []),
        "without a schedule, triggers count too": (ON_DEMAND, T, NOW, [0, 1, 3]),
    },
)
def test_the_undone_periods_of_a_range_are_its_entries_and_failures(schedule, first, last, hours):
    runs = ran("misfired"), ran("failed", T + HOUR), ran("running", T + 2 * HOUR)
    facts = Facts(job(schedule, *runs, triggered("failed", NOW), entries=keys(T)))
    found = list_undone_between(facts, facts.job, first, last)
    assert times_of(found) == [T + hour * HOUR for hour in hours]


@pytest.mark.parametrize(
    ("repair", "count"), [(None, 3), (SimpleNamespace(will_run=lambda key: key.time == T), 2)]
)
def test_an_entry_is_unattended_unless_it_is_done_or_a_repair_will_run_it(repair, count):
    times = [T + hour * HOUR for hour in range(4)]
    runs = map(ran, ["failed", "failed", "failed", "succeeded"], times, strict=False)
    facts = Facts(job(HOURLY, *runs, entries=keys(*times), repair=repair))
    assert count_unattended_entries(facts, facts.job) == count
