"""The fields and the validation of ``log`` targets."""

from typing import Annotated

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.domain.calls.placeholders import Template
from tocsin.domain.targets.log import LogTarget
from tocsin.services.jobs.targets.base import Problems, TargetDefaults, TargetSchema, target_problem


class _RequestFields(TypedDict, total=False):
    log: Annotated[
        str | None,
        Field(
            min_length=1,
            max_length=10_000,
            description="Log this line instead of calling. Accepts placeholders.",
        ),
    ]


class _ResponseFields(TypedDict, total=False):
    log: str


def _read_target(data: _RequestFields, problems: Problems, _defaults: TargetDefaults) -> LogTarget:
    text = str(data["log"])
    try:
        if Template.parse(text).secrets:
            problems.append(
                target_problem("log", "would write a secret into the log", "placeholder")
            )
    except ValueError as error:
        problems.append(target_problem("log", str(error), "placeholder"))
    return LogTarget(text=text)


SCHEMA = TargetSchema(
    kind=LogTarget.kind, request=_RequestFields, response=_ResponseFields, read=_read_target
)
