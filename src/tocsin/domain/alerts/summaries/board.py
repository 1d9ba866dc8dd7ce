"""Status boards: tables of monitors that are kept up to date during a daily window.

`plan_board_update` decides whether an update is due. The caller stores `BoardSnapshot.state` only
after sending the update, so a failed update is planned again on the next check.
"""

import json
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from hashlib import blake2b
from typing import Final

from tocsin.domain.alerts.summaries.daily_window import DailyWindow
from tocsin.domain.instant import HOUR, MINUTE, Millis

MAX_ROWS: Final = 99
"""Maximum number of monitors shown. Slack allows 100 table rows, including the header."""
MAX_NAMED: Final = 10
"""How many monitors that did not complete a run are named in the window's closing summary."""


class RowStatus(StrEnum):
    """A monitor's status on a board, in display order."""

    FAILED = "failed"
    MISSED = "missed"
    """The monitor did not report a run that was due."""
    STALE = "stale"
    """The heartbeats of the monitor's run stopped."""
    OVERRUN = "overrun"
    """The monitor's run exceeded its maximum duration."""
    LATE = "late"
    """A run is due, and the grace period has not ended."""
    UNKNOWN = "unknown"
    RUNNING = "running"
    WAITING = "waiting"
    """The next run is not due yet, and the last one was before the window opened."""
    COMPLETED = "completed"
    PAUSED = "paused"


DOWN_STATUSES: Final = frozenset(
    {RowStatus.FAILED, RowStatus.MISSED, RowStatus.STALE, RowStatus.OVERRUN}
)
_ORDER = {status: number for number, status in enumerate(RowStatus)}


@dataclass(frozen=True, kw_only=True, slots=True)
class BoardRow:
    """One monitor's row on a status board."""

    id: str
    title: str
    status: RowStatus
    since: Millis | None = None
    """When the monitor entered its status."""
    completed_at: Millis | None = None
    """The time of the last successful run."""
    duration: Millis | None = None
    """The duration of the monitor's last run."""
    error: str | None = None
    url: str | None = None
    """The URL of the monitor's page."""
    expected: bool = True
    """Whether the monitor is expected to complete a run within the board's time window."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Board:
    """The title, daily window and update intervals of a monitor status board."""

    title: str
    window: DailyWindow
    every: Millis = HOUR
    """Maximum time between updates."""
    pause: Millis = MINUTE
    """Minimum time between updates, unless a monitor fails or recovers."""
    url: str | None = None
    """The URL of the monitor list."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BoardState:
    """The stored record of the last update that was sent for a monitor status board."""

    opened_at: Millis
    """The start of the window."""
    closes_at: Millis
    sent_at: Millis
    shown: str
    """A hash of all rows, to detect changes."""
    troubled: str
    """A hash of the rows of monitors that were down."""
    closed: bool = False
    """Whether the window's summary was sent."""
    reference: str | None = None
    """The channel's id of the posted message."""

    def to_json(self) -> str:
        """Serialise the state as JSON."""
        return json.dumps(asdict(self), separators=(",", ":"))

    @classmethod
    def from_json(cls, text: str | None) -> BoardState | None:
        """Parse a stored state; return ``None`` if it is missing or invalid."""
        try:
            return cls(**json.loads(text or ""))
        except ValueError, TypeError:
            return None


@dataclass(frozen=True, kw_only=True, slots=True)
class BoardSnapshot:
    """The content of a monitor status board at one point in time."""

    board: Board
    at: Millis
    opened_at: Millis
    closes_at: Millis
    last: bool
    """Whether this is the summary at the end of the window."""
    rows: tuple[BoardRow, ...]
    """The displayed rows, failures first."""
    omitted: int
    """The number of rows that are not displayed."""
    counts: Mapping[RowStatus, int]
    """The number of monitors per status, including those not displayed."""
    expected: int
    """The number of monitors that are due within the window."""
    completed: int
    """The number of expected monitors that completed and are not down."""
    missing: tuple[BoardRow, ...]
    """The first ``MAX_NAMED`` monitors that were due in the window and did not complete."""
    state: BoardState = field(repr=False)
    """The state to store after sending, once its ``reference`` is set."""

    @property
    def all_clear(self) -> bool:
        """Whether all expected monitors completed in this window, and none is down."""
        return 0 < self.expected == self.completed and not self.down_count

    @property
    def down_count(self) -> int:
        """The number of monitors that are down."""
        return sum(self.counts.get(status, 0) for status in DOWN_STATUSES)


@dataclass(frozen=True, kw_only=True, slots=True)
class BoardPlan:
    """The status board update to send, if one is due, and the time of the next check."""

    send: BoardSnapshot | None
    check_at: Millis | None
    """The latest time for the next check; ``None`` means never."""


def plan_board_update(
    board: Board, state: BoardState | None, rows: Sequence[BoardRow], now: Millis
) -> BoardPlan:
    """Decide whether a monitor status board must be posted or updated now.

    An update is sent when the board's daily time window opens, periodically, and at once on a
    failure or recovery. Other changes wait for ``board.pause``. A summary is sent at the end.
    """
    current = board.window.current_range(now)
    if state is not None and not state.closed and (current is None or now >= state.closes_at):
        snapshot = _build_snapshot(board, rows, now, state.opened_at, state.closes_at, last=True)
        return BoardPlan(send=snapshot, check_at=now if current else board.window.next_opening(now))
    if current is None:
        return BoardPlan(send=None, check_at=board.window.next_opening(now))
    opened_at, closes_at = current
    if state is not None and state.opened_at >= opened_at:
        # The window's summary has been sent, and then the window was made longer or the clock was
        # set back. Do not open it again.
        if state.closed:
            return BoardPlan(send=None, check_at=board.window.next_opening(now))
        opened_at, closes_at = state.opened_at, min(state.closes_at, closes_at)
    else:
        state = None
    snapshot = _build_snapshot(board, rows, now, opened_at, closes_at, last=False)
    due = now if state is None else _next_update_at(board, state, snapshot.state)
    if now >= due:
        return BoardPlan(send=snapshot, check_at=min(closes_at, now + board.every))
    return BoardPlan(send=None, check_at=min(closes_at, due))


def _next_update_at(board: Board, before: BoardState, after: BoardState) -> Millis:
    if after.troubled != before.troubled:
        return before.sent_at
    return before.sent_at + (board.pause if after.shown != before.shown else board.every)


def _build_snapshot(
    board: Board,
    rows: Sequence[BoardRow],
    now: Millis,
    opened_at: Millis,
    closes_at: Millis,
    *,
    last: bool,
) -> BoardSnapshot:
    ordered = sorted(rows, key=lambda row: (_ORDER[row.status], row.title.casefold(), row.id))
    expected = [row for row in ordered if row.expected and row.status is not RowStatus.PAUSED]
    missing = [row for row in expected if not _completed_in_window(row, opened_at)]
    return BoardSnapshot(
        board=board,
        at=now,
        opened_at=opened_at,
        closes_at=closes_at,
        last=last,
        rows=tuple(ordered[:MAX_ROWS]),
        omitted=max(0, len(ordered) - MAX_ROWS),
        counts=Counter(row.status for row in ordered),
        expected=len(expected),
        completed=len(expected) - len(missing),
        missing=tuple(missing[:MAX_NAMED]),
        state=BoardState(
            opened_at=opened_at,
            closes_at=closes_at,
            sent_at=now,
            shown=_hash_rows(ordered),
            troubled=_hash_rows(row for row in ordered if row.status in DOWN_STATUSES),
            closed=last,
        ),
    )


def _completed_in_window(row: BoardRow, opened_at: Millis) -> bool:
    done = row.completed_at is not None and row.completed_at >= opened_at
    return done and row.status not in DOWN_STATUSES


def _hash_rows(rows: Iterable[BoardRow]) -> str:
    hashed = blake2b(digest_size=8)
    for row in rows:
        hashed.update(f"{row.id}\0{row.status}\0{row.since}\0".encode("utf-8", "replace"))
    return hashed.hexdigest()
