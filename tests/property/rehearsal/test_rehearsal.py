"""A rehearsal tells in groups what a list of every fire would show."""

from collections import Counter
from collections.abc import Iterable
from datetime import UTC, date, datetime, timedelta
from zoneinfo import ZoneInfo

from hypothesis import given, seed
from hypothesis import strategies as st

from tests.support.scale import examples
from tocsin.domain.instant import DAY, HOUR, MINUTE, Millis, parse_instant
from tocsin.domain.rehearsal.bursts import PeakMinute, find_peak_minute
from tocsin.domain.rehearsal.date_format import LocalDays
from tocsin.domain.rehearsal.differences import Difference, compare_schedules
from tocsin.domain.rehearsal.finding import Kind
from tocsin.domain.schedule import At, Cron, Every, Schedule

ZONES = ("UTC", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Africa/Cairo")
CRONS = (
    "30 2 * * *",
    "0 30 2 * * *",
    "0 3 * * *",
    "0 9 * * MON",
    "0 9 * * TUE",
    "15 9 * * MON-FRI",
    "0 0 L * *",
    "0 0 1 * *",
    "0 1,2,3 * * *",
    "45 1-2 * * SUN",
    "59 23 * * *",
    "0 * * * *",
    "*/15 * * * *",
    "7-59/15 * * * *",
    "* 2 28 * *",
    "*/20 0-5 3 * * *",
)
# Days on which the clocks change in one of the zones, and one on which they do not.
STARTS = [
    parse_instant(f"{day}T00:00:00Z")
    for day in ("2027-03-28", "2027-10-31", "2027-03-14", "2027-04-04", "2027-10-29", "2027-01-20")
]


def fires_of(schedule: Schedule, since: Millis, until: Millis) -> list[Millis]:
    """Every fire, one after the other."""
    found = []
    fire_time = schedule.next_after(since - 1)
    while fire_time is not None and fire_time < until:
        found.append(fire_time)
        fire_time = schedule.next_after(fire_time)
    return found


starts = st.sampled_from(STARTS).flatmap(
    lambda start: st.integers(-12 * DAY // MINUTE, DAY // MINUTE).map(
        lambda minutes: start + minutes * MINUTE
    )
)
kinds = st.one_of(
    st.sampled_from(CRONS).map(lambda text: Cron(expression=text)),
    st.sampled_from(CRONS).map(lambda text: Cron(expression=text)),
    st.builds(
        Every,
        interval=st.sampled_from((7 * MINUTE, HOUR, 6 * HOUR, 7 * HOUR, DAY, 3 * DAY)),
        anchor=starts,
    ),
    st.builds(At, instant=starts),
)
schedules = st.builds(
    Schedule,
    kind=kinds,
    timezone=st.sampled_from(ZONES),
    starts_at=st.sampled_from([None, None, None, STARTS[0] + HOUR]),
    ends_at=st.sampled_from([None, None, None, STARTS[0] + 5 * DAY]),
)


def by_day(fires: Iterable[Millis], zone: str) -> Counter[date]:
    return Counter(datetime.fromtimestamp(fire // 1_000, ZoneInfo(zone)).date() for fire in fires)


def instants_of(difference: Difference, zone: str) -> tuple[list[Millis], list[Millis]]:
    """The fires that a difference stands for, as they were and as they are."""
    old: list[Millis] = []
    new: list[Millis] = []
    for day in difference.days:
        for clocks, there, found in (
            (difference.before, day, old),
            (difference.after, day + difference.later, new),
        ):
            for clock in clocks:
                local = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(
                    days=there, milliseconds=clock.time
                )
                moment = local.replace(tzinfo=ZoneInfo(zone), fold=int(clock.again))
                found.append(round(moment.timestamp() * 1_000))
    return old, new


@seed(16)
@given(schedules, schedules, starts, st.integers(1, 40 * DAY // HOUR))
@examples(250)
def test_the_groups_stand_for_every_fire_that_differs(
    before: Schedule, after: Schedule, since: Millis, hours: int
) -> None:
    zone = after.timezone
    calendar = LocalDays.covering(since, since + hours * HOUR, zone)
    since, until = calendar.since, calendar.until
    old, new = fires_of(before, since, until), fires_of(after, since, until)
    told = compare_schedules(before, after, since, until)
    if any(not one.days for one in told):
        assert old != new
        signs = {Kind.ADDED: 1, Kind.REMOVED: -1, Kind.MOVED: 0}
        assert sum(signs[one.kind] * one.fires for one in told) == len(new) - len(old)
        return
    shown = [instants_of(one, zone) for one in told]
    gone, come = set(old) - set(new), set(new) - set(old)
    assert sorted(fire for one, _ in shown for fire in one) == sorted(gone)
    there = [fire for _, one in shown for fire in one]
    assert len(set(there)) == len(there)
    assert all(after.count(fire, fire + 1) and not before.count(fire, fire + 1) for fire in there)
    # What is not told has moved there from before the first day.
    assert all(fire < since + 31 * DAY for fire in come.difference(there))


@seed(16)
@given(schedules, schedules, starts, st.integers(1, 20 * DAY // HOUR))
@examples(250)
def test_empty_days_are_reported_and_counts_fit_the_window(before, after, since, hours):
    zone, until = after.timezone, since + hours * HOUR
    old, new = fires_of(before, since, until), fires_of(after, since, until)
    counts = Counter()
    for one in compare_schedules(before, after, since, until):
        counts[one.kind] += one.fires
    remaining = by_day(fires_of(after, since - 2 * DAY, until + 2 * DAY), zone)
    lost = sum(count for day, count in by_day(old, zone).items() if day not in remaining)
    assert counts[Kind.REMOVED] + counts[Kind.MOVED] >= lost
    if Kind.MOVED not in counts:
        assert counts[Kind.REMOVED] <= len(set(old) - set(new))
        assert counts[Kind.ADDED] <= len(set(new) - set(old))


@seed(16)
@given(st.lists(schedules, min_size=1, max_size=12), starts, st.integers(1, 72))
@examples(150)
def test_the_busiest_minute_is_that_of_a_list_of_every_fire(
    together: list[Schedule], since: Millis, hours: int
) -> None:
    since = -(-since // MINUTE) * MINUTE
    until = since + hours * HOUR
    by_minute = Counter(
        fire // MINUTE * MINUTE for one in together for fire in fires_of(one, since, until)
    )
    found = find_peak_minute(Counter(together), since, until)
    if not by_minute:
        assert found is None
        return
    most = max(by_minute.values())
    assert found == PeakMinute(
        calls=most, at=min(minute for minute, calls in by_minute.items() if calls == most)
    )
