"""Finding the namespaces that cause a backlog, and choosing which of them gets the next claim."""

from collections.abc import Collection, Mapping

MIN_BACKLOG = 50
"""The fewest overdue runs that count as a backlog. Fewer would start before a node could react."""

MIN_RATE = 200
"""A namespace that is on time, and starts fewer runs a second than this, is never slowed down."""


def find_causes(overdue: Mapping[str, float]) -> set[str]:
    """Return the namespaces that have at least half as many overdue runs as the one with most.

    The result is empty if fewer than ``MIN_BACKLOG`` runs are overdue in all.
    """
    if sum(overdue.values()) < MIN_BACKLOG:
        return set()
    most = max(overdue.values())
    return {namespace for namespace, count in overdue.items() if 2 * count >= most}


def find_heavy_namespaces(rates: Mapping[str, float], behind: Collection[str]) -> set[str]:
    """Return the namespaces whose runs a second exceed ``MIN_RATE`` and those of all in ``behind``.

    Namespaces without a backlog have priority. One that uses more of the node than the others may
    be on time only because of that priority.
    """
    most = max((MIN_RATE, *(rates.get(namespace, 0) for namespace in behind)))
    return {namespace for namespace, rate in rates.items() if rate > most}


def choose_turn(rates: Mapping[str, float], ready: Collection[str]) -> str | None:
    """Return the ``ready`` namespace with the lowest rate, if that is under 90% of the highest.

    ``rates`` has the runs a second of each namespace that is behind.
    """
    least = min(sorted(ready), key=rates.__getitem__, default=None)
    return least if least is not None and rates[least] < 0.9 * max(rates.values()) else None
