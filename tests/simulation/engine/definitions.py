"""Schedules and a target for scenarios, and a count of the resulting states."""

from collections import Counter
from typing import Any

from tests.simulation.engine.world import World
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import format_instant

URL = {"url": "http://target.example/"}


def at(world: World, seconds: float) -> dict[str, Any]:
    """Once, so many seconds from now."""
    return {"at": format_instant(world.now() + round(seconds * 1_000))}


def every(world: World, interval: str, *, until: float, start: float = 1.0) -> dict[str, Any]:
    """At an interval, from ``start`` to ``until`` seconds from now."""
    return {
        "every": interval,
        "anchor": format_instant(world.now() + round(start * 1_000)),
        "ends_at": format_instant(world.now() + round(until * 1_000)),
    }


def states(rows: list[Execution]) -> Counter[State]:
    return Counter(row.state for row in rows)
