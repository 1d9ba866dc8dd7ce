"""What the routes for lists of jobs and of monitors have in common."""

from collections.abc import Iterator, Sequence
from typing import Annotated, Any, TypeAlias

import orjson
from fastapi import Query

from tocsin.api.http.error_responses import ErrorBudget, error_response
from tocsin.services.lists.outcomes import Changed, Outcomes

INDEPENDENT = (
    "Each is changed as by a request of its own, and one that is refused does not affect the "
    "others. The response is 200, with a result for each. It counts as one write, and is safe to "
    "repeat."
)
PAUSE = f"Without `force`, those that are paused already stay as they are. {INDEPENDENT}"
RESUME = (
    "Without `force`, those that an import, a file or a rule has paused are refused with "
    f"`needs_force`. {INDEPENDENT}"
)

Preview: TypeAlias = Annotated[
    bool, Query(description="Return the expected results, and change nothing.")
]


def list_subjects[T](outcomes: Outcomes[T]) -> list[T]:
    """Return the jobs or monitors that were not refused."""
    return [outcome.subject for outcome in outcomes.values() if isinstance(outcome, Changed)]


def render_entries(
    outcomes: Outcomes[Any], field: str, rendered: Sequence[object]
) -> Iterator[dict[str, Any]]:
    """Render each outcome; ``rendered`` has the JSON of ``list_subjects``, for ``field``."""
    subjects, budget = iter(rendered), ErrorBudget()
    for ref, outcome in outcomes.items():
        if isinstance(outcome, Changed):
            entry = {"changed": outcome.is_changed, "warnings": list(outcome.warnings)}
            owed = {"owes_times": True} if outcome.owes_times else {}
            yield {"ref": ref, "status": 200, **entry, **owed, field: next(subjects)}
        else:
            response = error_response(budget.shorten(outcome))
            problem = orjson.loads(response.body)
            yield {"ref": ref, "status": response.status_code, "problem": problem}
