"""The ``tocsin database`` commands, which back up, restore, compact and copy a database."""

from contextlib import nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.display.output import print_line, print_note
from tocsin.cli.host import release, restore, upkeep
from tocsin.domain.errors import Conflict, InvalidInput, TocsinError

if TYPE_CHECKING:
    from tocsin.store.transfer.endpoints import TransferEndpoint

app = create_command_group("Back up, restore, compact or move the database.")
app.command()(upkeep.backup)
app.command()(restore.restore)
app.command()(restore.hold)
app.command()(release.release)
app.command()(upkeep.compact)


@app.command()
def copy(
    source: Annotated[
        str, typer.Argument(help="postgresql://… or sqlite:///FILE; stop its nodes first.")
    ],
    target: Annotated[str, typer.Argument(help="A new file or an empty database, as a URL.")],
) -> None:
    """Copy everything into an empty database, and verify it."""
    from tocsin.node import databases
    from tocsin.node.replication.directory import NodeDirectory
    from tocsin.store.transfer.rows import copy_all_tables

    old, new = _parse_endpoint(source, "SOURCE"), _parse_endpoint(target, "TARGET")
    if databases.is_replica(target):
        raise CommandFailed(
            f"{new.name} belongs to a node of a replicated cluster",
            exit_code=ExitCode.CONFLICT,
            hint=f"To start a new cluster, remove {databases.cluster_folder(Path(new.name))}.",
        )
    counts: dict[str, int] = {}

    def report_table(table: str, count: int) -> None:
        counts[table] = count
        if count:
            print_note(f"{count:>13,}  {table}")

    try:
        # A node without a majority holds no lease, but would fire again after regaining a majority,
        # so lock its directory.
        with (
            NodeDirectory(source).locked("stop all nodes")
            if databases.is_replica(source)
            else nullcontext()
        ):
            copy_all_tables(old, new, copied=report_table)
    except (TocsinError, OSError) as error:
        code = ExitCode.CONFLICT if isinstance(error, Conflict) else ExitCode.FAILED
        raise CommandFailed(str(error), exit_code=code, hint="Nothing was copied.") from error
    print_line(f"copied {sum(counts.values()):,} rows to {new.name} and verified them")
    if counts["secrets"]:
        key = Path(f"{old.name}.key").absolute()
        how = f"TOCSIN_SECRET_KEY_FILE={key}" if key.exists() else "TOCSIN_SECRET_KEY as before"
        print_line(f"Secrets need the same master key on each node: {how}")
    if databases.sqlite_path(source) and not databases.sqlite_path(target):
        print_line("Remove TOCSIN_BACKUP_DIR, TOCSIN_CLUSTER and TOCSIN_ETCD: they are for SQLite.")
    if databases.is_replica(source):
        print_line("This is one node's copy: it lacks what the others did after that node stopped.")
    print_line("Start no node on the source again: both would run the jobs.")


def _parse_endpoint(url: str, argument: str) -> TransferEndpoint:
    from tocsin.node import databases
    from tocsin.store.transfer.endpoints import PostgresEndpoint, SqliteEndpoint

    try:
        file = databases.sqlite_path(url)
        return PostgresEndpoint(url) if file is None else SqliteEndpoint(file)
    except InvalidInput as error:
        raise usage_error(f"{argument}: {error.problems[0].message}") from None
