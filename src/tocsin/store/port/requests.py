"""Requests that carried an idempotency key."""

from dataclasses import dataclass

from tocsin.domain.instant import Millis
from tocsin.domain.job import Json


@dataclass(frozen=True, kw_only=True, slots=True)
class Request:
    """A request that carried an idempotency key, and what it was answered.

    ``(namespace, operation, key)`` is unique.
    """

    namespace: str
    operation: str
    key: str
    fingerprint: str
    """A hash of the body, so that the same key with another body can be refused."""
    result: Json
    """The ids needed to replay the response."""
    created_at: Millis
