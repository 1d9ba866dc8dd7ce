"""Sending of a source's inventory, without delaying or disturbing its scheduler."""

import hashlib
import json
import threading
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .._sync.client import Client
from ..log import log

Entry = Mapping[str, Any]

DEFAULT_INTERVAL = 15.0


class InventorySender:
    """One instance of a source. Errors are logged when they change, and never raised."""

    def __init__(
        self, client: Client, source: str, kind: str, *, interval: float = DEFAULT_INTERVAL
    ) -> None:
        self._client, self._source, self._interval = client, source, interval
        self._envelope = {
            "kind": kind,
            "instance": str(uuid.uuid4()),
            "interval": f"{round(interval * 1_000)}ms",
        }
        self._due_at = time.monotonic()
        self._thread: threading.Thread | None = None
        self._logged: set[str] = set()

    def tick(self, list_entries: Callable[[], Sequence[Entry]]) -> float:
        """If it is time, list the entries and send them from a thread; return seconds to wait.

        Call it from the scheduler's own loop, so that a hung scheduler falls silent.
        """
        now = time.monotonic()
        if now >= self._due_at:
            self._due_at = now + self._interval
            if self._thread is None or not self._thread.is_alive():
                try:
                    self._thread = threading.Thread(
                        target=self.send, args=(list_entries(),), name="tocsin-source", daemon=True
                    )
                    self._thread.start()
                except Exception as error:  # noqa: BLE001  # silence holds the deadlines
                    self._log_changes([f"its entries cannot be listed: {error}"])
        return self._due_at - now

    def send(self, entries: Sequence[Entry]) -> None:
        """Send the digest of the entries, and the entries too if the server lacks them."""
        path = f"/sources/{self._source}"
        try:
            ordered = sorted(entries, key=lambda entry: entry["key"])
            text = json.dumps(ordered, sort_keys=True, default=str)
            body = {**self._envelope, "digest": hashlib.sha256(text.encode()).hexdigest()}
            response = self._client.request("PUT", path, body)
            if response["entries_needed"]:
                response = self._client.request("PUT", path, {**body, "entries": ordered})
            problems = [f"{found['key']}: {found['message']}" for found in response["warnings"]]
        except Exception as error:  # noqa: BLE001  # the next interval tries again
            problems = [f"its inventory was not sent, and will be retried: {error}"]
        self._log_changes(problems)

    def _log_changes(self, problems: Sequence[str]) -> None:
        for problem in problems:
            if problem not in self._logged:
                log.warning("source %s: %s", self._source, problem)
        self._logged = set(problems)
