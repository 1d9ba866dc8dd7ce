"""Validation of a job's parameters, and of the values that a trigger gives them."""

from collections.abc import Mapping
from difflib import get_close_matches
from typing import Annotated, Any, Final, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.calls.placeholders import PARAM, PARAM_NAME
from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.parameter_patterns import matches, pattern_problem
from tocsin.domain.jobs.parameters import MAX_VALUE, PATH_STEPS, UNSAFE, Parameter, with_defaults
from tocsin.domain.targets.base import Target
from tocsin.services.common.validation import STRICT, add_problem
from tocsin.services.jobs.targets.base import Problems

MAX_PARAMS: Final = 20

ParamValue: TypeAlias = Annotated[
    Any, Field(description="Text; a number or boolean becomes its JSON text.")
]


@with_config(STRICT)
class ParameterIn(TypedDict, total=False):
    """A value that a trigger may set, and that the target reads as `{{ param.NAME }}`."""

    default: Annotated[Any, Field(description="Without one, each trigger must give a value.")]
    pattern: Annotated[
        str | None,
        Field(
            min_length=1, max_length=200, description="A regular expression for the whole value."
        ),
    ]
    description: Annotated[str | None, Field(max_length=200)]
    path: Annotated[
        str | None,
        Field(
            min_length=1,
            max_length=200,
            description="Where the JSON body sent to the trigger URL has the value; by default "
            "under the parameter's name.",
            examples=["repository.full_name"],
        ),
    ]


ParamsIn: TypeAlias = Annotated[dict[str, ParameterIn | None] | None, Field(max_length=MAX_PARAMS)]


def read_parameters(
    data: Mapping[str, ParameterIn | None] | None, problems: Problems, *, unattended: bool
) -> Mapping[str, Parameter]:
    """Validate declarations. If the job starts ``unattended``, each needs a default."""
    params = {}
    for name, given in (data or {}).items():
        field, declared = f"params.{name[:64]}", given or {}
        if not PARAM_NAME.fullmatch(name):
            message = "must be a name: a letter, then up to 63 letters, digits and _"
            add_problem(problems, field, message, "pattern")
        pattern, default = declared.get("pattern"), declared.get("default")
        if pattern is not None and (problem := pattern_problem(pattern)):
            add_problem(problems, f"{field}.pattern", problem)
            pattern = None
        if default is not None:
            default = _read_value(default, pattern, f"{field}.default", problems)
        elif unattended:
            message = "is required, because the job also runs without a trigger"
            add_problem(problems, f"{field}.default", message, "required")
        params[name] = Parameter(
            default=default,
            pattern=pattern,
            description=declared.get("description") or None,
            path=declared.get("path"),
        )
    return params


def check_declared(target: Target, params: Mapping[str, Parameter], problems: Problems) -> None:
    """Report each ``{{ param.NAME }}`` in a target that names no parameter."""
    if not target.may_mention(PARAM):
        return
    for field, name in dict.fromkeys(target.placeholders()):
        if name.startswith(PARAM) and name.removeprefix(PARAM) not in params:
            message = f"has {{{{ {name} }}}}, which is not declared; add it to params"
            add_problem(problems, field, message, "placeholder")


def read_values(params: Mapping[str, Parameter], given: Mapping[str, object]) -> dict[str, str]:
    """Return the value of each parameter for a run; raises ``InvalidInput`` with all problems."""
    problems: Problems = []
    values = {}
    for name, value in given.items():
        field = f"params.{name[:64]}"
        if name not in params:
            add_problem(problems, field, _unknown_message(name, params), "unknown_field")
        elif value is not None:
            values[name] = _read_value(value, params[name].pattern, field, problems)
        elif params[name].default:  # A default such as "all" is no stand-in for "none".
            add_problem(problems, field, "must not be null; leave it out for the default", "type")
    values = with_defaults(params, values)
    for name in params:
        if name not in values:
            add_problem(problems, f"params.{name}", "is required: it has no default", "required")
    if problems:
        raise InvalidInput(problems)
    return values


def _unknown_message(name: str, params: Mapping[str, Parameter]) -> str:
    if near := get_close_matches(name[:64], params, n=1):
        return f"is not a parameter of this job; did you mean {near[0]}?"
    return f"is not a parameter of this job, which has {', '.join(params) or 'none'}"


def _read_value(value: object, pattern: str | None, field: str, problems: Problems) -> str:
    if not isinstance(value, str | int | float):
        add_problem(problems, field, "must be text, a number or a boolean", "type")
        return ""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    if len(text) > MAX_VALUE:
        add_problem(problems, field, f"must be at most {MAX_VALUE:,} characters", "too_long")
    elif UNSAFE.search(text):
        add_problem(problems, field, "must not contain a line break or control character")
    elif text in PATH_STEPS:
        add_problem(problems, field, f"must not be {text!r}, which would change a URL's path")
    elif pattern is not None and not matches(pattern, text):
        add_problem(problems, field, f"must match the pattern {pattern}", "pattern")
    return text
