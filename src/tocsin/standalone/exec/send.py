"""The client that sends run reports to a monitor.

It chooses the server, API key and namespace by the same rules as the other commands.
"""

from __future__ import annotations

import json
import os
import socket
import time
from urllib.parse import quote

from tocsin.client.resending import Refusal, strip_refused_fields
from tocsin.standalone.connection import Connection, describe_error, normalize_address, parse_object
from tocsin.standalone.exec.spool import Spool

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any


class DeliveryError(Exception):
    """A report got an error, or no response."""

    def __init__(self, refusal: Refusal, message: str = "") -> None:
        super().__init__(message or str(refusal))
        self.refusal = refusal


class ReportClient:
    """Sends reports to one server."""

    def __init__(self, options: Mapping[str, str]) -> None:
        """Read the server, key and namespace from the options or the environment."""
        address = options.get("--server") or os.environ.get("TOCSIN_SERVER", "")
        self.address = normalize_address(address) or "http://127.0.0.1:8080"
        self.namespace = options.get("--namespace") or os.environ.get("TOCSIN_NAMESPACE") or ""
        self._key = options.get("--key")

    def send_report(self, monitor: str, report: Mapping[str, object]) -> dict[str, Any]:
        """Send a report; return the monitor, with any ``ignored_fields`` and ``warning``.

        Raises ``DeliveryError``.
        """
        try:
            return self._post(monitor, report)
        except DeliveryError as error:
            if shorter := strip_refused_fields(report, error.refusal):
                return self._post(monitor, shorter)
            raise

    def open_spool(self) -> Spool:
        """Return the undelivered reports for this server, namespace and key."""
        return Spool(self.address, self.namespace, self._find_key)

    def _find_key(self) -> str:
        """Return the API key, or an empty string."""
        key = self._key or os.environ.get("TOCSIN_KEY")
        if not key:
            from tocsin.client.logins import local_bootstrap_key, saved_key

            key = saved_key(self.address) or local_bootstrap_key(self.address)
        return key or ""

    def _post(self, monitor: str, report: Mapping[str, object]) -> dict[str, Any]:
        headers = {"Content-Type": "application/json", "Accept": "application/json"}
        headers |= self._build_auth_headers()
        headers["Tocsin-Host"] = quote(socket.gethostname(), errors="replace")
        headers["Tocsin-Sent-At"] = format_rfc3339(time.time_ns() // 1_000_000)
        headers["Connection"] = "close"
        connection = Connection(self.address)
        try:
            path = f"/api/v1/monitors/{quote(monitor, safe='')}/reports"
            status, response = connection.post(path, headers, json.dumps(report).encode())
        except (OSError, ValueError) as error:
            cause = f"cannot reach {self.address}: {describe_error(error)}"
            raise DeliveryError(Refusal(cause)) from error
        connection.close()
        document = parse_object(response)
        # A sign-in page in front of the server may respond with 200 too.
        if document is None or not 200 <= status < 300:
            raise _response_error(self.address, status, document or {})
        return document

    def _build_auth_headers(self) -> dict[str, str]:
        headers = {"Tocsin-Namespace": self.namespace} if self.namespace else {}
        if key := self._find_key():
            headers["Authorization"] = f"Bearer {key}"
        for value in headers.values():
            if not (value.isascii() and value.isprintable()):
                cause = "the key or the namespace holds characters that none has"
                raise DeliveryError(Refusal(cause))
        return headers


def format_rfc3339(at: int) -> str:
    """Format milliseconds since 1970 as RFC 3339."""
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(at // 1_000))}.{at % 1_000:03}Z"


def _response_error(address: str, status: int, problem: Mapping[str, Any]) -> DeliveryError:
    errors = [
        f"{error.get('field')}: {error.get('message')}"
        for error in problem.get("errors") or ()
        if isinstance(error, dict)
    ]
    reason = "; ".join(errors) or problem.get("detail") or problem.get("title")
    refusal = Refusal(f"{address} refused it: {reason}", status, problem)
    if not refusal.code and status in {429, 502, 503, 504}:
        refusal.cause = f"a proxy at {address} returned {status}"
    elif not refusal.code:
        refusal.cause = f"{address} does not look like a Tocsin server: it returned {status}"
    if refusal.is_monitor_missing:
        return DeliveryError(refusal, f"{refusal.cause}; --cron or --every makes one")
    return DeliveryError(refusal)
