"""The client that sends run reports to a monitor.

It chooses the server, API key and namespace by the same rules as the other commands.
"""

from __future__ import annotations

import json
import os
import socket
import time
from urllib.parse import quote

from tocsin.standalone.connection import Connection, describe_error, normalize_address

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

KEY_REJECTED = frozenset({401, 403})
RETRYABLE_STATUSES = KEY_REJECTED | {408, 425, 429}
"""Statuses after which a retry may succeed, such as with a corrected key."""


class DeliveryError(Exception):
    """A report was not delivered."""

    permanent = False
    """Whether the error is permanent."""


class Unreachable(DeliveryError):
    """The server did not respond, or is not a Tocsin server."""


class ReportRejected(DeliveryError):
    """The server rejected a report."""

    def __init__(self, reason: str, status: int) -> None:
        super().__init__(reason)
        self.status = status
        self.permanent = status < 500 and status not in RETRYABLE_STATUSES


class ReportClient:
    """Sends reports to one server."""

    def __init__(self, options: Mapping[str, str]) -> None:
        """Read the server, key and namespace from the options or the environment."""
        address = options.get("--server") or os.environ.get("TOCSIN_SERVER", "")
        self.address = normalize_address(address) or "http://127.0.0.1:8080"
        self.namespace = options.get("--namespace") or os.environ.get("TOCSIN_NAMESPACE") or ""
        self._key = options.get("--key")

    def send_report(self, monitor: str, report: Mapping[str, object]) -> tuple[list[str], str]:
        """Send a report to a monitor; return the fields that the server ignored, and its warning.

        Raises ``Unreachable`` if no Tocsin server responds, and ``ReportRejected`` for an error
        response.
        """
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
            raise Unreachable(f"cannot reach {self.address}: {describe_error(error)}") from error
        connection.close()
        if not 200 <= status < 300:
            raise _response_error(self.address, status, response)
        return _read_exclusion_reasons(response)

    def _build_auth_headers(self) -> dict[str, str]:
        headers = {"Tocsin-Namespace": self.namespace} if self.namespace else {}
        key = self._key or os.environ.get("TOCSIN_KEY")
        if not key:
            from tocsin.client.logins import is_this_machine, saved_key

            key = saved_key(self.address)
            if not key and is_this_machine(self.address):
                key = os.environ.get("TOCSIN_BOOTSTRAP_KEY")
        if key:
            headers["Authorization"] = f"Bearer {key}"
        for value in headers.values():
            if not (value.isascii() and value.isprintable()):
                raise Unreachable("the key or the namespace holds characters that none has")
        return headers


def format_rfc3339(at: int) -> str:
    """Format milliseconds since 1970 as RFC 3339."""
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(at // 1_000))}.{at % 1_000:03}Z"


def _read_exclusion_reasons(response: bytes) -> tuple[list[str], str]:
    try:
        monitor = json.loads(response)
        ignored = [str(name) for name in monitor.get("ignored_fields", ())]
        return ignored, str(monitor.get("warning", ""))
    except (ValueError, AttributeError, TypeError):
        return [], ""


def _response_error(address: str, status: int, response: bytes) -> DeliveryError:
    try:
        problem = json.loads(response[response.index(b"{") : response.rindex(b"}") + 1])
    except ValueError:
        problem = {}
    if "title" not in problem and "detail" not in problem:
        return Unreachable(f"{address} does not look like a Tocsin server: it returned {status}")
    errors = [
        f"{error.get('field')}: {error.get('message')}"
        for error in problem.get("errors") or ()
        if isinstance(error, dict)
    ]
    reason = "; ".join(errors) or problem.get("detail") or problem["title"]
    if status == 404:
        reason += "; --cron or --every makes one"
    return ReportRejected(f"{address} refused it: {reason}", status)
