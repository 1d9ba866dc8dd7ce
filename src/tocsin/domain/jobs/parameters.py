"""A job's parameters: named texts that a trigger may set, and that the target reads."""

import re
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import msgspec

from tocsin.domain.jobs.parameter_patterns import matches
from tocsin.domain.value import Value

MAX_VALUE: Final = 1_000
NAMED_CHOICES: Final = 20

UNSAFE = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")
"""The characters that no value may have."""

_PATH_STEPS = frozenset({".", ".."})
"""The values that would change a URL's path."""


class Parameter(Value, frozen=True, kw_only=True):
    """The declaration of one parameter."""

    default: str | None = None
    """``None`` if each trigger must give a value."""
    pattern: str | None = None
    """A regular expression that must match the whole value."""
    choices: tuple[str, ...] | None = None
    """The only values that it can have."""
    description: str | None = None
    path: str | None = None
    """Where a webhook's JSON body has the value, such as ``data.id``; by default its name."""
    inherit: bool | None = None
    """Whether it takes its value from the run that it follows; ``None`` if the job does not say."""


class ValueProblem(NamedTuple):
    """Why a text cannot be a value, in words that follow its name."""

    message: str
    code: str = "invalid"


ANY_TEXT = Parameter()


def find_value_problem(text: str, declared: Parameter = ANY_TEXT) -> ValueProblem | None:
    """Check a parameter's value or an output, wherever it comes from."""
    if len(text) > MAX_VALUE:
        return ValueProblem(f"must be at most {MAX_VALUE:,} characters", "too_long")
    if UNSAFE.search(text):
        return ValueProblem("must not contain a line break or control character")
    if text in _PATH_STEPS:
        return ValueProblem(f"must not be {text!r}, which would change a URL's path")
    if declared.pattern is not None and not matches(declared.pattern, text):
        return ValueProblem(f"must match the pattern {declared.pattern}", "pattern")
    if (choices := declared.choices) is not None and text not in choices:
        listed = ", ".join(choices[:NAMED_CHOICES]) + (", …" if choices[NAMED_CHOICES:] else "")
        return ValueProblem(f"must be one of {listed}", "not_one_of")
    return None


def parameters_to_json(params: Mapping[str, Parameter]) -> dict[str, dict[str, Any]]:
    """Encode declarations, without their unset fields."""
    return {
        name: {
            field: list(value) if isinstance(value, tuple) else value
            for field in parameter.__struct_fields__
            if (value := getattr(parameter, field)) is not None
        }
        for name, parameter in params.items()
    }


def parameters_from_json(data: Mapping[str, Mapping[str, Any]]) -> Mapping[str, Parameter]:
    """Decode declarations, without validation."""
    return {name: msgspec.convert(stored, Parameter) for name, stored in data.items()}


def list_inherited(params: Mapping[str, Parameter]) -> list[str]:
    """Return the names of the parameters that have ``inherit``."""
    return [name for name, parameter in params.items() if parameter.inherit]


def with_defaults(
    params: Mapping[str, Parameter], given: Mapping[str, str] | None
) -> dict[str, str]:
    """Return the given or default value of each declared parameter that has one.

    These values tell a run's work from other work. A parameter with ``inherit`` is among them only
    if it is given, because what it inherits is the job's usual work. See ``resolve_values``.
    """
    values = {
        name: (given or {}).get(name, None if parameter.inherit else parameter.default)
        for name, parameter in params.items()
    }
    return {name: value for name, value in values.items() if value is not None}


def resolve_values(
    params: Mapping[str, Parameter],
    given: Mapping[str, str] | None,
    inherited: Mapping[str, str] | None,
) -> dict[str, str]:
    """Return what the target reads for each parameter: its given, inherited or default value."""
    values = with_defaults(params, given)
    for name in list_inherited(params):
        if (value := (inherited or {}).get(name, params[name].default)) is not None:
            values.setdefault(name, value)
    return values


def list_required(params: Mapping[str, Parameter]) -> list[str]:
    """Return the names of the parameters that have no value unless a trigger gives one."""
    return [name for name, own in params.items() if own.default is None and not own.inherit]


def lacks_values(params: Mapping[str, Parameter], given: Mapping[str, str] | None) -> bool:
    """Whether a required parameter has no value."""
    return any(name not in (given or ()) for name in list_required(params))
