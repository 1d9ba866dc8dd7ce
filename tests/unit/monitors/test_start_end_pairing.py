"""Starts are paired with ends, so that a dead run alerts and a healthy one never does."""

from dataclasses import replace
from random import Random

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, at, cron, every
from tests.support.fields import assert_fields
from tests.support.monitors.monitors import Watching, outage
from tests.support.monitors.states import hourly, minute, monitor_state, open_run, sent
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.monitors.model import Health, MonitorSpec
from tocsin.domain.monitors.start_end_pairing import (
    add_run,
    count_failure,
    end_run,
    find_continued_run,
    is_delayed,
    record_run_ends,
)
from tocsin.domain.monitors.state import ReportStatus, RunEnd

HOURLY = cron("0 * * * *")
NIGHTLY = cron("0 2 * * *")
DUE = NOW + 2 * HOUR
with_and_without_ids = pytest.mark.parametrize("rid", ["", "run-{}"])


@pytest.mark.slow(except_for=["3600000-"])
@pytest.mark.parametrize("rid", ["", "run-{}", "always-the-same"])
@pytest.mark.parametrize("limit", [HOUR, 9 * HOUR])  # 30 and 270 starts
def test_starts_do_not_postpone_the_deadline_and_one_recovery_is_final(rid, limit):
    one = Watching(cron("*/2 * * * *"), grace=limit, longest_run=limit).succeed(NOW - 1)
    fixed = NOW + 2 * limit
    for now in range(NOW, fixed + 2 * limit, 2 * MINUTE):
        one.look(now).start(now, rid.format(now))
        assert (one.health is Health.DOWN) == (NOW + limit <= now <= fixed)
        if now >= fixed:
            one.succeed(now + SECOND, rid.format(now))


@with_and_without_ids
def test_the_next_success_forgives_a_run_that_died_but_counts_it(rid):
    one = Watching(HOURLY).start(NOW, rid.format(1))
    one.start(NOW + HOUR, rid.format(2)).succeed(NOW + HOUR + SECOND, rid.format(2))
    assert one.look(NOW + 66 * MINUTE).health is Health.UP
    assert (one.signs, one.state.failed_runs.bit_count()) == ([], 1)


@with_and_without_ids
@pytest.mark.parametrize("minutes", [3, 130])
def test_healthy_runs_may_overlap(rid, minutes):
    one = Watching(cron("* * * * *"), longest_run=(minutes + 1) * MINUTE)
    for number in range(3 * minutes):
        now = NOW + number * MINUTE
        one.look(now).start(now, rid.format(number))
        if number >= minutes:
            one.succeed(now + SECOND, rid.format(number - minutes))
    assert one.signs == []


@pytest.mark.parametrize(("start", "end"), [("a", ""), ("", "a")])
def test_the_id_may_be_missing_from_the_start_or_the_end(start, end):
    one = Watching(longest_run=HOUR).start(NOW, start).succeed(NOW + MINUTE, end)
    assert one.look(NOW + DAY).signs == []


@pytest.mark.parametrize("stale_after", [None, 5 * MINUTE])
def test_a_repeated_start_without_an_id_keeps_the_run_alive(stale_after):
    one = Watching(HOURLY, stale_after=stale_after)
    for now in range(NOW, NOW + HOUR, 3 * MINUTE):
        one.look(now).start(now)
    one.succeed(NOW + 58 * MINUTE).start(NOW + HOUR).look(NOW + 64 * MINUTE)
    assert one.succeed(NOW + 64 * MINUTE).look(NOW + 2 * HOUR).signs == []


def test_heartbeats_do_not_reset_the_misses():
    one = Watching(HOURLY, misses=2).succeed(NOW).look(NOW + 90 * MINUTE).beat(NOW + 90 * MINUTE)
    assert one.look(NOW + 126 * MINUTE).health is Health.DOWN


def test_the_miss_threshold_applies_after_a_resume():
    one = Watching(HOURLY, misses=3).pause(NOW).resume(NOW + 1)
    assert one.look(NOW + 186 * MINUTE - 1).signs == []
    assert one.look(NOW + 186 * MINUTE).signs == [SignalKind.DOWN]


def test_the_last_run_of_a_schedule_is_not_below_any_threshold():
    once = at(NOW + HOUR)
    assert Watching(once, misses=2).succeed(NOW).look(NOW + DAY).signs == [SignalKind.DOWN]
    assert Watching(once, failures=2).fail(NOW + HOUR).signs == [SignalKind.DOWN]
    assert Watching(once).look(NOW + DAY, outage(NOW, NOW + 2 * HOUR)).signs == [SignalKind.DOWN]


@with_and_without_ids
@pytest.mark.parametrize("longest_run", [None, 65 * MINUTE])
def test_an_end_lost_in_an_outage_is_settled_by_the_next_run(rid, longest_run):
    lost = outage(NOW + MINUTE, NOW + 30 * MINUTE)
    one = Watching(HOURLY, longest_run=longest_run).start(NOW, rid.format(1))
    one.start(NOW + HOUR, rid.format(2)).look(NOW + 80 * MINUTE, lost)
    assert one.succeed(NOW + 80 * MINUTE, rid.format(2)).look(NOW + 2 * HOUR, lost).signs == []


@pytest.mark.parametrize("seed", range(150))
def test_any_reports_without_a_success_end_in_an_alert(seed):
    """Two healthy hours, then anything but a success, from a client with any clock."""
    rng, period = Random(seed), 10 * MINUTE
    failures, misses = rng.randint(1, 3), rng.randint(1, 3)
    one = Watching(
        rng.choice([every(period), cron("*/10 * * * *")]),
        longest_run=rng.choice([None, 5 * MINUTE, 25 * MINUTE]),
        stale_after=rng.choice([None, 4 * MINUTE]),
        failures=failures,
        misses=misses,
    )
    skew = rng.choice([None, 0, -7 * MINUTE, 7 * MINUTE, -DAY, DAY])
    rid = rng.choice(["", "same", "run-{}"])

    def send(kind, now, number):
        one.look(now)
        kind(now, rid.format(number), client_time=None if skew is None else now + skew)

    for now in range(NOW, NOW + 2 * HOUR, period):
        send(one.start, now, now)
        send(one.succeed, now + rng.randint(1, 3 * MINUTE), now)
    assert one.signs == []
    now += 3 * MINUTE
    deadline = now + (failures + misses) * 11 * MINUTE + failures * 25 * MINUTE
    kinds, gap = rng.sample([one.start, one.beat, one.fail], rng.randint(1, 3)), rng.randint(1, 30)
    while (now := now + rng.randint(1, gap * MINUTE)) < deadline:
        send(rng.choice(kinds), now, rng.randint(0, 200))
    assert one.look(deadline).health is Health.DOWN


def test_an_alert_has_the_host_and_the_masked_end_of_the_output():
    body = b"row\n" * 9_000 + b"to postgres://app:hunter2@db/shop\nNo space left on device\n"
    (signal,) = Watching().fail(NOW, body=body, host="web1").signals
    assert (signal.host, signal.error) == ("web1", "No space left on device")
    assert signal.output.endswith("@db/shop\nNo space left on device")
    assert "hunter2" not in signal.output


@pytest.mark.parametrize(
    ("offset", "hint"), [(2 * HOUR, "2 h late"), (-5 * HOUR, "5 h early"), (100 * MINUTE, None)]
)
def test_successes_whole_hours_off_schedule_suggest_checking_the_time_zone(offset, hint):
    one = Watching(cron("0 12 * * *"), grace=MINUTE)
    first = NOW + 12 * HOUR + offset + 40 * SECOND
    one.look(first).succeed(first).look(first + DAY)
    assert one.signals[-1].hint is None
    found = one.succeed(first + DAY).look(first + 2 * DAY).signals[-1].hint
    assert found is None if hint is None else hint in found and "UTC" in found
    assert one.succeed(NOW + 84 * HOUR).look(NOW + 5 * DAY).signals[-1].hint is None


@pytest.mark.parametrize("rid", ["", "run-{}", "always-the-same"])
def test_one_dead_run_among_successes_alerts_at_the_limit_that_the_user_set(rid):
    one = Watching(HOURLY, longest_run=210 * MINUTE)
    for hour in range(9):
        start = NOW + hour * HOUR
        one.look(start).start(start, rid.format(hour))
        if hour != 2:
            end = start + (2 + hour % 3) * MINUTE
            one.look(end).succeed(end, rid.format(hour))
    assert one.signs == [SignalKind.DOWN, SignalKind.UP]
    assert one.signals[0].at == NOW + 2 * HOUR + 210 * MINUTE


@pytest.mark.parametrize(
    "minutes",
    [[5, 5, 70, 5, 5, 5, 5], [50, 55] + [65] * 8, [5, 5] + [150] * 8, [150, None, None] * 4],
    ids=["one slow run", "slowing down", "suddenly slow", "skipped by a lock"],
)
@pytest.mark.parametrize("rid", ["", "always-the-same"])
def test_slow_runs_are_not_taken_for_dead_ones(rid, minutes):
    one = Watching(HOURLY, longest_run=3 * HOUR).succeed(NOW - HOUR, rid)
    starts = [(hour * 60, "start") for hour in range(len(minutes))]
    ends = [(hour * 60 + took, "succeed") for hour, took in enumerate(minutes) if took]
    for elapsed, event in sorted(starts + ends):
        if elapsed < len(minutes) * 60:
            getattr(one.look(NOW + elapsed * MINUTE), event)(NOW + elapsed * MINUTE, rid)
    assert one.signs == []


def test_a_grace_that_covers_the_next_run_forgives_a_dead_one_without_an_id():
    one = Watching(cron("*/10 * * * *"), grace=HOUR, longest_run=HOUR)
    for now in range(NOW, NOW + 3 * HOUR, 10 * MINUTE):
        one.look(now).start(now)
        if now != NOW + HOUR:
            one.succeed(now + SECOND)
    assert one.signs == []


@with_and_without_ids
@pytest.mark.parametrize("limits", [{}, {"grace": 90 * MINUTE, "longest_run": 90 * MINUTE}])
@pytest.mark.parametrize("minute", [3, 40])
@pytest.mark.parametrize("always_dies", [True, False])
def test_regular_outages_do_not_hide_runs_that_all_die(rid, limits, minute, always_dies):
    one, outages = Watching(HOURLY, **limits).succeed(NOW - 1), []
    for hour in range(6):
        start = NOW + hour * HOUR
        one.look(start, *outages).start(start, rid.format(hour))
        if hour % 2 and not always_dies:
            one.succeed(start + SECOND, rid.format(hour))
        outages.append(outage(start + minute * MINUTE, start + (minute + 1) * MINUTE))
    assert one.signs == [SignalKind.DOWN] * always_dies


def test_an_outage_does_not_postpone_the_alert_of_a_new_monitor_to_its_next_run():
    due = NOW + DAY
    one, restart = Watching(cron("0 0 2 * *")), outage(due, due + MINUTE)
    assert one.look(due + HOUR, restart).signs == []
    assert one.look(due + 61 * MINUTE, restart).signs == [SignalKind.DOWN]


def test_overlapping_runs_are_tracked_separately() -> None:
    one = Watching(longest_run=HOUR).start(NOW, "a").start(NOW + MINUTE, "b")
    one.succeed(NOW + 2 * MINUTE, "b")
    assert [run.id for run in one.state.runs] == ["a"]
    assert one.look(NOW + HOUR).state.trouble is AlertType.OVERRUN


def test_an_older_run_that_ends_last_makes_nothing_due_earlier() -> None:
    one = Watching(every(HOUR)).start(NOW, "a").start(NOW + 50 * MINUTE, "b")
    one.succeed(NOW + 51 * MINUTE, "b").succeed(NOW + 55 * MINUTE, "a")
    assert one.state.due_at == NOW + 115 * MINUTE


def test_a_heartbeat_replaces_a_lost_start() -> None:
    one = Watching(NIGHTLY).succeed(NOW).beat(DUE + MINUTE, "a")
    assert one.state.due_at == DUE + DAY
    assert [run.id for run in one.state.runs] == ["a"]


def test_a_heartbeat_of_a_program_that_does_not_run_its_job_is_no_run() -> None:
    one = Watching(NIGHTLY).beat(DUE - MINUTE)
    assert (one.state.runs, one.state.due_at) == ((), DUE)
    assert one.look(DUE + HOUR).state.trouble is AlertType.MISSED


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, False),
        ({"queued": True}, True),
        ({"delay": 5_000}, False),
        ({"delay": 5_001}, True),
    ],
)
def test_a_report_is_delayed_after_five_seconds_or_if_it_was_queued(fields, expected):
    assert is_delayed(sent("started", **fields)) is expected


@table(
    ("fields", "run", "ended", "at", "is_continued"),
    {
        "an id that never ended names one run": ({}, {}, (), minute(60), True),
        "a reused id begins a run that may be early": ({}, {}, ("a",), minute(55), False),
        "a reused id begins a run that is nearly due": ({}, {}, ("a",), minute(56), False),
        "too early for the next run, it continues": ({}, {}, ("a",), minute(55) - 1, True),
        "an expired run gives way to a due one": ({}, {"expired": True}, (), minute(60), False),
        "an expired run goes on if none is due": ({}, {"expired": True}, (), minute(9), True),
        "without an id, no start continues an expired run": (
            {},
            {"id": "", "expired": True},
            (),
            minute(9),
            False,
        ),
        "without ids, a due run is a new one": ({}, {"id": ""}, (), minute(60), False),
        "a run goes on if it is silent no longer than it has shown life": (
            {},
            {"seen_at": minute(30)},
            ("a",),
            minute(60),
            True,
        ),
        "a run that is silent longer than it has shown life gives way": (
            {},
            {"seen_at": minute(30)},
            ("a",),
            minute(60) + 1,
            False,
        ),
        "a run heard of lately goes on": ({}, {"seen_at": minute(40)}, ("a",), minute(60), True),
        "without a schedule no new run is due": ({"schedule": None}, {}, ("a",), minute(60), True),
        "with longest_run it goes on through its grace": (
            {"longest_run": DAY, "grace": HOUR},
            {},
            ("a",),
            minute(60),
            True,
        ),
        "with longest_run an early start continues it": (
            {"longest_run": DAY, "grace": HOUR},
            {},
            ("a",),
            minute(59),
            True,
        ),
        "after its grace an overlapping run begins": (
            {"longest_run": DAY, "grace": HOUR},
            {},
            ("a",),
            minute(60) + 1,
            False,
        ),
        "a run with heartbeats goes on, as two runs' could not be told apart": (
            {"longest_run": DAY},
            {"has_heartbeat": True},
            ("a",),
            minute(60),
            True,
        ),
    },
)
def test_a_start_begins_a_new_run_if_one_is_due_and_the_last_may_have_died(
    fields, run, ended, at, is_continued
):
    earlier = open_run(**run)
    found = find_continued_run(
        hourly(**fields).spec,
        monitor_state(runs=(earlier,), ended=ended),
        sent("started", at, run=earlier.id),
    )
    assert found is (earlier if is_continued else None)


@pytest.mark.parametrize(
    ("report", "expected"),
    [
        (sent("started"), {"has_heartbeat": False, "wait_until": 0}),
        (sent("heartbeat"), {"has_heartbeat": True}),
        (
            sent("started", delay=SECOND),
            {"started_at": NOW - SECOND, "seen_at": NOW, "wait_until": NOW + SECOND},
        ),
        (sent("started", delay=HOUR), {"wait_until": minute(1)}),
    ],
)
def test_a_delayed_start_gets_up_to_a_minute_for_its_end(report, expected):
    assert_fields(add_run(monitor_state(), report).runs[0], expected)


@table(
    ("expired", "count", "new_id", "kept"),
    {
        "the hundredth run still fits": (False, 99, "new", range(99)),
        "a further run replaces the newest": (False, 100, "new", range(99)),
        "only ten expired runs are kept": (True, 11, "new", range(1, 11)),
        "a reused id replaces its expired run": (True, 3, "1", [0, 2]),
    },
)
def test_a_monitor_keeps_its_oldest_live_runs_and_its_newest_expired_ones(
    expired, count, new_id, kept
):
    runs = tuple(open_run(id=str(number), expired=expired) for number in range(count))
    after = add_run(monitor_state(runs=runs), sent("started", run=new_id))
    assert [run.id for run in after.runs] == [*map(str, kept), new_id]


TWO_RUNS = (open_run(minute(-60), id=""), open_run(id=""))


@table(
    ("fields", "state", "report", "left", "overlapped"),
    {
        "another id ends nothing": ({}, {"runs": (open_run(),)}, sent("failed", run="b"), 1, False),
        "a result need not have the id": ({}, {"runs": (open_run(),)}, sent("failed"), 0, False),
        "an expired run needs its own id": (
            {},
            {"runs": (open_run(expired=True),)},
            sent("failed"),
            1,
            False,
        ),
        "an id matches whatever the delay": (
            {},
            {"runs": (open_run(),)},
            sent("failed", run="a", delay=HOUR),
            0,
            False,
        ),
        "a result from before the start ends nothing": (
            {},
            {"runs": (open_run(id=""),)},
            sent("failed", delay=HOUR),
            1,
            False,
        ),
        "a result at the start ends the run": (
            {},
            {"runs": (open_run(id=""),)},
            sent("failed", minute(60), delay=HOUR),
            0,
            False,
        ),
        "a result after the start ends the run": (
            {},
            {"runs": (open_run(id=""),)},
            sent("failed", minute(61), delay=HOUR),
            0,
            False,
        ),
        "it ends the newest run": ({}, {"runs": TWO_RUNS}, sent("failed", minute(9)), 1, False),
        "of two runs with its id it ends the newest": (
            {},
            {"runs": (open_run(minute(-60)), open_run())},
            sent("failed", minute(9), run="a"),
            1,
            False,
        ),
        "it ends an expired run too": (
            {},
            {"runs": (open_run(minute(-60), id="", expired=True), open_run(id=""))},
            sent("failed", minute(9)),
            0,
            False,
        ),
        "with overlap it may belong to either run": (
            {"longest_run": DAY},
            {"runs": TWO_RUNS},
            sent("failed", minute(9)),
            0,
            True,
        ),
        "a tenth of the interval off is still usual": (
            {"longest_run": DAY},
            {"runs": TWO_RUNS, "duration": 3 * MINUTE},
            sent("failed", minute(9)),
            1,
            False,
        ),
        "the usual duration points to the newest run": (
            {"longest_run": DAY},
            {"runs": TWO_RUNS, "duration": 3 * MINUTE},
            sent("failed", minute(3)),
            1,
            False,
        ),
        "an unusual duration may be either run's": (
            {"longest_run": DAY},
            {"runs": TWO_RUNS, "duration": 3 * MINUTE},
            sent("failed", minute(9) + 1),
            0,
            True,
        ),
        "a duration from an overlap is not trusted": (
            {"longest_run": DAY},
            {"runs": TWO_RUNS, "duration": 3 * MINUTE, "overlapped": True},
            sent("failed", minute(3)),
            0,
            True,
        ),
    },
)
def test_a_result_ends_its_own_run_or_all_that_it_may_belong_to(
    fields, state, report, left, overlapped
):
    _, after = end_run(hourly(**fields).spec, monitor_state(**state), report)
    assert len(after.runs) == left
    assert after.overlapped is overlapped


def test_the_last_ten_ends_are_remembered_each_once():
    state = monitor_state()
    for name in "abcdefghijkc":
        state = record_run_ends(state, {name: RunEnd(status=None, at=NOW)})
    assert state.ended == tuple(state.ends) == tuple("bdefghijkc")


@table(
    ("schedule", "until", "run", "failures", "counted_until"),
    {
        "a first failure counts, and covers retries until the next run may report": (
            HOURLY,
            0,
            {},
            3,
            minute(55),
        ),
        "without a schedule it covers the retries of a day": (None, 0, {}, 3, NOW + DAY),
        "a retry at the next time counts again": (HOURLY, NOW, {}, 3, minute(55)),
        "an earlier retry does not count": (HOURLY, NOW + 1, {}, 2, NOW + 1),
        "a run that was counted at its timeout does not count again": (
            HOURLY,
            0,
            {"expired": True, "is_counted": True},
            2,
            minute(55),
        ),
        "a run that was not counted at its timeout counts now": (
            HOURLY,
            0,
            {"expired": True},
            3,
            minute(55),
        ),
        "a run that came back to life fails anew": (HOURLY, 0, {"is_counted": True}, 3, minute(55)),
    },
)
def test_the_failure_of_one_run_counts_once(schedule, until, run, failures, counted_until):
    end = RunEnd(status=ReportStatus.FAILED, at=minute(-1), counted_until=until)
    before = monitor_state(failures=2, runs=(open_run(**run),), ends={"a": end})
    after = count_failure(
        MonitorSpec(schedule=schedule),
        before,
        replace(before, runs=()),
        sent("failed", run="a"),
        NOW,
    )
    assert after.failures == failures
    assert after.ends["a"].counted_until == counted_until
