"""Restoring a SQLite backup, and holding a database that another program has restored."""

import asyncio
import os
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.errors import Conflict, NoTables, NotFound, SchemaMismatch, TablesNotVisible
from tocsin.domain.instant import DAY, SECOND, Millis, format_instant
from tocsin.domain.restores.model import Restore, RestoreKind
from tocsin.node import databases
from tocsin.node.master_key import require_master_key
from tocsin.node.recovery import open_store
from tocsin.node.settings import Settings
from tocsin.node.watchdog_reasons import is_empty
from tocsin.services.access.keys import KeyService
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.store_metadata import CLUSTER_ID
from tocsin.services.restores.service import RestoreService
from tocsin.store import sqlite
from tocsin.store.port import NodeReader, Store  # noqa: TID251
from tocsin.store.sqlite import restoring
from tocsin.store.sqlite.backup_and_compaction import Progress
from tocsin.store.sqlite.drafts import draft_of

KEY_LIFETIME: Millis = DAY


@dataclass(frozen=True, kw_only=True, slots=True)
class Restored:
    """What a command has done."""

    restore: Restore
    key: str | None
    """The secret of a new admin key, unless authentication is off."""
    kept: Path | None = None
    """The new name of the database that was replaced."""
    is_empty: bool = False
    """Whether it has no job and no monitor."""


def restore_file(
    settings: Settings, backup: Path, kind: RestoreKind, progress: Progress
) -> Restored:
    """Put a held copy of a backup in place of the SQLite database. A failure changes nothing."""
    _refuse_replica(settings)
    database = Path(databases.sqlite_path(settings.database) or "").resolve()
    if not database.parent.is_dir():
        raise NotFound(f"there is no directory {database.parent}")
    if database.exists() and backup.exists() and database.samefile(backup):
        raise Conflict(f"{backup} is the database itself; run `tocsin database hold` instead")
    with restoring.locked_unused(database), draft_of(database) as draft:
        restoring.copy_backup(backup, draft, progress)
        sqlite.migrate(str(draft))
        of_draft = settings.model_copy(update={"database": f"sqlite:///{draft}"})
        restored = asyncio.run(_hold(of_draft, kind, key_settings=settings))
        if os.geteuid() == 0:  # The server's user must be able to write it.
            owner = (database if database.exists() else database.parent).stat()
            os.chown(draft, owner.st_uid, owner.st_gid)
        return replace(restored, kept=restoring.put_in_place(draft, database))


def hold_database(settings: Settings, kind: RestoreKind) -> Restored:
    """Hold a database that was restored by other means; see ``restore_file``."""
    _refuse_replica(settings)
    if (path := databases.sqlite_path(settings.database)) is not None:
        if not Path(path).is_file():
            raise NotFound(f"there is no database {Path(path).absolute()}; name it with --database")
        with restoring.locked_unused(Path(path)):
            pass
    try:
        databases.check_schema(settings.database)
    except SchemaMismatch as error:
        if isinstance(error, NoTables):
            raise NotFound("the database has no tables of Tocsin; restore it first") from None
        if isinstance(error, TablesNotVisible):
            raise
    databases.migrate(settings.database, back_up=False)
    return asyncio.run(_hold(settings, kind, key_settings=settings))


def _refuse_replica(settings: Settings) -> None:
    if databases.is_replica(settings.database):
        folder = databases.cluster_folder(Path(databases.sqlite_path(settings.database) or ""))
        raise Conflict(
            "the database belongs to a node of a replicated cluster; stop all nodes, and remove "
            f"the folder {folder} on each, so that they form a new cluster"
        )


async def _hold(settings: Settings, kind: RestoreKind, *, key_settings: Settings) -> Restored:
    async with open_store(settings) as (store, now):
        if databases.sqlite_path(settings.database) is None:
            await _require_stopped_nodes(store, now)
        await require_master_key(store, key_settings)
        restores = RestoreService(store=store, now=now, new_id=Uuid7(now))
        await restores.begin(kind)
        await restores.finish_review()
        if kind is RestoreKind.DRILL and (cluster := await store.get_metadata(CLUSTER_ID)):
            # With the same id, the copy would share events and counters in Redis with the original.
            await store.set_metadata(CLUSTER_ID, Uuid7(now)(), if_value=cluster)
        restore = await restores.get()
        assert restore is not None  # noqa: S101  # it has just begun
        return Restored(
            restore=restore,
            key=await _make_key(settings, store, now),
            is_empty=await is_empty(store, now()),
        )


async def _require_stopped_nodes(store: NodeReader, now: Callable[[], Millis]) -> None:
    """Wait until each lease has ended or is renewed, since a recent backup holds valid ones."""
    before = {node.incarnation: node.heartbeat_at for node in await store.nodes()}
    while live := [node for node in await store.nodes() if node.lease_until >= now()]:
        if names := [
            node.name for node in live if before.get(node.incarnation) != node.heartbeat_at
        ]:
            raise Conflict(f"nodes are running on this database; stop {', '.join(names)} first")
        if all(node.heartbeat_at > now() + SECOND for node in live):
            return  # They are from a machine whose clock was ahead.
        await asyncio.sleep(0.2)


async def _make_key(settings: Settings, store: Store, now: Callable[[], Millis]) -> str | None:
    if settings.auth == "off":
        return None
    request = {
        "name": "restore",
        "role": "admin",
        "namespace": ALL_NAMESPACES,
        "expires_at": format_instant(now() + KEY_LIFETIME),
    }
    return (await KeyService(store=store, now=now, new_id=Uuid7(now)).create(request)).secret
