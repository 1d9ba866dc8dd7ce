"""Read job and monitor definitions from JSON or YAML files."""

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

import yaml  # type: ignore[import-untyped]

from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.display.output import print_note
from tocsin.cli.files.text_input import input_name, read_input
from tocsin.cli.files.yaml_errors import explain_yaml_error
from tocsin.cli.files.yaml_values import ParseError, ParseErrors, is_json_number, yaml_documents
from tocsin.domain.json_errors import (
    RepeatedKey,
    explain_json_error,
    explain_non_json_syntax,
    reject_repeated_keys,
)

JOBS = "jobs"
MONITORS = "monitors"
POOLS = "pools"

_COMMON_READ_ONLY = ("id", "status", "version", "created_at", "updated_at")
READ_ONLY_FIELDS = {
    JOBS: (
        *_COMMON_READ_ONLY,
        "next_fire_at",
        "last_execution",
        "failing_since",
        "paused_until",
        "skipped_fire_at",
        "managed_by",
        "failures_in_a_row",
        "warning",
    ),
    MONITORS: (
        *_COMMON_READ_ONLY,
        "health",
        "since",
        "reason",
        "error",
        "failures_in_a_row",
        "due_at",
        "deadline_at",
        "paused_until",
        "ignored_fields",
        "source",
        "entry",
        "last_report_at",
        "last_duration_ms",
        "runs",
        "ping_url",
    ),
    POOLS: (*_COMMON_READ_ONLY, "paused", "held_until", "running", "waiting", "waiting_since"),
}
"""Fields that only responses contain. They are dropped so that a response can be applied."""

MAX_YAML_FALLBACK = 4 * 1024 * 1024
"""The longest text that is retried as YAML after it fails to parse as JSON."""

_BEGINS_AS_JSON = re.compile(r'[\s{[]*"')
_SPACE = re.compile(r"\s*")
_LONG_NUMBER = re.compile(r"[0-9]{19}")


def read_definitions(path: str, *, default_kind: str = JOBS) -> dict[str, list[dict[str, Any]]]:
    """Read uniquely named jobs and monitors from a file or standard input (``-``).

    Definitions outside a ``jobs`` or ``monitors`` list are taken to be of the kind given by
    ``default_kind``. Invalid input raises ``CommandFailed`` with the error's location.
    """
    where = input_name(path)
    found: dict[str, list[dict[str, Any]]] = {JOBS: [], MONITORS: []}
    names: set[tuple[str, str]] = set()
    documents = parse_documents(read_input(path), where)
    if any(isinstance(one, dict) and "owner" in one and one.keys() & found for one in documents):
        print_note("warning: `owner` is ignored; only 'tocsin apply' protects other file sets")
    for kind, item in iter_definitions(documents, where, default_kind):
        one = kind.removesuffix("s")
        definition = clean_definition(item, kind, f"{one} {len(found[kind]) + 1} of {where}")
        name = definition["name"]
        if (kind, name) in names:
            raise usage_error(f"{where} has two {kind} named {name}")
        names.add((kind, name))
        found[kind].append(definition)
    if not names:
        raise usage_error(f"there are no {default_kind} in {where}")
    return found


def read_document(path: str) -> dict[str, Any]:
    """Read one JSON or YAML object from a file; raise ``CommandFailed`` for any other content."""
    where = input_name(path)
    documents = parse_documents(read_input(path), where)
    if len(documents) != 1 or not isinstance(documents[0], dict):
        raise usage_error(f"{where} is not one object, such as `kind: slack`")
    found: dict[str, Any] = documents[0]
    return found


def parse_documents(text: str, where: str) -> list[Any]:
    """Parse JSON or YAML into documents; a syntax error raises ``CommandFailed`` with its line."""
    json_error: ParseError | None = None
    if text.lstrip().startswith(("{", "[", "//", "/*")):
        try:
            return list(_iter_json_values(text))
        except ParseError as problem:
            json_error = problem
        except RecursionError:
            pass  # the YAML parser reports the depth limit
        if isinstance(json_error, _UnrecoverableJsonError) or len(text) > MAX_YAML_FALLBACK:
            raise _syntax_error(where, [json_error or ParseError("it is nested too deep", 1, 1)])
    try:
        return list(yaml_documents(text, _print_warning))
    except ParseErrors as problems:
        found = list(problems.found)
    except yaml.YAMLError as error:
        found = [explain_yaml_error(error, text)]
    if json_error is not None and _BEGINS_AS_JSON.match(text):
        # For a duplicate key, the YAML parser has the exact line.
        found = [one for one in found if one.message == json_error.message] or [json_error]
    raise _syntax_error(where, found)


def _print_warning(location: ParseError) -> None:

    print_note(f"line {location.line}: {location.message}")


def _syntax_error(where: str, found: list[ParseError]) -> CommandFailed:
    first, *others = [f"line {one.line}, column {one.column}: {one.message}" for one in found]
    return usage_error(f"{where}, {first}", details=others)


class _UnrecoverableJsonError(ParseError):
    """A JSON syntax error after which there is no point in trying to parse the text as YAML."""


def _iter_json_values(text: str) -> Iterator[Any]:
    """Yield each JSON value of a text that holds several in a row, such as JSON Lines."""
    decoder = json.JSONDecoder(object_pairs_hook=reject_repeated_keys)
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


def iter_definitions(
    documents: list[Any], where: str, default_kind: str, kinds: Sequence[str] = (JOBS, MONITORS)
) -> Iterator[tuple[str, Any]]:
    """Yield the resource kind and content of each definition in parsed documents.

    Raises ``CommandFailed`` if a section, such as ``jobs``, is not a list.
    """
    for document in documents:
        if isinstance(document, list):
            yield from ((default_kind, item) for item in document)
        elif (
            isinstance(document, dict)
            and document.keys() & set(kinds)
            and "schedule" not in document
        ):
            for kind in kinds:
                items = document.get(kind) or []
                if not isinstance(items, list):
                    raise usage_error(f"`{kind}` of {where} is not a list")
                yield from ((kind, item) for item in items)
        else:
            yield default_kind, document


def clean_definition(item: Any, kind: str, location: str) -> dict[str, Any]:
    """Return a resource definition without its read-only fields.

    Raises ``CommandFailed`` if it is not a named object, or has a number that cannot be stored.
    """
    one = kind.removesuffix("s")
    if not isinstance(item, dict):
        raise usage_error(f"{location} is not a {one} but {json.dumps(item)[:60]}")
    read_only = READ_ONLY_FIELDS.get(kind, ())  # The server drops those of other kinds.
    job = {name: value for name, value in item.items() if name not in read_only}
    name = job.get("name")
    if isinstance(name, int | float) and not isinstance(name, bool):
        raise usage_error(f'{location}: the name {name} is a number; put it in quotes: "{name}"')
    if not isinstance(name, str) or not name:
        raise usage_error(f"{location} has no name; apply identifies a {one} by its name")
    try:
        encoded = json.dumps(job, allow_nan=False)
    except ValueError:
        encoded = None
    if encoded is None or _LONG_NUMBER.search(encoded):
        for field, number in _iter_numbers(job, ""):
            if not is_json_number(number):
                raise usage_error(
                    f"{location} ({name}): {field} holds a number that is not valid JSON "
                    "or is too large to store; put it in quotes"
                )
    return job


def _iter_numbers(value: Any, location: str) -> Iterator[tuple[str, float]]:
    """Yield the path and value of each number in a JSON value."""
    if isinstance(value, int | float):
        yield location, value
    elif isinstance(value, dict | list):
        parts = value.items() if isinstance(value, dict) else enumerate(value)
        for name, part in parts:
            yield from _iter_numbers(part, f"{location}.{name}" if location else str(name))
