"""The search of all of a command's output for its monitor's keywords.

Only the end of the output is reported. A keyword from the rest is put before it, without the text
around it, and the server judges the report as usual.
"""

from __future__ import annotations

import _thread

from tocsin.domain.executions.keyword_matching import KeywordFinder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from typing import Any

MAX_WAITING = 10_000_000
"""Bytes of a stream that wait for the server to name the monitor's keywords.

The command never waits, so any more is searched only for the keywords of the options.
"""


class OutputSearch:
    """Searches each stream of the output apart, so that one cannot split a keyword in another.

    The main thread passes on the output, while the sender's thread may call the other methods.
    """

    def __init__(self, definition: Mapping[str, Any]) -> None:
        """Begin with the keywords that the options define."""
        self._lock = _thread.allocate_lock()
        self._finders = {stream: KeywordFinder(*_list_keywords(definition)) for stream in (1, 2)}
        self._waiting = {stream: bytearray() for stream in (1, 2)}
        self._knows_monitor = False
        self._streams: Iterable[int] = ()
        self._log: Iterable[bytes] = ()

    def learn(self, monitor: Mapping[str, Any]) -> None:
        """Add the keywords of the monitor in the server's first response."""
        with self._lock:
            if not self._knows_monitor:
                self._knows_monitor = True
                for finder in self._finders.values():
                    finder.add(*_list_keywords(monitor))

    def feed(self, stream: int, data: bytes) -> None:
        """Take the next bytes of standard output (1) or standard error (2)."""
        with self._lock:
            self._waiting[stream] += data
            if self._knows_monitor or len(self._waiting[stream]) > MAX_WAITING:
                self._search_waiting(stream)

    def finish(self, streams: Iterable[int], log: Iterable[bytes]) -> None:
        """Say which streams count, and what standard error has added to a log file."""
        self._streams, self._log = streams, log

    def restore_keywords(self, message: str) -> str:
        """Return the end of the output, after the keywords that only the rest of it has."""
        with self._lock:
            log, self._log = self._log, ()
            for chunk in log:
                if not self._finders[2].is_searching:
                    break
                self._finders[2].feed(chunk)
            text = message.encode()
            for stream in self._streams:
                self._search_waiting(stream)
                text = self._finders[stream].omitted_keywords(text) + text
            return text.decode()

    def _search_waiting(self, stream: int) -> None:
        self._finders[stream].feed(bytes(self._waiting[stream]))
        self._waiting[stream].clear()


def _list_keywords(monitor: Mapping[str, Any]) -> list[list[str]]:
    return [monitor.get(field) or [] for field in ("failure_keywords", "success_keywords")]
