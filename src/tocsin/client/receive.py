"""Signature verification and deduplication of calls from Tocsin."""

import base64
import hmac
import inspect
import json
import os
import re
import threading
import time
import warnings
from collections.abc import Awaitable, Callable, Generator, Mapping, MutableSet, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol, TypeAlias, overload

from typing_extensions import Self

from .errors import BadSignature, Repeated
from .models import parse_instant

TOLERANCE = 300
"""Seconds by which the clocks of sender and receiver may differ."""

KEY_VARIABLE = "TOCSIN_SIGNING_KEY"

own_keys: list[Callable[[], Sequence[str]]] = []
"""Callbacks that return the signing keys of embedded nodes."""

_NUMBER = re.compile(r"[0-9]{1,12}")
_seen_lock = threading.Lock()


class Seen(Protocol):
    """A store of received execution ids, such as a table or Redis, for detecting duplicates.

    It must keep each id for as long as Tocsin may retry the call.
    """

    def add(self, execution_id: str, /) -> bool | Awaitable[bool]:
        """Atomically record an id and return whether it is new."""

    def discard(self, execution_id: str, /) -> object:
        """Remove an id after its handler failed, so that a retry is not seen as a duplicate."""


_Store: TypeAlias = Seen | MutableSet[str] | None


@dataclass(frozen=True, kw_only=True)
class Received:
    """An incoming call from Tocsin whose execution id and body have a valid signature.

    As a context manager, it removes the id from the duplicate store if the block raises, so that
    Tocsin's retry is accepted.
    """

    id: str
    """The execution id, shared by all attempts."""
    job: str
    fire_time: datetime | None
    attempt: int
    body: bytes
    params: dict[str, str] = field(default_factory=dict, compare=False, kw_only=True)
    """The job's parameters, in an embedded function. A URL receives them through placeholders."""
    period: datetime | None = field(default=None, compare=False)
    """The fire time before a calendar moved it."""
    period_key: str | None = field(default=None, compare=False)
    """Shared by all runs for one piece of work until that is done. The signature omits it."""
    _seen: _Store = field(default=None, repr=False, compare=False)
    _report_url: str | None = field(default=None, repr=False, compare=False)

    @property
    def report_url(self) -> str:
        """The URL to pass to ``DeferredRun``; raises ``ValueError`` if the call has none."""
        if self._seen is not None:
            # A duplicate gets a 200, which would turn the retry of failed work into a success.
            raise ValueError("verify the calls of a deferred job without `seen`")
        if self._report_url is None:
            raise ValueError("the call has no report URL: set target.deferred in its job")
        return self._report_url

    def json(self) -> Any:
        """Parse the body; ``None`` if it is empty."""
        return json.loads(self.body) if self.body else None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None and self._seen is not None:
            self._seen.discard(self.id)

    # Django and Flask have the body at hand, so async views get a verified call at once.

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None and self._seen is not None:
            discarded = self._seen.discard(self.id)
            if inspect.isawaitable(discarded):
                await discarded


class _AsyncRequest(Protocol):
    @property
    def headers(self) -> Mapping[str, str]: ...

    async def body(self) -> bytes: ...


class Receiving:
    """A pending verification of an incoming call; run it with ``await`` or ``async with``."""

    def __init__(self, request: Any, keys: Sequence[bytes], seen: _Store) -> None:
        self._request, self._keys, self._seen = request, keys, seen
        self._awaited = False
        self._call: Received | None = None

    def __await__(self) -> Generator[Any, None, Received]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Received:
        self._awaited = True
        body = _get_request_body(self._request)
        body = await body() if callable(body) else body
        call = _verify_signature(body, self._request.headers, self._keys, self._seen)
        new = _record_call_id(self._seen, call.id)
        _reject_duplicate_call(await new if inspect.isawaitable(new) else new, call.id)
        self._call = call
        return call

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if self._call is not None:
            await self._call.__aexit__(kind)

    def __del__(self) -> None:
        if not self._awaited:
            warnings.warn(
                "verify(request) was never awaited: nothing was verified",
                RuntimeWarning,
                stacklevel=2,
            )


@overload
def verify(request: _AsyncRequest, *keys: str, seen: _Store = None) -> Receiving: ...
@overload
def verify(request: Any, *keys: str, seen: _Store = None) -> Received: ...
def verify(request: Any, *keys: str, seen: _Store = None) -> Received | Receiving:
    """Verify that Tocsin signed a Flask, Django, FastAPI or Starlette request.

    In async code, await the result. ``keys`` are signing keys (``whsec_…``), by default from
    ``TOCSIN_SIGNING_KEY`` and any embedded node. Raises ``BadSignature`` if verification fails, and
    ``Repeated`` if the call's id is already in ``seen``.
    """
    signing_keys = decode_signing_keys(keys)
    body = _get_request_body(request)
    if callable(body):
        _require_event_loop()
        return Receiving(request, signing_keys, seen)
    call = _verify_signature(body, request.headers, signing_keys, seen)
    if seen is not None and inspect.iscoroutinefunction(seen.add):
        _require_event_loop()
        return Receiving(request, signing_keys, seen)
    _reject_duplicate_call(_record_call_id(seen, call.id), call.id)
    return call


def _get_request_body(request: Any) -> Any:
    return request.get_data() if hasattr(request, "get_data") else request.body


def _require_event_loop() -> None:
    """Raise ``TypeError`` if no event loop is running, since verification must be awaited."""
    import asyncio

    try:
        asyncio.get_running_loop()
    except RuntimeError:
        raise TypeError("await verify(request) in an `async def` route or dependency") from None


def decode_signing_keys(given: Sequence[str]) -> Sequence[bytes]:
    """Decode the given keys, or else the default ones; raises ``ValueError`` if there is none."""
    texts = given or [
        *os.environ.get(KEY_VARIABLE, "").replace(",", " ").split(),
        *(key for get_keys in own_keys for key in get_keys()),
    ]
    with suppress(ValueError):
        keys = [
            base64.b64decode((text or "").strip().removeprefix("whsec_"), validate=True)
            for text in texts
        ]
        # With an empty key everybody could sign.
        if keys and all(keys):
            return keys
    raise ValueError(
        f"verify needs a signing key (whsec_…), as an argument or in {KEY_VARIABLE}; "
        "`tocsin signing show` shows it once"
    )


def compute_signature(key: bytes, call_id: str, timestamp: str, body: bytes) -> str:
    """Return the Standard Webhooks signature of a call."""
    digest = hmac.digest(key, f"{call_id}.{timestamp}.".encode() + body, "sha256")
    return f"v1,{base64.b64encode(digest).decode()}"


def _verify_signature(
    body: bytes, headers: Mapping[str, str], keys: Sequence[bytes], seen: _Store
) -> Received:
    """Verify a Standard Webhooks signature and return the call."""
    lowered = {name.lower(): value for name, value in headers.items()}
    call_id, sent = lowered.get("webhook-id", ""), lowered.get("webhook-timestamp", "")
    signatures = lowered.get("webhook-signature", "")
    if not (signatures and _NUMBER.fullmatch(sent) and (call_id + signatures).isascii()):
        raise BadSignature("the call is not signed")
    if abs(time.time() - int(sent)) > TOLERANCE:
        raise BadSignature(f"the time of the call is more than {TOLERANCE} s from this clock")
    expected = [compute_signature(key, call_id, sent, body) for key in keys]
    if not any(
        hmac.compare_digest(signature, part)
        for signature in expected
        for part in signatures.split()
    ):
        raise BadSignature("the call was signed with another key, or its body was changed")
    attempt = lowered.get("tocsin-attempt", "")
    return Received(
        id=call_id,
        job=lowered.get("tocsin-job-name", ""),
        fire_time=_parse_time(lowered.get("tocsin-fire-time", "")),
        period=_parse_time(lowered.get("tocsin-period", "")),
        period_key=lowered.get("tocsin-period-key"),
        attempt=int(attempt) if _NUMBER.fullmatch(attempt) else 1,
        body=body,
        _seen=seen,
        _report_url=lowered.get("tocsin-report-url"),
    )


def _parse_time(text: str) -> datetime | None:
    with suppress(ValueError):
        return parse_instant(text)
    return None


def _record_call_id(seen: _Store, call_id: str) -> bool | Awaitable[bool]:
    if not isinstance(seen, MutableSet):
        return True if seen is None else seen.add(call_id)
    with _seen_lock:
        new = call_id not in seen
        seen.add(call_id)
    return new


def _reject_duplicate_call(new: object, call_id: str) -> None:
    if not isinstance(new, int):
        raise TypeError(f"seen.add() must return whether the id is new, not {type(new).__name__}")
    if not new:
        raise Repeated(f"the call {call_id} was received before")
