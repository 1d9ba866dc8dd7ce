"""Enforcement of egress rules, which restrict the addresses that outgoing calls may reach."""

from typing import Protocol

import structlog

from tocsin.domain.calls.egress import EgressRules

log = structlog.stdlib.get_logger("tocsin")

_MAX_CACHED = 65_536
_MAX_LOGGED = 20


class Guard(Protocol):
    """Decides whether an outgoing call to an address is allowed.

    The client checks the resolved address just before connecting to that same address. The check is
    repeated on every redirect and every reuse of a pooled connection, so rule changes apply at
    once. ``check`` runs on the event loop and must not do I/O.

    If a proxy resolves the host name, ``address`` is empty and only the host and port can be
    checked. A host that is an IP literal is still passed as ``address``.
    """

    def check(self, host: str, port: int, address: str) -> str | None:
        """Return ``None`` to allow, or a description of the blocking rule."""


class AllowAll:
    """A ``Guard`` that allows calls to every address."""

    def check(self, host: str, port: int, address: str) -> str | None:  # noqa: ARG002
        """Return ``None``, which allows the call."""
        return None


class EgressGuard:
    """Enforces egress rules, caches the decisions, and logs the first refused destinations."""

    def __init__(self, rules: EgressRules) -> None:
        self._rules = rules
        self._cache: dict[tuple[str, int, str], str | None] = {}
        self._logged: set[tuple[str, int]] = set()

    def check(self, host: str, port: int, address: str) -> str | None:
        """Return why a call is blocked, or ``None`` if allowed; invalid addresses are blocked."""
        key = (host, port, address)
        try:
            return self._cache[key]
        except KeyError:
            pass
        try:
            rule = self._rules.why_forbidden(host, port, address)
        except ValueError:
            rule = f"{address!r} is not an address"
        if rule and (host, port) not in self._logged and len(self._logged) < _MAX_LOGGED:
            # An error, because the alert about the failed call may be refused as well.
            self._logged.add((host, port))
            log.error("egress.refused", host=host, port=port, reason=rule)
        if len(self._cache) >= _MAX_CACHED:
            self._cache.clear()
        self._cache[key] = rule
        return rule
