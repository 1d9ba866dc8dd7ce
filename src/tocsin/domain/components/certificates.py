"""When a certificate is about to expire."""

from collections.abc import Iterator
from dataclasses import dataclass

from tocsin.domain.components.problem import CERTIFICATE_EXPIRING, Problem
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.schedule.zones import describe_time

WARN_BEFORE: Millis = 14 * DAY
"""Or a fifth of the lifetime if that is less, since short-lived ones are renewed later."""

CRITICAL_SHARE = 7
"""The last seventh of the warning period is critical: two days of fourteen."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Validity:
    """The subject and the validity period of a certificate."""

    subject: str
    starts_at: Millis
    ends_at: Millis


def check_certificate(
    name: str, validity: Validity | None, now: Millis, *, remedy: str, namespace: str | None = None
) -> Iterator[Problem]:
    """Yield a problem if a certificate expires soon, or has expired."""
    if validity is None:
        return
    left = validity.ends_at - now
    warn_before = min(WARN_BEFORE, (validity.ends_at - validity.starts_at) // 5)
    if left <= warn_before:
        yield CERTIFICATE_EXPIRING.problem(
            name,
            namespace=namespace,
            critical=left <= warn_before // CRITICAL_SHARE,
            cause=f"The certificate {validity.subject} {'expires' if left > 0 else 'expired'} at "
            f"{describe_time(validity.ends_at, 'UTC')}",
            remedy=remedy,
        )
