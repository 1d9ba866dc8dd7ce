"""Previews of a schedule's fire times."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import Millis, parse_instant
from tocsin.domain.jobs.lifecycle import AT_GRACE
from tocsin.domain.schedule import LocalFire, Schedule, parse_schedule
from tocsin.services.common.validation import add_problem, validate_input
from tocsin.services.jobs.schemas import PreviewIn

DEFAULT_COUNT = 10
MAX_COUNT = 100


@dataclass(frozen=True, kw_only=True, slots=True)
class Preview:
    """The next fire times of a schedule."""

    schedule: Schedule
    fires: Sequence[LocalFire]
    problems: Sequence[FieldProblem] = ()
    """Why a new job with this schedule would be rejected."""


def preview(schedule: Schedule, *, after: Millis, count: int) -> Preview:
    """Return the next ``count`` (1 to ``MAX_COUNT``) fire times after an instant."""
    return Preview(schedule=schedule, fires=schedule.preview_local(after, count))


async def preview_unsaved(
    data: object,
    *,
    now: Callable[[], Millis],
    with_calendar: Callable[[Schedule], Awaitable[Schedule]],
) -> Preview:
    """Preview the schedule in a ``PreviewIn`` request; raises ``InvalidInput`` if it is invalid.

    A past ``at`` is valid if the request's ``after`` is earlier.
    """
    request = validate_input(PreviewIn, data)
    problems: list[FieldProblem] = []
    instant = now()
    after = instant
    text: object = request.get("after")
    if text is not None:
        if not isinstance(text, str):
            add_problem(problems, "after", "must be a string", "type")
        else:
            try:
                after = parse_instant(text)
            except ValueError as error:
                add_problem(problems, "after", str(error))
    schedule = None
    try:
        schedule = parse_schedule(
            request["schedule"], now=instant, at_grace=max(AT_GRACE, instant - after)
        )
    except InvalidInput as error:
        problems.extend(error.with_prefix("schedule").problems)
    if problems or schedule is None:
        raise InvalidInput(problems)
    schedule = await with_calendar(schedule)
    return preview(schedule, after=after, count=request.get("count") or DEFAULT_COUNT)
