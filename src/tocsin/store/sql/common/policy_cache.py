"""The alert policies that one store keeps in memory."""

from typing import Any, NamedTuple, TypeAlias

from tocsin.domain.alerts.policy.routing import AlertPolicy


class CachedPolicy(NamedTuple):
    """A policy, and what tells whether its documents have changed."""

    policy: AlertPolicy
    parts: dict[tuple[str, str], tuple[int, Any]]
    """The hash of each document's JSON and what it was decoded to, by kind and name."""
    stamps: frozenset[str] | None
    """For a large policy, the kind, name, version and time of its documents and of calendars."""


PolicyCache: TypeAlias = dict[str, CachedPolicy]
"""Each namespace's policy as it was last loaded. Threads share it."""
