"""The client of the runner API. Every request is safe to repeat, on any node."""

from __future__ import annotations

import json
import random
from collections.abc import Callable
from typing import Any

from tocsin.standalone.connection import Connection, describe_error, parse_object
from tocsin.standalone.runner.journal import ConnectionSettings, Entry, Journal
from tocsin.standalone.sockets import TIMEOUT

FIRST_BACKOFF = 0.1
MAX_BACKOFF = 5.0
"""Seconds before the next request, after the first failure and after many."""

KEY_BACKOFF_FACTOR = 3
"""The backoff is this much longer after a rejected key, which only a person can correct."""

_INVALID_REQUEST_STATUSES = {400, 413, 422}


class Unavailable(Exception):
    """A request failed, and may succeed later or on another node."""


class StoreUnavailable(Unavailable):
    """A node received the request, but its database is unavailable or full."""


class Refused(Exception):
    """The server will never accept this request: the run is not this runner's, or has ended."""


class RunnerClient:
    """Sends requests to one of several nodes, and changes to the next when a request fails."""

    def __init__(self, settings: ConnectionSettings, version: str) -> None:
        self._apply_settings(settings)
        self._key = settings.read_key()
        self._journal: Journal | None = None
        self._version = version
        self._failures = 0
        self.backoff = 0.0
        """Seconds to wait before the next request."""

    @property
    def address(self) -> str:
        """The node that gets the next request."""
        return self._connections[0].address

    def after_fork(self, journal: Journal) -> None:
        """In a forked child, close the inherited connection and read settings from the journal."""
        self._connections[0].close()
        self._journal = journal

    def poll(self, body: dict[str, Any], while_waiting: Callable[[], None]) -> dict[str, Any]:
        """Long-poll the server for runs that this runner could start."""
        content = json.dumps({**body, "version": self._version}).encode()
        return self._post("poll", content, wait=body["wait"], while_waiting=while_waiting)

    def post(self, entry: Entry, action: str, **fields: Any) -> dict[str, Any]:
        """Post an ``action`` for a run to the server: ``take``, ``heartbeat`` or ``result``."""
        content = json.dumps({"claim": entry.claim, **fields}).encode()
        return self._post(f"runs/{entry.run_id}/{action}", content, wait=fields.get("wait", 0))

    def send_output(self, entry: Entry, offset: int, data: bytes) -> dict[str, Any]:
        """Send a part of a run's output."""
        path = f"runs/{entry.run_id}/output?claim={entry.claim}&offset={offset}"
        return self._post(path, data, content_type="application/octet-stream")

    def _post(
        self,
        path: str,
        content: bytes,
        *,
        content_type: str = "application/json",
        wait: float = 0.0,
        while_waiting: Callable[[], None] | None = None,
    ) -> dict[str, Any]:
        headers = {
            "Authorization": f"Bearer {self._key}",
            "Content-Type": content_type,
            "User-Agent": f"tocsin-runner/{self._version}",
        }
        address = self.address
        try:
            status, response = self._connections[0].post(
                f"/api/v1/runner/{path}",
                headers,
                content,
                timeout=TIMEOUT + wait,
                while_waiting=while_waiting,
            )
        except (OSError, ValueError) as error:
            raise self._fail_over(f"cannot reach {address}: {describe_error(error)}") from error
        document = parse_object(response)
        if document is None or (status != 200 and "code" not in document):
            raise self._fail_over(
                f"{address} does not look like a Tocsin server: it returned {status}"
            )
        reason = f"{address} returned {status}: {document.get('detail') or document.get('title')}"
        # A 404 alone is not final: it may come from a proxy, or from a node of an older version.
        final = path != "poll" and (
            status in _INVALID_REQUEST_STATUSES or document.get("code") == "run_unavailable"
        )
        if status != 200 and not final:
            failure = self._fail_over(reason, key_rejected=status in {401, 403})
            raise StoreUnavailable(reason) if status in {503, 507} else failure
        self._failures, self.backoff = 0, 0.0
        if final:
            raise Refused(reason)
        return document

    def _apply_settings(self, settings: ConnectionSettings) -> None:
        self._settings = settings
        self._connections = [Connection(address) for address in settings.addresses]
        random.shuffle(self._connections)  # spreads runners over the nodes

    def _fail_over(self, reason: str, *, key_rejected: bool = False) -> Unavailable:
        """Switch to the next node, set the backoff if all have failed, and return the error."""
        self._connections[0].close()
        self._connections.append(self._connections.pop(0))
        if (
            self._journal
            and (settings := self._journal.read_settings())
            and settings != self._settings
        ):
            self._apply_settings(settings)
        self._failures += 1
        rounds, tried = divmod(self._failures, len(self._connections))
        backoff = min(FIRST_BACKOFF * 2 ** min(rounds - 1, 10), MAX_BACKOFF)
        used, self._key = self._key, self._settings.read_key() or self._key
        if key_rejected and self._key == used:
            backoff *= KEY_BACKOFF_FACTOR
        self.backoff = 0.0 if tried else backoff * random.uniform(0.5, 1.0)  # noqa: S311
        return Unavailable(reason)
