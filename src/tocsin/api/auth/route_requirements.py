"""Route permissions, declared with ``@requires``. A route without one fails at startup."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from tocsin.domain.access.permissions import Action

_PERMISSION_ATTRIBUTE = "tocsin_need"


@dataclass(frozen=True, kw_only=True, slots=True)
class RoutePermission:
    """The permission that a route requires."""

    public: bool = False
    """Whether the route can be called without a key."""
    action: Action | None = None
    """The action that the key must allow; ``None`` accepts any valid key."""
    also: Action | None = None
    """A second action that it must allow."""
    all_tags: bool = False
    """Whether the key must be free of tag restrictions."""
    all_namespaces: bool = False
    """Whether the key must be valid in all namespaces."""
    namespaced: bool = True
    """Whether the route acts on one namespace, which the request may name."""
    during_outage: bool = False
    """Whether a key that called the route recently is accepted while the database is down."""
    before_enrolment: bool = False
    """Whether an account that still lacks a required second factor may call the route."""

    def __call__[F: Callable[..., Any]](self, endpoint: F) -> F:
        """Declare that an endpoint requires this permission."""
        setattr(endpoint, _PERMISSION_ATTRIBUTE, self)
        return endpoint


def requires(
    action: Action,
    *,
    also: Action | None = None,
    all_tags: bool = False,
    all_namespaces: bool = False,
    during_outage: bool = False,
) -> RoutePermission:
    """Mark a route as requiring permission for ``action`` in the request's namespace."""
    return RoutePermission(
        action=action,
        also=also,
        all_tags=all_tags,
        all_namespaces=all_namespaces,
        during_outage=during_outage,
    )


def requires_key(*, before_enrolment: bool = False) -> RoutePermission:
    """Require any valid key or session."""
    return RoutePermission(before_enrolment=before_enrolment)


def public_route() -> RoutePermission:
    """Mark a route as public."""
    return RoutePermission(public=True, namespaced=False)


def get_route_permission(endpoint: Callable[..., Any]) -> RoutePermission:
    """Return an endpoint's declared permission; raises ``TypeError`` if it has none."""
    permission = getattr(endpoint, _PERMISSION_ATTRIBUTE, None)
    if not isinstance(permission, RoutePermission):
        name = getattr(endpoint, "__qualname__", repr(endpoint))
        raise TypeError(f"the route {name} does not declare what it needs: see {__name__}")
    return permission
