"""Checks of the few fields of a value that a row of a table is about."""

from collections.abc import Mapping
from typing import Any


def read_field(value: Any, path: str) -> Any:
    """Follow a path of attributes and positions, such as ``runs.0.expired``."""
    for step in path.split("."):
        value = value[int(step)] if step.isdigit() else getattr(value, step)
    return value


def assert_fields(value: Any, expected: Mapping[str, Any] | None) -> None:
    """Assert that a value has the expected fields, or is ``None`` if that is expected."""
    if expected is None or value is None:
        assert value is expected, f"expected {expected}, found {value}"
        return
    found = {path: read_field(value, path) for path in expected}
    wrong = {path: found[path] for path in found if found[path] != expected[path]}
    assert not wrong, f"expected { {path: expected[path] for path in wrong} }, found {wrong}"
