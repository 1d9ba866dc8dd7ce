"""Parse a text that may be JSON, several JSON values in a row, or YAML."""

import json
import re
from collections.abc import Callable, Iterator
from typing import Any

import yaml  # type: ignore[import-untyped]

from tocsin.domain.json_errors import (
    RepeatedKey,
    explain_json_error,
    explain_non_json_syntax,
    reject_repeated_keys,
)
from tocsin.importers.documents.yaml_errors import explain_yaml_error
from tocsin.importers.documents.yaml_values import ParseError, ParseErrors, yaml_documents

MAX_YAML_FALLBACK = 4 * 1024 * 1024
"""The longest text that is retried as YAML after it fails to parse as JSON."""

_BEGINS_AS_JSON = re.compile(r'[\s{[]*"')
_SPACE = re.compile(r"\s*")


def parse_text(
    text: str, warn: Callable[[ParseError], None], *, as_text: bool = False
) -> list[Any]:
    """Parse JSON or YAML into documents; raises ``ParseErrors`` for invalid text.

    With ``as_text``, numbers and YAML's booleans stay as they are written.
    """
    json_error: ParseError | None = None
    if text.lstrip().startswith(("{", "[", "//", "/*")):
        try:
            return list(_iter_json_values(text, str if as_text else None))
        except ParseError as problem:
            json_error = problem
        except RecursionError:
            pass  # the YAML parser reports the depth limit
        if isinstance(json_error, _UnrecoverableJsonError) or len(text) > MAX_YAML_FALLBACK:
            raise ParseErrors([json_error or ParseError("it is nested too deep", 1, 1)])
    try:
        return list(yaml_documents(text, warn, as_text=as_text))
    except ParseErrors as problems:
        found = list(problems.found)
    except yaml.YAMLError as error:
        found = [explain_yaml_error(error, text)]
    if json_error is not None and _BEGINS_AS_JSON.match(text):
        # For a duplicate key, the YAML parser has the exact line.
        found = [error for error in found if error.message == json_error.message] or [json_error]
    raise ParseErrors(found)


class _UnrecoverableJsonError(ParseError):
    """A JSON syntax error after which there is no point in trying to parse the text as YAML."""


def _iter_json_values(text: str, number: type[str] | None) -> Iterator[Any]:
    """Yield each JSON value of a text that holds several in a row, such as JSON Lines."""
    decoder = json.JSONDecoder(
        object_pairs_hook=reject_repeated_keys, parse_int=number, parse_float=number
    )
    at = _skip_space(text, 0)
    while at < len(text):
        try:
            value, end = decoder.raw_decode(text, at)
        except json.JSONDecodeError as error:
            raise _explain_json_error(error) from None
        except RepeatedKey as repeated:
            line = text.count("\n", 0, at) + 1
            raise ParseError(f"{repeated.args[0]!r} is given twice", line, 1) from None
        except ValueError:
            raise _UnrecoverableJsonError(
                "a number is too long; put it in quotes", text.count("\n", 0, at) + 1, 1
            ) from None
        yield value
        at = _skip_space(text, end)


def _skip_space(text: str, at: int) -> int:
    found = _SPACE.match(text, at)
    return at if found is None else found.end()


def _explain_json_error(error: json.JSONDecodeError) -> ParseError:
    location = error.lineno, error.colno
    if foreign := explain_non_json_syntax(error.doc, error.pos):
        return _UnrecoverableJsonError(foreign, *location)
    reason = explain_json_error(error.doc, error.pos) or error.msg[:1].lower() + error.msg[1:]
    return ParseError(f"it is not JSON: {reason}", *location)
