"""``tocsin discover``: print monitors for a machine's cron jobs and timers."""

import socket
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, Server, complete_zones
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import print_note
from tocsin.cli.display.terminal import write_utf8
from tocsin.importers.errors import InvalidFile

if TYPE_CHECKING:
    from tocsin.importers.discovery.results import Machine, ScanResult

UserColumn = Annotated[
    bool | None,
    typer.Option(
        "--user-column/--no-user-column",
        help="Whether crontab lines name a user, as in /etc/cron.d. Default: detected.",
    ),
]


def discover(
    *,
    files: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="FILE",
            help="Crontabs and .timer units; - is standard input. Default: this machine's.",
        ),
    ] = None,
    tables: Annotated[
        bool,
        typer.Option(
            "--tables", help="Print the rewritten crontabs and units instead of monitors."
        ),
    ] = False,
    host: Annotated[
        str | None,
        typer.Option(
            metavar="NAME", help="Prefix of monitor names; '' for none. Default: the host name."
        ),
    ] = None,
    timezone: Annotated[
        str | None,
        typer.Option(
            "--timezone",
            "--tz",
            metavar="ZONE",
            autocompletion=complete_zones,
            help="Time zone of the schedules. Default: this machine's.",
        ),
    ] = None,
    everything: Annotated[
        bool, typer.Option("--all", "-a", help="Include timers installed by packages.")
    ] = False,
    user_column: UserColumn = None,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Print monitors for cron jobs and timers, and the lines that report to them.

    Nothing is changed. The monitors are YAML for 'tocsin apply'; the
    lines to paste go to standard error.

    tocsin discover > monitors.yaml && tocsin apply -f monitors.yaml
    """
    from tocsin.cli.discover.output import render_monitors, render_rewritten_lines

    machine = _detect_machine(host, timezone, server)
    try:
        sources = _scan_crontabs_and_timers(
            files, machine, everything=everything, user_column=user_column
        )
    except InvalidFile as error:
        raise usage_error(str(error), hint=error.hint) from None
    found = [entry for source in sources for entry in source.found]
    if tables:
        non_empty = [source for source in sources if source.text.strip()]
        headings = [f"# {source.edit}\n" if len(non_empty) > 1 else "" for source in non_empty]
        texts = [source.text.rstrip() for source in non_empty]
        write_utf8("\n\n".join(map("".join, zip(headings, texts, strict=True))), sys.stdout)
    elif found:
        write_utf8(render_monitors(sources, machine.host), sys.stdout)
        lines = [text for source in sources if (text := render_rewritten_lines(source))]
        if lines:
            write_utf8("\n".join(["", *lines]), sys.stderr)
    for source in sources:
        for warning in source.warnings:
            print_note(f"Warning: {warning}")
        for entry in source.found:
            for warning in entry.warnings:
                print_note(f"Warning: {entry.name}: {warning}")
        for skipped in source.skipped:
            print_note(f"Not translated: {source.title}, {skipped.location}: {skipped.reason}")
    if not found:
        print_note("no cron jobs or timers found")
    users = sorted({entry.user for entry in found if entry.user and entry.replacement})
    if users:
        print_note(f"Each user needs a key; run 'tocsin login' as {', '.join(users)}")


def _detect_machine(host: str | None, timezone: str | None, server: str) -> Machine:
    from tocsin.importers.discovery.results import Machine
    from tocsin.standalone.timezone import system_timezone

    program = Path(sys.argv[0]).absolute()
    return Machine(
        host=socket.gethostname().partition(".")[0].lower() if host is None else host,
        zone=timezone or system_timezone(),
        program=str(program) if program.name == "tocsin" else "/usr/local/bin/tocsin",
        server=None if server.rstrip("/") == DEFAULT_SERVER else server,
        now=now_ms(),
    )


def _scan_crontabs_and_timers(
    files: list[str] | None, machine: Machine, *, everything: bool, user_column: bool | None
) -> list[ScanResult]:
    from tocsin.cli.discover.sources import load_crontab, load_timer, local_crontabs, local_timers
    from tocsin.importers.discovery.crontab import scan_crontab
    from tocsin.importers.discovery.timers import scan_timer
    from tocsin.importers.names import NameAllocator
    from tocsin.standalone.cron.commands import find_monitor_names

    if files:
        timers = [load_timer(path) for path in files if path.endswith(".timer")]
        tables = [
            load_crontab(path, user_column=user_column)
            for path in files
            if not path.endswith(".timer")
        ]
    else:
        timers, tables = list(local_timers(everything=everything)), list(local_crontabs())
    names = NameAllocator(machine.host)
    for text in (*(table.text for table in tables), *(timer.service for timer in timers)):
        for name in find_monitor_names(text):
            names.reserve(name)
    return [
        *(scan_crontab(table, names.allocate_for_command, machine) for table in tables),
        *(scan_timer(timer, names, machine) for timer in timers),
    ]
