"""What an edit, a resume or a deletion does to a job's work."""

import pytest
from msgspec.structs import replace

from tests.support import build
from tests.support.build import DAY, HOUR, cron
from tests.support.tables import table
from tests.unit.periods.facts import (
    CANCELLED,
    DAILY,
    DELETED,
    EVERY,
    HOURLY,
    LATEST,
    MONTHLY,
    NOW,
    ON_DEMAND,
    ONCE,
    PAUSED,
    STRICT,
    TOMORROW,
    UNKNOWN_ZONE,
    WEEKLY,
    YESTERDAY,
    Facts,
    T,
    daily,
    job,
    keys,
    marked,
    ran,
    triggered,
)
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.periods.effects import (
    Effect,
    apply_skip,
    find_effect,
    find_repeated_time,
    is_moved,
    may_have_effect,
    overtakes_schedule,
    predict_ended,
)
from tocsin.domain.periods.starts import PastSchedule

PAID, FAILED = ran("succeeded"), ran("failed")
NOON, EVENING, EARLY = T + 6 * HOUR, T + 12 * HOUR, T - 2 * HOUR
ACTIVE, NOTHING = {"status": JobStatus.ACTIVE}, Effect()


def edit(record, schedule=None, **values):
    """Return the job after a change. A new schedule clears a skip, as the service does."""
    if schedule:
        values["schedule"] = schedule
    skip = values.pop("skipped_fire_at", None if schedule else record.subject.skipped_fire_at)
    return replace(build.changed(record.subject, now=NOW, **values), skipped_fire_at=skip)


def effect(record, schedule=None, now=NOW, **values):
    return find_effect(Facts(record, now=now), record.subject, edit(record, schedule, **values))


@table(
    ("record", "change", "moves", "matters"),
    {
        "nothing has changed": (job(), {}, False, False),
        "a new schedule moves the runs": (job(), {"schedule": HOURLY}, True, True),
        "a paused job's runs move too": (job(**PAUSED), {"schedule": HOURLY}, True, True),
        "a cancelled job has no runs": (job(), {"schedule": HOURLY} | CANCELLED, False, False),
        "a cancelled job gets its times back": (job(**CANCELLED), ACTIVE, True, True),
        "a pause moves nothing": (job(), PAUSED, False, False),
        "staying paused changes nothing": (job(**PAUSED), {}, False, False),
        "a resume may have to warn of undone work": (job(**PAUSED), ACTIVE, False, True),
        "a deletion forgets the undone work": (job(), DELETED, False, True),
        "a one-off job is tracked by default": (job(ONCE), {"schedule": DAILY}, True, True),
        "moving an untracked one-off job needs no warning": (
            job(ONCE, **LATEST),
            {"schedule": DAILY},
            True,
            False,
        ),
        "the new definition makes it tracked": (
            job(ONCE, **LATEST),
            {"schedule": build.at(NOON)} | STRICT,
            True,
            True,
        ),
        "a move may repeat the call": (job(ONCE, **STRICT), {"schedule": DAILY}, True, True),
        "a cancellation may come too late to prevent the call": (
            job(ONCE, **STRICT),
            CANCELLED,
            False,
            True,
        ),
        "an unchanged one-off job has no effect": (job(ONCE, **STRICT), {}, False, False),
    },
)
def test_a_change_matters_if_it_moves_resumes_or_ends_tracked_work(record, change, moves, matters):
    assert is_moved(record.subject, edit(record, **change)) is moves
    assert may_have_effect(record.subject, edit(record, **change)) is matters


@pytest.mark.parametrize(
    ("record", "new", "found"),
    [
        (job(DAILY, PAID), daily(12), Effect("today", (T, NOON))),
        (job(DAILY, PAID, **STRICT), daily(12), Effect("today", (T, NOON), [NOON])),
        (job(DAILY, PAID, **STRICT), daily(8), NOTHING),
        (job(DAILY, PAID), daily(9), NOTHING),
        (job(DAILY, PAID), HOURLY, NOTHING),
        (job(DAILY, PAID), UNKNOWN_ZONE, NOTHING),
        (job(DAILY, ran("skipped")), daily(12), NOTHING),
        (job(daily(12)), daily(18), NOTHING),
        (job(daily(12)), daily(8), Effect("today", lost=[T + 2 * HOUR])),
        (job(daily(12)), daily(9), Effect("today", lost=[NOW])),
        (job(daily(12), **PAUSED), daily(8), Effect("today", lost=[T + 2 * HOUR])),
        (job(daily(12, 18)), daily(4, 6), Effect("today", lost=[EARLY, T])),
        (job(daily(12, 18)), daily(4, 18), Effect("today", lost=[EARLY])),
        (job(daily(6, 18), PAID), daily(4, 8), Effect("today", lost=[T + 2 * HOUR])),
        (job(daily(6, 18), PAID), daily(4, 12), NOTHING),
        (job(daily(6, 18), ran("skipped")), daily(4, 12), NOTHING),
        (job(daily(9), ran("skipped", NOW)), daily(4), NOTHING),
        (job(daily(6, 18), PAID), daily(12, 18), Effect("today", (T, NOON))),
        (
            job(daily(4, 6), ran("succeeded", EARLY), PAID, **STRICT),
            daily(12, 18),
            Effect("today", (T, NOON), [NOON, EVENING]),
        ),
        (job(WEEKLY, PAID), cron("0 6 * * WED"), Effect("this week", (T, TOMORROW))),
        (job(MONTHLY, PAID), cron("0 6 13 * *"), Effect("this month", (T, TOMORROW), [TOMORROW])),
        (job(MONTHLY, PAID, **LATEST), cron("0 6 13 * *"), Effect("this month", (T, TOMORROW))),
        (job(daily(12), **CANCELLED), daily(8), NOTHING),
    ],
)
def test_an_edit_repeats_or_loses_the_runs_of_the_present_span(record, new, found):
    status = ACTIVE if record.subject.status is JobStatus.CANCELLED else {}
    assert listed(effect(record, new, **status)) == listed(found)


def listed(found):
    """Return an effect whose sequences are all lists, so that empty ones are equal."""
    return found._replace(**{n: list(getattr(found, n)) for n in ("prevented", "lost", "restored")})


@pytest.mark.parametrize(
    ("record", "new"),
    [
        (job(DAILY, FAILED), daily(12)),
        (
            job(daily(2, 4, 6), ran("failed", T - 4 * HOUR), ran("failed", EARLY), FAILED),
            daily(12, 15, 18),
        ),
    ],
)
def test_a_new_time_after_a_failure_is_a_second_run_and_no_repeat(record, new):
    found = effect(record, new)
    period, time = found.second
    assert (period.key.time, time, found.repeat) == (T, NOON, None)


@pytest.mark.parametrize(
    ("new", "restored"), [(daily(12, 18), [EARLY, T]), (daily(5, 18), [T]), (daily(3, 5), [])]
)
def test_an_edit_back_into_the_future_restores_lost_runs(new, restored):
    marks = marked("moved", EARLY) | marked("moved")
    record = job(daily(4, 6), marks=marks, past=[PastSchedule(T + 2 * HOUR, daily(12, 18))])
    assert list(effect(record, new).restored) == restored


@table(
    ("old", "values", "new", "skipped", "forgotten"),
    {
        "the skip follows to later that day": (daily(12), {}, daily(18), EVENING, None),
        "a mark as skipped follows too": (
            daily(12),
            {"marks": marked("skipped", NOON)},
            daily(18),
            EVENING,
            None,
        ),
        "a mark as done is no skip": (
            daily(12),
            {"marks": marked("done", NOON)},
            daily(18),
            None,
            None,
        ),
        "a run moved to this instant has passed": (daily(12), {}, daily(9), None, NOON),
        "a run moved into the past takes no skip": (daily(12), {}, daily(8), None, NOON),
        "another frequency has no matching run": (daily(12), {}, HOURLY, None, NOON),
        "a one-off time takes no skip": (daily(12), {}, build.at(EVENING), None, NOON),
        "a move to a later date is a postponement, so the skip ends": (
            cron("0 12 * * TUE"),
            {},
            cron("0 12 * * WED"),
            None,
            NOON,
        ),
        "a one-off job's skip is not carried over": (build.at(NOON), EVERY, daily(18), None, None),
        "a skip due now is used up": (daily(9), {"skipped_fire_at": NOW}, daily(18), None, None),
        "a past skip is used up": (DAILY, {"skipped_fire_at": T}, daily(18), None, None),
        "the skip does not follow to an earlier date": (
            cron("0 6 * * THU"),
            {"skipped_fire_at": T + 2 * DAY},
            cron("0 6 * * WED"),
            None,
            T + 2 * DAY,
        ),
    },
)
def test_a_skip_follows_a_run_that_keeps_its_date(old, values, new, skipped, forgotten):
    found = effect(job(old, **{"skipped_fire_at": NOON, **values}), new)
    assert (found.skipped, found.forgotten) == (skipped, forgotten)
    assert not found.lost


def test_a_skip_that_the_new_schedule_has_is_not_forgotten():
    found = effect(job(daily(12), skipped_fire_at=NOON), HOURLY, skipped_fire_at=NOON)
    assert (found.skipped, found.forgotten) == (None, None)


def test_an_edit_that_skips_its_new_time_repeats_nothing():
    assert effect(job(DAILY, PAID, **STRICT), daily(12), skipped_fire_at=NOON) == NOTHING


@table(
    ("run", "values", "change", "called"),
    {
        "a move would repeat a forbidden call": (PAID, STRICT, {"schedule": build.at(NOON)}, T),
        "a move would repeat tracked work": (PAID, EVERY, {"schedule": build.at(NOON)}, T),
        "a one-off job is tracked by default": (PAID, {}, {"schedule": build.at(NOON)}, T),
        "an untracked job may call again": (PAID, LATEST, {"schedule": build.at(NOON)}, None),
        "a clear failure has done nothing": (FAILED, STRICT, {"schedule": build.at(NOON)}, None),
        "cancelling does not undo a running call": (ran("running"), STRICT, CANCELLED, T),
        "deleting does not undo a call without a result": (ran("timed_out"), STRICT, DELETED, T),
        "a resume makes no new call": (PAID, STRICT | PAUSED, ACTIVE, None),
    },
)
def test_a_change_of_a_one_off_job_tells_of_the_call_that_it_has_made(run, values, change, called):
    assert effect(job(ONCE, run, **values), **change) == Effect(called=called)


@table(
    ("old", "values", "new", "found"),
    {
        "a first schedule would repeat the call": (
            ON_DEMAND,
            STRICT,
            daily(12),
            Effect("today", (T, NOON), [NOON]),
        ),
        "a job that may repeat is not held": (ON_DEMAND, EVERY, daily(12), NOTHING),
        "a run that was to come today only gets a warning": (
            daily(18),
            STRICT,
            daily(12),
            Effect("today", (T, NOON), []),
        ),
        "an extra run on another day does not hold back the month's planned run": (
            cron("0 6 20 * *"),
            STRICT,
            cron("0 6 21 * *"),
            NOTHING,
        ),
        "a run that the edit adds to the extra run's month is held": (
            cron("0 6 20 6 *"),
            STRICT,
            cron("0 6 13 * *"),
            Effect("this month", (T, TOMORROW), [TOMORROW]),
        ),
    },
)
def test_a_run_after_an_extra_run_is_held_unless_it_was_to_come_anyway(old, values, new, found):
    assert listed(effect(job(old, triggered("succeeded", T), **values), new)) == listed(found)


@pytest.mark.parametrize(
    ("values", "change", "entries"),
    [({}, DELETED, 2), (PAUSED, ACTIVE, 2), ({}, {"schedule": HOURLY}, 0), ({}, PAUSED, 0)],
)
def test_a_resume_or_a_deletion_counts_the_undone_work(values, change, entries):
    assert effect(job(entries=keys(YESTERDAY, T), **values), **change).entries == entries


@pytest.mark.parametrize(
    ("own", "found", "skipped"),
    [
        (None, NOTHING, None),
        (None, Effect(prevented=[NOON, EVENING]), NOON),
        (None, Effect(skipped=EVENING, prevented=[NOON]), EVENING),
        (TOMORROW, Effect(skipped=EVENING), TOMORROW),
    ],
)
def test_an_edited_job_skips_one_time(own, found, skipped):
    assert apply_skip(job(skipped_fire_at=own).subject, found).skipped_fire_at == skipped


@pytest.mark.parametrize(
    ("record", "run", "overtakes"),
    [
        (job(ONCE, **STRICT), triggered("pending"), True),
        (job(ONCE, **STRICT), triggered("pending", extra=False), False),
        (job(ONCE, **STRICT), triggered("pending", extra=None), False),
        (job(ONCE, **EVERY), triggered("pending"), False),
        (job(DAILY, **STRICT), triggered("pending"), False),
    ],
)
def test_a_plain_trigger_overtakes_a_one_off_job_that_must_not_repeat(record, run, overtakes):
    assert overtakes_schedule(record.subject, run) is overtakes


EDITED = {"past": [PastSchedule(T + HOUR, DAILY)]}
HELD = {"marks": marked("moved", NOON), "skipped_fire_at": NOON}


@pytest.mark.parametrize(
    ("record", "time"),
    [
        (job(daily(12), PAID, **EDITED), NOON),
        (job(daily(12), FAILED, **EDITED), None),
        (job(daily(12), FAILED, **EDITED, **HELD), NOON),
        (job(daily(12), PAID, **EDITED, skipped_fire_at=NOON), None),
        (job(daily(12), PAID, **EDITED, skipped_fire_at=NOON, marks=marked("done", NOON)), None),
        (job(daily(12), ran("skipped"), triggered("succeeded"), **EDITED, **STRICT), None),
        (job(daily(12), PAID, **STRICT), None),
        (job(build.at(NOON), **EDITED, **HELD), None),
        (job(ON_DEMAND, PAID, **EDITED), None),
    ],
)
def test_the_next_time_is_a_repeat_until_somebody_skips_it(record, time):
    assert find_repeated_time(Facts(record), record.subject) == time


@pytest.mark.parametrize(
    ("ending", "change", "count"),
    [
        ("pending", DELETED, 1),
        ("running", DELETED, 0),
        ("failed", DELETED, 0),
        ("pending", {"schedule": daily(12)}, 1),
        ("pending", {"schedule": daily(6, 12)}, 0),
    ],
)
def test_a_change_ends_the_waiting_runs_that_it_has_no_time_for(ending, change, count):
    record = job(DAILY, ran(ending))
    assert len(predict_ended(Facts(record), record.subject, edit(record, **change))) == count
