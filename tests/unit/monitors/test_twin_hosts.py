"""Which patterns of results show that two hosts report to one monitor."""

import pytest

from tests.support import build
from tests.support.build import HOUR, MINUTE, NOW, SECOND, every
from tests.support.fields import assert_fields
from tests.support.monitors.monitors import Watching
from tests.support.monitors.states import HOURLY, hourly, minute
from tocsin.domain.components.twin_hosts import find_problem
from tocsin.domain.monitors.model import SourceEntry
from tocsin.domain.monitors.state import ReportStatus, SkipReason
from tocsin.domain.monitors.twin_hosts import HostResult, ReportingHosts, add_host

SCHEDULES = {"cron": build.cron("0 * * * *"), "every": build.every(HOUR)}
FIRST = NOW - NOW % HOUR + HOUR
schedules = pytest.mark.parametrize("schedule", SCHEDULES.values(), ids=SCHEDULES)


def find_twins(watching, times):
    """Send a success from each host that ``times`` names for each hour; return any twins."""
    found = set()
    for hour, hosts in enumerate(times.split("|")):
        for number, host in enumerate(hosts.split()):
            watching.succeed(FIRST + hour * HOUR + number * SECOND, host=host)
            if (known := watching.state.hosts) and known.has_twins_now:
                found |= known.twins.keys()
    return sorted(found)


@schedules
@pytest.mark.parametrize(
    ("times", "twins"),
    [
        ("a b | b a | a b", "a b"),
        ("a a b | b a | c a b", "a b"),
        ("l k j i h g f e d c b a | a b c d e f g h i j k l | j k l b a", "a b"),
        ("10.0.0.1 10.0.0.2 | " * 3, "10.0.0.1 10.0.0.2"),
        ("a b | a b | | a b | a b", ""),
        ("a b | a b | a | a b | a b", ""),
        ("a | b | " * 4, ""),
        ("a b | a c | a d | a e", ""),
        ("10.0.0.1 | 10.0.0.2 | " * 4, ""),
        ("10.0.0.1 2001:db8::1 | " * 4, ""),
        ("10.0.0.1 db-1 | " * 4, ""),
        ("10.0.0.1 10.0.0.2 10.0.0.1 | " * 4, ""),
    ],
)
def test_twins_each_send_a_result_for_three_times_in_a_row(schedule, times, twins):
    assert find_twins(Watching(schedule), times) == twins.split()


@pytest.mark.parametrize(
    "fields", [{"any_host": True}, {"entry": SourceEntry(source="s", key="k", fields=(), tags=())}]
)
def test_some_monitors_may_have_several_hosts(fields):
    assert find_twins(Watching(SCHEDULES["cron"], **fields), "a b | " * 4) == []


@schedules
def test_a_host_that_finds_the_lock_taken_sends_no_result(schedule):
    watching = Watching(schedule)
    for at in range(FIRST, FIRST + 4 * HOUR, HOUR):
        watching.hear(ReportStatus.SKIPPED, at, host="b", skip_reason=SkipReason.LOCKED)
        watching.succeed(at + SECOND, host="a")
    assert not watching.state.hosts.twins


@schedules
@pytest.mark.parametrize(
    ("later", "gone"),
    [("a | a | a", []), ("a | a | a | a", ["b"]), ("a | a | a | a | a b", []), ("c d | " * 5, [])],
)
def test_a_twin_is_gone_after_three_whole_times_unless_others_replace_it(schedule, later, gone):
    watching = Watching(schedule)
    find_twins(watching, "a b | " * 3 + later)
    assert watching.state.hosts.gone == gone


def first_warning(watching, times, *, step=HOUR, source=None):
    """Return the index of the time that first warns, and the problem. A ``!`` marks a failure."""
    for index, hosts in enumerate(times.split("|")):
        for number, host in enumerate(hosts.split()):
            at = FIRST + index * step + number * SECOND
            send = watching.fail if host.endswith("!") else watching.succeed
            send(at, host=host.rstrip("!"), source=source)
            if problem := find_problem(watching.monitor, watching.state, at):
                return index, problem
    return None, None


@schedules
@pytest.mark.parametrize(
    ("times", "index"),
    [
        ("a b | " * 8, 6),
        ("a | " * 7 + "a b | " * 6, None),
        ("a b | a b | a b | a | a b | a b | a b", 6),
        ("a b! | a b! | a b!", 2),
        ("a b | a b | a b | a! b", 3),
        ("a b! | a b | a b | a b", None),
        ("a! b! | " * 4, None),
    ],
)
def test_twins_warn_after_six_hours_or_when_only_one_fails(schedule, times, index):
    assert first_warning(Watching(schedule), times)[0] == index


@pytest.mark.parametrize(("step", "index"), [(5 * MINUTE, 72), (24 * HOUR, 2)])
def test_a_warning_needs_both_three_times_and_six_hours(step, index):
    assert first_warning(Watching(build.every(step)), "a b | " * 80, step=step)[0] == index


@pytest.mark.parametrize(
    ("hosts", "source", "advice"),
    [
        ("10.0.0.1 10.0.0.2!", "10.0.0.2", "ping URL"),
        ("a b!", "10.0.0.2 curl/8.5.0", "ping URL"),
        ("a b!", "10.0.0.2", "tocsin exec --monitor"),
        ("a b!", "10.0.0.2 tocsin-client", "adding the host's name"),
    ],
)
def test_the_advice_fits_how_the_hosts_report(hosts, source, advice):
    _, problem = first_warning(Watching(SCHEDULES["cron"]), f"{hosts} | " * 3, source=source)
    assert advice in problem.remedy
    assert ("--monitor" in problem.remedy) is ("exec" in advice)


BOTH = {"a": 2, "b": 2}


def add_result(known, host="a", *, began=NOW, due=NOW, schedule=HOURLY, failed=False):
    result = HostResult(host, "192.0.2.1 curl/8", began, began, failed)
    return add_host(hourly(schedule=schedule), ReportingHosts(time=NOW, **known), result, due)


@pytest.mark.parametrize(
    ("elapsed", "current"),
    [
        (54 * MINUTE - 1, BOTH),
        (54 * MINUTE, {"a": 3}),
        (-HOUR, {"a": 3}),
        (90 * MINUTE - 1, {"a": 3}),
        (90 * MINUTE, {"a": 1}),
        (2 * HOUR, {"a": 1}),
    ],
)
def test_an_intervals_next_time_is_from_nine_tenths_to_one_and_a_half_intervals_away(
    elapsed, current
):
    assert (
        add_result({"current": BOTH}, began=NOW + elapsed, schedule=every(HOUR)).current == current
    )


@pytest.mark.parametrize(
    ("known", "options", "expected"),
    [
        ({}, {"due": None}, None),
        ({}, {"host": None}, {"current": {}}),
        ({}, {}, {"current": {"a": 1}, "joined_at": None, "failed": ()}),
        ({}, {"failed": True}, {"failed": ("a",)}),
        ({"current": {"b": 3}}, {}, {"joined_at": NOW}),
        ({"current": {"b": 2}, "previous": {"a": 1}}, {}, {"joined_at": None, "twins": {}}),
        (
            {"current": {"b": 3}, "previous": {"a": 3}},
            {},
            {
                "current": {"a": 3, "b": 3},
                "twins": {"a": 0, "b": 0},
                "user_agent": "curl",
                "twins_since": NOW,
            },
        ),
        (
            {"current": BOTH, "ignores_addresses": 2},
            {"due": minute(60)},
            {"current": {"a": 3}, "ignores_addresses": 1},
        ),
        ({"current": BOTH}, {"due": minute(120)}, {"current": {"a": 1}, "ignores_addresses": 0}),
        ({"current": BOTH}, {"due": minute(-60)}, {"current": {"a": 1}}),
        ({"current": {"a": 2}}, {"due": minute(60)}, {"current": {"a": 1}}),
        ({"current": BOTH}, {}, {"ignores_addresses": 0}),
        ({"current": {"192.0.2.1": 1}}, {"host": "192.0.2.1"}, {"ignores_addresses": 10}),
        (
            {"current": dict.fromkeys("abcdefgh", 1)},
            {"host": "z", "failed": True},
            {"current": dict.fromkeys("abcdefgh", 1), "failed": ()},
        ),
        (
            {"twins": {"b": 2, "c": 9}},
            {"due": minute(60)},
            {"twins": {"b": 3, "c": 4}, "gone": ["c"]},
        ),
        ({"twins": {"a": 3, "b": 0}, "twins_since": minute(-9)}, {}, {"twins_since": minute(-9)}),
        ({"twins": {"a": 4, "b": 0}, "twins_since": minute(-9)}, {}, {"twins_since": None}),
        (
            {"current": {"b": 3}, "previous": {"a": 3}, "twins": {"b": 0, "c": 1}},
            {},
            {"twins": {"b": 0, "c": 1}},
        ),
        (
            {"current": {"b": 3}, "previous": {"a": 3}, "twins": {"b": 0, "c": 2}},
            {},
            {"twins": {"a": 0, "b": 0}},
        ),
        ({"current": {"b": 3}, "previous": {"a": 3}}, {"failed": True}, {"failing_twin": "a"}),
        (
            {"current": {"b": 3}, "previous": {"a": 3}, "failed": ("b",)},
            {"failed": True},
            {"failing_twin": None},
        ),
    ],
)
def test_a_result_counts_its_hosts_times_in_a_row_and_keeps_track_of_the_twins(
    known, options, expected
):
    assert_fields(add_result(known, **options), expected)
