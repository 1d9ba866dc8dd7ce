"""Validation of the fields ``expect`` and ``usual``, which jobs and monitors share."""

import re
from collections.abc import Mapping
from typing import Annotated, Any, TypeAlias

from pydantic import Field

from tocsin.domain.errors import FieldProblem
from tocsin.domain.numbers.rules import MAX_NAMES, Bound, parse_bound
from tocsin.domain.numbers.scanner import NAME
from tocsin.domain.numbers.wording import DURATION
from tocsin.services.common.validation import add_problem

_Entry: TypeAlias = Annotated[str, Field(max_length=100)]

ExpectIn: TypeAlias = Annotated[
    list[_Entry] | None,
    Field(
        max_length=2 * (MAX_NAMES + 1),
        description="Bounds for numbers in the output, such as `rows>=1`. A success that breaks "
        "one, or lacks the number, is a failure.",
        examples=[["bytes>=1000000"]],
    ),
]
UsualIn: TypeAlias = Annotated[
    list[_Entry] | None,
    Field(
        max_length=MAX_NAMES + 1,
        description="Numbers in the output that warn if they fall far below their normal range. "
        "`duration` is built in, and also warns if it grows.",
        examples=[["bytes", "duration"]],
    ),
]


def read_number_rules(
    data: Mapping[str, Any], problems: list[FieldProblem]
) -> dict[str, tuple[str, ...]]:
    """Return a definition's ``expect`` and ``usual``, appending to ``problems`` if invalid."""
    expect, usual = data.get("expect") or (), data.get("usual") or ()
    bounds: list[Bound] = []
    for index, text in enumerate(expect):
        try:
            bounds.append(bound := parse_bound(text))
        except ValueError as error:
            add_problem(problems, f"expect.{index}", str(error), "pattern")
            continue
        if any(_exclude_each_other(bound, other) for other in bounds):
            message = f"contradicts another bound of {bound.name}, so no run could succeed"
            add_problem(problems, f"expect.{index}", message, "conflict")
    for index, name in enumerate(usual):
        if not re.fullmatch(NAME, name):
            message = (
                "must be the name of a number, such as bytes or duration: a letter, and up to 49 "
                "letters, digits, dots, hyphens and underscores"
            )
            add_problem(problems, f"usual.{index}", message, "pattern")
    if len({*(bound.name for bound in bounds), *usual} - {DURATION}) > MAX_NAMES:
        message = f"expect and usual may name at most {MAX_NAMES} numbers besides {DURATION}"
        add_problem(problems, "usual" if usual else "expect", message, "too_long")
    return {"expect": tuple(dict.fromkeys(expect)), "usual": tuple(dict.fromkeys(usual))}


def _exclude_each_other(first: Bound, second: Bound) -> bool:
    if first.name != second.name or first.is_minimum == second.is_minimum:
        return False
    middle = (first.limit + second.limit) / 2  # If any value meets both bounds, this one does.
    return bool(first.check(middle) or second.check(middle))
