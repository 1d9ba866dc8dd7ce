"""The runs of this host, on disk: what was claimed, started, ended and reported.

The journal is one file of fixed size that is overwritten in place, so runs start and results are
saved while the disk is full. Each run has a slot. The process that supervises a run holds a lock
on its slot, which the kernel releases when that process ends.

Btrfs and ZFS need free space even to overwrite. When such a disk is full, new runs may therefore
fail, because no command starts without its record.

Supervisors outlive upgrades of the runner, so the layout must stay compatible.
"""

from __future__ import annotations

import enum
import fcntl
import json
import os
import struct
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

SLOTS = 512
"""The oldest free slot is reused first, so the runner recognizes a recent run offered again."""

_SLOT_SIZE = 4_096
_IDENTITY_SIZE = 512
"""A slot's first sector never changes during a run, so a power cut cannot tear it."""
_SETTINGS_OFFSET = SLOTS * _SLOT_SIZE
_SETTINGS_SIZE = 16_384
_SIZE = _SETTINGS_OFFSET + _SETTINGS_SIZE

_STOPPED = "stopped"

_FLOCK = struct.Struct("hhqqi0q")
"""Linux's ``struct flock``: type, whence, start, length and process id."""


class State(enum.Enum):
    """The stage of a run on this host."""

    CLAIMED = "claimed"
    STARTED = "started"
    ENDED = "ended"
    REPORTED = "reported"


class Entry(NamedTuple):
    """The journal's record of one run."""

    slot: int
    sequence: int
    run_id: str
    claim: str
    boot_id: str
    state: State = State.CLAIMED
    details: dict[str, Any] = {}  # noqa: RUF012  # never changed
    """The identity of the command's process while it runs, and its result afterwards."""


class ConnectionSettings(NamedTuple):
    """The addresses of the nodes, and the runner's key or the file that holds it."""

    addresses: list[str]
    key: str
    key_file: str | None

    def read_key(self) -> str:
        """Return the current key, or an empty string if there is no valid one."""
        key = self.key
        if self.key_file:
            with suppress(OSError, ValueError):
                key = Path(self.key_file).read_text("utf-8-sig")
        key = key.strip()
        return key if key.isascii() and key.isprintable() else ""


class Journal:
    """The on-disk record of this host's runs, and the files that hold their unsent output."""

    def __init__(self, directory: Path) -> None:
        """Open or create the journal; raise ``BlockingIOError`` if another runner uses it."""
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.directory = directory
        self.boot_id = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        self.descriptor = os.open(directory / "journal", os.O_RDWR | os.O_CREAT, 0o600)
        fcntl.lockf(self.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, _SIZE)
        file = os.fstat(self.descriptor)
        self.instance = f"{self.boot_id[:18]}-{file.st_dev:x}-{file.st_ino:x}"
        """Identifies the lock just taken. No copy of the host or of the directory has the same.

        The exception is a virtual machine that is cloned with its memory, until it reboots.
        """
        self.process = os.urandom(8).hex()
        self.stopped_process = ""
        """The last ``process`` that called ``record_stop``."""
        with suppress(OSError):
            self.stopped_process = (directory / _STOPPED).read_bytes()[:8].hex()
        if os.fstat(self.descriptor).st_size < _SIZE:
            while (size := os.fstat(self.descriptor).st_size) < _SIZE:
                os.pwrite(self.descriptor, b" " * min(_SLOT_SIZE, _SIZE - size), size)
            os.fsync(self.descriptor)
            for parent in (directory, directory.parent):
                with suppress(OSError):  # not readable, or the file system cannot
                    _sync_directory(parent)

    def read(self, slot: int) -> Entry | None:
        """Return the run recorded in one slot of the journal, or ``None`` if the slot is empty."""
        data = os.pread(self.descriptor, _SLOT_SIZE, slot * _SLOT_SIZE)
        try:
            sequence, run_id, claim, boot_id = json.loads(data[:_IDENTITY_SIZE])
        except (ValueError, TypeError):
            return None
        entry = Entry(slot, sequence, run_id, claim, boot_id, State.STARTED)
        with suppress(ValueError, TypeError):  # a partial write; the command may have started
            owner, state, details = json.loads(data[_IDENTITY_SIZE:])
            if owner == claim:
                return entry._replace(state=State(state), details=details)
        return entry

    def write(self, entry: Entry) -> None:
        """Write an entry. It survives a power cut only after ``sync``."""
        identity = json.dumps([entry.sequence, entry.run_id, entry.claim, entry.boot_id])
        progress = json.dumps([entry.claim, entry.state.value, entry.details])
        data = f"{identity:{_IDENTITY_SIZE}}{progress}".ljust(_SLOT_SIZE - 1).encode() + b"\n"
        if len(data) != _SLOT_SIZE or len(identity) > _IDENTITY_SIZE:
            raise OSError("the entry does not fit into its slot")
        if os.pwrite(self.descriptor, data, entry.slot * _SLOT_SIZE) != _SLOT_SIZE:
            raise OSError("the entry was written only in part")

    def write_settings(self, settings: ConnectionSettings) -> None:
        """Save the server addresses and key, so that supervisors already running can use them."""
        data = json.dumps(settings).ljust(_SETTINGS_SIZE).encode()
        with suppress(OSError):  # they keep using the old settings
            os.pwrite(self.descriptor, data[:_SETTINGS_SIZE], _SETTINGS_OFFSET)

    def read_settings(self) -> ConnectionSettings | None:
        """Return the server addresses and key that the most recently started runner saved."""
        try:
            return ConnectionSettings(
                *json.loads(os.pread(self.descriptor, _SETTINGS_SIZE, _SETTINGS_OFFSET))
            )
        except (OSError, ValueError, TypeError):
            return None

    def record_stop(self) -> None:
        """Leave proof that this process polls no more, so the next boot is accepted at once."""
        with suppress(OSError):  # the next boot then waits for a minute
            (self.directory / _STOPPED).write_bytes(bytes.fromhex(self.process))

    def sync(self) -> None:
        """Flush the journal to the disk."""
        os.fdatasync(self.descriptor)

    def lock(self, slot: int) -> None:
        """Lock a run's journal slot, waiting if needed; forked children do not inherit the lock."""
        fcntl.lockf(self.descriptor, fcntl.LOCK_EX, 1, slot * _SLOT_SIZE)

    def unlock(self, slot: int) -> None:
        """Release a slot's lock."""
        fcntl.lockf(self.descriptor, fcntl.LOCK_UN, 1, slot * _SLOT_SIZE)

    def is_locked(self, slot: int) -> bool:
        """Return whether another process holds a slot's lock."""
        try:
            fcntl.lockf(self.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, slot * _SLOT_SIZE)
        except (BlockingIOError, PermissionError):
            return True
        self.unlock(slot)
        return False

    def find_holder(self, slot: int) -> int:
        """Return the id of the other process that holds a slot's lock, or 0 if none is visible."""
        wanted = _FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, slot * _SLOT_SIZE, 1, 0)
        return max(0, int(_FLOCK.unpack(fcntl.fcntl(self.descriptor, fcntl.F_GETLK, wanted))[4]))

    def spool_path(self, entry: Entry) -> Path:
        """Return the file for a run's unsent output."""
        return self.directory / f"{entry.claim}.output"

    def values_path(self, entry: Entry) -> Path:
        """Return the file for the unsent values of a job's outputs, which would not fit a slot."""
        return self.directory / f"{entry.claim}.values"


def _sync_directory(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
