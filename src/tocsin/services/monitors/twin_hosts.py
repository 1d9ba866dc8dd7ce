"""The periodic check that keeps the warnings about twin hosts up to date."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import TWIN_HOSTS, Problem, group_by_namespace
from tocsin.domain.components.twin_hosts import LEGACY_HOST_GONE, review_problems
from tocsin.domain.instant import Millis
from tocsin.store.port import ComponentStore


async def check_twin_hosts(
    store: ComponentStore, known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Review the problems that reports have stored. No other monitor is read."""
    found = []
    for namespace, problems in group_by_namespace(known, TWIN_HOSTS, LEGACY_HOST_GONE).items():
        names = [problem.name for problem in problems]
        monitors = await store.find_monitors_by_name(namespace, names)
        existing = []
        for problem in problems:
            if (current := monitors.get(problem.name)) is None:
                found.append(replace(problem, dismissed=True))
            else:
                existing.append((problem, current.monitor, current.state))
        found += review_problems(existing, now)
    return found
