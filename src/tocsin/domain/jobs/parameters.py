"""A job's parameters: named texts that a trigger may set, and that the target reads."""

import re
from collections.abc import Mapping
from typing import Any, Final

from tocsin.domain.value import Value

MAX_VALUE: Final = 1_000

UNSAFE = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")
"""The characters that no value may have."""

PATH_STEPS = frozenset({".", ".."})
"""The values that would change a URL's path."""


class Parameter(Value, frozen=True, kw_only=True):
    """The declaration of one parameter."""

    default: str | None = None
    """``None`` if each trigger must give a value."""
    pattern: str | None = None
    """A regular expression that must match the whole value."""
    description: str | None = None
    path: str | None = None
    """Where a webhook's JSON body has the value, such as ``data.id``; by default its name."""


def parameters_to_json(params: Mapping[str, Parameter]) -> dict[str, dict[str, str]]:
    """Encode declarations, without their unset fields."""
    return {
        name: {
            field: value
            for field in parameter.__struct_fields__
            if (value := getattr(parameter, field)) is not None
        }
        for name, parameter in params.items()
    }


def parameters_from_json(data: Mapping[str, Mapping[str, Any]]) -> Mapping[str, Parameter]:
    """Decode declarations, without validation."""
    return {
        name: Parameter(**{field: stored.get(field) for field in Parameter.__struct_fields__})
        for name, stored in data.items()
    }


def with_defaults(
    params: Mapping[str, Parameter], given: Mapping[str, str] | None
) -> dict[str, str]:
    """Return the given or default value of each declared parameter that has one."""
    values = {
        name: (given or {}).get(name, parameter.default) for name, parameter in params.items()
    }
    return {name: value for name, value in values.items() if value is not None}


def lacks_values(params: Mapping[str, Parameter], given: Mapping[str, str] | None) -> bool:
    """Whether a parameter has neither a value nor a default."""
    return len(with_defaults(params, given)) < len(params)
