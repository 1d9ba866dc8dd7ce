"""Explanations of common JSON syntax errors."""

from collections import Counter
from typing import Any

_QUOTES = frozenset("\u201c\u201d\u201e\u2018\u2019\u00ab\u00bb")
_PYTHON = {"True": "true", "False": "false", "None": "null"}
_CONTEXT_CHARS = 200
"""Characters examined on each side of an error."""


class RepeatedKey(Exception):
    """Raised when a JSON object contains the same key twice."""


def reject_repeated_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Build a dict as an ``object_pairs_hook``; raise ``RepeatedKey(key)`` for a duplicate key."""
    values = dict(pairs)
    if len(values) < len(pairs):
        counts = Counter(name for name, _ in pairs)
        raise RepeatedKey(next(name for name, count in counts.items() if count > 1))
    return values


def explain_non_json_syntax(text: str, at: int) -> str | None:
    """Return an error message if the JSON has a comment or typographic quote at ``at``.

    Parsing the text as YAML instead would misread these too.
    """
    if text.startswith(("//", "/*"), at):
        return "JSON has no comments; remove this one"
    if text[at : at + 1] in _QUOTES:
        return f'{text[at]} is no quotation mark of JSON; write "'
    return None


def explain_json_error(text: str, at: int) -> str | None:
    """Explain a common syntax error at a position, with its fix."""
    before, rest = text[max(0, at - _CONTEXT_CHARS) : at].rstrip(), text[at : at + _CONTEXT_CHARS]
    if rest.startswith(","):  # some parsers point at the comma, others at the bracket
        before, rest = ",", rest[1:].lstrip()
    if before.endswith(",") and rest.startswith(("}", "]")):
        return f"JSON allows no comma before {rest[0]}; remove it"
    if rest.startswith("'"):
        return 'JSON has no single quotes; write "'
    if rest.startswith("\u00a0"):
        return "this is a no-break space (U+00A0); write a plain one"
    for word, right in _PYTHON.items():
        if rest.startswith(word):
            return f"write {right} instead of {word}"
    return explain_non_json_syntax(text, at)


def locate_decode_error(error: UnicodeDecodeError) -> tuple[int, int]:
    """Return the line and column of the first byte that could not be decoded."""
    before = error.object[: error.start].decode(error.encoding, errors="replace")
    before = before.removeprefix("\ufeff")
    return before.count("\n") + 1, len(before) - before.rfind("\n")
