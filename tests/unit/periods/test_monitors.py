"""The state of a monitor's periods, and which of them a person may mark."""

import pytest
from msgspec.structs import replace

from tests.support.build import DAY, HOUR, MINUTE, cron, every
from tests.support.tables import table
from tests.unit.periods.facts import (
    AFTER_CAM,
    CANCELLED,
    DAILY,
    GRACE,
    NOW,
    ONCE,
    PAUSED,
    RETIRED,
    STANDBY,
    TOMORROW,
    YESTERDAY,
    Facts,
    T,
    daily,
    job,
    marked,
    monitor,
    ran,
    retried,
)
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Run
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind, Pause
from tocsin.domain.periods.monitors import list_standbys, load_monitor_periods, require_markable
from tocsin.domain.periods.starts import PastSchedule

MISSED = T + GRACE


def load(record, *others, time=T, **options):
    return load_monitor_periods(Facts(record, *others, **options), record.link, [time])[time]


def going(*starts, **values):
    return {"runs": tuple(Run(id=str(t), started_at=t, seen_at=t, **values) for t in starts)}


def paused(began_at, ended_at):
    return monitor(pauses=[Pause(began_at, ended_at, by_rule=False)])


@table(
    ("record", "now", "state", "reason"),
    {
        "a success does it": (monitor(results={T: True}), NOW, "done", "succeeded"),
        "another open run undoes no success": (
            monitor(results={T: True}, **going(T)),
            T,
            "done",
            "succeeded",
        ),
        "a failure leaves it open": (monitor(results={T: False}), NOW, "open", "failed"),
        "it is expected during its grace": (monitor(), MISSED - 1, "in_progress", "expected"),
        "it is missed when the grace period ends": (monitor(), MISSED, "open", "missed"),
        "an old success is not enough": (monitor(results={YESTERDAY: True}), NOW, "open", "missed"),
        "a run is within its limit": (monitor(**going(T)), T + HOUR - 1, "in_progress", "running"),
        "a run at its limit no longer counts": (monitor(**going(T)), T + HOUR, "open", "missed"),
        "a run past its limit no longer counts": (monitor(**going(T)), NOW, "open", "missed"),
        "a second start may still do it": (monitor(**going(T, NOW)), NOW, "in_progress", "running"),
        "no run is missed while the previous one is within its limit": (
            monitor(**going(T - 30 * MINUTE)),
            MISSED,
            "in_progress",
            "running",
        ),
        "tomorrow's run does not count": (monitor(**going(TOMORROW)), TOMORROW, "open", "missed"),
        "a lost run does not count": (monitor(**going(T, expired=True)), MISSED, "open", "missed"),
        "a pause at the deadline excuses it": (
            monitor(health=Health.PAUSED, since=MISSED),
            NOW,
            "dropped",
            "paused",
        ),
        "a later pause excuses nothing": (
            monitor(health=Health.PAUSED, since=MISSED + 1),
            NOW,
            "open",
            "missed",
        ),
        "an earlier pause excuses nothing": (paused(YESTERDAY, T - 1), NOW, "open", "missed"),
        "a pause up to its time excuses it": (paused(YESTERDAY, T), NOW, "dropped", "paused"),
        "a pause around it excuses it": (paused(YESTERDAY, NOW), NOW, "dropped", "paused"),
        "a pause in the grace period excuses it": (paused(T + 1, None), T + 1, "dropped", "paused"),
        "it predates the monitor": (monitor(created_at=T + 1), NOW, "dropped", "before_creation"),
        "it is due from its creation on": (monitor(created_at=T), NOW, "open", "missed"),
        "its reports may have expired": (
            monitor(complete_since=T + 1),
            NOW,
            "unknown",
            "history_expired",
        ),
        "its reports are still complete": (monitor(complete_since=T), NOW, "open", "missed"),
        "a mark as done replaces a report": (monitor(marks=marked("done")), NOW, "done", "marked"),
        "a skip settles a failure": (
            monitor(marks=marked("skipped"), results={T: False}),
            NOW,
            "waived",
            "marked",
        ),
        "a success outranks a skip": (
            monitor(marks=marked("skipped"), results={T: True}),
            NOW,
            "done",
            "succeeded",
        ),
        "a new time at the edit's instant was not yet due": (
            monitor(past=[PastSchedule(T, daily(5))]),
            NOW,
            "unknown",
            "schedule_changed",
        ),
        "a time that only a later schedule has is not missed": (
            monitor(past=[PastSchedule(NOW, daily(5))]),
            NOW,
            "unknown",
            "schedule_changed",
        ),
        "the new schedule applies after the edit": (
            monitor(past=[PastSchedule(T - 1, daily(5))]),
            NOW,
            "open",
            "missed",
        ),
        "a later edit hides no miss": (
            monitor(daily(5), past=[PastSchedule(NOW, DAILY)]),
            NOW,
            "open",
            "missed",
        ),
        "a reported failure counts under any schedule": (
            monitor(past=[PastSchedule(T, daily(5))], results={T: False}),
            NOW,
            "open",
            "failed",
        ),
    },
)
def test_reports_pauses_and_marks_give_a_period_its_state(record, now, state, reason):
    period = load(record, now=now)
    assert (period.state, period.reason) == (state, reason)


@pytest.mark.parametrize(
    ("record", "reason", "check_at"),
    [(monitor(), "expected", MISSED), (monitor(**going(T)), "running", T + HOUR)],
)
def test_no_deadline_expires_while_reports_may_be_delayed(record, reason, check_at):
    period = load(record, deadlines_apply=False)
    assert (period.reason, period.check_at) == (reason, check_at)


@pytest.mark.parametrize(("former", "minutes"), [(0, 15), (1, 10)])
def test_a_deadline_follows_the_schedule_that_the_period_came_from(former, minutes):
    schedules = [cron("0 6 * * *", jitter=5 * MINUTE), cron("0 5 * * *", jitter=5 * MINUTE)]
    period = load(monitor(past=[PastSchedule(T, schedules[former])]), now=T)
    assert period.check_at == T + minutes * MINUTE


@pytest.mark.parametrize(("record", "times"), [(monitor(), []), (job(), [T])])
def test_there_are_no_periods_without_times_or_a_monitor(record, times):
    assert load_monitor_periods(Facts(record), record.link, times) == {}


@table(
    ("record", "endings", "state", "reason", "decider"),
    {
        "a sole standby does it": (monitor(), "succeeded", "done", "standby", "spare0"),
        "it is done once each standby has succeeded": (
            monitor(),
            "succeeded succeeded",
            "done",
            "standby",
            "spare0",
        ),
        "one failure leaves it undone": (monitor(), "succeeded failed", "open", "missed", None),
        "the first running standby decides": (
            monitor(),
            "succeeded running running",
            "in_progress",
            "standby",
            "spare1",
        ),
        "a waiting standby decides nothing within the grace period": (
            monitor(grace=DAY),
            "waiting",
            "in_progress",
            "expected",
            None,
        ),
        "the monitor's own success comes first": (
            monitor(results={T: True}),
            "running",
            "done",
            "succeeded",
            None,
        ),
    },
)
def test_standbys_do_a_period_only_together(record, endings, state, reason, decider):
    runs = enumerate(map(ran, endings.split()))
    period = load(record, *(job(DAILY, run, name=f"spare{n}", **STANDBY) for n, run in runs))
    assert (period.state, period.reason) == (state, reason)
    assert (period.decided_by and period.decided_by.job_id) == decider


def test_a_custom_run_of_a_standby_counts_if_children_accept_it():
    run = retried("succeeded", partial=True, for_children=True)
    assert load(monitor(), job(DAILY, run, **STANDBY)).state == "done"


@pytest.mark.parametrize(
    ("values", "count"),
    [
        (STANDBY, 1),
        (STANDBY | PAUSED, 1),
        (AFTER_CAM, 0),
        (STANDBY | CANCELLED, 0),
        (STANDBY | RETIRED, 0),
    ]
    + [
        ({"after": (*AFTER_CAM["after"], replace(STANDBY["after"][0], name=name))}, 0)
        for name in ("arm", "door")
    ],
)
def test_a_standby_is_a_job_that_runs_when_this_monitor_misses(values, count):
    facts = Facts(monitor(), job(**values))
    assert len(list_standbys(facts, facts.job)) == count


def require(record, key, kind):
    mark = Mark(kind=MarkKind(kind), at=NOW)
    require_markable(Facts(record), record.link, [key], mark)


@pytest.mark.parametrize(
    ("record", "time", "kind"),
    [
        (monitor(), T, "skipped"),
        (monitor(), TOMORROW, "skipped"),
        (monitor(ONCE), T, "done"),
        (monitor(results={T: True}), T, "done"),
        (monitor(daily(5), past=[PastSchedule(NOW, DAILY)]), T, "done"),
    ],
)
def test_a_past_period_or_the_next_can_be_marked(record, time, kind):
    require(record, PeriodKey(time), kind)


@table(
    ("record", "key", "error", "text"),
    {
        "an interval has no periods": (
            monitor(every(HOUR)),
            PeriodKey(T),
            InvalidInput,
            "fixed times",
        ),
        "an unreadable monitor has none": (
            monitor(is_readable=False),
            PeriodKey(T),
            InvalidInput,
            "fixed times",
        ),
        "the monitor was never due then": (
            monitor(),
            PeriodKey(T + 1),
            InvalidInput,
            "neither a past period",
        ),
        "a monitor has no triggers": (
            monitor(),
            PeriodKey(T, "trigger"),
            InvalidInput,
            "neither a past period",
        ),
        "only the next future time can be marked": (
            monitor(),
            PeriodKey(TOMORROW + DAY),
            InvalidInput,
            "neither a past period",
        ),
        "a run may still do it": (monitor(**going(NOW)), PeriodKey(T), Conflict, "in progress"),
        "a success cannot be skipped": (
            monitor(results={T: True}),
            PeriodKey(T),
            Conflict,
            "cannot be skipped",
        ),
    },
)
def test_any_other_mark_is_refused(record, key, error, text):
    with pytest.raises(error, match=text):
        require(record, key, "skipped")
