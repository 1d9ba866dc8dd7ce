"""The warning that a backup was put in place by hand."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import DATABASE_RESTORED, Problem
from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.restores.model import RestoreKind
from tocsin.store.port import RestoreStore

WARNING_LASTS: Millis = 23 * HOUR
"""It ends before a closed incident would be opened again."""


async def check_restore(
    store: RestoreStore, known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Return the warning. It ends without a recovery, because the lost time stays lost."""
    restore = await store.get_restore()
    if restore is None or restore.kind is not RestoreKind.BY_HAND:
        return [
            replace(problem, dismissed=True)
            for problem in known
            if problem.kind == DATABASE_RESTORED.name
        ]
    problem = DATABASE_RESTORED.problem(
        "tocsin",
        cause=f"The database was restored from {restore.describe_backup()}, and jobs run again",
        remedy="Check the never-repeat work that `tocsin undone` lists. Other work may have been "
        "repeated. Remove again the people, keys, runners and trigger URLs that were removed "
        "after the backup. Next time, use `tocsin database restore`.",
        since=restore.restored_at,
    )
    return [replace(problem, dismissed=now - restore.restored_at > WARNING_LASTS)]
