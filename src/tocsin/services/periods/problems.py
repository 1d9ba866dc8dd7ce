"""The periodic check that turns warnings about undone work into incidents."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import PARENT_INCOMPLETE, WORK_DROPPED, Problem
from tocsin.domain.instant import HOUR, Millis
from tocsin.store.port import PeriodStore

WARNING_LASTS: Millis = HOUR
"""Further warnings within this time, as from a node that is still catching up, add no incident."""


async def check_undone_work(
    store: PeriodStore, known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Return the warnings. Each ends after it was reported, without a recovery: the list stays."""
    kinds = {WORK_DROPPED.name, PARENT_INCOMPLETE.name}
    reported = {problem.id: problem for problem in known if problem.kind in kinds}
    warnings = await store.list_undone_warnings()
    old = [
        warning
        for warning in warnings
        if reported.pop(warning.id, None) and now - (warning.since or 0) >= WARNING_LASTS
    ]
    if old:
        await store.delete_undone_warnings(old)
    return [*warnings, *(replace(problem, dismissed=True) for problem in reported.values())]
