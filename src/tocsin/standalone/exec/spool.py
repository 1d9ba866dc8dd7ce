"""A disk queue of undelivered reports, for the background sender or a later run.

The files are in ``$XDG_STATE_HOME/tocsin/kept`` (by default under ``~/.local/state``). Only the
user can read them, because they may contain command output. File names sort by time, and identify
the server and the API key by their checksums.

The background sender has no output, so lost reports are recorded in a file beside that folder, and
the next run prints them.
"""

from __future__ import annotations

import fcntl
import json
import os
import time
import zlib
from contextlib import suppress

from tocsin.client.resending import describe_loss, explain_limit
from tocsin.client.state import state_directory

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import BinaryIO

MAX_REPORTS = 500
"""Maximum spooled reports; the oldest are dropped."""

MAX_AGE = 7 * 86_400_000
"""Milliseconds after which a spooled report is discarded."""

MAX_LOSS_BYTES = 100_000
"""The size at which the record of lost reports stops growing, until a run has printed it."""

Report = dict[str, object]


class Spool:
    """The undelivered reports for one server and namespace."""

    def __init__(self, server: str, namespace: str, find_key: Callable[[], str] = str) -> None:
        self._namespace, self._find_key = namespace, find_key
        self.folder = os.path.join(state_directory(), "kept")  # noqa: PTH118  # pathlib is slow
        self._losses = f"{self.folder}.lost"
        self._server_hash = f"{zlib.crc32(f'{server} {namespace}'.encode()):08x}"

    def save(self, monitor: str, at: int, report: Report) -> None:
        """Save an undelivered report to a file; raise ``OSError`` if it cannot be written."""
        from pathlib import Path  # Slow to load, and seldom needed.

        from tocsin.files import write_private_file

        Path(self.folder).mkdir(mode=0o700, parents=True, exist_ok=True)
        name = f"{at:013}-{self._server_hash}-{os.urandom(4).hex()}{self._key_suffix()}"
        write_private_file(Path(self._path(name)), json.dumps([monitor, report]).encode())
        for old in self._list_files()[:-MAX_REPORTS]:
            self._drop_file(old, f"more than {MAX_REPORTS} reports are undelivered")

    def send(self, deliver: Callable[[str, Report, bool], bool]) -> int:
        """Deliver spooled reports, oldest first, and return the number sent.

        ``deliver`` gets the monitor, the report, and whether it may belong to another namespace.
        The report stays if it returns false. File locks let several processes share the work.
        """
        sent = 0
        busy_monitors: set[str] = set()
        for name in self._list_files():
            at, server_hash, _ = name.split("-")
            if int(at) < time.time_ns() // 1_000_000 - MAX_AGE:
                self._drop_file(name, f"it was undelivered for {MAX_AGE // 86_400_000} days")
            elif server_hash == self._server_hash and self._send_file(name, deliver, busy_monitors):
                sent += 1
        return sent

    def count(self) -> int:
        """Return the number of undelivered reports saved for this server and namespace."""
        return sum(self._server_hash in name for name in self._list_files())

    def has_reports(self, *, max_age: int) -> bool:
        """Return whether a report that is not another key's is at most ``max_age`` ms old."""
        since = time.time_ns() // 1_000_000 - max_age
        return any(
            f"-{self._server_hash}-" in name
            and int(name[:13]) >= since
            and not self._is_foreign(name)
            for name in self._list_files()
        )

    def record_loss(self, line: str) -> None:
        """Save the description of a lost report, for ``take_losses``."""
        with suppress(OSError):  # The disk may be full.
            flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND
            with open(os.open(self._losses, flags, 0o600), "ab") as file:  # noqa: PTH123
                if file.tell() < MAX_LOSS_BYTES:
                    file.write(f"{' '.join(line.split())}\n".encode(errors="replace"))

    def take_losses(self) -> list[str]:
        """Return the distinct descriptions of lost reports, for any server, and forget them."""
        try:
            with open(self._losses, encoding="utf-8", errors="replace") as file:  # noqa: PTH123
                os.unlink(self._losses)  # noqa: PTH108
                return list(dict.fromkeys(file.read().splitlines()))
        except OSError:
            return []

    def lock_sender(self) -> BinaryIO | None:
        """Take this key's sender lock until the file is closed; ``None`` if unavailable."""
        try:
            path = f"{self.folder}-{self._server_hash}{self._key_suffix()}.lock"
            file = open(path, "ab")  # noqa: PTH123, SIM115
        except OSError:
            return None
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:  # also without file locks, where senders would pile up
            file.close()
            return None
        return file

    def _key_suffix(self) -> str:
        key = self._find_key()
        return f".{zlib.crc32(key.encode(errors='replace')):08x}" if key else ""

    def _is_foreign(self, name: str) -> bool:
        """Return whether another key saved a file, and no namespace shows that it is our team's."""
        _, dot, key_hash = name.partition(".")
        return bool(dot) and not self._namespace and dot + key_hash != self._key_suffix()

    def _send_file(
        self, name: str, deliver: Callable[[str, Report, bool], bool], busy_monitors: set[str]
    ) -> bool:
        try:
            file = open(self._path(name), encoding="utf-8")  # noqa: PTH123, SIM115
        except OSError:
            return False
        with file:
            try:
                monitor, report = json.load(file)
            except ValueError:  # cut off by a full disk
                self.record_loss("a kept report is damaged; check that the disk is not full")
                self._remove_file(name)
                return False
            if monitor in busy_monitors:  # Its reports must arrive in order.
                return False
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                busy_monitors.add(monitor)
                return False
            except OSError:
                pass  # no file locks: risk a duplicate rather than lose the report
            if os.fstat(file.fileno()).st_nlink == 0:
                return False
            delivered = deliver(monitor, report, self._is_foreign(name))
            if delivered:
                self._remove_file(name)
        return delivered

    def _list_files(self) -> list[str]:
        try:
            found = os.listdir(self.folder)  # noqa: PTH208
        except OSError:
            return []
        return sorted(name for name in found if name[:13].isdigit() and name.count("-") == 2)

    def _path(self, name: str) -> str:
        return os.path.join(self.folder, name)  # noqa: PTH118

    def _drop_file(self, name: str, limit: str) -> None:
        with suppress(OSError, ValueError), open(self._path(name), "rb") as file:  # noqa: PTH123
            monitor, report = json.load(file)
            self.record_loss(describe_loss(monitor, report.get("status"), explain_limit(limit)))
        self._remove_file(name)

    def _remove_file(self, name: str) -> None:
        with suppress(OSError):  # another process removed it
            os.unlink(self._path(name))  # noqa: PTH108
