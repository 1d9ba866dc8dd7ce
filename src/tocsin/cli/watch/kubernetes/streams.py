"""List a kind of object, watch it, and list again after an error."""

import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from kubernetes.watch import Watch

from tocsin.cli.watch.kubernetes.connection import Connection
from tocsin.cli.watch.kubernetes.objects import Object, decode_page

PAGE = 500
LIST_TIMEOUT = 60
WATCH_SLACK = 2
"""Seconds by which a watch may outlast its timeout before its data counts as outdated."""


@dataclass(kw_only=True)
class Stream[T]:
    """Follows one kind of object. It reads plain JSON: the library's models are large and slow."""

    api: Connection
    path: str
    selectors: Mapping[str, str] = field(default_factory=dict)
    read: Callable[[Object], T | None]
    on_list: Callable[[dict[str, T]], None]
    """Receives all objects by UID."""
    on_change: Callable[[str, T | None], None]
    """Receives an object's UID, and the object or ``None`` if it is gone."""
    seconds: int
    """The length of one watch. Its orderly end shows that the connection is still alive."""
    optional: bool = False
    """Whether a lack of permission means that there are no objects."""
    problem: str | None = None
    """Why the last request failed, until a watch works again."""
    _current_until: float = 0.0

    @property
    def is_current(self) -> bool:
        """Whether the receivers know the cluster's present state."""
        return time.monotonic() < self._current_until

    @property
    def is_forbidden(self) -> bool:
        """Whether it is optional, and has no objects for lack of permission."""
        return self._current_until == float("inf")

    def run(self) -> None:
        """Follow the objects for ever."""
        while True:
            try:
                version = self._list()
                while True:
                    self._current_until = time.monotonic() + self.seconds + WATCH_SLACK
                    version = self._watch(version)
                    self.problem = None
            except Exception as error:  # noqa: BLE001  # whatever it is, the data is outdated
                self._handle_error(error)

    def _handle_error(self, error: Exception) -> None:
        status = getattr(error, "status", None)
        self._current_until = 0.0
        if self.optional and status == 403:
            self.on_list({})
            self._current_until = float("inf")
        elif status != 410:
            self.api.reload()
        if status != 410:  # The version has merely expired.
            # Without the address of an object, the text stays the same while the error lasts.
            reason = re.sub(r"<[\w.]{1,100} object at \w{1,20}>[:,] ", "", str(error))
            self.problem = f"cannot watch {self.path}: {reason}"
        time.sleep(1 if status == 410 else self.seconds)

    def _list(self) -> str:
        found: dict[str, T] = {}
        query: dict[str, object] = {"limit": PAGE}
        while True:
            page = decode_page(self._get(query, LIST_TIMEOUT).data)
            for resource in page["items"]:
                if (value := self.read(resource)) is not None:
                    found[resource["metadata"]["uid"]] = value
            if not (following := page["metadata"].get("continue")):
                self.on_list(found)
                return str(page["metadata"]["resourceVersion"])
            query["continue"] = following

    def _watch(self, version: str) -> str:
        query = {
            "watch": "true",
            "resourceVersion": version,
            "allowWatchBookmarks": "true",
            "timeoutSeconds": self.seconds,
        }

        def request(**_: object) -> Any:
            return self._get(query, 2 * self.seconds + 5 * WATCH_SLACK)

        for event in Watch().stream(request, timeout_seconds=self.seconds):
            resource = event["raw_object"]
            uid, version = resource["metadata"].get("uid"), resource["metadata"]["resourceVersion"]
            if event["type"] != "BOOKMARK":
                self.on_change(uid, self.read(resource))
            if event["type"] == "DELETED":
                self.on_change(uid, None)
        return version

    def _get(self, query: Mapping[str, object], timeout: int) -> Any:
        return self.api.get(self.path, {**self.selectors, **query}, timeout)
