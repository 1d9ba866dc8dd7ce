"""Read job and monitor definitions from JSON or YAML files."""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

import yaml  # type: ignore[import-untyped]

from tocsin.cli.common.failure import usage_error
from tocsin.cli.display.output import print_note
from tocsin.cli.files.scripts import inline_script
from tocsin.cli.files.text_input import input_name, read_input
from tocsin.cli.files.typed_text import restore_typed_text
from tocsin.cli.files.variables import (
    Variables,
    fill_variables,
    merge_variables,
    refuse_variables_in_script,
)
from tocsin.importers.documents.parsing import parse_text
from tocsin.importers.documents.yaml_values import ParseError, ParseErrors, is_json_number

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
        "health",
        "paused_until",
        "skipped_fire_at",
        "managed_by",
        "inherited_schedule",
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
        "no_result",
        "missed_since",
        "advice",
        "due_at",
        "deadline_at",
        "paused_until",
        "ignored_fields",
        "source",
        "entry",
        "last_report_at",
        "last_duration_ms",
        "condition",
        "runs",
        "ping_url",
    ),
    POOLS: (*_COMMON_READ_ONLY, "paused", "held_until", "running", "waiting", "waiting_since"),
}
"""Fields that only responses contain. They are dropped so that a response can be applied."""

_LONG_NUMBER = re.compile(r"[0-9]{19}")


def read_variables(files: Sequence[str] | None, pairs: Sequence[str] | None) -> Variables:
    """Return the values of the options ``--vars`` and ``--var``."""
    return merge_variables([_read_values(path) for path in files or ()], pairs or ())


def _read_values(path: str) -> Variables:
    """Read a file of variables. A number such as ``1.10`` or ``01234`` stays as it is written."""
    values = _parse_object(text := read_input(path), input_name(path))
    with suppress(yaml.YAMLError):  # JSON with tabs.
        written = yaml.load(text, yaml.BaseLoader)  # noqa: S506  # it builds only text
        return {
            name: written.get(name, value)
            if type(value) in {int, float} and written.get(name) != json.dumps(value)
            else value
            for name, value in values.items()
        }
    return values


def read_documents(path: str, variables: Variables) -> list[Any]:
    """Read a definition file, and replace its variables."""
    documents = parse_documents(text := read_input(path), input_name(path))
    restore_typed_text(documents, text)
    return (
        [fill_variables(own, variables, path) for own in documents] if "var." in text else documents
    )


def read_definitions(
    path: str, variables: Variables, *, default_kind: str = JOBS
) -> dict[str, list[dict[str, Any]]]:
    """Read uniquely named jobs and monitors from a file or standard input (``-``).

    Definitions outside a ``jobs`` or ``monitors`` list are taken to be of the kind given by
    ``default_kind``. Invalid input raises ``CommandFailed`` with the error's location.
    """
    where = input_name(path)
    found: dict[str, list[dict[str, Any]]] = {JOBS: [], MONITORS: []}
    names: set[tuple[str, str]] = set()
    documents = read_documents(path, variables)
    if any(
        isinstance(document, dict) and "owner" in document and document.keys() & found
        for document in documents
    ):
        print_note("warning: `owner` is ignored; only 'tocsin apply' protects other file sets")
    for kind, item in iter_definitions(documents, where, default_kind):
        singular = kind.removesuffix("s")
        location = f"{singular} {len(found[kind]) + 1} of {where}"
        definition = inline_script(clean_definition(item, kind, location), path, location)
        refuse_variables_in_script(definition, variables, location)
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
    return _parse_object(read_input(path), input_name(path))


def _parse_object(text: str, where: str) -> dict[str, Any]:
    documents = parse_documents(text, where)
    if len(documents) != 1 or not isinstance(documents[0], dict):
        raise usage_error(f"{where} is not one object, with lines such as `name: value`")
    found: dict[str, Any] = documents[0]
    return found


def parse_documents(text: str, where: str) -> list[Any]:
    """Parse JSON or YAML into documents; a syntax error raises ``CommandFailed`` with its line."""
    try:
        return parse_text(text, _print_warning)
    except ParseErrors as errors:
        first, *others = [error.describe() for error in errors.found]
        raise usage_error(f"{where}, {first}", details=others) from None


def _print_warning(location: ParseError) -> None:
    print_note(f"line {location.line}: {location.message}")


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
    singular = kind.removesuffix("s")
    if not isinstance(item, dict):
        raise usage_error(f"{location} is not a {singular} but {json.dumps(item)[:60]}")
    read_only = READ_ONLY_FIELDS.get(kind, ())  # The server drops those of other kinds.
    job = {name: value for name, value in item.items() if name not in read_only}
    name = job.get("name")
    if isinstance(name, int | float) and not isinstance(name, bool):
        raise usage_error(f'{location}: the name {name} is a number; put it in quotes: "{name}"')
    if not isinstance(name, str) or not name:
        raise usage_error(f"{location} has no name; apply identifies a {singular} by its name")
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
