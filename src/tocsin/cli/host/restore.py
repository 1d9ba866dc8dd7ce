"""``tocsin database restore`` and ``hold``, after which a node starts no work."""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, TypeAlias

import typer

from tocsin.cli.common.parameters import ServerDatabase
from tocsin.cli.display.output import console, print_line
from tocsin.cli.host import upkeep
from tocsin.domain.restores.model import RestoreKind

if TYPE_CHECKING:
    from tocsin.node.restores.commands import Restored
    from tocsin.node.settings import Settings

Drill: TypeAlias = Annotated[
    bool, typer.Option("--drill", help="Only try the backup: no reminder, and no release.")
]


def restore(
    file: Annotated[Path, typer.Argument(help="The backup, which is not changed.", readable=False)],
    drill: Drill = False,
    database: ServerDatabase = None,
) -> None:
    """Put a SQLite backup in place, held until you release it."""
    from tocsin.node.restores.commands import restore_file

    kind = RestoreKind.DRILL if drill else RestoreKind.COMMAND
    settings, path = upkeep.sqlite_database(
        database, "Run pg_restore into an empty database, and then `tocsin database hold`."
    )
    with upkeep.failing_with("Nothing was changed."), upkeep.interrupting_on_termination():
        restored = restore_file(settings, file, kind, upkeep.ProgressPrinter())
    print_line(f"restored {path} from {file}")
    if restored.kept is not None:
        print_line(f"kept the replaced database as {restored.kept.name}")
    _print_next_steps(settings, restored)


def hold(drill: Drill = False, database: ServerDatabase = None) -> None:
    """Hold a database after pg_restore, or after a failover that lost data."""
    from tocsin.cli.host.settings import effective_settings
    from tocsin.node.restores.commands import hold_database

    kind = RestoreKind.DRILL if drill else RestoreKind.COMMAND
    settings = effective_settings({} if database is None else {"database": database})
    with upkeep.failing_with("Start no node on a restored database until this command succeeds."):
        restored = hold_database(settings, kind)
    _print_next_steps(settings, restored)


def _print_next_steps(settings: Settings, restored: Restored) -> None:
    from tocsin.node.recovery import find_link_base

    def say(text: str) -> None:
        console().print(text, markup=False)

    then = (
        "look around. A drill cannot be released."
        if restored.restore.kind is RestoreKind.DRILL
        else "then run `tocsin database release`."
    )
    if restored.is_empty:
        say(
            "\nWarning: this database has no job and no monitor. A plain copy of a running "
            "server's file lacks the latest data, so look for another backup. It is held."
        )
    else:
        say(f"\nThis is {restored.restore.describe_backup()}. It is held, and starts no work.")
    say(f"Start the server, and {then}")
    if restored.key is not None:
        say("\nSessions and unused links have ended. This admin key works for 24 hours:")
        print(f"  In a browser  {find_link_base(settings)}/sign-in#key={restored.key}")
        print(f"  In a shell    export TOCSIN_KEY={restored.key}")
