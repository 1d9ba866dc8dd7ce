"""Which namespaces cause a backlog, and which of them is next."""

from collections.abc import Collection, Mapping

MIN_BACKLOG = 50
"""Fewer overdue runs are no backlog: they are gone before anything could be done about them."""

MIN_RATE = 200
"""Runs a second below which a namespace that is on time is no rival for the node's capacity."""


def find_causes(overdue: Mapping[str, float]) -> set[str]:
    """Return the namespaces that have at least half as many overdue runs as the one with most."""
    if sum(overdue.values()) < MIN_BACKLOG:
        return set()
    most = max(overdue.values())
    return {namespace for namespace, count in overdue.items() if 2 * count >= most}


def find_rivals(rates: Mapping[str, float], behind: Collection[str]) -> set[str]:
    """Return the namespaces that get more runs a second than any of those that are behind.

    They may be on time only because they go first.
    """
    most = max((MIN_RATE, *(rates.get(namespace, 0) for namespace in behind)))
    return {namespace for namespace, rate in rates.items() if rate > most}


def choose_turn(rates: Mapping[str, float], ready: Collection[str]) -> str | None:
    """Return the one of the ``ready`` namespaces that is furthest below an even share, if any is.

    ``rates`` has the runs a second of each namespace that is behind.
    """
    least = min(sorted(ready), key=rates.__getitem__, default=None)
    return least if least is not None and rates[least] < 0.9 * max(rates.values()) else None
