"""A file that SQLite has called malformed counts as damaged until an integrity check passes.

Most statements go on working in such a file, so the next success does not show a recovery.
"""

import threading
import time
from contextlib import suppress

import structlog

from tocsin.domain.errors import TocsinError
from tocsin.store.sqlite.errors import damage_reports
from tocsin.store.sqlite.integrity import find_damage

log = structlog.stdlib.get_logger("tocsin.store")

CHECK_INTERVAL = 60.0
CHECK_TIMEOUT = 3_600.0


class DamageWatch:
    """Follows what SQLite has reported to this process about one file."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._refuted = damage_reports[path]
        self._check: threading.Thread | None = None
        self._check_at: float | None = None

    def is_damaged(self) -> bool:
        """Whether a report stands. If so, check the file now and then, without waiting for that."""
        if damage_reports[self._path] == self._refuted:
            self._check_at = None
            return False
        if self._check_at is None:
            log.error("store.damaged", file=self._path)
            self._check_at = time.monotonic() + CHECK_INTERVAL
        elif time.monotonic() >= self._check_at and not (self._check and self._check.is_alive()):
            self._check = threading.Thread(target=self._run_check, daemon=True)
            self._check.start()
        return True

    def _run_check(self) -> None:
        began, reports = time.monotonic(), damage_reports[self._path]
        with suppress(TocsinError, TimeoutError):
            if find_damage(self._path, CHECK_TIMEOUT, with_indexes=True) is None:
                self._refuted = reports
        # The checks of a large file take at most a tenth of the time.
        ended = time.monotonic()
        self._check_at = ended + max(CHECK_INTERVAL, 9 * (ended - began))
