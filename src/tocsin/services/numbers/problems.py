"""The periodic check that turns the warnings of ``usual`` into incidents."""

from collections.abc import Sequence
from typing import Protocol

from msgspec.structs import replace

from tocsin.domain.components.problem import JOB_UNUSUAL, MONITOR_UNUSUAL, Problem
from tocsin.domain.components.unusual_numbers import unusual_numbers_problem
from tocsin.domain.instant import Millis
from tocsin.store.port import ComponentStore, JobStore, NumberStore

_KINDS = (JOB_UNUSUAL.name, MONITOR_UNUSUAL.name)


class _Store(ComponentStore, JobStore, NumberStore, Protocol): ...


async def check_numbers(store: _Store, known: Sequence[Problem], now: Millis) -> list[Problem]:
    """Return a problem for each job and monitor with a warning, and apply what users accepted.

    A problem that is no longer returned counts as recovered, so only a normal run may lead to that.
    """
    open_problems = {problem.id: problem for problem in known if problem.kind in _KINDS}
    warned = await store.list_number_warnings()
    closed = await _find_closed_by_hand(store, now) if warned and open_problems else set()
    found, accepted = {}, {}
    for subject, history, is_active in warned:
        names = history.warnings.keys() & subject.spec.usual
        problem = unusual_numbers_problem(
            subject, {name: own for name, own in history.series.items() if name in names}
        )
        if problem.id in closed and is_active:
            names = set()
        if ended := history.warnings.keys() - names:
            accepted[subject.id] = frozenset(ended)
        # A deleted job may have the name of a new one.
        if (is_shown := is_active and bool(names)) or problem.id not in found:
            found[problem.id] = replace(problem, dismissed=not is_shown)
    if accepted:
        await store.accept_number_warnings(accepted)
    absent = [problem for key, problem in open_problems.items() if key not in found]
    return [*found.values(), *await _dismiss_if_gone(store, absent)]


async def _find_closed_by_hand(store: _Store, now: Millis) -> set[str]:
    """Return the ids of the problems that are open although their incident is closed."""
    stored = await store.list_problems()
    return {
        tracked.problem.id
        for tracked in stored.problems
        if tracked.opened_at <= stored.incident_ends[tracked.problem.id] <= now
    }


async def _dismiss_if_gone(store: _Store, absent: Sequence[Problem]) -> list[Problem]:
    """Dismiss the problems of jobs and monitors that were deleted or renamed, or lost ``usual``."""
    dismissed = []
    for problem in absent:
        namespace, name = problem.namespace or "", problem.name
        if problem.kind == JOB_UNUSUAL.name:
            job = (await store.find_jobs(namespace, [name])).get(name)
            usual = job.spec.usual if job else ()
        else:
            current = (await store.find_monitors_by_name(namespace, [name])).get(name)
            usual = current.monitor.spec.usual if current else ()
        if not usual:
            dismissed.append(replace(problem, dismissed=True))
    return dismissed
