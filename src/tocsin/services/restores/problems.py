"""The warning that the database was migrated without a backup."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import BACKUP_SKIPPED, Problem
from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.sentences import capitalize
from tocsin.store.port.maintenance import MetadataReader
from tocsin.store.port.restores import MIGRATED_WITHOUT_BACKUP

WARNING_LASTS: Millis = 23 * HOUR
"""It ends before a closed incident would be opened again."""


async def check_migration_backup(
    store: MetadataReader, _known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Return the warning. It ends without a recovery, because that backup can never be made."""
    if (record := await store.get_metadata(MIGRATED_WITHOUT_BACKUP)) is None:
        return []
    time, _, reason = record.partition(" ")
    problem = BACKUP_SKIPPED.problem(
        "upgrade",
        cause=capitalize(reason),
        remedy="The earlier version may not open the database now. To be able to go back, keep "
        "your last backup from before the upgrade.",
        since=int(time),
    )
    return [replace(problem, dismissed=now - int(time) > WARNING_LASTS)]
