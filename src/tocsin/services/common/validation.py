"""Schema validation of parsed JSON, with readable errors."""

import json
from collections.abc import Callable, Mapping, Sequence
from copy import copy
from difflib import get_close_matches
from functools import cache
from itertools import islice
from json import JSONDecoder
from typing import Any, Final, get_args, get_type_hints

from pydantic import BeforeValidator, ConfigDict, TypeAdapter, ValidationError
from typing_extensions import is_typeddict

from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.resources.quoted_numbers import NOT_A_FLAG, NOT_A_NUMBER, NOT_WHOLE
from tocsin.services.common.ids import is_name

STRICT: Final = ConfigDict(extra="forbid", strict=True)
"""Rejects unknown fields and disables type coercion."""

AS_TEXT: Final = BeforeValidator(
    lambda value: json.dumps(value) if isinstance(value, int) else value
)
"""Takes a whole number or a boolean for a text. A fraction may have lost digits, as 1.10 does."""

MAX_PROBLEMS = 100
"""Maximum problems per response."""


_TYPES = {
    "string_type": "must be a string",
    "int_type": NOT_WHOLE,
    "int_from_float": NOT_WHOLE,
    "int_parsing": NOT_WHOLE,
    "float_type": NOT_A_NUMBER,
    "bool_type": NOT_A_FLAG,
    "dict_type": "must be an object",
    "list_type": "must be a list",
    "is_instance_of": "has the wrong type",
}
_PATTERNS = {
    "name": "must start with a letter or digit and have at most 100 characters: a-z, 0-9, . _ -",
    "credential": "must be a credential name of at most 100 characters: a-z, 0-9, . _ -",
    "tags": "must be visible characters, without commas or surrounding spaces",
    "method": "must be an HTTP method such as POST: up to 20 letters and dashes",
}


_adapter: Callable[[Any], TypeAdapter[Any]] = cache(TypeAdapter)
_field_types: Callable[[Any], Mapping[str, Any]] = cache(get_type_hints)


def add_problem(
    problems: list[FieldProblem], field: str, message: str, code: str = "invalid"
) -> None:
    """Append a field's validation error to the errors that one response will list."""
    problems.append(FieldProblem(field=field, message=message, code=code))


def require_object(data: object) -> dict[str, Any]:
    """Return a request body; raises ``InvalidInput`` unless it is a JSON object."""
    if not isinstance(data, dict):
        raise InvalidInput.of("", _TYPES["dict_type"], "type")
    return data


def require_name(text: str, field: str) -> None:
    """Raise ``InvalidInput`` unless the text is a valid resource name."""
    if not is_name(text):
        raise InvalidInput.of(field, _PATTERNS["name"], "pattern")


def validate_input[T](schema: type[T], data: object, read_only: frozenset[str] = frozenset()) -> T:
    """Validate data against a ``TypedDict``; raises ``InvalidInput`` with all problems."""
    try:
        return _adapter(schema).validator.validate_python(_trim_unknown(schema, data))  # type: ignore[no-any-return]
    except ValidationError as error:
        found = _first_errors(error, MAX_PROBLEMS)
    raise InvalidInput([to_field_problem(problem, schema, read_only) for problem in found])


def _trim_unknown(schema: object, data: object) -> object:
    """Drop the unknown fields beyond those that get an error; the others would only cost time."""
    if not isinstance(data, dict) or not is_typeddict(schema):
        return data
    if len(data) > 2 * MAX_PROBLEMS:
        known = {name: data[name] for name in _field_types(schema) if name in data}
        data = dict(islice(data.items(), 2 * MAX_PROBLEMS)) | known
    for name, nested in _nested_schemas(schema):
        if (trimmed := _trim_unknown(nested, data.get(name))) is not data.get(name):
            data = data | {name: trimmed}
    return data


@cache
def _nested_schemas(schema: Any) -> list[tuple[str, object]]:
    found = ((name, _nested_schema(hint)) for name, hint in _field_types(schema).items())
    return [(name, nested) for name, nested in found if nested]


def _first_errors(error: ValidationError, count: int) -> Sequence[Mapping[str, Any]]:
    """Return a few errors, without building objects for the 100,000 that a body can have."""
    if error.error_count() <= count:
        return error.errors(include_url=False, include_input=False)
    text, decoder = error.json(include_url=False, include_input=False), JSONDecoder()
    found: list[Mapping[str, Any]] = []
    end = 0
    while len(found) < count:
        details, end = decoder.raw_decode(text, end + 1)  # After the bracket, or a comma.
        found.append(details)
    return found


def validate_partial[T](
    schema: type[T],
    data: object,
    read_only: frozenset[str] = frozenset(),
    *,
    fallbacks: Mapping[tuple[str, ...], object],
) -> tuple[T, list[FieldProblem]]:
    """Validate data against a schema; return the valid part and the errors for the rest.

    This lets further checks run, so that one response lists every error. An invalid required field
    or list entry is replaced by its value in ``fallbacks``, where ``"*"`` matches any list index.
    Raises ``InvalidInput`` if nothing usable remains.
    """
    try:
        return _adapter(schema).validator.validate_python(_trim_unknown(schema, data)), []
    except ValidationError as error:
        found = _first_errors(error, MAX_PROBLEMS + 1)
    problems = [to_field_problem(problem, schema, read_only) for problem in found[:MAX_PROBLEMS]]
    if not isinstance(data, dict) or len(found) > MAX_PROBLEMS:
        raise InvalidInput(problems)
    rest = dict(data)
    for problem in found:
        _remove_invalid(rest, data, [part for part in problem["loc"] if part != "[key]"], fallbacks)
    try:
        return _adapter(schema).validator.validate_python(rest), problems
    except ValidationError:
        raise InvalidInput(problems) from None


def _remove_invalid(
    value: Any,
    original: Any,
    path: Sequence[str | int],
    fallbacks: Mapping[tuple[str, ...], object],
) -> None:
    """Change a shallow copy of ``original``, and copy only what lies on the path."""
    for part in path[:-1]:
        original = original[part]
        if value[part] is original:
            value[part] = copy(original)
        value = value[part]
    field_path = tuple("*" if isinstance(part, int) else part for part in path)
    if field_path in fallbacks:
        value[path[-1]] = fallbacks[field_path]
    elif isinstance(value, dict):
        value.pop(path[-1], None)


def drop_redundant_problems(
    problems: Sequence[FieldProblem], found: Sequence[FieldProblem]
) -> list[FieldProblem]:
    """Return the errors in ``found``, except for fields that ``problems`` already covers."""
    paths = set()
    for problem in problems:
        parts = problem.field.split(".")
        paths |= {".".join(parts[: size + 1]) for size in range(len(parts))}
    return [problem for problem in found if problem.field not in paths]


def to_field_problem(
    error: Mapping[str, Any], schema: object = None, read_only: frozenset[str] = frozenset()
) -> FieldProblem:
    """Convert a pydantic error (``ErrorDetails``) to a ``FieldProblem``."""
    kind: str = error["type"]
    context: Mapping[str, Any] = error.get("ctx") or {}
    fallback: str = error["msg"]
    # A key of a mapping is located as (..., key, "[key]").
    path = [str(part)[:100] for part in error["loc"] if part != "[key]"]
    message, code = fallback, "invalid"
    match kind:
        case "missing":
            message, code = "is required", "required"
        case "extra_forbidden":
            message, code = _describe_unknown_field(path, schema, read_only)
        case "string_type" | "string_too_short" if _is_status_rule_path(path):
            message = 'must be a status such as 404, or a range such as "2xx" or "500-504"'
            code = "type" if kind == "string_type" else "too_short"
        case _ if kind in _TYPES:
            message, code = _TYPES[kind], "type"
        case "string_too_long":
            message, code = f"must be at most {context['max_length']:,} characters", "too_long"
        case "string_too_short":
            minimum = context["min_length"]
            message = (
                "must not be empty" if minimum == 1 else f"must be at least {minimum} characters"
            )
            code = "too_short"
        case "too_long":
            message, code = f"must have at most {context['max_length']:,} entries", "too_long"
        case "too_short":
            message, code = "must not be empty", "too_short"
        case "string_pattern_mismatch":
            names = [part for part in path if not part.isdigit()]
            message = _PATTERNS.get(names[-1] if names else "", "has an invalid format")
            code = "pattern"
        case "literal_error" | "enum":
            message, code = f"must be one of {context['expected']}", "not_one_of"
        case "greater_than_equal":
            message, code = f"must be at least {context['ge']}", "out_of_range"
        case "less_than_equal":
            message, code = f"must be at most {context['le']}", "out_of_range"
        case "finite_number":
            message, code = "must be a finite number", "out_of_range"
        case _:
            message = fallback[:1].lower() + fallback[1:]
    return FieldProblem(field=".".join(path), message=message, code=code)


def _is_status_rule_path(path: Sequence[str]) -> bool:
    return path[-1].isdigit() and (path[-2:-1] == ["success"] or path[-3:-1] == ["retry", "on"])


def _describe_unknown_field(
    path: Sequence[str], schema: object, read_only: frozenset[str]
) -> tuple[str, str]:
    """Return the message and code for an unknown field."""
    name, field_path = path[-1], tuple(part for part in path[:-1] if not part.isdigit())
    if not field_path and name in read_only:
        return "is read-only; remove it", "read_only"
    if path[-2:] == ["target", "script_file"]:
        return "is read only by 'tocsin apply'; here, give the script as command", "invalid"
    for part in field_path:
        schema = _nested_schema(_field_types(schema).get(part)) if schema else None
    fields = list(_field_types(schema)) if schema else []
    near = get_close_matches(name.lower(), fields, n=1)
    if near:
        return f"is an unknown field; did you mean {near[0]}?", "unknown_field"
    if fields:
        return f"is an unknown field; valid fields are {', '.join(fields)}", "unknown_field"
    return "is an unknown field", "unknown_field"


def _nested_schema(hint: object) -> object:
    """Return the ``TypedDict`` in a field type such as ``list[LinkIn] | None``, if there is one."""
    if is_typeddict(hint):
        return hint
    return next(filter(None, map(_nested_schema, get_args(hint))), None)
