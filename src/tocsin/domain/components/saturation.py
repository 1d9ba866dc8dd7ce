"""The problems of a node that has more work than it can do."""

from collections.abc import Iterable
from typing import NamedTuple

from tocsin.domain.components.problem import NODE_SATURATED, Problem
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis

_LAGS = (
    (HOUR, "an hour"),
    (10 * MINUTE, "10 minutes"),
    (MINUTE, "a minute"),
    (30 * SECOND, "30 seconds"),
    (10 * SECOND, "10 seconds"),
    (5 * SECOND, "5 seconds"),
)
"""Coarse, because each change of a cause edits messages."""


BUSY = 0.75
"""From this share on, a resource counts as used up."""


class Usage(NamedTuple):
    """What a node has used while it was behind, on average."""

    running: float
    """Cores."""
    waiting: float
    """Threads that were ready to run, but had no core."""
    slots: float
    """The share of its call slots."""


def _find_limit(usage: Usage, *, scales_out: bool) -> tuple[str, str]:
    """Return the limiting resource, and how to get more of it.

    CPU comes first, because responses that the node has no time to read also occupy slots.
    """
    if usage.running + usage.waiting >= BUSY:
        if usage.waiting >= usage.running * BUSY:
            return "the CPU of its machine or container", "Give it more CPU" + (
                ", or add a node on another machine" if scales_out else ""
            )
        return "the one core that a process can use", (
            "Raise TOCSIN_PROCESSES if the machine has idle cores, or add a node on another machine"
            if scales_out
            else "Use a faster CPU, or move to PostgreSQL, where several nodes share the work"
        )
    if usage.slots >= BUSY:
        return "its number of concurrent calls", "Raise TOCSIN_MAX_IN_FLIGHT"
    return "the database", (
        "Give PostgreSQL more CPU, a faster disk, or a faster connection to the node"
        if scales_out
        else "Put the database on a faster disk"
    )


def describe_saturation(
    node: str, lag: Millis, namespaces: Iterable[str], usage: Usage, *, scales_out: bool
) -> list[Problem]:
    """Return a problem for the installation, and one for each namespace that causes it.

    The first names no namespace, because keys that are limited to ``default`` can read it.
    ``scales_out`` is whether further nodes would share the work, as they do on PostgreSQL.
    """
    late = next((text for least, text in _LAGS if lag >= least), "a second")
    limit, cure = _find_limit(usage, scales_out=scales_out)
    whole = NODE_SATURATED.problem(
        node,
        cause=f"More runs are due than the node can start: they wait for over {late}. "
        f"It is limited by {limit}",
        remedy=f"{cure}. Otherwise run jobs less often: with a key for all namespaces, "
        "`tocsin status` shows those that cause the backlog.",
    )
    return [
        whole,
        *(
            NODE_SATURATED.problem(
                f"{node}/{namespace}",
                namespace=namespace,
                cause=f"The namespace {namespace} has more runs due than the node can start: "
                f"the node is over {late} behind",
                remedy="Run its jobs less often, pause some, or ask the operator for more "
                "capacity. Until then its runs start late, or are skipped as misfires.",
            )
            for namespace in sorted(namespaces)
        ),
    ]
