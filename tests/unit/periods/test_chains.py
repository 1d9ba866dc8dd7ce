"""Walking the links between jobs: descendants, the graph, and the spans of a child's times."""

import pytest

from tests.support.tables import table
from tests.unit.periods.facts import (
    AFTER_CAM,
    CANCELLED,
    DAILY,
    HOURLY,
    ONCE,
    RETIRED,
    TOMORROW,
    YESTERDAY,
    Facts,
    T,
    after,
    job,
    monitor,
)
from tests.unit.schedule import office
from tocsin.domain.instant import MAX_INSTANT
from tocsin.domain.periods import chain_graph
from tocsin.domain.periods.chain_graph import build_chain_graph
from tocsin.domain.periods.chains import find_descendants, is_within, list_spans


def child(name, *parents, **values):
    return job(name=name, **after(*parents), **values)


DIAMOND = [job(), child("a", "pay"), child("b", "pay"), child("c", "a", "b")]
ALL = [("pay", []), ("a", ["pay"]), ("b", ["pay"]), ("c", ["a", "b"])]


@pytest.mark.parametrize(
    ("records", "limit", "found"),
    [
        (DIAMOND, 9, ALL),
        (DIAMOND, 3, ALL),
        (DIAMOND, 2, None),
        (DIAMOND[:3], 2, ALL[:3]),
        (DIAMOND[:3], 1, None),
        ([job(), child("a", "pay", **CANCELLED), child("b", "pay")], 9, [ALL[0], ALL[2]]),
        ([job(), child("a", "pay", **RETIRED), child("b", "a")], 9, ALL[:1]),
    ],
)
def test_descendants_come_after_their_parents_up_to_a_limit(records, limit, found):
    facts = Facts(*records)
    descendants = find_descendants(facts, facts.job, limit)
    assert (descendants and [(member.name, parents) for member, parents in descendants]) == found


def graph(*records, hidden=()):
    facts = Facts(*records)
    return build_chain_graph(facts, facts.job, lambda subject: subject.name not in hidden)


@pytest.mark.parametrize(
    ("records", "hidden", "found"),
    [
        (DIAMOND[::-1], (), ALL),
        (DIAMOND, ("a",), [ALL[0], ALL[2], ("c", ["b"])]),
        (DIAMOND, ("a", "b"), ALL[:1]),
        ([child("a", "pay"), job(is_readable=False)], (), [("a", [])]),
        ([job(**AFTER_CAM), monitor()], (), [("cam", []), ("pay", ["cam"])]),
    ],
)
def test_a_graph_has_the_members_that_visible_links_reach(records, hidden, found):
    members = graph(*records, hidden=hidden).members
    assert sorted((member.subject.name, member.parent_ids) for member in members) == sorted(found)


@pytest.mark.parametrize(
    ("children", "omitted", "has_more"), [(2, 0, False), (3, 1, False), (4, 2, True), (9, 2, True)]
)
def test_a_graph_counts_the_members_that_it_omits_up_to_a_limit(
    monkeypatch, children, omitted, has_more
):
    monkeypatch.setattr(chain_graph, "MAX_SHOWN", 3)
    monkeypatch.setattr(chain_graph, "MAX_COUNTED", 2)
    found = graph(job(), *(child(f"child{number}", "pay") for number in range(children)))
    assert (len(found.members), found.omitted) == (3, omitted)
    assert found.more_omitted is has_more


@pytest.mark.parametrize(
    ("parent", "times", "spans"),
    [
        (DAILY, [], []),
        (DAILY, [YESTERDAY, T], [(YESTERDAY, T), (T, TOMORROW)]),
        (ONCE, [T], [(T, MAX_INSTANT)]),
    ],
)
def test_a_span_reaches_to_the_parents_next_time(parent, times, spans):
    assert list_spans(HOURLY, parent, times) == spans


@table(
    ("own", "parents", "period", "times"),
    {
        "a child that is moved before its parent still belongs to that period": (
            "previous",
            "next",
            "04-27T06:00",
            ["04-24T07:00"],
        ),
        "a child that is moved after its parent still belongs to that period": (
            "next",
            "previous",
            "04-24T06:00",
            ["04-27T07:00"],
        ),
        "on a business day the child's run of that day belongs to it": (
            "previous",
            "next",
            "03-25T06:00",
            ["03-25T07:00"],
        ),
    },
)
def test_a_span_follows_runs_that_calendars_move_apart(own, parents, period, times):
    schedule, parent = office.schedule("0 7 25 * *", own), office.schedule("0 6 25 * *", parents)
    ((start, end),) = list_spans(schedule, parent, [office.at(period)])
    assert list(schedule.between(start, end)) == list(map(office.at, times))


@pytest.mark.parametrize(("time", "is_inside"), [(0, False), (1, True), (3, False), (9, True)])
def test_a_time_is_within_the_span_that_began_last(time, is_inside):
    assert is_within([(1, 3), (4, 5), (8, MAX_INSTANT)], time) is is_inside
    assert not is_within([], time)
