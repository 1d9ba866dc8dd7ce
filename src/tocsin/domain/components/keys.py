"""When an API key that is in use is about to expire."""

from tocsin.domain.access.keys import ApiKey
from tocsin.domain.components.problem import KEY_EXPIRING, Problem
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.schedule.zones import describe_time

WARN_BEFORE: Millis = 14 * DAY
"""Or a fifth of the lifetime if that is less."""

SHORT_LIFETIME: Millis = 7 * DAY
"""A key that was created for no longer than this is meant to expire."""

IN_USE_FOR: Millis = 8 * DAY
"""How long after its last use a key counts as in use. It covers a weekly job."""


def check_key(key: ApiKey, now: Millis) -> Problem | None:
    """Return the problem of a key that is in use, if it expires soon or has expired."""
    if key.expires_at is None:
        return None
    left, lifetime = key.expires_at - now, key.expires_at - key.created_at
    if lifetime <= SHORT_LIFETIME or left > min(WARN_BEFORE, lifetime // 5):
        return None
    return KEY_EXPIRING.problem(
        key.name,
        namespace=None if key.grant.all_namespaces else key.grant.namespace,
        cause=f"The API key was used recently, and {'expires' if left > 0 else 'expired'} at "
        f"{describe_time(key.expires_at, 'UTC')}",
        remedy="Create a new key with the same name, give it to the programs that use this one, "
        "and then run "
        f"`tocsin keys revoke {key.id}`. Rotating a key does not extend its lifetime.",
    )
