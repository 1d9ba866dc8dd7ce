"""The Slack board, on a workspace of one's own that refuses what Slack refuses."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from tests.support.alerts.alerts import HOSTILE
from tests.support.channels.slack import TOKEN, FakeSlack, Post
from tests.support.channels.slack_blocks import links
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.slack.board_message import SlackBoard
from tocsin.domain.alerts.summaries.board import (
    Board,
    BoardRow,
    BoardState,
    RowStatus,
    plan_board_update,
)
from tocsin.domain.alerts.summaries.daily_window import DailyWindow
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis, parse_instant

BOARD = Board(
    title="Nightly jobs",
    window=DailyWindow.parse("00:00-06:00", timezone="Asia/Jakarta"),
    url="https://tocsin.example/monitors",
)
OPENS = parse_instant("2026-12-23T17:00:00Z")
CLOSES = OPENS + 6 * HOUR

IMPORT = BoardRow(
    id="1",
    title="nightly-import",
    status=RowStatus.FAILED,
    since=OPENS + HOUR,
    duration=95 * SECOND,
    error="exit status 3: disk full",
    url="https://tocsin.example/monitors/1",
)
BACKUP = BoardRow(
    id="2",
    title="db-backup",
    status=RowStatus.COMPLETED,
    since=OPENS + 12 * MINUTE,
    completed_at=OPENS + 12 * MINUTE,
    duration=12 * MINUTE,
)


class Looks:
    """Looks at a board as the engine does; each one with a sender of its own, as after a start."""

    def __init__(self, slack: FakeSlack, transport: Transport, **changes: Any) -> None:
        self.slack = slack
        self.means = transport
        self.kept: str | None = None
        self.board = replace(BOARD, **changes)
        self.settings = {"token": TOKEN, "channel": "#ops", "api_url": slack.url}

    async def look(self, now: Millis, *rows: BoardRow) -> Post:
        """What is at the end of the channel afterwards."""
        state = BoardState.from_json(self.kept)
        sheet = plan_board_update(self.board, state, rows, now).send
        assert sheet is not None
        self.slack.now = max(self.slack.now, now / 1_000)
        for _ in range(5):
            try:
                kept = await SlackBoard(self.settings, self.means).send(sheet, state)
            except NotificationError as failure:
                self.slack.now += (failure.retry_after or 10 * SECOND) / 1_000
            else:
                self.kept = kept.to_json()
                return self.slack.ops.read[-1]
        raise AssertionError("it was not sent")


@pytest.fixture
def looks(slack: FakeSlack, slack_transport: Transport) -> Looks:
    slack.now = OPENS / 1_000
    return Looks(slack, slack_transport)


def table(post: Post) -> Sequence[Any]:
    [found] = [block for block in post.blocks if block["type"] == "table"]
    return list(found["rows"])


async def test_a_board_is_a_message_with_one_table(looks: Looks) -> None:
    post = await looks.look(OPENS + 2 * HOUR, BACKUP, IMPORT)
    assert post.seen == (
        "🔴 Nightly jobs: 1 in trouble, 1 of 2 completed\n"
        "00:00 to 06:00, times in Asia/Jakarta. Updated 02:00 (Asia/Jakarta)\n"
        "Monitor | Status | Since | Took | Error\n"
        "🔴 nightly-import | Failed | 01:00 | 1 min 35 s | exit status 3: disk full\n"
        "✅ db-backup | Completed | 00:12 | 12 min | -\n"
        "Open in Tocsin"
    )
    assert links(post.blocks)["nightly-import"] == "https://tocsin.example/monitors/1"
    assert post.notified == set()


async def test_it_is_brought_up_to_date_in_place_also_after_a_restart(
    slack: FakeSlack, looks: Looks
) -> None:
    await looks.look(OPENS, replace(BACKUP, status=RowStatus.RUNNING, completed_at=None))
    post = await looks.look(OPENS + HOUR, BACKUP)
    assert (len(slack.ops.posts), post.edits) == (1, 1)
    assert post.seen.startswith("✅ Nightly jobs: 1 of 1 completed\n")


async def test_at_the_end_the_channel_hears_that_all_is_clear(
    slack: FakeSlack, looks: Looks
) -> None:
    await looks.look(OPENS, BACKUP)
    last = await looks.look(CLOSES, BACKUP)
    assert last.seen == "✅ Nightly jobs: all clear, 1 of 1 completed"
    assert last.thread_ts == slack.ops.posts[0].ts
    assert slack.ops.posts[0].seen.startswith(last.seen)


async def test_at_the_end_the_channel_hears_what_did_not_complete(looks: Looks) -> None:
    await looks.look(OPENS, BACKUP, IMPORT)
    last = await looks.look(CLOSES, BACKUP, IMPORT)
    assert last.seen == "🔴 Nightly jobs: 1 of 2 did not complete: nightly-import"


async def test_each_window_has_a_message_of_its_own(slack: FakeSlack, looks: Looks) -> None:
    for now in (OPENS, CLOSES, OPENS + 24 * HOUR):
        await looks.look(now, BACKUP)
    assert [post.thread_ts is None for post in slack.ops.read] == [True, False, True]


async def test_a_deleted_board_is_posted_again(slack: FakeSlack, looks: Looks) -> None:
    await looks.look(OPENS, BACKUP)
    slack.ops.posts.clear()
    await looks.look(OPENS + HOUR, BACKUP)
    assert len(slack.ops.posts) == 1


async def test_what_was_posted_while_its_answer_was_lost_is_not_posted_again(
    slack: FakeSlack, looks: Looks
) -> None:
    slack.swallow = 1
    await looks.look(OPENS, BACKUP)
    slack.swallow = 1
    await looks.look(CLOSES, BACKUP)
    assert len(slack.ops.posts) == 2


async def test_the_rows_that_slack_takes_are_shown_and_the_rest_is_counted(looks: Looks) -> None:
    rows = [
        replace(IMPORT, id=str(number), title=f"{number:04} " + "long name " * 9, error="why " * 99)
        for number in range(250)
    ]
    post = await looks.look(OPENS, *rows)
    assert len(table(post)) == 100
    assert post.seen.endswith("\nand 151 more · Open in Tocsin")


async def test_few_rows_have_room_for_whole_errors(looks: Looks) -> None:
    error = "no space left on /var/lib/postgresql while writing the archive of the night"
    post = await looks.look(OPENS, replace(IMPORT, error=error))
    assert table(post)[1][4]["text"] == error


async def test_where_slack_takes_no_table_the_board_is_a_list(
    slack: FakeSlack, looks: Looks
) -> None:
    slack.tables = False
    await looks.look(OPENS + HOUR, IMPORT, BACKUP)
    post = await looks.look(OPENS + 2 * HOUR, IMPORT, BACKUP)
    assert post.seen.splitlines()[2:] == [
        "• 🔴 nightly-import: Failed 01:00, 1 min 35 s. exit status 3: disk full",
        "• ✅ db-backup: Completed 00:12, 12 min",
        "Open in Tocsin",
    ]


async def test_a_board_without_monitors_says_so(looks: Looks) -> None:
    assert "There are no monitors to show." in (await looks.look(OPENS)).seen


@pytest.mark.slow(except_for=["empty"])
@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE.keys())
async def test_what_users_typed_stays_text(
    slack: FakeSlack, slack_transport: Transport, text: str
) -> None:
    looks = Looks(slack, slack_transport, title=text)
    row = replace(IMPORT, title=text, error=text)
    for now in (OPENS, OPENS + HOUR, CLOSES):
        await looks.look(now, *(replace(row, id=str(number)) for number in range(120)))
    slack.tables = False
    await looks.look(OPENS + 24 * HOUR, row)
    assert {who for post in slack.ops.posts for who in post.notified} == set()
