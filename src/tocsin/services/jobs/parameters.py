"""Validation of a job's parameters and outputs, and of the values that a trigger gives them."""

from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from typing import Annotated, Any, Final, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.calls.placeholders import PARAM, PARAM_NAME
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.declared_outputs import (
    Unusable,
    join_lines,
    name_variable,
    read_member,
    split_lines,
)
from tocsin.domain.jobs.parameter_patterns import pattern_problem
from tocsin.domain.jobs.parameters import (
    ANY_TEXT,
    Parameter,
    find_value_problem,
    with_defaults,
)
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.command import CommandTarget
from tocsin.services.common.validation import STRICT, add_problem
from tocsin.services.jobs.targets.base import Problems

MAX_PARAMS: Final = 20
MAX_CHOICES: Final = 500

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
    choices: Annotated[
        list[ParamValue] | None,
        Field(
            min_length=1,
            max_length=MAX_CHOICES,
            description="The only values that it can have, instead of a `pattern`.",
            examples=[["damaged", "late"]],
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
    inherit: Annotated[
        bool | None,
        Field(
            description="Take the output or parameter of this name from the parents' runs for the "
            "same period, or in a failure handler from the failed run."
        ),
    ]


ParamsIn: TypeAlias = Annotated[dict[str, ParameterIn | None] | None, Field(max_length=MAX_PARAMS)]

OutputsIn: TypeAlias = Annotated[
    list[Annotated[str, Field(max_length=100)]] | None,
    Field(
        max_length=MAX_PARAMS,
        description="The values that each success must give: a command in the file "
        "`$TOCSIN_OUTPUT_NAME`, and other targets as members of a JSON object. Other jobs take "
        "them with `inherit`.",
        examples=[["file"]],
    ),
]

_NAME_RULE: Final = "must be a name: a letter, then up to 63 letters, digits and _"


def read_parameters(
    data: Mapping[str, ParameterIn | None] | None,
    problems: Problems,
    *,
    unattended: bool,
    has_parents: bool,
) -> Mapping[str, Parameter]:
    """Validate declarations. If the job starts ``unattended``, each needs a default or a parent."""
    params = {}
    for name, given in (data or {}).items():
        field, declared = f"params.{name[:64]}", given or {}
        if not PARAM_NAME.fullmatch(name):
            add_problem(problems, field, _NAME_RULE, "pattern")
        pattern, default = declared.get("pattern"), declared.get("default")
        if pattern is not None and (problem := pattern_problem(pattern)):
            add_problem(problems, f"{field}.pattern", problem)
            pattern = None
        choices = _read_choices(declared, field, problems)
        if default is not None:
            # An empty default says that an empty output may pass, whatever other values look like.
            allows_none = default == "" and declared.get("inherit")
            rules = ANY_TEXT if allows_none else Parameter(pattern=pattern, choices=choices)
            default = _read_value(default, rules, f"{field}.default", problems)
        elif unattended and not (has_parents and declared.get("inherit")):
            message = "is required, because the job also runs without a trigger"
            add_problem(problems, f"{field}.default", message, "required")
        params[name] = Parameter(
            default=default,
            pattern=pattern,
            choices=choices,
            description=declared.get("description") or None,
            path=declared.get("path"),
            inherit=declared.get("inherit"),
        )
    return params


def _read_choices(declared: ParameterIn, field: str, problems: Problems) -> tuple[str, ...] | None:
    if (given := declared.get("choices")) is None:
        return None
    if declared.get("pattern") is not None:
        message = "cannot be combined with pattern; remove one of them"
        add_problem(problems, f"{field}.choices", message, "conflict")
    texts = [
        _read_value(value, ANY_TEXT, f"{field}.choices.{index}", problems)
        for index, value in enumerate(given)
    ]
    return tuple(dict.fromkeys(texts))


def read_output_names(
    names: Sequence[str] | None, target: Target | None, problems: Problems
) -> tuple[str, ...]:
    """Validate the names in ``outputs``."""
    for index, name in enumerate(names or ()):
        if not PARAM_NAME.fullmatch(name):
            add_problem(problems, f"outputs.{index}", _NAME_RULE, "pattern")
    unique = tuple(dict.fromkeys(names or ()))
    if isinstance(target, CommandTarget) and len({*map(name_variable, unique)}) < len(unique):
        message = "must differ in more than letter case, because each becomes a variable's name"
        add_problem(problems, "outputs", message, "conflict")
    if names and isinstance(target, CommandTarget) and target.all_runners:
        message = "cannot be used with all_runners, because each host would give its own values"
        add_problem(problems, "outputs", message, "conflict")
    return unique


def read_output_values(names: Sequence[str], given: Mapping[str, object]) -> dict[str, str]:
    """Validate the values that a person gives for a job's outputs; raises ``InvalidInput``."""
    problems: Problems = []
    values = {}
    for name, value in given.items():
        field = f"outputs.{name[:64]}"
        if name not in names:
            message = f"is not an output of this job, which has {', '.join(names) or 'none'}"
            add_problem(problems, field, message, "unknown_field")
            continue
        read = join_lines(split_lines(value)) if isinstance(value, str) else read_member(value)
        if isinstance(read, Unusable):
            add_problem(problems, field, read.problem)
        else:
            values[name] = read
    if problems:
        raise InvalidInput(problems)
    return values


def check_declared(target: Target, params: Mapping[str, Parameter], problems: Problems) -> None:
    """Report each ``{{ param.NAME }}`` in a target that names no parameter."""
    if not target.may_mention(PARAM):
        return
    for field, name in dict.fromkeys(target.placeholders()):
        if name.startswith(PARAM) and name.removeprefix(PARAM) not in params:
            message = f"has {{{{ {name} }}}}, which is not declared; add it to params"
            add_problem(problems, field, message, "placeholder")


def read_values(
    params: Mapping[str, Parameter], given: Mapping[str, object], *, inherits: bool = False
) -> dict[str, str]:
    """Return the value of each parameter for a run; raises ``InvalidInput`` with all problems.

    A run that ``inherits`` follows other runs, and so needs no value that it can take from them.
    """
    problems: Problems = []
    values = {}
    for name, value in given.items():
        field = f"params.{name[:64]}"
        if name not in params:
            add_problem(problems, field, _unknown_message(name, params), "unknown_field")
        elif value is not None:
            values[name] = _read_value(value, params[name], field, problems)
        elif params[name].default:  # A default such as "all" is no stand-in for "none".
            add_problem(problems, field, "must not be null; leave it out for the default", "type")
    values = with_defaults(params, values)
    for name, declared in params.items():
        if name not in values and declared.default is None and not (inherits and declared.inherit):
            why = "this run follows no other" if declared.inherit else "it has no default"
            add_problem(problems, f"params.{name}", f"is required: {why}", "required")
    if problems:
        raise InvalidInput(problems)
    return values


def _unknown_message(name: str, params: Mapping[str, Parameter]) -> str:
    if near := get_close_matches(name[:64], params, n=1):
        return f"is not a parameter of this job; did you mean {near[0]}?"
    return f"is not a parameter of this job, which has {', '.join(params) or 'none'}"


def _read_value(value: object, declared: Parameter, field: str, problems: Problems) -> str:
    if not isinstance(value, str | int | float):
        add_problem(problems, field, "must be text, a number or a boolean", "type")
        return ""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    if problem := find_value_problem(text, declared):
        add_problem(problems, field, *problem)
    return text
