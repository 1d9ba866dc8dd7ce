"""Whether a trigger, an edit or a retry would do the work of a day, week or month twice."""

import pytest
from msgspec.structs import replace

from tests.support import build
from tests.support.tables import table
from tests.unit.periods.ledger import NEVER_TWICE, at, schedule_of, short
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.same_work import (
    find_pending_time,
    find_repeated,
    is_done_by_later_run,
    list_shared_spans,
)
from tocsin.domain.schedule import schedule_from_json

DAILY, WEEKLY, MONTHLY, HOURLY = "0 6 * * *", "0 6 * * WED", "0 6 13 * *", "0 * * * *"
ONE_OFF = "at 01-13T06:00"
PAID, FAILED, UNSURE = (f"01-13T06:00 {ending}" for ending in ("ok", "failed", "timeout"))
DEFAULTS = {"timezone": "UTC", "jitter": "0s", "starts_at": None, "ends_at": None}
WINDOWS = {"target": {"url": build.URL + "?from={{ since }}"}}


def with_schedule(job, text):
    spec = replace(
        job.spec,
        schedule=schedule_from_json(DEFAULTS | schedule_of(text)),
    )
    return replace(job, spec=spec, status=JobStatus.ACTIVE)


@pytest.mark.parametrize(
    ("schedule", "history", "repeated"),
    [
        (DAILY, "01-12T05:00", "01-12T06:00"),
        (DAILY, "01-12T06:00 ok; 01-12T23:59", "01-12T06:00"),
        (DAILY, "01-12T06:00 timeout; 01-12T09:00", "01-12T06:00"),
        (DAILY, "01-12T06:00 running; 01-12T06:01", "01-12T06:00"),
        (DAILY, "01-12T06:00 failed; 01-12T09:00", None),
        (DAILY, "01-12T06:00 failed; 01-12T07:00 mark done 01-12T06:00", "01-12T06:00"),
        (DAILY, "01-12T06:00 failed; 01-12T07:00 mark skipped 01-12T06:00", None),
        (DAILY, "01-12T06:00 failed; 01-12T07:00 trigger ok; 01-12T09:00", "01-12T07:00"),
        (DAILY, "01-12T04:00 skip; 01-12T05:00", None),
        (DAILY, "01-12T04:00 pause; 01-12T05:00", "01-12T06:00"),
        (DAILY, "01-12T06:00 ok; 01-12T07:00 skip; 01-13T00:00", None),
        (HOURLY, "01-11T13:00 ok; 01-11T13:10", None),
        (HOURLY, "01-11T13:00 running; 01-11T13:10", None),
        (WEEKLY, "01-12T09:00", "01-13T06:00"),
        (WEEKLY, f"{PAID}; 01-17T23:59", "01-13T06:00"),
        (WEEKLY, f"{PAID}; 01-18T00:00", "01-20T06:00"),
        pytest.param(WEEKLY, f"{FAILED}; 01-18T09:00", None, id="catching up on last week"),
        (WEEKLY, f"{FAILED}; 01-18T09:00 trigger ok; 01-19T09:00", "01-18T09:00"),
        (WEEKLY, f"{FAILED}; 01-20T05:00", "01-20T06:00"),
        (WEEKLY, f"{FAILED}; 01-20T06:00 ok; 01-21T09:00", "01-20T06:00"),
        (MONTHLY, f"{PAID}; 01-31T23:59", "01-13T06:00"),
        (MONTHLY, f"{PAID}; 02-01T00:00", "02-13T06:00"),
        (MONTHLY, f"{FAILED}; 01-20T00:00", None),
        ("0 6 13,28 * *", f"{PAID}; 01-14T09:00", None),
        ("0 6 13,28 * *", f"{PAID}; 01-13T09:00", "01-13T06:00"),
        pytest.param(
            MONTHLY, f"{PAID}; 01-14T09:00 edit {DAILY}; 01-15T06:00 failed", None, id="daily now"
        ),
        (MONTHLY, f"{PAID}; 01-14T09:00 edit 0 6 2 * *; 01-20T09:00", "01-13T06:00"),
        (DAILY, "01-12T06:00 ok; 01-12T09:00 edit 0 6 2 * *; 01-20T09:00", None),
        pytest.param(ONE_OFF, "01-12T09:00", None, id="the trigger holds its own run back"),
        (ONE_OFF, f"{PAID}; 03-01T00:00", "01-13T06:00"),
        (ONE_OFF, f"{FAILED}; 01-14T00:00", None),
        ("on demand", "01-12T09:00 trigger ok; 01-12T10:00", None),
    ],
)
async def test_what_a_trigger_repeats(ledger, schedule, history, repeated):
    job = await ledger.tell(schedule, history, **NEVER_TWICE)
    found = await ledger.read(lambda reader: find_repeated(reader, job, reader.now))
    assert short(found) == repeated


@pytest.mark.parametrize(
    ("fields", "repeated"),
    [
        (NEVER_TWICE, "01-12T06:00"),
        ({"track": "every"}, None),
        (NEVER_TWICE | WINDOWS, None),
    ],
)
async def test_only_a_job_that_must_not_repeat_is_guarded(ledger, fields, repeated):
    job = await ledger.tell(DAILY, "01-12T06:00 ok; 01-12T09:00", **fields)
    found = await ledger.read(lambda reader: find_repeated(reader, job, reader.now))
    assert short(found) == repeated


@pytest.mark.parametrize(
    ("track", "ending", "repeated"),
    [("every", "failed", "01-11T13:00"), ("every", "running", None), ("latest", "failed", None)],
)
async def test_a_trigger_repeats_a_tracked_run_that_waits_for_its_retry(
    ledger, track, ending, repeated
):
    retries = {"max_attempts": 3, "initial": "10m", "max": "10m"}
    job = await ledger.tell(HOURLY, f"01-11T13:00 {ending}", track=track, retry=retries)
    found = await ledger.read(lambda reader: find_repeated(reader, job, reader.now))
    assert short(found) == repeated


@table(
    ("schedule", "history", "new", "time", "repeated"),
    {
        "a later hour repeats the day": (
            DAILY,
            "01-12T06:00 ok; 01-12T07:00",
            "0 9 * * *",
            "01-12T09:00",
            "01-12T06:00",
        ),
        "tomorrow's run is new work": (
            DAILY,
            "01-12T06:00 ok; 01-12T07:00",
            "0 9 * * *",
            "01-13T09:00",
            None,
        ),
        "a clear failure is not repeated": (
            DAILY,
            "01-12T06:00 failed; 01-12T07:00",
            "0 9 * * *",
            "01-12T09:00",
            None,
        ),
        "moving a run that is still to come repeats nothing": (
            DAILY,
            "01-12T05:00",
            "0 9 * * *",
            "01-12T09:00",
            None,
        ),
        "another zone repeats the day": (
            DAILY,
            "01-12T06:00 ok; 01-12T07:00",
            "0 6 * * * America/New_York",
            "01-12T11:00",
            "01-12T06:00",
        ),
        "another frequency is other work": (
            DAILY,
            "01-12T06:00 ok; 01-12T07:00",
            HOURLY,
            "01-12T08:00",
            None,
        ),
        "a later day repeats the week": (
            WEEKLY,
            f"{PAID}; 01-14T09:00",
            "0 6 * * FRI",
            "01-15T06:00",
            "01-13T06:00",
        ),
        "next week's run is new work": (
            WEEKLY,
            f"{PAID}; 01-14T09:00",
            "0 6 * * MON",
            "01-18T06:00",
            None,
        ),
        "a later day repeats the month": (
            MONTHLY,
            f"{PAID}; 01-14T09:00",
            "0 6 28 * *",
            "01-28T06:00",
            "01-13T06:00",
        ),
        "a timeout may have done the month": (
            MONTHLY,
            f"{UNSURE}; 01-14T09:00",
            "0 6 28 * *",
            "01-28T06:00",
            "01-13T06:00",
        ),
        "next month's run is new work": (
            MONTHLY,
            f"{PAID}; 01-14T09:00",
            "0 6 1 * *",
            "02-01T06:00",
            None,
        ),
        "a time without a schedule hides nothing": (
            MONTHLY,
            f"{PAID}; 01-14T09:00 edit on demand",
            "0 6 28 * *",
            "01-28T06:00",
            "01-13T06:00",
        ),
        "several edits, weeks apart, hide nothing": (
            MONTHLY,
            f"{PAID}; 01-14T09:00 edit 0 6 1 1,7 *; 01-30T09:00 edit 0 6 * * SAT",
            "0 6 31 * *",
            "01-31T06:00",
            "01-13T06:00",
        ),
        "the moved one of two runs repeats": (
            "0 6,18 * * *",
            "01-11T18:00 ok; 01-12T06:00 ok; 01-12T07:00",
            "0 9,18 * * *",
            "01-12T09:00",
            "01-12T06:00",
        ),
        "the unmoved one of two runs is no repeat": (
            "0 6,18 * * *",
            "01-11T18:00 ok; 01-12T06:00 ok; 01-12T07:00",
            "0 9,18 * * *",
            "01-12T18:00",
            None,
        ),
        "moving the later of two runs before its time repeats nothing": (
            "0 6,18 * * *",
            "01-11T18:00 ok; 01-12T06:00 ok; 01-12T07:00",
            "0 6,20 * * *",
            "01-12T20:00",
            None,
        ),
        "a one-off call is made again": (
            ONE_OFF,
            f"{PAID}; 01-13T09:00",
            "at 01-13T18:00",
            "01-13T18:00",
            "01-13T06:00",
        ),
        "a one-off call repeats even weeks later": (
            ONE_OFF,
            f"{PAID}; 01-13T09:00",
            "at 03-01T06:00",
            "03-01T06:00",
            "01-13T06:00",
        ),
        "a failed one-off call is not repeated": (
            ONE_OFF,
            f"{FAILED}; 01-13T09:00",
            "at 01-13T18:00",
            "01-13T18:00",
            None,
        ),
        "moving a one-off call before its time repeats nothing": (
            ONE_OFF,
            "01-12T09:00",
            "at 01-13T18:00",
            "01-13T18:00",
            None,
        ),
        "moving a reused name's call repeats nothing": (
            ONE_OFF,
            f"{PAID}; 01-14T09:00 edit at 02-13T06:00",
            "at 02-15T06:00",
            "02-15T06:00",
            None,
        ),
    },
)
async def test_what_an_edit_repeats(ledger, schedule, history, new, time, repeated):
    job = await ledger.tell(schedule, history, **NEVER_TWICE)
    edited = with_schedule(job, new)
    found = await ledger.read(lambda reader: find_repeated(reader, job, at(time), edited=edited))
    assert short(found) == repeated


@pytest.mark.parametrize(
    ("history", "repeated"),
    [
        (f"{PAID}; 01-14T09:00", "01-13T06:00"),
        pytest.param(f"{PAID}; 01-14T09:00 edit on demand", "01-13T06:00", id="two edits"),
        pytest.param(f"{PAID}; 01-14T09:00 edit {HOURLY}", "01-13T06:00", id="by way of hourly"),
        (f"{FAILED}; 01-14T09:00 edit on demand", None),
    ],
)
async def test_an_edit_of_any_job_finds_the_month_that_it_would_run_twice(
    ledger, history, repeated
):
    job = await ledger.tell(MONTHLY, history)
    edited, time = with_schedule(job, "0 6 28 * *"), at("01-28T06:00")
    found = await ledger.read(lambda reader: find_repeated(reader, job, time, edited=edited))
    assert short(found) == repeated


@table(
    ("schedule", "history", "new", "spans"),
    {
        "daily schedules share the day": (DAILY, "01-12T07:00", "0 9 * * *", ["today"]),
        "weekly ones share the week": (WEEKLY, "01-12T07:00", "0 6 * * FRI", ["this week"]),
        "monthly ones share the month": (MONTHLY, "01-12T07:00", "0 6 28 * *", ["this month"]),
        "each zone has its own date": (
            DAILY,
            "01-12T20:00",
            "0 6 * * * Asia/Tokyo",
            ["today", "today"],
        ),
        "the numbers of runs must be equal": (DAILY, "01-12T07:00", "0 6,18 * * *", []),
        "up to three runs are compared": (
            "0 6,12,18 * * *",
            "01-12T07:00",
            "0 7,13,19 * * *",
            ["today"],
        ),
        "four runs are too many": ("0 0,6,12,18 * * *", "01-12T07:00", "0 1,7,13,19 * * *", []),
        "a one-off schedule is not compared": (ONE_OFF, "01-13T01:00", DAILY, []),
        "a former schedule that was not due in the span is not compared": (
            MONTHLY,
            "01-12T07:00 edit on demand",
            "0 6 28 * *",
            [],
        ),
    },
)
async def test_which_spans_two_schedules_share(ledger, schedule, history, new, spans):
    job = await ledger.tell(schedule, history)
    edited = with_schedule(job, new)
    found = await ledger.read(lambda reader: list(list_shared_spans(reader, job, edited)))
    assert [span.name for span, _ in found] == spans


@pytest.mark.parametrize(
    ("schedule", "history", "is_repeat"),
    [
        (MONTHLY, PAID, True),
        (MONTHLY, UNSURE, True),
        (MONTHLY, "01-13T06:00 running", True),
        (MONTHLY, FAILED, False),
        (MONTHLY, f"{FAILED}; 01-14T09:00 edit 0 6 28 * *", True),
        (MONTHLY, f"{FAILED}; 01-14T09:00 edit 0 6 28 * *; 01-28T06:00 ok", True),
        (MONTHLY, f"{FAILED}; 01-14T09:00 edit 0 6 28 * *; 01-28T06:00 failed", False),
        (MONTHLY, f"{FAILED}; 02-13T06:00 ok", False),
        (ONE_OFF, f"{FAILED}; 01-14T09:00 edit at 01-20T06:00", True),
        (ONE_OFF, f"{FAILED}; 01-14T09:00 edit at 01-20T06:00; 01-20T06:00 ok", True),
    ],
)
async def test_whether_a_retry_of_the_13th_repeats_work(ledger, schedule, history, is_repeat):
    job = await ledger.tell(schedule, history, **NEVER_TWICE)
    period = await ledger.period(job, "01-13T06:00")
    found = await ledger.read(lambda reader: find_repeated(reader, job, period))
    assert (found is not None) is is_repeat


async def test_two_failed_runs_of_one_month_repeat_each_other_if_they_start_together(ledger):
    history = f"{FAILED}; 01-14T09:00 edit 0 6 28 * *; 01-28T06:00 failed"
    job = await ledger.tell(MONTHLY, history, **NEVER_TWICE)
    first, keys = await ledger.period(job, "01-13T06:00"), [PeriodKey(at("01-28T06:00"))]
    found = await ledger.read(lambda reader: find_repeated(reader, job, first, starting=keys))
    assert short(found) == "01-28T06:00"


@pytest.mark.parametrize(
    ("fields", "history", "is_done"),
    [
        (NEVER_TWICE, f"{FAILED}; 01-14T09:00 trigger ok", True),
        ({"track": "every"}, f"{FAILED}; 01-14T09:00 trigger ok", True),
        ({"track": "latest"}, f"{FAILED}; 01-14T09:00 trigger ok", False),
        (NEVER_TWICE, f"{FAILED}; 01-14T09:00 trigger timeout", False),
        (NEVER_TWICE, f"01-12T09:00 trigger ok; {FAILED}", False),
        (NEVER_TWICE, f"{FAILED}; 01-14T09:00 edit 0 6 28 * *; 01-28T06:00 ok", True),
        (NEVER_TWICE, f"{FAILED}; 02-13T06:00 ok", False),
        (NEVER_TWICE, PAID, False),
    ],
)
async def test_a_later_run_of_the_same_month_has_done_its_work(ledger, fields, history, is_done):
    job = await ledger.tell(MONTHLY, history, **fields)
    period = await ledger.period(job, "01-13T06:00")
    assert await ledger.read(lambda reader: is_done_by_later_run(reader, job, period)) is is_done


@pytest.mark.parametrize(("fields", "is_done"), [(NEVER_TWICE, True), ({"track": "every"}, False)])
async def test_a_trigger_releases_no_child_so_a_repeatable_parent_must_still_run(
    ledger, fields, is_done
):
    job = await ledger.tell(MONTHLY, f"{FAILED}; 01-14T09:00 trigger ok", **fields)
    await ledger.api.create(name="mail", schedule=None, after=["pay"])
    period = await ledger.period(job, "01-13T06:00")
    assert await ledger.read(lambda reader: is_done_by_later_run(reader, job, period)) is is_done


@pytest.mark.parametrize(
    ("history", "time"),
    [
        ("", "01-12T06:00"),
        ("01-11T13:00 skip", None),
        ("01-11T13:00 pause; 01-13T07:00", "01-14T06:00"),
    ],
)
async def test_the_time_whose_run_is_still_to_be_created(ledger, history, time):
    job = await ledger.tell(DAILY, history)
    assert await ledger.read(lambda reader: find_pending_time(reader, job)) == (time and at(time))
