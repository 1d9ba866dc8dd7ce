"""Boards: tables of monitors that are kept up to date in a Slack channel."""

from collections.abc import Iterable, Mapping
from typing import Protocol, override

from tocsin.domain.alerts.summaries.board import Board
from tocsin.domain.alerts.summaries.daily_window import DAYS, DailyWindow
from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, MINUTE
from tocsin.domain.jobs.model import Json
from tocsin.domain.resources.references import Reference
from tocsin.services.alerts.schemas import BoardIn
from tocsin.services.common.documents import (
    READ_ONLY,
    ConfigurationStore,
    DocumentContent,
    DocumentService,
)
from tocsin.services.common.durations import require_duration
from tocsin.services.common.validation import validate_input
from tocsin.store.port import MetadataReader
from tocsin.store.port.documents import Document, DocumentKind

WHOLE_DAY = "00:00-24:00"


class _Store(ConfigurationStore, MetadataReader, Protocol): ...


class BoardService(DocumentService[_Store]):
    """Validates and stores boards."""

    kind = DocumentKind.BOARD

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(BoardIn, data, READ_ONLY)
        kinds = {
            channel.name: channel.data.get("kind")
            for channel in await self._store.list_documents(
                self._scope.namespace, DocumentKind.CHANNEL
            )
        }
        channel = fields["channel"]
        if kinds.get(channel) != "slack":
            slack = ", ".join(sorted(name for name, kind in kinds.items() if kind == "slack"))
            message = f"must be a channel of kind slack; available: {slack or 'none yet'}"
            raise InvalidInput.of("channel", message, "unknown_channel")
        every = fields.get("every")
        content: dict[str, Json] = {
            "channel": channel,
            "title": fields.get("title") or name,
            "window": fields.get("window") or WHOLE_DAY,
            "timezone": fields.get("timezone") or "UTC",
            "days": list(fields.get("days") or DAYS),
            "tags": list(fields.get("tags") or ()),
            "every": format_duration(
                require_duration("1h" if every is None else every, "every", 5 * MINUTE, DAY)
            ),
        }
        try:
            parse_board(content, None)
        except ValueError as error:
            raise InvalidInput.of("window", str(error)) from None
        return DocumentContent(data=content, enabled=fields.get("enabled") is not False)

    @override
    def references(self, document: Document) -> Iterable[Reference]:
        yield Reference("channel", DocumentKind.CHANNEL, str(document.data["channel"]))

    async def last_error(self, board: Document) -> str | None:
        """Return the error of the board's last update, if it failed."""
        return (
            (await self._store.get_metadata(last_error_key(board)) or None)
            if board.enabled
            else None
        )


def last_error_key(board: Document) -> str:
    """Return the store metadata key under which a board's last error is saved."""
    return f"board_error/{board.namespace}/{board.name}/{board.created_at}"


def parse_board(data: Mapping[str, Json], url: str | None) -> Board:
    """Build a Slack board from stored data; raises ``ValueError`` if its hours are invalid."""
    days = data["days"]
    # The board's fields were validated when it was stored.
    assert isinstance(days, list)  # noqa: S101
    return Board(
        title=str(data["title"]),
        window=DailyWindow.parse(
            str(data["window"]), timezone=str(data["timezone"]), days=[str(day) for day in days]
        ),
        every=parse_duration(str(data["every"])),
        url=url,
    )
