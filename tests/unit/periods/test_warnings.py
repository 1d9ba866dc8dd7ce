"""What a user is told about the periods that an action repeats, drops or leaves undone."""

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, failed_attempt
from tests.support.tables import table
from tests.unit.periods.facts import (
    CANCELLED,
    DAILY,
    DELETED,
    EVERY,
    HOURLY,
    LATEST,
    NOW,
    ON_DEMAND,
    ONCE,
    PAUSED,
    SINCE,
    STRICT,
    TOMORROW,
    UNKNOWN_ZONE,
    YESTERDAY,
    Facts,
    T,
    daily,
    job,
    ran,
    retried,
    triggered,
)
from tocsin.domain.errors import Conflict
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.periods.effects import Effect
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.refusals import OnRepeat
from tocsin.domain.periods.starts import PastSchedule
from tocsin.domain.periods.tracking import Entry
from tocsin.domain.periods.warnings import (
    DroppedRun,
    find_dropped,
    refuse_repeating_change,
    warn_of_change,
    warn_of_done,
    warn_of_longer_pause,
    warn_of_namesake,
    warn_of_repeats,
    warn_of_staying_cancelled,
    warn_of_trigger,
    warn_of_uncertain,
)

SIX, SEVEN, NOON, WEDNESDAY = (
    f"2027-01-{time}:00 UTC" for time in ("12 06", "12 07", "12 12", "13 06")
)
C, TWELVE = T + HOUR, T + 6 * HOUR
RETRYING = {"attempts": (failed_attempt(),), "available_at": C}
SKIP_NEXT = "`tocsin jobs mark pay skipped next`"


def assert_says(warnings, texts):
    """Check that there is one warning for each text, and that it contains the text."""
    assert len(warnings) == len(texts), warnings
    for warning, text in zip(warnings, texts, strict=True):
        assert text in warning


def repeats(record, *times, on_repeat=OnRepeat.RUN, **options):
    facts = Facts(record)
    entries = [Entry(facts.job, facts.period(time)) for time in times]
    return warn_of_repeats(facts, entries, on_repeat=on_repeat, **options)


@pytest.mark.parametrize(
    ("run", "risk"),
    [
        (ran("succeeded"), "is done"),
        (ran("timed_out"), "may be done"),
        (ran("running"), "has an unfinished run"),
        (ran("pending", **RETRYING), "has an unfinished run"),
        (ran("pending", available_at=None), "has an unfinished run"),
        (ran("failed"), None),
    ],
)
def test_a_retry_warns_of_its_own_period(run, risk):
    expected = [f"this repeats the period {SIX} of pay, which {risk}"] if risk else []
    assert repeats(job(DAILY, run, **STRICT), T) == expected


@pytest.mark.parametrize(("count", "more"), [(2, "1 more such period"), (3, "2 more such periods")])
def test_a_request_names_its_first_repeat_and_counts_the_others(count, more):
    times = [T + hour * HOUR for hour in range(count)]
    record = job(HOURLY, *(ran("succeeded", time) for time in times))
    assert repeats(record, *times) == [
        f"this repeats the period {SIX} of pay, which is done, and {more}"
    ]


@pytest.mark.parametrize(
    ("first", "times", "risk"),
    [
        ("failed", [T, C], "this starts too"),
        ("succeeded", [C], "is done"),
        ("timed_out", [T, C], "may be done"),
    ],
)
def test_two_periods_of_one_day_repeat_each_other(first, times, risk):
    past = [PastSchedule(T + MINUTE, DAILY)]
    record = job(daily(7), ran(first), ran("skipped", C), past=past, **STRICT)
    assert_says(repeats(record, *times), [f"{SIX} of pay, which {risk}"])


def test_a_request_can_have_a_repeat_refused():
    with pytest.raises(Conflict, match="which is done") as raised:
        repeats(job(DAILY, ran("succeeded")), T, on_repeat=OnRepeat.REFUSE)
    assert raised.value.code == "repeats_work"


REPEATS, UNCOUNTED = (
    f"this run repeats the period {SIX}, which",
    f"does not count for the period {SIX};",
)
PLAIN, CUSTOM = triggered("pending", NOW), triggered("pending", NOW, input="{}", extra=False)
DATED_RUN = triggered("pending", NOW, original_fire_time=T, extra=False)


@pytest.mark.parametrize(
    ("record", "run", "texts"),
    [
        (job(DAILY, ran("succeeded")), DATED_RUN, [f"{REPEATS} is done"]),
        (job(DAILY, ran("failed"), **EVERY), DATED_RUN, []),
        (job(DAILY, ran("succeeded"), **STRICT), PLAIN, [f"{REPEATS} is done"]),
        (job(DAILY, ran("succeeded"), **STRICT), CUSTOM, []),
        (job(DAILY, ran("succeeded"), **EVERY), PLAIN, []),
        (job(DAILY, ran("running"), **STRICT), PLAIN, [f"{REPEATS} has an unfinished run"]),
        (job(DAILY, ran("pending"), **STRICT), PLAIN, [f"{REPEATS} has an unfinished run"]),
        (job(DAILY, ran("pending", **RETRYING), **EVERY), PLAIN, [f"will call again by {SEVEN}"]),
        (job(DAILY, ran("running", owner=None, **RETRYING), **EVERY), PLAIN, ["unfinished run"]),
        (
            job(DAILY, ran("pending", available_at=None), pool="db", **EVERY),
            PLAIN,
            ["pool db has room"],
        ),
        (job(DAILY, ran("failed"), **EVERY), PLAIN, [UNCOUNTED]),
        (job(DAILY, ran("failed"), **EVERY), CUSTOM, []),
        (job(DAILY, ran("failed")), PLAIN, []),
        (job(DAILY, ran("waiting")), PLAIN, [UNCOUNTED]),
        (job(DAILY, ran("failed"), **SINCE), PLAIN, []),
        (job(ON_DEMAND, ran("failed"), **EVERY), PLAIN, []),
        (job(DAILY, **EVERY), PLAIN, []),
        (job(build.at(TWELVE), **LATEST), PLAIN, ["runs again at"]),
        (job(build.at(TWELVE)), PLAIN, [f"the job runs again at {NOON}"]),
        (job(build.at(TWELVE), **STRICT), PLAIN, [f"will not run at {NOON} by itself"]),
        (job(ONCE, ran("failed"), **EVERY), PLAIN, [UNCOUNTED]),
    ],
)
def test_a_trigger_warns_of_a_repeat_or_of_the_period_that_it_does_not_do(record, run, texts):
    assert_says(warn_of_trigger(Facts(record), record.subject, run, on_repeat=OnRepeat.RUN), texts)


@pytest.mark.parametrize(
    ("yesterday", "values", "has_advice"),
    [("succeeded", {}, True), ("succeeded", PAUSED, False), ("failed", {}, False)],
)
def test_an_early_trigger_advises_a_skip_unless_it_may_be_for_earlier_work(
    yesterday, values, has_advice
):
    record = job(daily(12), ran(yesterday, TWELVE - DAY), **STRICT, **values)
    warning, *_ = warn_of_trigger(Facts(record), record.subject, PLAIN, on_repeat=OnRepeat.RUN)
    assert f"{NOON}, which is still to run" in warning
    assert (SKIP_NEXT in warning) is has_advice


def test_only_runs_that_were_due_count_as_dropped():
    ended = [ran("paused", T), retried("failed", C, YESTERDAY), ran("paused", C + 1)]
    assert find_dropped(ended, C) == {DroppedRun(T, False), DroppedRun(YESTERDAY, True)}


def change(old, new, effect=None, dropped=(), last=None):
    view = JobView(job=old.subject, next_fire_at=None, last_execution=last)
    return warn_of_change(view, new.subject, effect or Effect(), dropped)


@pytest.mark.parametrize(
    ("new", "dropped", "texts"),
    [
        (job(), [(T, False)], [f"drops the period {SIX}, which had not run yet"]),
        (job(), [(T, True)], [f"drops the remaining retries of the period {SIX}, which"]),
        (job(), [(T, False), (C, False)], [f"the period {SEVEN} and 1 more, which"]),
        (
            job(**PAUSED),
            [(T, False), (C, True)],
            [f"{SIX}, which had not", f"{SEVEN}, which had already"],
        ),
        (job(**DELETED), [(T, False)], [SIX]),
        (job(**CANCELLED), [(T, False)], []),
        (job(UNKNOWN_ZONE), [(T, False)], []),
    ],
)
def test_a_change_names_the_runs_that_it_drops(new, dropped, texts):
    assert_says(change(job(), new, dropped=[DroppedRun(*run) for run in dropped]), texts)


@pytest.mark.parametrize(
    ("old", "new", "texts"),
    [
        (job(ONCE, **CANCELLED), job(ONCE), [f"was cancelled, and now runs at {SIX}"]),
        (job(ONCE, **CANCELLED), job(ONCE, **CANCELLED), []),
        (job(ONCE, **CANCELLED), job(), []),
        (job(ONCE), job(ONCE), []),
        (job(ONCE, **PAUSED), job(ONCE), []),
    ],
)
def test_a_cancelled_one_off_job_that_comes_back_says_so(old, new, texts):
    assert_says(change(old, new), texts)


@table(
    ("before", "now", "effect", "last", "warns"),
    {
        "the skip does not stop the running call": (None, TOMORROW, None, ran("running"), True),
        "a run that has ended needs no warning": (None, TOMORROW, None, ran("failed"), False),
        "without a run nothing goes on": (None, TOMORROW, None, None, False),
        "an earlier skip is not warned of again": (TOMORROW, TOMORROW, None, ran("running"), False),
        "taking a skip back needs no warning": (TOMORROW, None, None, ran("running"), False),
        "a skip that follows its run is not new": (
            None,
            TOMORROW,
            Effect(skipped=TOMORROW),
            ran("running"),
            False,
        ),
        "a run that Tocsin holds back is no person's skip": (
            None,
            TOMORROW,
            Effect(prevented=[TOMORROW]),
            ran("running"),
            False,
        ),
    },
)
def test_a_new_skip_warns_that_the_unfinished_run_goes_on(before, now, effect, last, warns):
    found = change(job(skipped_fire_at=before), job(skipped_fire_at=now), effect, last=last)
    assert_says(found, [f"{WEDNESDAY}, but not the unfinished run for {SIX}"] if warns else [])


@pytest.mark.parametrize(
    ("new", "effect", "text"),
    [
        (job(), Effect("today", (T, TWELVE)), f"due today at {SIX}, and runs again at {NOON}; to"),
        (job(), Effect("today", (T, TWELVE), [C, TWELVE]), f"will not run at {SEVEN} or {NOON} by"),
        (job(), Effect(forgotten=T), f"forgets the skip of {SIX}"),
        (job(), Effect(called=T), f"its call at {SIX}, and will make another"),
        (job(**CANCELLED), Effect(called=T), f"its call at {SIX}, and this does not undo it"),
        (job(), Effect("today", lost=[T]), "repair pay --period 2027-01-12T06:00:00+00:00`"),
        (job(), Effect(entries=1), "has 1 undone period to repair or mark"),
        (job(**DELETED), Effect(entries=2), "this forgets 2 undone periods"),
    ],
)
def test_each_part_of_an_effect_has_a_warning(new, effect, text):
    assert_says(change(job(), new, effect), [text])


def test_a_lost_run_needs_no_repair_if_the_next_window_includes_it():
    found = change(job(), job(**SINCE), Effect("today", lost=[T]))
    assert found == [f"the job loses a run today, because {SIX} has passed"]


@pytest.mark.parametrize(("ending", "has_advice"), [("failed", True), ("waiting", False)])
def test_a_second_run_says_whether_it_does_undone_work(ending, has_advice):
    period = Facts(job(DAILY, ran(ending))).period()
    (warning,) = change(job(), job(), Effect("today", second=(period, TWELVE)))
    assert warning.startswith(f"the job was due today at {SIX}, and runs again at {NOON}")
    assert ("that does the undone work" in warning) is has_advice


@pytest.mark.parametrize(
    ("effect", "text"),
    [
        (Effect("today", (T, TWELVE)), f"due today at {SIX}, and would be due again at {NOON}"),
        (Effect(called=T), f"its call at {SIX}, and would make another"),
    ],
)
def test_a_change_is_refused_only_if_it_repeats_work(effect, text):
    refuse_repeating_change(job().subject, Effect("today", lost=[T], entries=1))
    with pytest.raises(Conflict) as raised:
        refuse_repeating_change(job().subject, effect)
    assert text in str(raised.value)


@pytest.mark.parametrize(
    ("record", "now", "texts"),
    [
        (job(ONCE, **CANCELLED), T - 1, [f"stays cancelled, and will not run at {SIX}"]),
        (job(ONCE, **CANCELLED), T, []),
        (job(ONCE), T - 1, []),
    ],
)
def test_a_job_that_stays_cancelled_names_the_time_that_it_will_miss(record, now, texts):
    assert_says(warn_of_staying_cancelled(record.subject, now), texts)


@table(
    ("owed", "former_end", "until", "first"),
    {
        "a time at the former end is added": (True, TOMORROW, None, "01-13"),
        "a time before the former end was owed already": (True, TOMORROW + 1, None, "01-14"),
        "only times to come are added": (True, YESTERDAY, None, "01-13"),
        "a time just before the new end is added": (True, TOMORROW, TOMORROW + 1, "01-13"),
        "a time at the new end runs": (True, NOW, TOMORROW, None),
        "no time falls into the added part": (True, NOW, TOMORROW - 1, None),
        "a pause that skips its times owes none": (False, TOMORROW, None, None),
    },
)
def test_a_longer_pause_names_the_first_time_that_it_adds(owed, former_end, until, first):
    record = job(pauses=[Pause(T, None, by_rule=False, owed=owed)], paused_until=until, **PAUSED)
    found = warn_of_longer_pause(Facts(record), record.subject, former_end)
    assert_says(found, [f"from 2027-{first} 06:00"] if first else [])


@pytest.mark.parametrize(
    ("created_at", "has_namesake", "warns"),
    [(C, True, True), (C, False, False), (T - 1, True, False)],
)
def test_a_backfill_before_creation_warns_of_a_deleted_namesake(created_at, has_namesake, warns):
    facts = Facts(job(created_at=created_at, has_namesake=has_namesake))
    found = warn_of_namesake(facts, facts.job, [facts.period()])
    assert_says(found, [f"may have done the period {SIX}"] if warns else [])


@pytest.mark.parametrize(
    ("warn", "count", "texts"),
    [
        (warn_of_uncertain, 0, []),
        (warn_of_uncertain, 1, ["1 uncertain period, which may have succeeded; to run it again"]),
        (
            warn_of_uncertain,
            2,
            ["2 uncertain periods, which may have succeeded; to run them again"],
        ),
        (warn_of_done, 0, []),
        (warn_of_done, 2, ["leaves out 2 periods whose work a later run has done"]),
    ],
)
def test_a_request_counts_the_periods_that_it_leaves_out(warn, count, texts):
    assert_says(warn(count), texts)
