"""Idempotency keys: a repeated request runs once and gets the same response."""

import hashlib
import re
from collections.abc import Sequence
from dataclasses import dataclass

import orjson

from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.pacing import cooperatively
from tocsin.store.port import IdempotentRequest

_KEY = re.compile(r"[\x21-\x7e]{1,255}")


@dataclass(frozen=True, kw_only=True, slots=True)
class IdempotencyKey:
    """An idempotency key with its operation and a hash of the request body."""

    namespace: str
    operation: str
    key: str
    fingerprint: str

    @classmethod
    def for_request(
        cls, namespace: str, operation: str, key: str | None, data: object
    ) -> IdempotencyKey | None:
        """Combine an idempotency key with a hash of the request body; ``None`` if there is no key.

        Raises ``InvalidInput`` if the key is not 1 to 255 visible ASCII characters, or if the body
        is nested too deeply.
        """
        if key is None:
            return None
        _require_valid_key(key)
        hashed = hashlib.blake2b(_encode(data), digest_size=16).hexdigest()
        return cls(namespace=namespace, operation=operation, key=key, fingerprint=hashed)

    @classmethod
    async def for_batch(
        cls, namespace: str, operation: str, key: str | None, jobs: Sequence[object]
    ) -> IdempotencyKey | None:
        """Like ``for_request`` with ``{"jobs": jobs}``, and let other tasks run meanwhile."""
        if key is None:
            return None
        _require_valid_key(key)
        body = hashlib.blake2b(b'{"jobs":[', digest_size=16)
        async for index, job in cooperatively(enumerate(jobs)):
            if index > 0:
                body.update(b",")
            body.update(_encode(job))
        body.update(b"]}")
        return cls(namespace=namespace, operation=operation, key=key, fingerprint=body.hexdigest())

    def to_record(self, result: Json, now: Millis) -> IdempotentRequest:
        """Build the record that is stored so that a repeated request gets the same result."""
        return IdempotentRequest(
            namespace=self.namespace,
            operation=self.operation,
            key=self.key,
            fingerprint=self.fingerprint,
            result=result,
            created_at=now,
        )

    def created_ids(self, stored: IdempotentRequest) -> list[str]:
        """Return the ids of the resources that the first request with this key created.

        Raises ``Conflict`` (``idempotency_key_reused``) if that request had a different body.
        """
        if stored.fingerprint != self.fingerprint:
            raise Conflict(
                f"the Idempotency-Key {self.key!r} was used with another body within the last 24 "
                "hours; use a new key for a new request",
                code="idempotency_key_reused",
            )
        return [str(item) for item in stored.result] if isinstance(stored.result, list) else []


def _require_valid_key(key: str) -> None:
    if not _KEY.fullmatch(key):
        raise InvalidInput.of(
            "Idempotency-Key", "must be 1 to 255 visible ASCII characters", "pattern"
        )


def _encode(data: object) -> bytes:
    try:
        return orjson.dumps(data, option=orjson.OPT_SORT_KEYS)
    except orjson.JSONEncodeError:
        raise InvalidInput.of("", "is nested too deeply", "too_deep") from None
