"""The stored record of an API request that carried an idempotency key."""

from dataclasses import dataclass

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json


@dataclass(frozen=True, kw_only=True, slots=True)
class IdempotentRequest:
    """An idempotent request and its result, unique by ``(namespace, operation, key)``."""

    namespace: str
    operation: str
    key: str
    fingerprint: str
    """A hash of the body, to reject reuse of the key with a different body."""
    result: Json
    """The ids needed to replay the response."""
    created_at: Millis
