"""Building blocks of Slack messages, rendered both as rich text and as mrkdwn.

User text is never interpreted. In rich text it is a literal element. In mrkdwn, ``&``, ``<`` and
``>`` are escaped, so it can neither mention people nor disguise a link.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final, TypeAlias, assert_never

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json

MAX_MARKUP_BYTES: Final = 3_000
"""The maximum size of a message's markup. ``chat.update`` rejects more than 4,000 bytes."""
_DATE: Final = "{date_short_pretty} at {time}"
_BROADCASTS: Final = ("channel", "here", "everyone")
_MEMBER = re.compile(r"(?:<@)?@?([UW][A-Z0-9]{6,30})>?")
_GROUP = re.compile(r"(?:<!subteam\^)?@?(S[A-Z0-9]{6,30})>?")
_BROADCAST = re.compile(r"(?:<!)?@?(channel|here|everyone)>?")


@dataclass(frozen=True, slots=True)
class Text:
    """Literal text."""

    text: str
    bold: bool = False


@dataclass(frozen=True, slots=True)
class Hyperlink:
    """A link with a label."""

    text: str
    url: str


@dataclass(frozen=True, slots=True)
class Timestamp:
    """A time that Slack shows in the reader's zone, with ``fallback`` text for older clients."""

    at: Millis
    fallback: str
    bold: bool = False


@dataclass(frozen=True, slots=True)
class Mention:
    """A mention of a member id, a group id, ``channel`` or ``here``."""

    who: str


Inline: TypeAlias = Text | Hyperlink | Timestamp | Mention
Line: TypeAlias = Sequence[Inline]


@dataclass(frozen=True, slots=True)
class Paragraph:
    """A paragraph of a Slack message, made of lines of inline elements."""

    lines: Sequence[Line]


@dataclass(frozen=True, slots=True)
class BulletList:
    """A bulleted list."""

    lines: Sequence[Line]


@dataclass(frozen=True, slots=True)
class Quote:
    """A block quote, used for errors and output."""

    text: str


Part: TypeAlias = Paragraph | BulletList | Quote


@dataclass(frozen=True, kw_only=True, slots=True)
class Message:
    """A Slack message payload."""

    text: str
    """The mrkdwn version, for notifications, screen readers and rejected blocks."""
    blocks: Sequence[Json] = ()
    fallback: Message | None = None
    """The message to send if Slack rejects the blocks; ``None`` sends only the text."""


def build_message(parts: Sequence[Part]) -> Message:
    """Build a Slack message from paragraphs, bullet lists and quotes, omitting empty ones."""
    blocks: list[Json] = []
    for _, items in groupby(parts, key=lambda part: isinstance(part, BulletList)):
        if elements := [element for part in items for element in _render_block_elements(part)]:
            blocks.append({"type": "rich_text", "elements": elements})
    return Message(text=render_mrkdwn(parts), blocks=blocks)


def render_mrkdwn(parts: Iterable[Part]) -> str:
    """Render message parts in Slack's mrkdwn syntax, dropping lines beyond the size limit."""
    lines: list[str] = []
    for part in parts:
        match part:
            case Paragraph(lines=items):
                lines += ["".join(map(_to_markup, line)) for line in items]
            case BulletList(lines=items):
                lines += ["• " + "".join(map(_to_markup, line)) for line in items]
            case Quote(text=text):
                lines += [f"&gt; {escape_mrkdwn(line)}" for line in text.splitlines()]
            case _:
                assert_never(part)
    length = 0
    for number, line in enumerate(lines):
        length += len(line.encode("utf-8", "replace")) + 1
        if length > MAX_MARKUP_BYTES:
            return "\n".join((*lines[:number], "…"))
    return "\n".join(lines)


def parse_member(text: str | None) -> Mention | None:
    """Parse a member or group id; return ``None`` for any other text."""
    found = _MEMBER.fullmatch(text or "") or _GROUP.fullmatch(text or "")
    return Mention(found[1]) if found else None


def parse_mention(text: str) -> Mention | None:
    """Parse a Slack mention of a user, a group or everyone (``@channel``).

    Use it only for channel settings, so that monitored programs cannot notify a whole channel.
    """
    found = _BROADCAST.fullmatch(text)
    return Mention(found[1]) if found else parse_member(text)


def escape_mrkdwn(text: str) -> str:
    """Escape mrkdwn control characters."""
    return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


def _escape_url(url: str) -> str:
    """Percent-encode the characters that would end a URL in mrkdwn."""
    for character in '<>|" ':
        url = url.replace(character, f"%{ord(character):02X}")
    return url


def _to_markup(element: Inline) -> str:
    match element:
        case Text(text=text, bold=bold):
            plain, inner = escape_mrkdwn(text), escape_mrkdwn(text.strip())
            return plain.replace(inner, f"*{inner}*") if bold and inner else plain
        case Hyperlink(text=text, url=url):
            return f"<{escape_mrkdwn(_escape_url(url))}|{escape_mrkdwn(text)}>"
        case Timestamp(at=at, fallback=fallback):
            return f"<!date^{at // 1_000}^{_DATE}|{escape_mrkdwn(fallback)}>"
        case Mention(who=who):
            if who in _BROADCASTS:
                return f"<!{who}>"
            return f"<!subteam^{who}>" if who.startswith("S") else f"<@{who}>"
        case _:
            assert_never(element)


def _render_block_elements(part: Part) -> list[Json]:
    match part:
        case Paragraph(lines=lines):
            pieces: list[Inline] = []
            for line in lines:
                pieces += (Text("\n"), *line) if pieces else line
            return [render_section(pieces)] if pieces else []
        case BulletList(lines=lines):
            points: dict[str, Json] = {"type": "rich_text_list", "style": "bullet"}
            return (
                [{**points, "elements": [render_section(line) for line in lines]}] if lines else []
            )
        case Quote(text=text):
            quoted: list[Json] = [{"type": "text", "text": text}]
            return [{"type": "rich_text_quote", "elements": quoted}] if text else []
        case _:
            assert_never(part)


def render_section(line: Line) -> Json:
    """Render a line as a rich text section."""
    elements: list[Json] = [
        _render_inline_element(element)
        for element in line
        if not isinstance(element, Text) or element.text
    ]
    return {"type": "rich_text_section", "elements": elements}


def _render_inline_element(element: Inline) -> Json:
    match element:
        case Text(text=text, bold=bold):
            plain: dict[str, Json] = {"type": "text", "text": text}
            return {**plain, "style": {"bold": True}} if bold else plain
        case Hyperlink(text=text, url=url):
            return {"type": "link", "url": _escape_url(url), "text": text}
        case Timestamp(at=at, fallback=fallback, bold=bold):
            date: dict[str, Json] = {"type": "date", "timestamp": at // 1_000, "format": _DATE}
            date["fallback"] = fallback
            return {**date, "style": {"bold": True}} if bold else date
        case Mention(who=who):
            if who in _BROADCASTS:
                return {"type": "broadcast", "range": who}
            if who.startswith("S"):
                return {"type": "usergroup", "usergroup_id": who}
            return {"type": "user", "user_id": who}
        case _:
            assert_never(element)
