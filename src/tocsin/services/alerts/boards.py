"""Boards: tables of monitors that are kept up to date in a Slack channel."""

from collections.abc import Mapping

from typing_extensions import override

from tocsin.domain.alerts.board import DAYS, Board, Window
from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, MINUTE
from tocsin.domain.job import Json
from tocsin.services.alerts.documents import Content, DocumentService
from tocsin.services.alerts.shapes import BOARD, BOARD_FIELDS, READ_ONLY
from tocsin.services.common.checking import check
from tocsin.services.common.durations import require_duration
from tocsin.store.port.documents import Document, DocumentKind

WHOLE_DAY = "00:00-24:00"


class BoardService(DocumentService):
    """Keeps boards."""

    kind = DocumentKind.BOARD

    @override
    async def read(self, name: str, data: object, before: Document | None) -> Content:
        given = check(BOARD, data, BOARD_FIELDS, READ_ONLY)
        known = {
            one.name: one.data.get("kind")
            for one in await self._store.list_documents(self._scope.namespace, DocumentKind.CHANNEL)
        }
        channel = given["channel"]
        if known.get(channel) != "slack":
            slack = ", ".join(sorted(one for one, kind in known.items() if kind == "slack"))
            message = f"is no channel of kind slack; there is {slack or 'none yet'}"
            raise InvalidInput.of("channel", message, "unknown_channel")
        every = given.get("every")
        content: dict[str, Json] = {
            "channel": channel,
            "title": given.get("title") or name,
            "window": given.get("window") or WHOLE_DAY,
            "timezone": given.get("timezone") or "UTC",
            "days": list(given.get("days") or DAYS),
            "tags": list(given.get("tags") or ()),
            "every": format_duration(
                require_duration("1h" if every is None else every, "every", 5 * MINUTE, DAY)
            ),
        }
        try:
            board_of(content, None)
        except ValueError as error:
            raise InvalidInput.of("window", str(error)) from None
        return Content(data=content, enabled=given.get("enabled") is not False)

    async def error_of(self, board: Document) -> str | None:
        """Why a board could not be sent the last time."""
        return (await self._store.get_fact(error_fact(board)) or None) if board.enabled else None


def error_fact(board: Document) -> str:
    """The fact that holds a board's last error; empty after a success."""
    return f"board_error/{board.namespace}/{board.name}/{board.created_at}"


def board_of(data: Mapping[str, Json], url: str | None) -> Board:
    """The board of a document; raises ``ValueError`` where its window cannot be read."""
    days = data["days"]
    assert isinstance(days, list)  # noqa: S101  # as it was written
    return Board(
        title=str(data["title"]),
        window=Window.read(
            str(data["window"]), timezone=str(data["timezone"]), days=[str(day) for day in days]
        ),
        every=parse_duration(str(data["every"])),
        url=url,
    )
