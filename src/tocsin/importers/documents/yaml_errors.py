"""Conversion of PyYAML's syntax errors to messages that say how to fix the file."""

import re
from typing import Any

import yaml  # type: ignore[import-untyped]

from tocsin.importers.documents.yaml_values import TOO_DEEP, UNQUOTED_PLACEHOLDER, ParseError

_RESERVED_FIRST = frozenset("*@`%&?|>")
_IN_BRACES = re.compile(r"[,\]}]")
_REPORTED_LATE = frozenset({"found unexpected end of stream", "could not find expected ':'"})
_SPACES = {"\t": "a tab", "\u00a0": "a no-break space", "\u3000": "an ideographic space"}
_EXPLANATIONS = {
    "exceeded maximum nesting depth": TOO_DEEP,
    "could not find expected ':'": "a field is written as its name, a colon and a space",
    "mapping values are not allowed in this context": "a colon with a space makes a field, which "
    "is not allowed here; quote text that contains one, or check the indentation",
    "found unexpected end of stream": "the quote that opens here is not closed",
    "found unknown escape character": "after a backslash in double quotes only some letters may "
    "follow; put the value in single quotes",
    "did not find expected key": "this does not fit what is above it; check the indentation, and "
    "that quotes enclose the whole value",
    "did not find expected ',' or '}'": "a comma or a closing } is missing here or above",
    "did not find expected ',' or ']'": "a comma or a closing ] is missing here or above",
}


def explain_yaml_error(error: yaml.YAMLError, text: str) -> ParseError:
    """Convert a PyYAML error to one that names the likely cause and its fix."""
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return _explain_control_character(error, text)
    # The parser reports some errors several lines after their cause.
    late = error.problem in _REPORTED_LATE and error.context_mark is not None
    mark: Any = error.context_mark if late else error.problem_mark
    lines = text.split("\n", mark.line + 1)
    line = lines[mark.line] if mark.line < len(lines) else ""
    number, column = mark.line + 1, mark.column + 1
    if line.startswith("```"):
        return ParseError("``` is a Markdown code fence; remove those lines", number, 1)
    if 0 < mark.line < len(lines) and re.match(r"[\s-]*\w+:[\u00a0\u3000]", lines[mark.line - 1]):
        # The parser reads such a line as a string and fails only on the next one.
        line, number = lines[mark.line - 1], mark.line
    blank = line[: len(line) - len(line.lstrip())]
    for character, name in _SPACES.items():
        if character in blank:
            position = blank.index(character) + 1
            return ParseError(
                f"{name} indents this line; YAML allows only spaces", number, position
            )
        if f":{character}" in line and character != "\t":
            position = line.index(f":{character}") + 2
            return ParseError(f"{name} follows the colon; use a plain space", number, position)
    begin = mark.column if late else _token_start_column(error)
    value = line[begin:].rstrip()
    if "{" in line[:begin] or "[" in line[:begin]:
        value = _IN_BRACES.split(value)[0].rstrip()
    if "{{" in line:
        return ParseError(UNQUOTED_PLACEHOLDER, number, column)
    if value[:1] in _RESERVED_FIRST:
        message = f"a value cannot begin with {value[0]}; put it in quotes: {_quote_value(value)}"
        return ParseError(message, number, begin + 1)
    return ParseError(_EXPLANATIONS.get(error.problem, str(error.problem)), number, column)


def _token_start_column(error: Any) -> int:
    """Return the column where the token that failed to parse begins."""
    begun, stopped = error.context_mark, error.problem_mark
    scanned = begun is not None and begun.line == stopped.line and "scanning" in error.context
    column: int = (begun if scanned else stopped).column
    return column


def _quote_value(value: str) -> str:
    return f"'{value}'" if '"' in value or "\\" in value else f'"{value}"'


def _explain_control_character(error: Any, text: str) -> ParseError:
    position = getattr(error, "position", None)
    if not isinstance(position, int):
        return ParseError(str(error), 1, 1)
    before = text[:position]
    return ParseError(
        f"a control character (U+{error.character:04X}) is not allowed here; remove it",
        before.count("\n") + 1,
        position - before.rfind("\n"),
    )
