"""The periodic check that keeps the warnings about twin hosts and refused schedules up to date."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import (
    SCHEDULE_REFUSED,
    TWIN_HOSTS,
    Problem,
    group_by_namespace,
)
from tocsin.domain.components.refused_schedules import find_refused_schedule
from tocsin.domain.components.twin_hosts import review_problems
from tocsin.domain.instant import Millis
from tocsin.store.port import ComponentStore


async def check_monitor_problems(
    store: ComponentStore, known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Review the problems that reports have stored. No other monitor is read."""
    found = []
    for namespace, problems in group_by_namespace(known, TWIN_HOSTS, SCHEDULE_REFUSED).items():
        names = [problem.name for problem in problems]
        monitors = await store.find_monitors_by_name(namespace, names)
        existing = []
        for problem in problems:
            if (current := monitors.get(problem.name)) is None:
                found.append(replace(problem, dismissed=True))
            elif problem.kind == SCHEDULE_REFUSED.name:
                found += filter(None, [find_refused_schedule(current.monitor, current.state)])
            else:
                existing.append((problem, current.monitor, current.state))
        found += review_problems(existing, now)
    return found
