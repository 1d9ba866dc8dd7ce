"""What the routes for lists of jobs and of monitors have in common."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Any, TypeAlias

import orjson
from fastapi import Query

from tocsin.api.http.error_responses import ErrorBudget, error_response
from tocsin.domain.instant import format_instant
from tocsin.services.lists.outcomes import Changed, Outcomes, PauseNote

INDEPENDENT = (
    "Each is changed as by a request of its own, and one that is refused does not affect the "
    "others. The response is 200, with a result for each. It counts as one write, and is safe to "
    "repeat."
)
PAUSE = (
    "Without `force`, those that are paused already stay as they are, except that a pause which "
    f"would end before `until` is extended. {INDEPENDENT}"
)
RESUME = (
    "Without `force`, those whose pause no bulk pause began are refused with `needs_force`, as "
    f"are those that an import, a file or a rule has paused. {INDEPENDENT}"
)

Preview: TypeAlias = Annotated[
    bool, Query(description="Return the expected results, and change nothing.")
]


def list_subjects[T](outcomes: Outcomes[T]) -> list[T]:
    """Return the jobs or monitors that were not refused."""
    return [outcome.subject for outcome in outcomes.values() if isinstance(outcome, Changed)]


def render_entries(
    outcomes: Outcomes[Any],
    field: str,
    rendered: Sequence[object],
    pauses: Mapping[str, PauseNote],
) -> Iterator[dict[str, Any]]:
    """Render each outcome; ``rendered`` has the JSON of ``list_subjects``, for ``field``."""
    subjects, budget = iter(rendered), ErrorBudget()
    for ref, outcome in outcomes.items():
        named: dict[str, Any] = {"ref": ref}
        if pause := pauses.get(ref):
            named["pause"] = {"since": format_instant(pause.since), "note": pause.note}
        if isinstance(outcome, Changed):
            entry = {"changed": outcome.is_changed, "warnings": list(outcome.warnings)}
            owed: dict[str, Any] = {"owes_times": True} if outcome.owes_times else {}
            if runs := outcome.paused_runs:
                owed["paused_runs"] = {"first": format_instant(runs.first), "total": runs.total}
            yield {**named, "status": 200, **entry, **owed, field: next(subjects)}
        else:
            response = error_response(budget.shorten(outcome))
            problem = orjson.loads(response.body)
            yield {**named, "status": response.status_code, "problem": problem}
