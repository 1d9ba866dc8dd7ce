"""The problems of a node that has more work than it can do."""

from collections.abc import Iterable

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


def describe_saturation(node: str, lag: Millis, namespaces: Iterable[str]) -> list[Problem]:
    """Return a problem for the installation, and one for each namespace that causes it.

    The first names no namespace, because keys that are limited to ``default`` can read it.
    """
    late = next((text for least, text in _LAGS if lag >= least), "a second")
    whole = NODE_SATURATED.problem(
        node,
        cause=f"More runs are due than the node can start: they wait for over {late}",
        remedy="`tocsin status` shows the namespaces that cause it to a key for all namespaces. "
        "Run their jobs less often, or give the node and its database more CPU or a faster disk. "
        "On PostgreSQL, add a node. If all call slots are in use, raise TOCSIN_MAX_IN_FLIGHT.",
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
