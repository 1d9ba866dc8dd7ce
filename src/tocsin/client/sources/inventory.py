"""Sending of a source's inventory, without delaying or disturbing its scheduler."""

import hashlib
import json
import threading
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any
from urllib.parse import quote

from ..log import log

Entry = Mapping[str, Any]

DEFAULT_INTERVAL = 15.0


class InventorySender:
    """One instance of a source. Its problems are logged when they change."""

    def __init__(
        self,
        put: Callable[[str, Mapping[str, Any]], Any],
        source: str,
        kind: str,
        *,
        interval: float = DEFAULT_INTERVAL,
        warn: Callable[[str], None] = log.warning,
    ) -> None:
        """``put`` sends a body to a path below ``/api/v1``, and returns the response's JSON."""
        self._put = partial(put, f"/sources/{quote(source, safe='')}")
        self._source, self._interval, self._warn = source, interval, warn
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
                    self.log_problems([f"its entries cannot be listed: {error}"])
        return self._due_at - now

    def read_cursor(self) -> str | None:
        """Return the cursor that an earlier instance left, if any; raises the request's errors."""
        cursor: str | None = self._put(self._envelope)["cursor"]
        return cursor

    def send(self, entries: Sequence[Entry], cursor: str | None = None) -> bool:
        """Send the entries' digest, and the entries if the server lacks them; return success."""
        try:
            ordered = sorted(entries, key=lambda entry: entry["key"])
            digest = hashlib.sha256(json.dumps(ordered, sort_keys=True, default=str).encode())
            body = {**self._envelope, "digest": digest.hexdigest(), "cursor": cursor}
            response = self._put(body)
            if response["entries_needed"]:
                response = self._put({**body, "entries": ordered})
            problems = [f"{found['key']}: {found['message']}" for found in response["warnings"]]
        except Exception as error:  # noqa: BLE001  # the next interval tries again
            self.log_problems([f"its inventory was not sent, and will be retried: {error}"])
            return False
        self.log_problems(problems)
        return True

    def log_problems(self, problems: Sequence[str]) -> None:
        """Log those of the current problems that are new."""
        for problem in problems:
            if problem not in self._logged:
                self._warn(f"source {self._source}: {problem}")
        self._logged = set(problems)
