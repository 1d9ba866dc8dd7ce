"""Laws of monitors, whatever comes in whatever order; those of each step are in ``Watching``."""

from dataclasses import replace

from hypothesis import example, given
from hypothesis import strategies as st

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, at, cron, every
from tests.support.monitors.monitors import Watching, outage
from tests.support.scale import examples
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import MonitorState, Outage, ReportStatus
from tocsin.domain.schedule import Every

SCHEDULES = (
    None,
    every(10 * MINUTE),
    every(7 * HOUR),
    cron("0 * * * *"),
    cron("30 2 * * *", "Europe/Berlin"),
    at(NOW + 3 * HOUR),
)
specs = st.fixed_dictionaries(
    {
        "schedule": st.sampled_from(SCHEDULES),
        "grace": st.sampled_from((None, 0, MINUTE)),
        "longest_run": st.sampled_from((None, 2 * HOUR)),
        "stale_after": st.sampled_from((None, 10 * MINUTE)),
        "failures": st.integers(1, 2),
        "misses": st.integers(1, 2),
    }
)
pauses = st.sampled_from((1, 20 * SECOND, 9 * MINUTE, 11 * MINUTE, HOUR, 5 * HOUR, DAY))
reports = st.tuples(
    st.sampled_from(ReportStatus),
    st.sampled_from(("", "", "a", "b")),
    st.sampled_from((None, None, 0, -20 * SECOND, -2 * HOUR, DAY)),
)
events = st.tuples(
    pauses,
    reports
    | st.sampled_from(("look", "look", "outage", "pause", "resume", "cancel", "set back"))
    | st.sampled_from(SCHEDULES[1:]).map(lambda one: {"schedule": one}),
)


@examples(250)
@given(specs, st.lists(events, max_size=25))
def test_whoever_falls_silent_is_told_of_and_whoever_succeeds_is_well(spec, history) -> None:  # type: ignore[no-untyped-def]
    one, now = Watching(**spec), NOW
    outages: list[Outage] = []
    for passed, event in history:
        start, now = now, now + passed
        match event:
            case "look":
                one.look(now, *outages)
            case "outage":
                outages.append(outage(start, now))
                one.look(now, *outages)
            case "pause":
                one.pause(now)
            case "resume" if one.health is Health.PAUSED:
                one.resume(now)
            case "resume":
                pass
            case "cancel":
                one.cancel(now)
            case "set back":
                now = start
                one.set_back(now)
            case (said, run, told):
                one.hear(said, now, run=run, client_time=None if told is None else now + told)
            case fields:
                one.revise(now, **fields)
    if one.health is Health.PAUSED:
        one.resume(now)
    awaited = one.state.check_at is not None
    assert awaited or one.state.alerting or one.state.due_at is None
    one.look(now + 20 * DAY, *outages).look(now + 40 * DAY, *outages)
    assert one.state.alerting or not awaited or one.state.due_at is None
    now += 41 * DAY
    one.start(now, "last").succeed(now + 1, "last")
    one.look(now + 2, *outages)  # Nothing of its past comes back.
    assert (one.health, one.state.alerting, one.state.failures) == (Health.UP, False, 0)


@examples(150)
@given(specs, st.lists(st.tuples(pauses, reports), max_size=12))
def test_a_report_that_is_sent_twice_changes_nothing_the_second_time(spec, history) -> None:  # type: ignore[no-untyped-def]
    one, now = Watching(**spec), NOW
    for passed, (said, run, told) in history:
        now += passed
        client_time = now + min(told or 0, 0)
        one.hear(said, now, run=run, client_time=client_time)
        before = _apart_from_life(one.state)
        one.hear(said, now + 7 * SECOND, run=run, client_time=client_time)
        assert _apart_from_life(one.state) == before


def _apart_from_life(watch: MonitorState) -> MonitorState:
    """Who repeats itself is alive, and that is all."""
    runs = tuple(replace(run, seen_at=0, named_at=0) for run in watch.runs)
    return replace(watch, runs=runs, check_at=None, seen_at=None, beat_at=None)


runs = st.tuples(
    st.floats(-0.05, 0.9),  # when it begins, as a part of its grace
    st.floats(0, 0.9),  # how long it takes, as a part of what it may
    st.booleans(),  # whether it reports its start
    st.sampled_from(("", "id")),
)


@examples(200)
@given(
    st.sampled_from([one for one in SCHEDULES[1:-1] if one is not None]),
    st.lists(runs, min_size=1, max_size=12),
    st.lists(st.tuples(st.integers(0, 2 * DAY), st.integers(31 * SECOND, 9 * HOUR)), max_size=3),
)
@example(SCHEDULES[4], [(-0.05, 0.9, True, "")] * 5, [])
def test_who_does_what_it_should_is_never_said_to_be_down(schedule, nights, lost) -> None:  # type: ignore[no-untyped-def]
    """What it reported in an outage of Tocsin is lost; at worst it is listed as silent."""
    one = Watching(schedule).succeed(NOW)
    outages = [outage(NOW + start, NOW + start + length) for start, length in lost]
    due = schedule.next_after(NOW)
    for number, (place, lasts, says, run) in enumerate(nights):
        # An interval counts from the last sign.
        begins = max(place, 0) if isinstance(schedule.kind, Every) else place
        following = schedule.next_after(due)
        gap = following - due
        grace = min(max(gap // 10, MINUTE), HOUR)
        start = due + round(begins * (grace if begins > 0 else min(gap, 50 * MINUTE)))
        end = start + round(lasts * (following - start))
        told = [(ReportStatus.STARTED, start)] if says else []
        for said, now in [*told, (ReportStatus.SUCCEEDED, end if says else start + 1)]:
            if not any(out.start <= now <= out.end for out in outages):
                known = [out for out in outages if out.end <= now]
                one.look(now, *known).hear(said, now, run=run and f"{run}-{number}")
        due = following
    assert {signal.trouble for signal in one.signals} <= {AlertType.SILENT, None}
