"""Reliability digests: a weekly or monthly report, sent to a channel."""

from collections.abc import Iterable
from typing import Annotated, Final, Literal, Protocol, Required, override

from pydantic import Field, with_config

from tocsin.domain.jobs.model import Json
from tocsin.domain.resources.references import Reference
from tocsin.services.alerts.report_channels import require_report_channel
from tocsin.services.common.documents import (
    READ_ONLY,
    ConfigurationStore,
    DocumentContent,
    DocumentService,
    NameField,
)
from tocsin.services.common.schemas import Tag
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.store.port import DeliveryStore
from tocsin.store.port.documents import Document, DocumentKind

DEFAULT_TITLE: Final = "Reliability report"
"""Stored with each digest, so another default would appear as a change in every plan."""


class _Store(ConfigurationStore, DeliveryStore, Protocol): ...


@with_config(STRICT)
class DigestIn(NameField, total=False):
    """A reliability summary that is sent to a channel after each week or month."""

    channel: Required[
        Annotated[str, Field(min_length=1, max_length=100, description="Not an on-call service.")]
    ]
    title: Annotated[str | None, Field(max_length=100, description="The message's heading.")]
    every: Annotated[Literal["week", "month"] | None, Field(description="By default `week`.")]
    tags: Annotated[
        list[Tag] | None,
        Field(max_length=20, description="Only jobs and monitors with all of these tags."),
    ]
    enabled: Annotated[bool | None, Field(description="By default true.")]


class DigestService(DocumentService[_Store]):
    """Validates and stores reliability digests."""

    kind = DocumentKind.DIGEST

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(DigestIn, data, READ_ONLY)
        channels = await self._store.list_documents(self._scope.namespace, DocumentKind.CHANNEL)
        channel = fields["channel"]
        require_report_channel(channel, channels, "channel", "a digest")
        content: dict[str, Json] = {
            "channel": channel,
            "title": fields.get("title") or DEFAULT_TITLE,
            "every": fields.get("every") or "week",
            "tags": [*dict.fromkeys(fields.get("tags") or ())],
        }
        return DocumentContent(data=content, enabled=fields.get("enabled") is not False)

    @override
    def references(self, document: Document) -> Iterable[Reference]:
        yield Reference("channel", DocumentKind.CHANNEL, str(document.data["channel"]))

    async def last_error(self, digest: Document) -> str | None:
        """Return why an enabled digest cannot be delivered now, or ``None`` if it can."""
        if not digest.enabled:
            return None
        name = str(digest.data["channel"])
        channels = await self._store.list_documents(digest.namespace, DocumentKind.CHANNEL)
        channel = next((channel for channel in channels if channel.name == name), None)
        if channel is None or not channel.enabled:
            return f"the channel {name!r} {'is disabled' if channel else 'no longer exists'}"
        last = (await self._store.last_deliveries(digest.namespace, [name])).get(name)
        return last.error if last else None
