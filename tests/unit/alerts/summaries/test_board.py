"""When a board is sent, and what it says: pure decisions, on clocks that change."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.build import every
from tests.support.monitors.monitors import Watching
from tests.support.scale import examples
from tests.support.tables import table
from tocsin.domain.alerts.summaries.board import (
    MAX_ROWS,
    Board,
    BoardPlan,
    BoardRow,
    BoardState,
    RowStatus,
    plan_board_update,
)
from tocsin.domain.alerts.summaries.board_rows import build_board_row
from tocsin.domain.alerts.summaries.daily_window import DailyWindow
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis, format_instant, parse_instant

JAKARTA = DailyWindow.parse("00:00-06:00", timezone="Asia/Jakarta")
BOARD = Board(title="Nightly jobs", window=JAKARTA)
OPENS = parse_instant("2026-12-23T17:00:00Z")
"""Midnight in Jakarta."""
CLOSES = OPENS + 6 * HOUR


def row(name: str = "import", status: RowStatus = RowStatus.WAITING, **changes: Any) -> BoardRow:
    return replace(BoardRow(id=name, title=name, status=status), **changes)


def done(name: str, at: Millis) -> BoardRow:
    return row(name, RowStatus.COMPLETED, since=at, completed_at=at)


def sent(
    rows: Sequence[BoardRow], now: Millis, state: BoardState | None = None, board: Board = BOARD
) -> BoardState:
    """The state after a look that sent something."""
    found = plan_board_update(board, state, rows, now)
    assert found.send is not None
    return found.send.state


def window(zone: str, now: str, text: str = "00:00-06:00", *days: str) -> tuple[str, str] | None:
    made = DailyWindow.parse(text, timezone=zone, **({"days": days} if days else {}))
    found = made.current_range(parse_instant(now))
    return None if found is None else (format_instant(found[0]), format_instant(found[1]))


def test_nothing_is_sent_outside_of_the_window() -> None:
    assert plan_board_update(BOARD, None, [row()], OPENS - 1) == BoardPlan(
        send=None, check_at=OPENS
    )
    assert plan_board_update(BOARD, None, [row()], CLOSES) == BoardPlan(
        send=None, check_at=OPENS + DAY
    )


def test_a_board_starts_with_its_window_and_is_sent_hourly_at_least() -> None:
    first = plan_board_update(BOARD, None, [row()], OPENS)
    assert first.send is not None
    assert first.check_at == OPENS + HOUR
    state = first.send.state
    assert plan_board_update(BOARD, state, [row()], OPENS + HOUR - 1) == BoardPlan(
        send=None, check_at=OPENS + HOUR
    )
    assert plan_board_update(BOARD, state, [row()], OPENS + HOUR).send is not None


def test_a_node_that_starts_within_the_window_sends_at_once() -> None:
    assert plan_board_update(BOARD, None, [], OPENS + 3 * HOUR).send is not None


@pytest.mark.parametrize("status", [RowStatus.FAILED, RowStatus.STALE, RowStatus.MISSED])
def test_what_fails_or_goes_stale_is_shown_at_once_and_so_is_its_end(status: RowStatus) -> None:
    state = sent([row()], OPENS)
    state = sent([row(status=status)], OPENS + 1, state)
    assert plan_board_update(BOARD, state, [row(status=status)], OPENS + 2 * MINUTE).send is None
    sent([row(status=RowStatus.RUNNING)], OPENS + 2, state)


def test_other_changes_wait_for_a_minute() -> None:
    state = sent([row()], OPENS)
    running = [row(status=RowStatus.RUNNING)]
    assert plan_board_update(BOARD, state, running, OPENS + SECOND) == BoardPlan(
        send=None, check_at=OPENS + MINUTE
    )
    assert plan_board_update(BOARD, state, running, OPENS + MINUTE).send is not None


def test_all_is_clear_only_where_everything_completed_since_the_window_opened() -> None:
    good = done("a", OPENS + HOUR)
    state = sent([good], OPENS)

    def clear(*rows: BoardRow) -> bool:
        found = plan_board_update(BOARD, state, rows, CLOSES)
        assert found.send is not None
        assert found.send.last
        return found.send.all_clear

    assert clear(good)
    assert clear(good, done("b", OPENS))
    assert clear(good, row("b", RowStatus.PAUSED))
    assert clear(good, row("weekly", expected=False))
    assert clear(good, row("b", RowStatus.RUNNING, completed_at=OPENS + HOUR))
    assert not clear()
    assert not clear(good, done("b", OPENS - 1))
    assert not clear(good, row("b", RowStatus.RUNNING))
    assert not clear(good, row("b", RowStatus.STALE, completed_at=OPENS + HOUR))
    assert not clear(good, row("weekly", RowStatus.FAILED, expected=False))


def test_a_window_ends_once() -> None:
    state = sent([row()], OPENS)
    found = plan_board_update(BOARD, state, [row()], CLOSES)
    assert found.send is not None
    assert (found.send.last, found.check_at) == (True, OPENS + DAY)
    state = found.send.state
    assert plan_board_update(BOARD, state, [row()], CLOSES + 1) == BoardPlan(
        send=None, check_at=OPENS + DAY
    )
    again = plan_board_update(BOARD, state, [row()], OPENS + DAY)
    assert again.send is not None
    assert again.send.opened_at == OPENS + DAY


def test_what_was_not_sent_is_planned_again() -> None:
    state = sent([row()], OPENS)
    assert plan_board_update(BOARD, state, [row()], CLOSES + 9 * MINUTE).send is not None


def test_a_board_for_the_whole_day_ends_and_begins_at_one_instant() -> None:
    board = replace(BOARD, window=DailyWindow.parse("00:00-24:00", timezone="Asia/Jakarta"))
    state = sent([row()], OPENS, board=board)
    last = plan_board_update(board, state, [row()], OPENS + DAY)
    assert last.send is not None
    assert (last.send.last, last.check_at) == (True, OPENS + DAY)
    first = plan_board_update(board, last.send.state, [row()], OPENS + DAY)
    assert first.send is not None
    assert (first.send.last, first.send.opened_at) == (False, OPENS + DAY)


def test_a_window_that_was_made_shorter_ends_at_once() -> None:
    state = sent([row()], OPENS)
    shorter = replace(BOARD, window=DailyWindow.parse("00:00-01:00", timezone="Asia/Jakarta"))
    found = plan_board_update(shorter, state, [row()], OPENS + 2 * HOUR)
    assert found.send is not None
    assert found.send.last


def test_what_fails_comes_first_and_what_is_too_much_is_counted() -> None:
    rows = [done(f"job-{number:03}", OPENS) for number in range(120)]
    rows += [row("z", RowStatus.STALE), row("y", RowStatus.FAILED), row("x", RowStatus.RUNNING)]
    found = plan_board_update(BOARD, None, rows, OPENS).send
    assert found is not None
    assert [one.title for one in found.rows[:4]] == ["y", "z", "x", "job-000"]
    assert (len(found.rows), found.omitted) == (MAX_ROWS, 123 - MAX_ROWS)
    assert (found.down_count, found.completed, found.expected) == (2, 120, 123)
    assert [one.title for one in found.missing] == ["y", "z", "x"]


@pytest.mark.parametrize(
    ("asked", "expected"),
    [
        (("Asia/Jakarta", "2026-12-23T16:59:59Z"), None),
        (
            ("Asia/Jakarta", "2026-12-23T17:00:00Z"),
            ("2026-12-23T17:00:00Z", "2026-12-23T23:00:00Z"),
        ),
        # Over midnight, on the day on which it opens: a Friday.
        (
            ("UTC", "2026-12-26T05:00:00Z", "22:00-06:00", "Fri"),
            ("2026-12-25T22:00:00Z", "2026-12-26T06:00:00Z"),
        ),
        (("UTC", "2026-12-27T05:00:00Z", "22:00-06:00", "Fri"), None),
        # The night in which the clocks go forward has five hours, that in which they go back seven.
        (
            ("Europe/Berlin", "2026-03-29T02:00:00Z"),
            ("2026-03-28T23:00:00Z", "2026-03-29T04:00:00Z"),
        ),
        (
            ("Europe/Berlin", "2026-10-25T04:30:00Z"),
            ("2026-10-24T22:00:00Z", "2026-10-25T05:00:00Z"),
        ),
        # 02:30 is skipped: the window opens at the change. It is repeated: the first time counts.
        (
            ("Europe/Berlin", "2026-03-29T01:00:00Z", "02:30-04:00"),
            ("2026-03-29T01:00:00Z", "2026-03-29T02:00:00Z"),
        ),
        (
            ("Europe/Berlin", "2026-10-25T01:15:00Z", "02:30-04:00"),
            ("2026-10-25T00:30:00Z", "2026-10-25T03:00:00Z"),
        ),
        # All of it is skipped.
        (("Europe/Berlin", "2026-03-29T01:00:00Z", "02:10-02:50"), None),
    ],
)
def test_a_window_is_on_the_clocks_of_its_zone(
    asked: tuple[str, ...], expected: tuple[str, str] | None
) -> None:
    assert window(*asked) == expected


@pytest.mark.parametrize(
    ("text", "more", "words"),
    [
        ("midnight to six", {}, "such as 00:00-06:00"),
        ("00:00-24:30", {}, "such as 00:00-06:00"),
        ("25:00-06:00", {}, "such as 00:00-06:00"),
        ("00:00-06:00", {"timezone": "Jakarta"}, "Asia/Jakarta"),
        ("00:00-06:00", {"days": ["someday"]}, "mon, tue"),
        ("00:00-06:00", {"days": []}, "mon, tue"),
    ],
)
def test_a_window_that_is_none_is_refused(text: str, more: dict[str, Any], words: str) -> None:
    with pytest.raises(ValueError, match=words):
        DailyWindow.parse(text, **more)


def test_a_state_is_kept_as_text() -> None:
    state = replace(sent([row()], OPENS), reference="C1 1.2")
    assert BoardState.from_json(state.to_json()) == state
    assert [BoardState.from_json(text) for text in (None, "", "{}", "[1]", "C1 1.2")] == [None] * 5


@given(
    zone=st.sampled_from(
        ["Asia/Jakarta", "Europe/Berlin", "Australia/Lord_Howe", "Pacific/Apia", "America/Havana"]
    ),
    opens=st.integers(0, 1439),
    length=st.integers(1, 1440),
    start=st.integers(parse_instant("2011-12-20T00:00:00Z"), parse_instant("2030-01-01T00:00:00Z")),
    steps=st.lists(st.integers(1, 30 * HOUR), min_size=1, max_size=30),
)
@examples(60)
def test_whatever_the_clocks_do_each_window_that_began_ends_once(
    zone: str, opens: int, length: int, start: Millis, steps: list[Millis]
) -> None:
    closes = (opens + length) % 1440
    board = replace(BOARD, window=DailyWindow(opens=opens, closes=closes, timezone=zone))
    state, now, begun, ended = None, start, [], []
    for step in steps:
        found = plan_board_update(board, state, [row()], now)
        assert found.check_at is not None
        assert found.check_at >= now
        if found.send is not None:
            state = found.send.state
            (ended if found.send.last else begun).append(found.send.opened_at)
        # Somebody looks when asked to, or is late by as much.
        now = max(now, found.check_at) + (step if step % 3 == 0 else 0)
    windows = list(dict.fromkeys(begun))
    assert windows == sorted(windows)
    assert ended in (windows, windows[:-1])


def test_a_window_that_is_extended_after_its_summary_stays_closed():
    closed = sent([row()], CLOSES, sent([row()], OPENS))
    longer = replace(BOARD, window=replace(JAKARTA, closes=12 * 60))
    assert plan_board_update(longer, closed, [row()], CLOSES + 2 * HOUR) == BoardPlan(
        send=None, check_at=OPENS + DAY
    )


def test_a_window_that_is_shortened_closes_at_its_new_end():
    shorter = replace(BOARD, window=replace(JAKARTA, closes=30))
    assert (
        plan_board_update(shorter, sent([row()], OPENS), [row()], OPENS + 1).check_at
        == OPENS + 30 * MINUTE
    )


def row_of(watching):
    return build_board_row(
        watching.monitor, watching.state, window=(OPENS, CLOSES), now=OPENS, url=None
    )


@table(
    ("interval", "succeeded_at", "status", "expected"),
    {
        "a success at the opening counts": (DAY, OPENS, "completed", True),
        "an earlier success leaves it due": (6 * HOUR, OPENS - 1, "waiting", True),
        "a run due at the closing is not expected": (7 * HOUR, OPENS - HOUR, "waiting", False),
    },
)
def test_a_row_counts_only_successes_and_due_times_in_the_window(
    interval, succeeded_at, status, expected
):
    shown = row_of(Watching(every(interval)).succeed(succeeded_at))
    assert (shown.status, shown.expected) == (status, expected)


def test_a_monitor_that_has_never_reported_is_missed_after_its_deadline():
    assert row_of(Watching(every(DAY)).look(OPENS)).status == "missed"


def test_a_row_is_running_since_its_oldest_run_began():
    shown = row_of(Watching().start(OPENS - 9, "a").start(OPENS, "b"))
    assert (shown.status, shown.since) == ("running", OPENS - 9)


def test_a_dead_run_does_not_hide_a_running_one():
    watching = Watching().start(OPENS - 2 * DAY, "dead").look(OPENS - HOUR).succeed(OPENS - 9, "a")
    assert row_of(watching).status == "waiting"
    assert row_of(watching.start(OPENS, "b")).status == "running"


def test_an_open_board_keeps_its_end_when_the_window_is_extended():
    longer = replace(BOARD, window=replace(JAKARTA, closes=8 * 60))
    plan = plan_board_update(longer, sent([row()], OPENS), [row()], CLOSES - MINUTE)
    assert (plan.send.closes_at, plan.check_at) == (CLOSES, CLOSES)


@pytest.mark.parametrize("status", RowStatus)
def test_a_monitor_that_is_down_prevents_the_all_clear_even_if_it_was_not_due(status):
    rows = [done("import", OPENS), row("weekly", status, expected=False)]
    is_down = status in {"failed", "missed", "stale", "overrun"}
    assert plan_board_update(BOARD, None, rows, OPENS).send.all_clear is not is_down


def test_rows_of_one_status_are_sorted_by_title_ignoring_case():
    rows = [row("1", title="Billing"), row("2", title="archive")]
    assert plan_board_update(BOARD, None, rows, OPENS).send.rows == (rows[1], rows[0])


def test_a_second_success_updates_the_board():
    state = sent([done("import", OPENS)], OPENS)
    assert plan_board_update(BOARD, state, [done("import", OPENS + 1)], OPENS + MINUTE).send
