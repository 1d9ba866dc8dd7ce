"""Implementations of common Terraform functions; other functions evaluate to ``Unknown``."""

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import quote_plus

from tocsin.importers.hcl.values import (
    EvaluationBudget,
    EvaluationError,
    Unknown,
    Unresolved,
    concatenate,
    get_collection_items,
    iter_nested_values,
    require_fully_known,
    require_known,
    to_bool,
    to_number,
    to_set,
    to_string,
    to_text_with_placeholders,
)

_MAX_RANGE = 1_024  # Terraform's own limit


def call_function(name: str, arguments: list[Any], budget: EvaluationBudget) -> Any:
    """Evaluate a call to a built-in Terraform function.

    Raises ``Unresolved`` if the function or its arguments are unsupported or unknown, and
    ``EvaluationError`` if Terraform would also fail.
    """
    if name not in _FUNCTIONS:
        raise Unresolved(f"the function {name}()")
    if name not in _CONSTANT_TIME:
        budget.spend_for_size(arguments)
    try:
        result = _FUNCTIONS[name](*arguments)
    except TypeError, ValueError, LookupError, AttributeError, ArithmeticError:
        raise Unresolved(f"this use of {name}()") from None
    if name not in _CONSTANT_TIME:
        budget.spend_for_size(result)
    return result


def values_equal(left: Any, right: Any) -> bool:
    """Compare two Terraform values. Comparing two collections raises ``Unresolved``."""
    if isinstance(require_known(left), list | dict) & isinstance(require_known(right), list | dict):
        # Terraform also compares their types (list or tuple), which are not tracked here.
        raise Unresolved("a comparison of two collections")
    return type(left) is type(right) and left == right


def _jsonencode(value: Any) -> str | Unknown:
    text = json.dumps(
        value,
        separators=(",", ":"),
        sort_keys=True,
        ensure_ascii=False,
        default=to_text_with_placeholders,
    )
    text = re.sub("[<>&\u2028\u2029]", lambda match: f"\\u{ord(match[0]):04x}", text)
    unknown = next((part for part in iter_nested_values(value) if isinstance(part, Unknown)), None)
    return text if unknown is None else Unknown(unknown.cause, text)


def _base64encode(value: Any) -> str | Unknown:
    if isinstance(value, Unknown):
        return Unknown(value.cause, to_text_with_placeholders(value), base64=True)
    return b64encode(to_string(value).encode()).decode()


def _format(template: Any, *values: Any) -> str | Unknown:
    remaining = list(reversed(values))
    parts: list[Any] = re.split(r"(%\d*.)", to_string(template))
    for index in range(1, len(parts), 2):
        verb = parts[index]
        if verb == "%%":
            parts[index] = "%"
        elif verb == "%s":
            parts[index] = remaining.pop()
        elif re.fullmatch(r"%\d{0,2}d", verb):
            parts[index] = format(to_number(remaining.pop()), verb[1:])
        else:
            raise Unresolved(f"format() with {verb}")
    return concatenate(parts)


def _replace(text: str, old: str, new: str) -> str | Unknown:
    if len(old) > 1 and old[0] == old[-1] == "/":
        raise Unresolved("replace() with a regular expression")
    return concatenate(text.split(old), new)


def _lookup(mapping: Any, key: Any, *default: Any) -> Any:
    if require_known(mapping) is None or (to_string(key) not in mapping and not default):
        raise EvaluationError(f"the missing key {key!r}")
    return mapping.get(to_string(key), *default)


def _coalesce(*values: Any) -> Any:
    for value in values:
        if require_known(value) not in (None, ""):
            return value
    raise EvaluationError("coalesce() without a value")


def _flatten(values: Any) -> Iterator[Any]:
    for _, value in get_collection_items(values):
        yield from _flatten(value) if isinstance(require_known(value), list) else [value]


def _range(*bounds: Any) -> list[int]:
    numbers: list[Any] = [to_number(bound) for bound in bounds]
    if len(numbers) == 1:
        numbers.insert(0, 0)
    if len(numbers) == 2 and numbers[1] < numbers[0]:
        numbers.append(-1)
    if len(range(*numbers)) > _MAX_RANGE:
        raise EvaluationError(f"range() with more than {_MAX_RANGE:,} values")
    return list(range(*numbers))


def _with_string_arguments(function: Callable[..., Any]) -> Callable[..., Any]:
    return lambda *values: function(*map(to_string, values))


def _allow_null_argument(convert: Callable[[Any], Any]) -> Callable[[Any], Any]:
    return lambda value: None if value is None else convert(value)


def _convert_case(text: str, convert: Callable[[str], str]) -> str:
    """Change a string's case letter by letter, as Terraform does, so that ß stays ß."""
    return "".join(new if len(new := convert(old)) == 1 else old for old in text)


def unify_element_types(collection: Any) -> Any:
    """Convert the elements of a list or map to strings if any of them is a string."""
    pairs = get_collection_items(collection)
    if any(isinstance(value, str) for _, value in pairs):
        pairs = [
            (key, to_string(value) if isinstance(value, int | float) else value)
            for key, value in pairs
        ]
    return dict(pairs) if isinstance(collection, dict) else [value for _, value in pairs]


_CONSTANT_TIME = frozenset({"element", "length", "lookup"})
_FUNCTIONS: dict[str, Callable[..., Any]] = {
    "base64decode": _with_string_arguments(lambda text: b64decode(text, validate=True).decode()),
    "base64encode": _base64encode,
    "chomp": _with_string_arguments(lambda text: text.rstrip("\r\n")),
    "coalesce": _coalesce,
    "compact": lambda values: [
        to_string(item) for item in require_known(values) if item not in (None, "")
    ],
    "concat": lambda *lists: [
        value for collection in lists for _, value in get_collection_items(collection)
    ],
    "contains": lambda values, wanted: any(
        values_equal(value, wanted) for _, value in get_collection_items(values)
    ),
    "distinct": lambda values: list(
        dict.fromkeys(unify_element_types(require_fully_known(values)))
    ),
    "element": lambda values, index: require_known(values)[to_number(index) % len(values)],
    "endswith": _with_string_arguments(str.endswith),
    "flatten": lambda values: list(_flatten(values)),
    "format": _format,
    "join": lambda separator, values: concatenate(require_known(values), to_string(separator)),
    "jsondecode": _with_string_arguments(lambda text: json.loads(text, parse_float=to_number)),
    "jsonencode": _jsonencode,
    "keys": lambda mapping: [key for key, _ in get_collection_items(mapping)],
    "length": lambda value: len(require_known(value)),
    "lookup": _lookup,
    "lower": _with_string_arguments(lambda text: _convert_case(text, str.lower)),
    "max": lambda *values: max(map(to_number, values)),
    "merge": lambda *maps: {
        key: value for mapping in maps for key, value in (require_known(mapping) or {}).items()
    },
    "min": lambda *values: min(map(to_number, values)),
    "nonsensitive": lambda value: value,
    "range": _range,
    "replace": _with_string_arguments(_replace),
    "sensitive": lambda value: value,
    "split": _with_string_arguments(lambda separator, text: text.split(separator)),
    "startswith": _with_string_arguments(str.startswith),
    "tobool": _allow_null_argument(to_bool),
    "tolist": _allow_null_argument(unify_element_types),
    "tomap": _allow_null_argument(unify_element_types),
    "tonumber": _allow_null_argument(to_number),
    "toset": _allow_null_argument(to_set),
    "tostring": _allow_null_argument(lambda value: concatenate([value])),
    "trim": _with_string_arguments(str.strip),
    "trimprefix": _with_string_arguments(str.removeprefix),
    "trimspace": _with_string_arguments(str.strip),
    "trimsuffix": _with_string_arguments(str.removesuffix),
    "upper": _with_string_arguments(lambda text: _convert_case(text, str.upper)),
    "urlencode": _with_string_arguments(quote_plus),
    "values": lambda mapping: [value for _, value in get_collection_items(mapping)],
    "zipmap": lambda keys, values: dict(
        zip(map(to_string, require_known(keys)), require_known(values), strict=True)
    ),
}
