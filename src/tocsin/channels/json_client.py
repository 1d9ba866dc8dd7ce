"""An HTTP client for JSON APIs that turns failures into notification errors."""

import json
from collections.abc import Collection, Mapping, Sequence
from http.client import responses
from typing import Final

from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.texts import one_line, truncate
from tocsin.delivery.deliver import parse_retry_after
from tocsin.delivery.http.message import HttpOutcome, HttpRequest
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.secrets.value_masking import Mask

TIMEOUT: Final = 20.0
"""Timeout for one request, in seconds."""

RETRYABLE_STATUSES: Final = frozenset({408, 409, 423, 425, 429})
"""The 4xx statuses that indicate a temporary condition."""

_MAX_RESPONSE_BYTES = 65_536
"""Maximum response size in bytes. Some services echo the whole message."""


class ResponseError(NotificationError):
    """The service responded with an error status."""

    def __init__(
        self,
        text: str,
        *,
        status: int,
        response: Mapping[str, Json],
        retry_after: Millis | None = None,
        permanent: bool = False,
    ) -> None:
        super().__init__(text, retry_after=retry_after, permanent=permanent)
        self.status = status
        self.response = response


class JsonClient:
    """Sends JSON requests to one service."""

    def __init__(
        self,
        title: str,
        transport: Transport,
        *,
        secrets: Collection[str],
        advice: Mapping[int, str] | None = None,
        permanent_statuses: Collection[int] | None = None,
    ) -> None:
        """Create a client. ``advice`` maps a status to the fix that its error message suggests.

        ``secrets`` are masked in responses. ``permanent_statuses`` defaults to all 3xx and 4xx
        statuses except `RETRYABLE_STATUSES`.
        """
        self.title = title
        self._transport = transport
        self._advice = advice or {}
        self._permanent_statuses = permanent_statuses
        self._secrets = secrets

    async def send(
        self,
        method: str,
        url: str,
        body: Json | bytes,
        *,
        now: Millis,
        headers: Sequence[tuple[str, str]] = (),
    ) -> Mapping[str, Json]:
        """Send JSON or bytes; return the response's JSON object, or an empty one if it has none.

        Raises ``ResponseError`` for an error status, and ``NotificationError`` without a response.
        """
        if not any(name.lower() == "content-type" for name, _ in headers):
            headers = [("Content-Type", "application/json"), *headers]
        outcome = await self._transport.call(
            HttpRequest(
                method=method,
                url=url,
                headers=headers,
                body=body if isinstance(body, bytes) else encode_json(body),
                timeout=TIMEOUT,
                excerpt=_MAX_RESPONSE_BYTES,
            )
        )
        status = outcome.status
        if outcome.error_kind is not None or status is None:
            # A blocked or malformed address stays so until the configuration changes.
            raise NotificationError(
                f"{self.title} is unreachable: "
                f"{self._mask_secrets(outcome.error or 'no response')}",
                permanent=outcome.error_kind in {"blocked", "protocol"},
            )
        response = _parse_object(outcome.excerpt)
        if 200 <= status < 300:
            return response
        raise self._response_error(outcome, status, response, now)

    def _response_error(
        self, outcome: HttpOutcome, status: int, response: Mapping[str, Json], now: Millis
    ) -> ResponseError:
        if self._permanent_statuses is None:
            permanent = 300 <= status < 500 and status not in RETRYABLE_STATUSES
        else:
            permanent = status in self._permanent_statuses
        excerpt = self._mask_secrets(outcome.excerpt, truncated=outcome.truncated)
        reason = truncate(one_line(_extract_error_message(_parse_object(excerpt)) or excerpt), 200)
        phrase = responses.get(status)
        text = f"{self.title} returned {status}"
        if phrase and phrase.lower() not in reason.lower():
            text += f" {phrase}"
        if reason:
            text += f" ({reason})"
        suggestion = self._advice.get(status)
        if suggestion is None and 300 <= status < 400:
            suggestion = "redirects are not followed; use the final URL"
        return ResponseError(
            f"{text}: {suggestion}" if suggestion else text,
            status=status,
            response=response,
            retry_after=_retry_delay(outcome, response, now),
            permanent=permanent,
        )

    def _mask_secrets(self, text: str, *, truncated: bool = False) -> str:
        return Mask([secret for secret in self._secrets if secret])(text, truncated=truncated)


def encode_json(body: Json) -> bytes:
    """Encode JSON as UTF-8, replacing lone surrogates with question marks."""
    text = json.dumps(body, ensure_ascii=False, separators=(",", ":"))
    return text.encode("utf-8", "replace")


def _parse_object(text: str) -> Mapping[str, Json]:
    try:
        found = json.loads(text)
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}


def _extract_error_message(response: Mapping[str, Json]) -> str:
    """Extract the error message from a service's JSON response, with any ``errors`` details."""
    for name in ("message", "description", "error_description", "error", "detail", "title"):
        text = response.get(name)
        if isinstance(text, dict):
            text = text.get("message")
        if isinstance(text, str) and text.strip():
            errors = response.get("errors")
            if isinstance(errors, list):
                text = "; ".join([text, *(error for error in errors if isinstance(error, str))])
            return text
    return ""


def _retry_delay(outcome: HttpOutcome, response: Mapping[str, Json], now: Millis) -> Millis | None:
    """Read the retry delay from the body (Discord, Telegram) or the ``Retry-After`` header."""
    for container in (response, response.get("parameters")):
        seconds = container.get("retry_after") if isinstance(container, Mapping) else None
        if isinstance(seconds, int | float) and 0 <= seconds <= 10**6:
            return round(seconds * 1_000)
    return None if outcome.retry_after is None else parse_retry_after(outcome.retry_after, now)
