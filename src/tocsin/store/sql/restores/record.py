"""The record of the latest restore, and the mark by which a backup is recognized."""

from typing import NamedTuple

import msgspec
from sqlalchemy import Connection

from tocsin.domain.instant import Millis
from tocsin.domain.restores.model import Restore
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.metadata_keys import get_metadata, get_table_value, swap_metadata

BACKUP_MARK = "backup"

_RESTORE = "restore"
_CODEC = StructCodec(Restore)


class BackupMark(NamedTuple):
    """What a backup records about itself."""

    made_at: Millis
    available_at: str | None
    """The value of ``LAST_AVAILABLE_AT``, which any node that runs on the backup changes."""

    def encode(self) -> str:
        """Return the stored text."""
        return msgspec.json.encode(self).decode()


def load_restore(conn: Connection, *, lock: bool = False) -> Restore | None:
    """Return the latest restore."""
    stored = get_metadata(conn, _RESTORE, lock=lock)
    return None if stored is None else _CODEC.load(stored)


def save_restore(conn: Connection, restore: Restore) -> None:
    """Store the latest restore."""
    swap_metadata(conn, _RESTORE, _CODEC.dump(restore))


def is_held(conn: Connection) -> bool:
    """Return whether the database waits for its release."""
    return (restore := load_restore(conn)) is not None and restore.is_held


def load_mark(conn: Connection, *, lock: bool = False) -> BackupMark | None:
    """Return the mark of a backup, unless an older version, which ignores it, has run since."""
    if (stored := get_metadata(conn, BACKUP_MARK, lock=lock)) is None:
        return None
    mark = msgspec.json.decode(stored, type=BackupMark)
    return mark if mark.available_at == get_table_value(conn, LAST_AVAILABLE_AT) else None
