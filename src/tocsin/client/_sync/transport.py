"""HTTP requests, retries, pagination and event streams, for the library and the CLI."""

import json
import os
import random
import re
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import httpx

from ..definitions import given, plain
from ..errors import Unreachable, refusal
from ..found import find_key, find_server
from ..log import log, quiet_requests, warn_once
from ..tls import default_context
from ..warned import WarnedResponse

if TYPE_CHECKING:
    from ..models import Event

API = "/api/v1"
PAGE = 500
MAX_RETRY_AFTER = 60.0
"""The longest ``Retry-After`` delay that the client waits for, in seconds."""

_UNAVAILABLE = (502, 503, 504)
_UNKNOWN_TO_SERVER = re.compile(r'"there is nothing at |"unknown_(field|parameter)"')
_REPORTED_TO = ("/monitors", "/sources")


class Transport:
    """The HTTP connection to one server, with retries and pagination.

    The CLI subclasses it to change the retry settings and the exceptions raised.
    """

    max_attempts = 4
    retry_unavailable = True
    """Whether to retry after network errors and 502 to 504. Rate limits are always waited for."""

    def __init__(
        self,
        server: str | None = None,
        *,
        key: str | None = None,
        namespace: str | None = None,
        timeout: float = 30.0,
        http: httpx.Client | None = None,
    ) -> None:
        self.server = find_server(server)
        secret = (key or find_key(self.server) or "").strip()
        namespace = namespace or os.environ.get("TOCSIN_NAMESPACE", "")
        for name, value in (("key", secret), ("namespace", namespace)):
            if not (value.isascii() and value.isprintable()):
                raise ValueError(f"the {name} has characters that no {name} has; copy it again")
        self._headers = {"Accept": "application/json", "User-Agent": "tocsin-client"}
        if secret:
            self._headers["Authorization"] = f"Bearer {secret}"
        if namespace:
            self._headers["Tocsin-Namespace"] = namespace
        self._own = http is None
        self._http = http or self._new_http_client(timeout)

    def _new_http_client(self, timeout: float) -> httpx.Client:
        return httpx.Client(timeout=timeout, verify=default_context(self.server))

    def close(self) -> None:
        """Close the connections."""
        if self._own:
            self._http.close()

    def get(self, path: str, **params: Any) -> Any:
        """GET a path below ``/api/v1``. Parameters that are ``None`` are omitted."""
        return self.call("GET", path, params=params)

    def call(self, method: str, path: str, **options: Any) -> Any:
        """Send a request to a path under ``/api/v1`` and return the parsed JSON response."""
        response = self.exchange(method, path, **options)
        try:
            result = None if response.status_code == 204 else response.json()
        except ValueError:
            raise self.response_error(response) from None
        warning = response.headers.get("tocsin-warning")
        # A batch or a plan succeeds although the server has refused some of its items.
        is_refusal = method != "GET" and b'"unknown_field"' in response.content
        if is_refusal and (gap := self._describe_older_server()):
            self.show_warning(gap)
        # A program repeats its reads and reports, but each change of a job is its own event.
        once = method == "GET" or path.startswith(_REPORTED_TO)
        if method != "GET" and isinstance(result, dict) and result.get("ignored_fields"):
            names = ", ".join(result["ignored_fields"])
            reason = f": {result['warning']}" if result.get("warning") else ""
            request = self.name_request(method, path)
            self.show_warning(f"the server ignored {names} in {request}{reason}", once=once)
        elif warning:
            self.show_warning(f"{self.name_request(method, path)}: {warning}", once=once)
        if warning and isinstance(result, dict):
            result = WarnedResponse(result)
            result.warning = warning
        return result

    def name_request(self, method: str, path: str) -> str:
        """Return the words by which a warning refers to a request."""
        return f"{method} {path}"

    def show_warning(self, message: str, *, once: bool = True) -> None:
        """Log the server's warning about a request, with ``once`` only if it is new."""
        if once:
            warn_once(self.server, message)
        else:
            log.warning("%s", message)

    def note_rate_limit(self, delay: float) -> None:
        """Log that a request waits some seconds for the server's rate limit."""
        log.info("waiting %.0f s for the rate limit of %s", delay, self.server)

    def exchange(
        self,
        method: str,
        path: str,
        *,
        body: Any = None,
        params: Mapping[str, Any] | None = None,
        headers: Mapping[str, str] | None = None,
        once: bool = False,
    ) -> httpx.Response:
        """Send a request below ``/api/v1`` and return its successful response.

        ``once`` adds an idempotency key, which makes a POST safe to retry.
        """
        headers = {**self._headers, **(headers or {})}
        if once:
            headers["Idempotency-Key"] = os.urandom(16).hex()
        if body is not None:
            headers.setdefault("Content-Type", "application/json")
        content = None if body is None else self._encode(body)
        url, query = self.server + API + path, plain(given(params or {})) or None
        idempotent = once or method.upper() != "POST"
        retried = (429, *_UNAVAILABLE) if idempotent and self.retry_unavailable else (429,)
        maybe_done = False
        for attempt in range(1, self.max_attempts + 1):
            last, delay = attempt == self.max_attempts, _backoff(attempt)
            try:
                with quiet_requests():
                    response = self._http.request(
                        method, url, content=content, params=query, headers=headers
                    )
            except httpx.RequestError as error:
                maybe_done |= not isinstance(error, httpx.ConnectError | httpx.ConnectTimeout)
                if last or not self.retry_unavailable or (maybe_done and not idempotent):
                    raise self.network_error(error) from error
            else:
                if response.is_success:
                    return response
                if maybe_done and (method, response.status_code) == ("DELETE", 404):
                    return httpx.Response(204)
                if (retry_after := response.headers.get("retry-after", "")).isdecimal():
                    delay = float(retry_after)
                if last or response.status_code not in retried or delay > MAX_RETRY_AFTER:
                    raise self.response_error(self._blame_older_server(response))
                if response.status_code == 429:
                    self.note_rate_limit(delay)
            time.sleep(delay)
        raise AssertionError("unreachable")

    def _blame_older_server(self, response: httpx.Response) -> httpx.Response:
        """Replace the refusal of a route or field that an older server does not know."""
        if response.status_code != 405 and not _UNKNOWN_TO_SERVER.search(response.text):
            return response
        if (gap := self._describe_older_server()) is None:
            return response
        with suppress(ValueError):
            gap += f". It said: {refusal(response.status_code, response.json())}"
        problem = {"code": "server_too_old", "detail": gap}
        return httpx.Response(501, json=problem, request=response.request)

    def _describe_older_server(self) -> str | None:
        """Name both versions, if the server is older than this client."""
        from .. import __version__

        with suppress(httpx.RequestError, ValueError, LookupError, TypeError):
            theirs = (self._http.get(f"{self.server}/healthz")).json()["version"]
            if _parse_version(theirs) < _parse_version(__version__):
                return (
                    f"the server at {self.server} runs Tocsin {theirs}, and this client has "
                    f"{__version__}; upgrade the server first"
                )
        return None

    def _encode(self, body: Any) -> bytes:
        text = json.dumps(plain(body), ensure_ascii=False, separators=(",", ":"), allow_nan=False)
        return text.encode()

    def network_error(self, error: Exception) -> Exception:
        """Build the exception to raise for a request that got no response."""
        return Unreachable(f"{self.server} does not respond: {str(error) or type(error).__name__}")

    def response_error(self, response: httpx.Response) -> Exception:
        """Build the exception to raise for an error response or a non-Tocsin response."""
        if not response.is_error:
            to = response.headers.get("location")
            what = f"redirects to {to}" if to else "does not respond as Tocsin does"
            return Unreachable(f"{self.server} {what}; give the URL of the server itself")
        try:
            return refusal(response.status_code, response.json())
        except ValueError:
            detail = f"{response.status_code} {response.reason_phrase}, which is not JSON"
            return refusal(response.status_code, {"detail": detail})

    def pages(self, path: str, limit: int | None = None, **params: Any) -> Iterator[dict[str, Any]]:
        """Yield the items of a paginated list, stopping after ``limit`` items if given."""
        cursor, left = None, sys.maxsize if limit is None else limit
        while left > 0:
            page = self.get(path, **{**params, "limit": min(PAGE, left), "cursor": cursor})
            left -= len(page["items"])
            for item in page["items"]:
                yield item
            cursor = page.get("next_cursor")
            if cursor is None:
                return

    def events(
        self,
        *types: str,
        since: str | None = None,
        job: str | None = None,
        on_connect: Callable[[bool], object] = lambda _first: None,
        on_disconnect: Callable[[str], object] = lambda _reason: None,
    ) -> Iterator["Event"]:
        """Yield server events from now on, or from after the event id ``since``.

        After the first successful connection, a dropped stream is always reconnected.
        """
        from ..sse import EventParser  # Loads the models, which most commands do not need.

        failures, connected = 0, False
        while True:
            resumed = {} if since is None else {"Last-Event-ID": since}
            try:
                with self._http.stream(
                    "GET",
                    f"{self.server}{API}/events",
                    params=given({"types": ",".join(types) or None, "job": job or None}),
                    headers={**self._headers, "Accept": "text/event-stream", **resumed},
                    timeout=httpx.Timeout(45.0, connect=self._http.timeout.connect),
                ) as response:
                    if "text/event-stream" in response.headers.get("content-type", ""):
                        on_connect(not connected)
                        parser, connected, reason = EventParser(), True, "the server ended it"
                        for line in response.iter_lines():
                            if event := parser.read(line):
                                since, failures = event.id or since, 0
                                yield event
                    elif self._is_temporary_error(response, connected=connected):
                        reason = f"{response.status_code} {response.reason_phrase}"
                    else:
                        response.read()
                        raise self.response_error(response)
            except httpx.RequestError as error:
                if not connected and not (
                    self.retry_unavailable and failures + 1 < self.max_attempts
                ):
                    raise self.network_error(error) from error
                reason = str(error) or type(error).__name__
            on_disconnect(reason)
            failures += 1
            time.sleep(_backoff(failures))

    def _is_temporary_error(self, response: httpx.Response, *, connected: bool) -> bool:
        status = response.status_code
        if not connected:
            return self.retry_unavailable and status in {429, *_UNAVAILABLE}
        # Some proxies send their own 404 while the server restarts.
        from_proxy = status == 404 and "json" not in response.headers.get("content-type", "")
        return status == 429 or status >= 500 or from_proxy


def _parse_version(text: str) -> list[int]:
    return [int(part) for part in text.split(".")[:2]]


def _backoff(failures: int) -> float:
    """Return the retry delay: exponential backoff with jitter, at most 8 seconds."""
    return 2.0 ** min(failures - 3, 3) * random.uniform(0.5, 1.0)  # noqa: S311  # no secret
