"""The ``tocsin migrate`` command, which upgrades the database schema."""

from typing import Annotated

import typer

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.parameters import ServerDatabase
from tocsin.cli.display.output import print_note
from tocsin.domain.doctor_findings import Finding
from tocsin.domain.errors import InvalidInput, TocsinError


def migrate(
    check: Annotated[
        bool, typer.Option("--check", help="Change nothing; fail if a migration is due.")
    ] = False,
    database: ServerDatabase = None,
) -> None:
    """Migrate the database to this version of Tocsin."""
    from tocsin.cli.host.settings import effective_settings, invalid_settings_error

    settings = effective_settings({} if database is None else {"database": database})

    from tocsin.node.start import check_migrations, migrate

    try:
        if check:
            check_migrations(settings)
        else:
            migrate(settings, _print_finding)
    except InvalidInput as error:
        raise invalid_settings_error(error) from None
    except TocsinError as error:
        raise CommandFailed(str(error)) from error
    print("the database is up to date")


def _print_finding(finding: Finding) -> None:
    label = "waiting" if finding.code in {"blocker", "indexing"} else "warning"
    print_note(str(finding) if finding.code == "backup" else f"{label}: {finding}")
