"""The callbacks through which the replication code controls the local node."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True, kw_only=True, slots=True)
class NodeHooks:
    """The callbacks that the replication code invokes on the node, such as on becoming leader."""

    lead: Callable[[], Awaitable[None]]
    """Prepares the node to serve as the leader, and starts running jobs."""
    follow: Callable[[], None]
    holds_lease: Callable[[], bool]
    stop: Callable[[], object]
    forget_keys: Callable[[], None]
    receive: Callable[[bytes], None]
    """Receives a peer's events."""
    note_joined: Callable[[str, str], Awaitable[None]]
    make_key: Callable[[Any, str], Awaitable[Any]]
    make_reset_link: Callable[[str], Awaitable[str]]
    release: Callable[[bool], Awaitable[Any]]
    """Releases a restored database, or with ``True`` only previews that."""
