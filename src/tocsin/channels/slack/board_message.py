"""The Slack board: one message with a table of monitor statuses, edited in place.

Slack does not notify users of edits, so the summary at the end of the board's time window is posted
as a reply that also appears in the channel.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from tocsin.channels import texts
from tocsin.channels.port import Transport
from tocsin.channels.settings import SettingValues
from tocsin.channels.slack.api import MESSAGE_GONE, MessageRef, SlackApi, slack_timestamp
from tocsin.channels.slack.channel import NOT_EDITABLE, Slack
from tocsin.channels.slack.errors import SlackError
from tocsin.channels.slack.text import (
    MAX_MARKUP_BYTES,
    BulletList,
    Hyperlink,
    Line,
    Message,
    Paragraph,
    Part,
    Text,
    Timestamp,
    build_message,
    render_mrkdwn,
    render_section,
)
from tocsin.domain.alerts.summaries.board import BoardRow, BoardSnapshot, BoardState, RowStatus
from tocsin.domain.alerts.summaries.daily_window import DAYS
from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.schedule.zones import to_local_datetime
from tocsin.domain.sentences import capitalize
from tocsin.domain.wording.reasons import get_past_words

_MAX_TABLE: Final = 9_500
"""Maximum total length of cells and URLs. Slack allows 10,000 characters."""
_MAX_INPUT: Final = 1_000
"""Names and errors are cut to this length before they are cleaned."""
_LAYOUTS: Final = (
    (60, 200, True),
    (50, 80, True),
    (50, 80, False),
    (40, 30, False),
    (30, 0, False),
)
"""Table layouts in order of preference: name length, error length, and whether names are links."""
_HEADER: Final = ("Monitor", "Status", "Since", "Took", "Error")
_COLUMNS: Final[list[Json]] = [
    {"is_wrapped": True},
    {"is_wrapped": False},
    {"is_wrapped": False},
    {"align": "right"},
    {"is_wrapped": True},
]

_SIGNS: Final[Mapping[RowStatus, str]] = {
    RowStatus.FAILED: "🔴",
    RowStatus.MISSED: "🔴",
    RowStatus.STALE: "🔴",
    RowStatus.OVERRUN: "🔴",
    RowStatus.LATE: "🟡",
    RowStatus.UNKNOWN: "❔",
    RowStatus.RUNNING: "🔄",
    RowStatus.WAITING: "⚪",
    RowStatus.COMPLETED: "✅",
    RowStatus.PAUSED: "💤",
}


class SlackBoard:
    """Posts and updates a table of monitor statuses (a board) in one Slack channel."""

    def __init__(self, settings: Mapping[str, Json], transport: Transport) -> None:
        """Create a board from the validated settings of a ``slack`` channel."""
        values = SettingValues(Slack.settings, settings)
        self._api = SlackApi(values, transport)
        self._channel = values.text("channel")

    async def send(self, snapshot: BoardSnapshot, state: BoardState | None) -> BoardState:
        """Post or edit the board's Slack message, and return the new state to save.

        ``state`` is the previously saved state. Raises ``NotificationError`` if sending fails; a
        retry is safe.
        """
        rendered = board_message(snapshot)
        key = f"{snapshot.board.title} {snapshot.opened_at}"
        posted = _message_ref(state) if state and state.opened_at == snapshot.opened_at else None
        if posted is not None:
            try:
                await self._api.edit(posted, rendered)
            except SlackError as rejected:
                if rejected.code not in MESSAGE_GONE | NOT_EDITABLE:
                    raise
                key = f"{key} {snapshot.at}"
                posted = None
        if posted is None:
            posted = await self._post_if_absent(self._channel, rendered, key, snapshot)
        if snapshot.last and (snapshot.expected or snapshot.down_count):
            content = build_message([Paragraph([_render_headline(snapshot)])])
            await self._post_if_absent(
                posted.channel, content, f"{key} summary", snapshot, thread=posted.ts
            )
        return replace(snapshot.state, reference=f"{posted.channel} {posted.ts}")

    async def _post_if_absent(
        self, channel: str, content: Message, key: str, snapshot: BoardSnapshot, thread: str = ""
    ) -> MessageRef:
        """Post a Slack message, unless a search finds that it has already been posted."""
        after = slack_timestamp(snapshot.opened_at - MINUTE)
        found = await self._api.find(channel, key=key, after=after, thread=thread)
        return found or await self._api.post(
            channel, content, key=key, thread=thread, broadcast=bool(thread)
        )


def _message_ref(state: BoardState) -> MessageRef | None:
    channel, _, ts = (state.reference or "").partition(" ")
    return MessageRef(channel=channel, ts=ts) if ts else None


def board_message(snapshot: BoardSnapshot) -> Message:
    """Render monitor statuses as a Slack table, with a bullet list as the fallback."""
    head: list[Part] = [Paragraph([_render_headline(snapshot), _render_time_window(snapshot)])]
    tail: list[Part] = (
        [Paragraph([line])] if (line := _render_footer(snapshot, snapshot.omitted)) else []
    )
    budget = MAX_MARKUP_BYTES - len(render_mrkdwn([*head, *tail]).encode())
    simple = build_message([*head, *_render_bullet_list(snapshot, budget)])
    if not snapshot.rows:
        return build_message([*head, Paragraph([[Text("There are no monitors to show.")]]), *tail])
    return Message(
        text=simple.text,
        blocks=[*build_message(head).blocks, _render_table(snapshot), *build_message(tail).blocks],
        fallback=simple,
    )


def _render_headline(snapshot: BoardSnapshot) -> Line:
    """Build the board's headline, which says how many monitors have completed their runs.

    The final headline names the monitors that did not complete.
    """
    title = texts.truncate(texts.one_line(snapshot.board.title), texts.MAX_NAME) or "Monitors"
    done = f"{snapshot.completed:,} of {snapshot.expected:,} completed"
    if not snapshot.expected:
        done = "nothing was due" if snapshot.last else "nothing is due"
    if snapshot.last and snapshot.missing:
        missing = snapshot.expected - snapshot.completed
        text = f"{title}: {missing:,} of {snapshot.expected:,} did not complete"
        names = [
            texts.truncate(texts.one_line(row.title), 60) or row.id for row in snapshot.missing
        ]
        omitted = missing - len(names)
        more = f" and {omitted:,} more" if omitted else ""
        return [Text("🔴 "), Text(text, bold=True), Text(f": {', '.join(names)}{more}")]
    if snapshot.last and snapshot.all_clear:
        return [Text("✅ "), Text(f"{title}: all clear", bold=True), Text(f", {done}")]
    progress = "✅" if snapshot.all_clear else "🔄" if snapshot.expected else "⚪"
    sign = "🔴" if snapshot.down_count else progress
    down = f"{snapshot.down_count:,} in trouble, " if snapshot.down_count else ""
    return [Text(f"{sign} "), Text(title, bold=True), Text(f": {down}{done}")]


def _render_time_window(snapshot: BoardSnapshot) -> Line:
    def format_time(instant: Millis) -> str:
        return _format_time(instant, snapshot.at, zone)

    zone = snapshot.board.window.timezone
    window = (
        f"{format_time(snapshot.opened_at)} to {format_time(snapshot.closes_at)}, times in {zone}"
    )
    return [
        Text(f"{window}. Updated "),
        Timestamp(snapshot.at, f"{format_time(snapshot.at)} ({zone})"),
    ]


def _format_time(instant: Millis, now: Millis, zone: str) -> str:
    """Format a time as ``01:30`` if today, ``Thu 01:30`` within six days, or else as a date."""
    then, today = to_local_datetime(instant, zone), to_local_datetime(now, zone)
    if then.date() == today.date():
        return f"{then:%H:%M}"
    if abs(instant - now) < 6 * DAY:
        return f"{DAYS[then.weekday()].title()} {then:%H:%M}"
    return f"{then:%Y-%m-%d}"


def _render_footer(snapshot: BoardSnapshot, omitted: int) -> Line:
    line: list[Text | Hyperlink] = [Text(f"and {omitted:,} more")] if omitted else []
    if snapshot.board.url is not None:
        line += [Text(" · " if line else ""), Hyperlink("Open in Tocsin", snapshot.board.url)]
    return line


def _render_table(snapshot: BoardSnapshot) -> Json:
    """Build the table of monitor statuses, with as much detail as Slack's size limit allows."""
    rows: list[Json] = []
    for name, error, linked in _LAYOUTS:
        cells = [_format_row_cells(row, snapshot, name, error) for row in snapshot.rows]
        urls = [row.url if linked else None for row in snapshot.rows]
        size = sum(texts.utf16_length(cell) for row in cells for cell in row)
        rows = [_render_table_row(row, url) for row, url in zip(cells, urls, strict=True)]
        if size + sum(len(url or "") for url in urls) <= _MAX_TABLE:
            break
    header: list[Json] = [{"type": "raw_text", "text": title} for title in _HEADER]
    return {"type": "table", "column_settings": _COLUMNS, "rows": [header, *rows]}


def _format_row_cells(
    row: BoardRow, snapshot: BoardSnapshot, name: int, error: int
) -> Sequence[str]:
    # A row's status has the value of the alert type that it stands for, or is its own label.
    sign, status = _SIGNS[row.status], capitalize(get_past_words(row.status, row.error).label)
    zone = snapshot.board.window.timezone
    since = "" if row.since is None else _format_time(row.since, snapshot.at, zone)
    took = "" if row.duration is None else texts.format_elapsed(row.duration)
    title = texts.truncate(texts.one_line(row.title[:_MAX_INPUT]), name) or row.id[:name]
    reason = texts.truncate(
        texts.one_line(texts.mask_credentials_cached((row.error or "")[:_MAX_INPUT])), error
    )
    return (f"{sign} {title}", status, since, took, reason)


def _render_table_row(cells: Sequence[str], url: str | None) -> Json:
    first: Json = {"type": "raw_text", "text": cells[0]}
    if url is not None:
        sign, _, title = cells[0].partition(" ")
        first = {
            "type": "rich_text",
            "elements": [render_section([Text(f"{sign} "), Hyperlink(title, url)])],
        }
    # Slack rejects empty cells.
    others: list[Json] = [{"type": "raw_text", "text": cell or "-"} for cell in cells[1:]]
    return [first, *others]


def _render_bullet_list(snapshot: BoardSnapshot, budget: int) -> Sequence[Part]:
    """Render as many of the board's rows as fit in ``budget`` bytes as a bullet list."""
    lines: list[Line] = []
    budget -= 30  # for the count of the omitted rows
    for row in snapshot.rows:
        title, status, since, took, reason = _format_row_cells(row, snapshot, 60, 100)
        details = ", ".join(filter(None, (f"{status} {since}".strip(), took)))
        line = [Text(title, bold=True), Text(f": {details}{'. ' if reason else ''}{reason}")]
        budget -= len(render_mrkdwn([BulletList([line])]).encode()) + 1
        if budget < 0:
            break
        lines.append(line)
    more = _render_footer(snapshot, snapshot.omitted + len(snapshot.rows) - len(lines))
    return [BulletList(lines), Paragraph([more] if more else [])]
