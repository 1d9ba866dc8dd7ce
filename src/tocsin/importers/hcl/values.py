"""Terraform values, their conversions, and the limits on evaluation."""

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from tocsin.importers.errors import InvalidFile
from tocsin.importers.references import make_placeholder

MAX_STRING_LENGTH = 1024 * 1024
MAX_STEPS = 2_000_000
"""The limit on evaluation work. A step is an expression, an element or 32 characters."""


@dataclass(frozen=True, slots=True)
class Unknown:
    """A Terraform value that cannot be computed from the imported file alone."""

    cause: str
    """The unresolved reference, or a description of what cannot be evaluated."""
    text: str | None = None
    """The string with a placeholder for each unresolved reference, if the rest is known."""
    base64: bool = False
    """Whether the value is the base64 encoding of ``text``."""

    @classmethod
    def for_reference(cls, address: str) -> Unknown:
        """Create the unknown value for an unresolved reference such as ``var.token``."""
        return cls(address, make_placeholder(address))


@dataclass(frozen=True, slots=True)
class Namespace:
    """An object whose attributes are evaluated on demand, such as ``local`` or a resource."""

    address: str
    get: Callable[[str], Any]


class SetValue(list[Any]):
    """A Terraform set, stored as a sorted list; ``for_each`` uses its elements as keys."""


class Unresolved(Exception):
    """Raised when a Terraform expression depends on an unknown value, which the message names."""


class EvaluationError(Exception):
    """An expression error that Terraform would also raise, and that its ``try()`` catches."""


class EvaluationBudget:
    """Bounds the time and memory that evaluating a file may take."""

    def __init__(self) -> None:
        self._remaining = MAX_STEPS

    def spend(self, steps: int) -> None:
        """Deduct evaluation steps from the budget; raise ``InvalidFile`` once it is exhausted."""
        self._remaining -= steps
        if self._remaining < 0:
            raise InvalidFile(
                f"evaluating the Terraform expressions takes more than {MAX_STEPS:,} steps",
                hint="Import the output of 'terraform show -json' instead.",
            )

    def spend_for_size(self, value: Any) -> None:
        """Deduct evaluation steps from the budget in proportion to a value's size."""
        for part in iter_nested_values(value):
            text = part.text if isinstance(part, Unknown) else part
            self.spend(1 + len(text) // 32 if isinstance(text, str) else 1)


def iter_nested_values(value: Any) -> Iterator[Any]:
    """Yield a value and every key and value nested in it."""
    pending = [value]
    while pending:
        yield (part := pending.pop())
        if isinstance(part, dict):
            pending += [*part, *part.values()]
        elif isinstance(part, list):
            pending += part


def require_known(value: Any) -> Any:
    """Return a value, or raise ``Unresolved`` if it is unknown; nested values are not checked."""
    if isinstance(value, Unknown):
        raise Unresolved(value.cause)
    if isinstance(value, Namespace):
        raise Unresolved(f"the whole of {value.address}")
    return value


def require_fully_known(value: Any) -> Any:
    """Return the value; raises ``Unresolved`` if any part of it is unknown."""
    for part in iter_nested_values(value):
        require_known(part)
    return value


def to_string(value: Any) -> str:
    """Convert a primitive value to a string."""
    if isinstance(require_known(value), bool):
        return "true" if value else "false"
    if not isinstance(value, str | int | float):
        raise EvaluationError("a value that is not a string")
    return str(value)


def to_number(value: Any) -> int | float:
    """Convert a Terraform value to a number; raise ``Unresolved`` if precision could be lost."""
    text = to_string(value)
    if re.fullmatch(r"-?\d{1,30}(\.0+)?", text):
        return int(text.partition(".")[0])
    try:
        number = float(text)
    except ValueError:
        raise EvaluationError("a value that is not a number") from None
    if len(text) > 15 or not re.fullmatch(r"-?\d+\.\d+", str(number)):
        raise Unresolved(f"the number {text[:40]}")
    return int(number) if number.is_integer() else number


def to_bool(value: Any) -> bool:
    """Convert a value to a boolean."""
    text = to_string(value)
    if text not in {"true", "false"}:
        raise Unresolved(f"the condition {text[:40]!r}")
    return text == "true"


def to_set(values: Any) -> SetValue:
    """Convert a list of strings or of numbers to a set."""
    return SetValue(sorted(set(require_fully_known(values))))


def get_collection_items(collection: Any) -> list[tuple[Any, Any]]:
    """Return the keys and values of a collection in Terraform's iteration order."""
    if isinstance(require_known(collection), dict):
        return sorted(collection.items())
    if isinstance(collection, SetValue):
        return [(value, value) for value in collection]
    if isinstance(collection, list):
        return list(enumerate(collection))
    raise EvaluationError("a loop over a value that is not a collection")


def to_text_with_placeholders(value: Any) -> str:
    """Convert a Terraform value to a string, with placeholders for unresolved references."""
    if isinstance(value, Unknown) and value.text is not None and not value.base64:
        return value.text
    return to_string(value)


def concatenate(values: Iterable[Any], separator: str = "") -> str | Unknown:
    """Join values into a string, or into an ``Unknown`` with placeholders if any is unknown."""
    texts, length, cause = [], 0, None
    for value in values:
        texts.append(to_text_with_placeholders(value))
        length += len(texts[-1]) + len(separator)
        if length > MAX_STRING_LENGTH:
            raise InvalidFile(
                f"a Terraform string expands to more than {MAX_STRING_LENGTH:,} characters"
            )
        if isinstance(value, Unknown):
            cause = cause or value.cause
    text = separator.join(texts)
    return text if cause is None else Unknown(cause, text)
