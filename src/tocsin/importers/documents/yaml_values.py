"""Build values from YAML using the rules of version 1.2.

PyYAML follows 1.1, where the key ``on`` is ``true``, a timestamp is not a string and 12:30:00 is
the number 45000. Building values from its parser events avoids that, is ten times faster, and
gives every error a line number.
"""

import json
import math
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import yaml  # type: ignore[import-untyped]

UNQUOTED_PLACEHOLDER = 'a value with {{ … }} needs quotes around all of it: "{{ … }}"'

MAX_DEPTH = 200
"""How deeply lists and mappings may be nested in a YAML document."""

TOO_DEEP = f"values are nested deeper than {MAX_DEPTH} levels"

MAX_ALIASED_VALUES = 2_000_000
"""How many values YAML aliases may repeat. A few aliases could otherwise exhaust memory."""

MAX_ALIASED_LENGTH = 32 * 1024 * 1024
"""How many characters of keys and strings YAML aliases may repeat in total."""

MAX_NUMBER_LENGTH = 40
"""The longest number, in characters; the server could not store a longer one."""

MAX_ERRORS = 10
"""How many errors are reported at once."""

_KEYWORDS = {
    **dict.fromkeys(("true", "True", "TRUE"), True),
    **dict.fromkeys(("false", "False", "FALSE"), False),
    **dict.fromkeys(("null", "Null", "NULL", "~", ""), None),
}
_NUMERIC = frozenset("-+.0123456789")
_INTEGER = re.compile(r"[-+]?[0-9]+|0o[0-7]+|0x[0-9a-fA-F]+")
_FLOAT = re.compile(
    r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)"
)
_PLAIN = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?|0[ox][0-9a-fA-F]+")
"""Matches numbers that are unlikely to be an unquoted postal code, phone number or hash."""
_TAGS = {
    f"tag:yaml.org,2002:{name}" for name in ("str", "map", "seq", "int", "float", "bool", "null")
}


class ParseError(Exception):
    """An error in the input; line and column start at 1."""

    def __init__(self, message: str, line: int, column: int) -> None:
        super().__init__(message)
        self.message = message
        self.line = line
        self.column = column

    def describe(self) -> str:
        """Return the message after its position."""
        return f"line {self.line}, column {self.column}: {self.message}"


class ParseErrors(Exception):
    """All errors in a document, in line order."""

    def __init__(self, found: Sequence[ParseError]) -> None:
        super().__init__("; ".join(error.message for error in found))
        self.found = found


def yaml_documents(
    text: str, warn: Callable[[ParseError], None], *, as_text: bool = False
) -> Iterator[Any]:
    """Yield the value of each non-empty YAML document; ``as_text`` leaves numbers and booleans.

    ``warn`` is called for numbers such as ``007`` that may be meant as strings. Raises
    ``ParseErrors`` for invalid values, and ``yaml.YAMLError`` for invalid syntax.
    """
    parser = getattr(yaml, "CSafeLoader", yaml.SafeLoader)(text)
    builder = _DocumentBuilder(parser, warn, as_text=as_text)
    try:
        parser.get_event()
        while isinstance(parser.get_event(), yaml.DocumentStartEvent):
            value = builder.next_document()
            parser.get_event()
            if value is not None:
                yield value
    finally:
        parser.dispose()


class _DocumentBuilder:
    """Builds Python values from YAML parser events, and limits how much aliases may expand."""

    def __init__(self, parser: Any, warn: Callable[[ParseError], None], *, as_text: bool) -> None:
        self._as_text = as_text
        self._next = parser.get_event
        self._warn = warn
        self._path: list[str | int] = []
        self._anchors: dict[str, tuple[Any, int, int]] = {}
        self._count = 0
        """The number of values built so far, including those that aliases repeat."""
        self._length = 0
        """The total length of the keys and strings built so far."""
        self._repeated = 0
        self._repeated_length = 0
        self._errors: list[ParseError] = []

    def next_document(self) -> Any:
        """Return the next YAML document's value; raise ``ParseErrors`` for invalid content."""
        self._anchors.clear()
        value = None
        try:
            value = self._build_value(self._next())
        except ParseError as problem:
            self._errors.append(problem)
        if self._errors:
            raise ParseErrors(self._errors)
        return value

    def _build_value(self, event: Any) -> Any:
        if isinstance(event, yaml.AliasEvent):
            return self._resolve_alias(event)
        self._count += 1
        before, length_before = self._count, self._length
        if event.tag is not None and event.tag not in _TAGS and event.tag != "!":
            raise _error_at_event(event, f"the tag {event.tag!r} is not supported; remove it")
        if isinstance(event, yaml.ScalarEvent):
            self._length += len(event.value)
            value = self._parse_scalar(event)
        elif len(self._path) > MAX_DEPTH:
            raise _error_at_event(event, TOO_DEEP)
        elif isinstance(event, yaml.MappingStartEvent):
            value = self._build_mapping()
        else:
            value = self._build_sequence()
        if event.anchor is not None:
            self._anchors[event.anchor] = (
                value,
                self._count - before + 1,
                self._length - length_before,
            )
        return value

    def _resolve_alias(self, event: Any) -> Any:
        anchor = self._anchors.get(event.anchor)
        if anchor is None:
            raise _error_at_event(
                event,
                f"a value that begins with * repeats another one, and there is no &{event.anchor} "
                f'before it; for text put it in quotes: "*{event.anchor}"',
            )
        value, size, length = anchor
        self._length += length
        self._repeated_length += length
        if self._repeated_length > MAX_ALIASED_LENGTH:
            raise _error_at_event(
                event, f"aliases repeat more than {MAX_ALIASED_LENGTH:,} characters"
            )
        self._count += size
        self._repeated += size
        if self._repeated > MAX_ALIASED_VALUES:
            raise _error_at_event(event, f"aliases repeat more than {MAX_ALIASED_VALUES:,} values")
        return value

    def _build_sequence(self) -> list[Any]:
        values: list[Any] = []
        path = self._path
        path.append(0)
        while not isinstance(event := self._next(), yaml.SequenceEndEvent):
            path[-1] = len(values)
            values.append(self._build_value(event))
        path.pop()
        return values

    def _build_mapping(self) -> dict[str, Any]:
        values: dict[str, Any] = {}
        merged: list[Any] = []
        path = self._path
        path.append("")
        while not isinstance(event := self._next(), yaml.MappingEndEvent):
            if not isinstance(event, yaml.ScalarEvent):
                # To YAML, {{ x }} is a mapping whose key is a mapping.
                placeholder = isinstance(event, yaml.MappingStartEvent)
                raise _error_at_event(
                    event, UNQUOTED_PLACEHOLDER if placeholder else "a field's name must be text"
                )
            key = event.value
            self._length += len(key)
            if not key[:1].isascii() and not (key[0].isprintable() and not key[0].isspace()):
                raise _error_at_event(
                    event, f"an invisible character (U+{ord(key[0]):04X}) is not allowed here"
                )
            path[-1] = key
            if key == "<<" and event.implicit[0]:
                merged.append(self._resolve_merge_key(self._next()))
                continue
            if key in values:
                raise _error_at_event(event, f"{key!r} is given twice")
            values[key] = self._build_value(self._next())
        path.pop()
        if not merged:
            return values
        return {
            name: value
            for mapping in (*reversed(merged), values)
            for name, value in mapping.items()
        }

    def _resolve_merge_key(self, event: Any) -> dict[str, Any]:
        value = self._build_value(event)
        parts = value if isinstance(value, list) else [value]
        if not all(isinstance(part, dict) for part in parts):
            raise _error_at_event(event, "<< takes mappings, such as *base")
        return {name: value for part in reversed(parts) for name, value in part.items()}

    def _parse_scalar(self, event: Any) -> Any:
        text = event.value
        quoted = not event.implicit[0] and event.tag in (None, "!")
        if quoted or event.tag == "tag:yaml.org,2002:str":
            return text
        if self._as_text and _KEYWORDS.get(text, text) is not None:
            return text
        return (
            self._parse_number(text, event) if text[:1] in _NUMERIC else _KEYWORDS.get(text, text)
        )

    def _parse_number(self, text: str, event: Any) -> Any:
        value: int | float
        if _INTEGER.fullmatch(text):
            # Converting hundreds of digits would be slow.
            short = len(text) <= MAX_NUMBER_LENGTH
            value = int(text, 0 if text[:2] in ("0o", "0x") else 10) if short else math.inf
        elif _FLOAT.fullmatch(text):
            value = math.nan if text[-1] in "fFnN" else float(text)
        else:
            return text
        if is_json_number(value) and self._field_path() != "name":
            if not self._is_unambiguous_number(value, text):
                self._warn(
                    _error_at_event(
                        event,
                        f"{self._field_path()}: {text} is read as the number "
                        f"{json.dumps(value)}; "
                        f'for text put it in quotes: "{text}"',
                    )
                )
        else:
            excerpt = text[:MAX_NUMBER_LENGTH]
            problem = _error_at_event(
                event,
                f'{self._field_path()}: {excerpt} would be a number; put it in quotes: "{excerpt}"',
            )
            if len(self._errors) == MAX_ERRORS - 1:
                raise problem
            self._errors.append(problem)
        return value

    def _is_unambiguous_number(self, value: float, text: str) -> bool:
        """Return false for a number that the author may have meant as text, such as ``007``."""
        if "metadata" in self._path:
            return json.dumps(value) == text
        return "body" not in self._path or _PLAIN.fullmatch(text) is not None

    def _field_path(self) -> str:
        """Return the path of the current field within its definition."""
        path = self._path[1:] if self._path[:1] in (["jobs"], ["monitors"]) else self._path
        return ".".join(map(str, path[1:] if path and isinstance(path[0], int) else path))


def is_json_number(value: float) -> bool:
    """Return whether a number can be sent as JSON and stored without losing precision."""
    return -(2**63) <= value < 2**64 if isinstance(value, int) else math.isfinite(value)


def _error_at_event(event: Any, message: str) -> ParseError:
    mark = event.start_mark
    return ParseError(message, mark.line + 1, mark.column + 1)
