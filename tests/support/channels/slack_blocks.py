"""What Slack documents of blocks: which it refuses, whom they mention, and how they look.

https://docs.slack.dev/reference/block-kit. Where it names no limit for rich text, that of a text
object holds here.
"""

import re
from collections.abc import Iterator
from typing import Any

MOST_BLOCKS = 50
LONGEST_TEXT = 3_000
LONGEST_HEADER = 150
LONGEST_TABLE = 10_000

_DATE_TOKENS = re.compile(
    r"\{(day_divider_pretty|date_num|date_slash|(date|date_short|date_long|date_long_full)"
    r"(_pretty)?|time|time_secs|ago)\}"
)
_MENTION = re.compile(
    r"<(@[UW][A-Z0-9]+|!channel|!here|!everyone|!subteam\^S[A-Z0-9]+)(?:\|[^>]*)?>"
)
_MARKUP = re.compile(r"<([^<>|]+)(?:\|([^<>]*))?>")
_KEYS = {
    "section": {"text", "fields", "expand", "accessory"},
    "header": {"text"},
    "context": {"elements"},
    "divider": set(),
    "rich_text": {"elements"},
    "table": {"rows", "column_settings"},
    "rich_text_section": {"elements"},
    "rich_text_quote": {"elements", "border"},
    "rich_text_preformatted": {"elements", "border"},
    "rich_text_list": {"elements", "style", "indent", "offset", "border"},
    "text": {"text", "style"},
    "link": {"url", "text", "unsafe", "style"},
    "user": {"user_id", "style"},
    "usergroup": {"usergroup_id", "style"},
    "broadcast": {"range", "style"},
    "date": {"timestamp", "format", "timezone", "url", "fallback", "style"},
    "raw_text": {"text"},
    "mrkdwn": {"text", "verbatim"},
    "plain_text": {"text", "emoji"},
}


def refusals(blocks: Any) -> list[str]:
    """Why Slack refuses the blocks of a message; empty: it takes them."""
    if not isinstance(blocks, list) or not all(isinstance(block, dict) for block in blocks):
        return ["blocks is not a list of objects"]
    found = [why for number, block in enumerate(blocks) for why in _block(block, f"/{number}")]
    if len(blocks) > MOST_BLOCKS:
        found.append(f"no more than {MOST_BLOCKS} items allowed")
    ids = [block["block_id"] for block in blocks if "block_id" in block]
    if len(set(ids)) < len(ids) or any(len(one) > 255 for one in ids):
        found.append("block_id is too long or not unique")
    if sum(block.get("type") == "table" for block in blocks) > 1:
        found.append("only_one_table_allowed")
    return found


def _block(block: dict[str, Any], at: str) -> Iterator[str]:
    kind = block.get("type")
    yield from _keys(block, at, "block_id")
    match kind:
        case "section":
            texts = [*([block["text"]] if "text" in block else []), *block.get("fields", [])]
            if not texts or len(block.get("fields", [])) > 10:
                yield f"{at}: a text or up to 10 fields are needed"
            for text in texts:
                yield from _object(text, at, {"mrkdwn", "plain_text"}, LONGEST_TEXT)
        case "header":
            yield from _object(block.get("text"), at, {"plain_text"}, LONGEST_HEADER)
        case "context":
            if not 1 <= len(block.get("elements", [])) <= 10:
                yield f"{at}: 1 to 10 elements are needed"
            for text in block.get("elements", []):
                yield from _object(text, at, {"mrkdwn", "plain_text"}, LONGEST_TEXT)
        case "rich_text":
            yield from _rich(block, at)
        case "table":
            yield from _table(block, at)
        case "divider":
            pass
        case _:
            yield f"{at}: unsupported type: {kind}"


def _keys(value: dict[str, Any], at: str, *more: str) -> Iterator[str]:
    unknown = set(value) - _KEYS.get(str(value.get("type")), set()) - {"type", *more}
    if unknown:
        yield f"{at}: invalid additional property: {', '.join(sorted(unknown))}"


def _object(text: Any, at: str, kinds: set[str], longest: int) -> Iterator[str]:
    if not isinstance(text, dict) or text.get("type") not in kinds:
        yield f"{at}: must be a text object of {kinds}"
        return
    yield from _keys(text, at)
    if not 1 <= len(text.get("text", "")) <= longest:
        yield f"{at}: must be from 1 to {longest} characters"


def _rich(block: dict[str, Any], at: str) -> Iterator[str]:
    elements = block.get("elements")
    if not isinstance(elements, list) or not elements:
        yield f"{at}: missing required field: elements"
        return
    for number, element in enumerate(elements):
        here = f"{at}/elements/{number}"
        yield from _keys(element, here)
        match element.get("type"):
            case "rich_text_list":
                if element.get("style") not in {"bullet", "ordered"} or not element["elements"]:
                    yield f"{here}: must have a style and elements"
                for item in element["elements"]:
                    if item.get("type") != "rich_text_section":
                        yield f"{here}: must be a section"
                    yield from _pieces(item, here)
            case "rich_text_section" | "rich_text_quote" | "rich_text_preformatted":
                yield from _pieces(element, here)
            case other:
                yield f"{here}: unsupported type: {other}"
    if len(look([block])) > LONGEST_TEXT:
        yield f"{at}: must be less than {LONGEST_TEXT} characters"


def _pieces(section: dict[str, Any], at: str) -> Iterator[str]:
    for piece in section.get("elements", ()):
        yield from _keys(piece, at)
        match piece.get("type"):
            case "text":
                if not piece.get("text"):
                    yield f"{at}: must be more than 0 characters"
            case "link":
                url = piece.get("url", "")
                if not re.fullmatch(r"https?://[^\s<>|\"]{1,2990}", url) or not piece.get("text"):
                    yield f"{at}: invalid url {url!r}"
            case "user":
                if not re.fullmatch(r"[UW][A-Z0-9]+", piece.get("user_id", "")):
                    yield f"{at}: invalid user"
            case "usergroup":
                if not re.fullmatch(r"S[A-Z0-9]+", piece.get("usergroup_id", "")):
                    yield f"{at}: invalid group"
            case "broadcast":
                if piece.get("range") not in {"channel", "here", "everyone"}:
                    yield f"{at}: invalid range"
            case "date":
                rest = _DATE_TOKENS.sub("", piece.get("format", ""))
                if not isinstance(piece.get("timestamp"), int) or "{" in rest:
                    yield f"{at}: invalid date"
            case other:
                yield f"{at}: unsupported type: {other}"


def _table(block: dict[str, Any], at: str) -> Iterator[str]:
    rows = block.get("rows", [])
    if not 1 <= len(rows) <= 100 or {len(row) for row in rows} - {*range(1, 21)}:
        yield f"{at}: 1 to 100 rows of 1 to 20 cells are needed"
    if len({len(row) for row in rows}) > 1:
        yield f"{at}: all rows need as many cells"
    if len(block.get("column_settings", [])) > 20:
        yield f"{at}: at most 20 columns can be set"
    for setting in block.get("column_settings", []):
        if setting is not None and not set(setting) <= {"align", "is_wrapped"}:
            yield f"{at}: invalid column setting"
    for cell in (cell for row in rows for cell in row):
        if cell.get("type") == "rich_text":
            yield from _rich(cell, at)
        elif cell.get("type") != "raw_text" or not cell.get("text"):
            yield f"{at}: a cell is a raw_text with a text, or a rich_text"
    if sum(len(_cell(cell)) for row in rows for cell in row) > LONGEST_TABLE:
        yield f"{at}: must be less than {LONGEST_TABLE} characters"


def mentioned(text: str, blocks: list[dict[str, Any]]) -> set[str]:
    """Whom a message notifies, by the markup of its text and by its blocks."""
    found = {one[1] for one in _MENTION.finditer(text)}

    def walk(value: Any) -> None:
        if isinstance(value, list):
            for one in value:
                walk(one)
        elif isinstance(value, dict):
            match value.get("type"):
                case "user":
                    found.add(f"@{value['user_id']}")
                case "usergroup":
                    found.add(f"!subteam^{value['usergroup_id']}")
                case "broadcast":
                    found.add(f"!{value['range']}")
                case "mrkdwn":
                    found.update(one[1] for one in _MENTION.finditer(value["text"]))
            for one in value.values():
                walk(one)

    walk(blocks)
    return found


def look(blocks: list[dict[str, Any]]) -> str:
    """What a person reads, without styles; dates as their fallback."""
    return "\n".join(_seen(block) for block in blocks)


def links(blocks: list[dict[str, Any]]) -> dict[str, str]:
    """The addresses that a message leads to, by their texts."""
    found = {}
    for block in blocks:
        if block.get("type") == "link":
            found[block["text"]] = block["url"]
        found |= links([one for one in block.get("elements", ()) if isinstance(one, dict)])
        found |= links([cell for row in block.get("rows", ()) for cell in row])
    return found


def read_markup(text: str) -> str:
    """What a person reads where only the text is shown."""

    plain = _MARKUP.sub(lambda found: found[2] or found[1], text)
    return plain.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")


def _cell(cell: dict[str, Any]) -> str:
    return str(cell.get("text") or _seen(cell))


def _seen(value: dict[str, Any]) -> str:
    match value.get("type"):
        case "text" | "raw_text" | "plain_text":
            return str(value["text"])
        case "mrkdwn":
            return read_markup(value["text"])
        case "link":
            return str(value["text"])
        case "date":
            return str(value["fallback"])
        case "user":
            return f"@{value['user_id']}"
        case "usergroup":
            return f"@{value['usergroup_id']}"
        case "broadcast":
            return f"@{value['range']}"
        case "header" | "section":
            return _seen(value["text"])
        case "rich_text":
            return "\n".join(map(_seen, value["elements"]))
        case "rich_text_list":
            return "\n".join("• " + _seen(one) for one in value["elements"])
        case "rich_text_quote":
            return "> " + "".join(map(_seen, value["elements"])).replace("\n", "\n> ")
        case "table":
            return "\n".join(" | ".join(map(_cell, row)) for row in value["rows"])
        case _:
            return "".join(map(_seen, value.get("elements", ())))
