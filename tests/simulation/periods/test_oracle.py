"""The oracle finds each kind of violation in a made-up history, and accepts a harmless variant."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from tests.simulation.periods.history import (
    Acceptance,
    Backfill,
    Call,
    Due,
    History,
    NamedRun,
    Pause,
    Record,
    Repair,
    Snapshot,
    Window,
    Work,
)
from tests.simulation.periods.oracle import judge

LOAD, PAY = Work("load", "May"), Work("pay", "May")
BOTH_DUE = [Due(LOAD, 10), Due(PAY, 10)]


def call(work, at, *, ok=True, **fields):
    return Call(work, at, at + 1, ok, f"{work.job}-{at}", **fields)


def named(work, at, **fields):
    return NamedRun(work, at, f"{work.job}-{at}", **fields)


def skipped(work, reason, at=10):
    return Record(work, "skipped", reason, at)


def broken(**evidence):
    """Return the promises that a history breaks, in which ``pay`` runs after ``load``."""
    history = History(needs=lambda work: [LOAD] if work == PAY else [], **evidence)
    return [violation.promise for violation in judge(history)]


@pytest.mark.parametrize(
    ("evidence", "promises"),
    [
        ({}, [1]),
        ({"named": [named(LOAD, 30)]}, []),
        ({"named": [named(LOAD, 10)]}, [1]),
        ({"named": [named(LOAD, 30, may_repeat=False)]}, [1]),
        ({"named": [named(LOAD, 20)]}, []),
        ({"named": [named(LOAD, 5)]}, [1]),
        ({"named": [named(PAY, 20)]}, [1]),
        ({"backfills": [Backfill("load", 20)]}, [1]),
        ({"backfills": [Backfill("load", 20, ("load",))]}, []),
        ({"backfills": [Backfill("load", 40, ("load",))]}, [1]),
        ({"backfills": [Backfill("load", 1, ("load",), ended=5)]}, [1]),
        ({"due": [Due(LOAD, 10, triggered=True)] * 2}, []),
    ],
)
def test_a_second_success_needs_a_request_for_a_repeat(evidence, promises):
    assert broken(calls=[call(LOAD, 10), call(LOAD, 30)], **evidence) == promises


@pytest.mark.parametrize(
    ("spans", "promises"),
    [([(0, 24)], []), ([(23, 24)], [3]), ([(24, 24)], [3]), ([(0, 12), (12, 24)], [])],
)
def test_a_window_includes_its_whole_period(spans, promises):
    works = [Work("load", str(until)) for _, until in spans]
    windows = [Window(work, *span, previous=0) for work, span in zip(works, spans, strict=True)]
    calls = [call(window.work, 30, fire_time=window.until) for window in windows]
    assert broken(calls=calls, windows=windows) == promises


def test_one_request_allows_one_repeat():
    calls = [call(LOAD, at) for at in (10, 30, 50)]
    assert broken(calls=calls, named=[named(LOAD, 30)]) == [1]
    assert broken(calls=calls, backfills=[Backfill("load", 20, ("load",))]) == [1]


def test_a_success_counts_even_if_the_node_did_not_learn_of_it():
    assert broken(calls=[call(LOAD, 10, responded=False), call(LOAD, 30)]) == [1]


@pytest.mark.parametrize(
    ("responded", "acceptance", "promises"),
    [
        (False, Acceptance("load", 20), []),
        (True, Acceptance("load", 20), [1]),
        (False, Acceptance("pay", 20), [1]),
        (False, Acceptance("load", 10.5), [1]),
        (False, Acceptance("load", 40), [1]),
    ],
)
def test_the_option_asks_only_for_the_repeat_of_an_earlier_call_without_a_response(
    responded, acceptance, promises
):
    calls = [call(LOAD, 10, responded=responded), call(LOAD, 30)]
    assert broken(calls=calls, accepted=[acceptance]) == promises


def test_the_option_allows_one_repeat():
    calls = [call(LOAD, at, responded=False) for at in (10, 30, 50)]
    assert broken(calls=calls, accepted=[Acceptance("load", 20)]) == [1]


def test_a_standby_shares_the_periods_of_its_monitor():
    standby, standbys = call(Work("spare", "May"), 20), {"spare": "load"}
    assert broken(calls=[call(LOAD, 10), standby], standbys=standbys) == [1]
    assert broken(calls=[standby, call(PAY, 30)], standbys=standbys) == []


@pytest.mark.parametrize(
    ("parent", "promises"),
    [
        (call(LOAD, 10), []),
        (call(LOAD, 10, ok=False), [2]),
        (call(LOAD, 19.5), [2]),
        (call(Work("load", "April"), 10), [2]),
    ],
)
def test_a_child_needs_the_finished_success_of_the_same_period(parent, promises):
    assert broken(calls=[parent, call(PAY, 20)]) == promises


def test_only_a_named_run_or_the_backfill_of_the_child_itself_ignores_parents():
    calls = [call(PAY, 20)]
    assert broken(calls=calls, named=[named(PAY, 20)]) == []
    seen = Snapshot(99, [Record(PAY, "succeeded", None, 21, "pay-20", "backfill")])
    for backfill, promises in [
        (Backfill("pay", 15), []),
        (Backfill("load", 15), [2]),
        (Backfill("pay", 5, ended=15), [2]),
    ]:
        assert broken(calls=calls, backfills=[backfill], before_repair=seen) == promises


def test_simultaneous_triggers_each_need_their_own_parent_and_child():
    chain = {"due": [Due(LOAD, 10, triggered=True)] * 2, "follows": {"pay": "load"}}
    loads, pays = [call(LOAD, 10), call(LOAD, 11)], [call(PAY, 20), call(PAY, 21)]
    assert broken(calls=loads + pays, before_repair=Snapshot(99), **chain) == []
    assert broken(calls=loads + pays[:1], before_repair=Snapshot(99), **chain) == [3]
    assert broken(calls=loads[:1] + pays, **chain) == [2]


@pytest.mark.parametrize(
    ("records", "evidence", "promises"),
    [
        ([], {}, [3]),
        ([Record(LOAD, "pending")], {}, [3]),
        ([skipped(LOAD, "upstream")], {}, [3]),
        ([skipped(LOAD, "queue_full")], {}, [3]),
        ([skipped(LOAD, "superseded")], {}, [3]),
        ([skipped(LOAD, "misfire")], {}, []),
        ([skipped(LOAD, "misfire"), Record(LOAD, "failed", None, 20)], {}, [3]),
        ([], {"alerts": [("load", 20)]}, []),
        ([], {"alerts": [("load", 5), ("pay", 20)]}, [3]),
        ([], {"pauses": [Pause("load", 5, 15)]}, []),
        ([], {"pauses": [Pause("load", 15)]}, [3]),
    ],
)
def test_undone_work_needs_a_visible_drop_or_an_alert(records, evidence, promises):
    assert broken(due=[Due(LOAD, 10)], before_repair=Snapshot(99, records), **evidence) == promises


def test_the_alert_of_a_parent_covers_its_child_only_while_it_lasts():
    failed = {"due": BOTH_DUE, "alerts": [("load", 20)]}
    assert broken(before_repair=Snapshot(99, down={"load"}), **failed) == []
    assert broken(before_repair=Snapshot(99), **failed) == [3]


@pytest.mark.parametrize(
    ("records", "remaining", "promises"),
    [
        ([], [], [4, 4]),
        ([skipped(LOAD, "misfire"), skipped(PAY, "misfire")], [], []),
        ([skipped(LOAD, "misfire"), skipped(PAY, "upstream")], [], [4, 4]),
        ([skipped(LOAD, "requested"), skipped(PAY, "upstream")], [LOAD, PAY], []),
        ([skipped(LOAD, "requested"), skipped(PAY, "upstream")], [PAY], [4]),
        ([Record(LOAD, "failed", "lost", 11)], [LOAD, PAY], []),
        ([Record(LOAD, "failed", None, 11)], [LOAD, PAY], [4, 4]),
    ],
)
def test_a_repair_lists_exactly_what_needs_a_decision(records, remaining, promises):
    repair = Repair(Snapshot(99, records), remaining=remaining)
    assert broken(due=BOTH_DUE, repair=repair) == promises


@pytest.mark.parametrize(
    "flaw", [{"shown_open": [PAY]}, {"repeated_at": 15}, {"problems": ["a repair is refused"]}]
)
def test_a_repair_ends_and_leaves_nothing_open_or_to_run(flaw):
    done, repair = {"due": BOTH_DUE, "calls": [call(LOAD, 10), call(PAY, 20)]}, Repair(Snapshot(99))
    assert broken(repair=repair, **done) == []
    assert broken(repair=replace(repair, **flaw), **done) == [4]


@pytest.mark.parametrize("name", ["oracle.py", "history.py"])
def test_the_oracle_shares_no_code_with_the_product(name):
    text = Path(__file__).with_name(name).read_text()
    modules = re.findall(r"^\s*(?:from|import) ((?:tocsin|tests)\S*)", text, re.MULTILINE)
    assert set(modules) <= {"tests.simulation.periods.history"}
