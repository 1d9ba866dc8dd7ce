"""Search for a monitor's keywords and numbers in a body that is too long to store.

Reports are classified by their stored body, so keywords from the omitted part are stored in its
place, and numbers at the end. The history then also shows why a report failed.
"""

from functools import partial

from tocsin.domain.executions.keyword_matching import KeywordFinder
from tocsin.domain.executions.keywords import is_slow_search
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.numbers.scanner import CUT, Reading, Scan, finish_scan, read_numbers, scan_chunk
from tocsin.pacing import run_aside

_TURN = "*keywords"
"""The slow searches of all monitors take turns, because a ping's namespace is not known yet."""


class KeywordScanner:
    """Finds numbers, and one keyword of each kind, in a body's chunks, in constant memory."""

    def __init__(self, spec: MonitorSpec | None) -> None:
        kinds = (
            (spec.failure_keywords, spec.success_keywords, spec.start_keywords)
            if spec is not None and spec.has_keyword_filters
            else ()
        )
        self._kinds = kinds
        self._finder = KeywordFinder(*kinds)
        rules = spec and spec.number_rules
        self._names = rules.scanned if rules else []
        self._scan = Scan()

    @property
    def is_needed(self) -> bool:
        """Whether the monitor has keywords or numbers to search for."""
        return any(self._kinds) or bool(self._names)

    async def feed(self, chunk: bytes) -> None:
        """Search the next chunk of the body."""
        if self._names:
            self._scan = scan_chunk(self._names, self._scan, chunk)
        if any(is_slow_search(kind, len(chunk)) for kind in self._kinds):
            await run_aside(_TURN, partial(self._finder.feed, chunk))
        else:
            self._finder.feed(chunk)

    def omitted_keywords(self, *kept: bytes) -> bytes:
        """Return the keywords found outside the ``kept`` parts, each followed by ``GAP``."""
        return self._finder.omitted_keywords(*kept)

    def restate_numbers(self, kept: bytes, *, is_complete: bool = True) -> bytes:
        """Return the ``kept`` body, with a line for each number that it would give wrongly.

        A number may have been omitted or cut in two. If the end of the body was not read, so that
        it is not complete, the last value of every number is unknown.
        """
        found, shown = finish_scan(self._names, self._scan), read_numbers(self._names, kept)
        for name in self._names:
            values = found.list_values(name) if is_complete else [None]
            if values != shown.list_values(name):
                kept += f"\n{name}={_restate(values[-1])}".encode()
                if len(values) > 1:
                    parts = ", ".join(f'"{name}": {_restate(value)}' for value in values)
                    kept += f"\n{{{parts}}}".encode()
        return kept


def _restate(value: Reading) -> str:
    return str(value) if isinstance(value, int | float) else f"{value or ''}{CUT.decode()}"
