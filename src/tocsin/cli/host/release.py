"""``tocsin database release``, which shows what a release will do, and asks."""

import sys
from collections import defaultdict
from collections.abc import Sequence
from typing import Annotated, Any

import typer
from rich.padding import Padding
from rich.text import Text

from tocsin.cli.access.direct import write_directly
from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server, Yes
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import (
    DetailView,
    Item,
    console,
    format_timestamp,
    print_json,
    print_line,
    single_line,
)
from tocsin.cli.remote.api import connect
from tocsin.domain.access.permissions import ALL_NAMESPACES, DEFAULT_NAMESPACE

MAX_SHOWN = 50
MAX_UPCOMING = 20

TIMEOUT = 900.0
"""Seconds for a request, which reads every job."""

_PLURALS = {"person": "People", "trigger_url": "Trigger URLs"}


def release(
    database: Annotated[
        str | None,
        typer.Option(metavar="URL", help="Write to this database directly, without a key."),
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show what it would do.")] = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Let a restored database run jobs again, after showing what will happen."""

    def request(*, preview: bool) -> Any:
        if database is None:
            with connect(server, timeout=TIMEOUT) as client:
                return client.call("GET" if preview else "POST", "/restore/release")
        from tocsin.node import recovery

        return write_directly(
            database, "the release", lambda settings: recovery.release(settings, dry_run=preview)
        )

    preview = request(preview=True)
    if not preview["restore"]["held"]:
        if as_json:
            print_json(preview)
        else:
            print_line("the database is not held, so it needs no release")
        return
    if not as_json:
        _print_preview(preview)
    if not dry_run:
        yes |= preview["restore"]["drill"]  # The server refuses it, and says why.
        if not yes and (as_json or not sys.stdin.isatty()):
            raise usage_error("--yes: is required to release without a question")
        if not (yes or typer.confirm("Release?")):
            raise CommandFailed("the database is still held")
        preview["restore"] = request(preview=False)
    if as_json:
        print_json(preview)
    elif not dry_run:
        print_line("released: jobs run again")
        for namespace in sorted({job["namespace"] for job in preview["jobs"] if job["check"]}):
            print_line(f"list the work to check: tocsin undone --namespace {namespace}")


def _print_preview(preview: Item) -> None:
    restore, jobs, now = preview["restore"], preview["jobs"], now_ms()
    table = DetailView()
    table.add("Lost from", format_timestamp(restore["backup_at"], now))
    table.add("Lost until", format_timestamp(restore["restored_at"], now))
    table.print()
    if notice := preview.get("notice"):
        console().print(f"\n{notice}", markup=False)
    _print_upcoming(preview["upcoming"], now)
    credentials = defaultdict(list)
    for credential in preview["credentials"]:
        credentials[credential["kind"]].append(_name(credential))
    _print_section(
        "This work may have been done. It will not run, and is listed as Check:",
        [f"{_name(job)} ({job['check']:,})" for job in jobs if job["check"]],
    )
    _print_section(
        "These jobs catch up as after an outage, and may repeat a run:",
        [_name(job) for job in jobs if not (job["check"] or job["backfill"])],
    )
    _print_section(
        "The backfills of these jobs wait until you resume or cancel them:",
        [_name(job) for job in jobs if job["backfill"]],
    )
    _print_section(
        "Deliveries in the lost time are gone. The senders of these jobs must send again:",
        credentials.get("trigger_url", []),
    )
    if credentials:
        console().print("\nThese have access. Remove those that you had removed after the backup:")
        table = DetailView()
        for kind, names in credentials.items():
            table.add(
                f"  {_PLURALS.get(kind, kind.replace('_', ' ').capitalize() + 's')}", _join(names)
            )
        table.print()
    if not restore["drill"]:
        console().print("\nMake sure that the original has stopped, or both will run the jobs.")


def _print_upcoming(jobs: Sequence[Item], now: int) -> None:
    if not jobs:
        return
    console().print(
        "\nThese runs of protected and one-off jobs are due in the next 24 hours. "
        "Stop any that you had cancelled:"
    )
    table = DetailView()
    for job in jobs[:MAX_UPCOMING]:
        later = f", and {job['runs'] - 1:,} more" if job["runs"] > 1 else ""
        table.add(f"  {_name(job)}", f"{format_timestamp(job['first'], now)}{later}")
    table.print()
    if (more := len(jobs) - MAX_UPCOMING) > 0:
        print_line(f"  and {more:,} more, which --json lists")


def _print_section(title: str, names: Sequence[str]) -> None:
    if names:
        console().print(f"\n{title}", markup=False)
        console().print(Padding(Text(_join(names)), (0, 0, 0, 2), expand=False))


def _join(names: Sequence[str]) -> str:
    more = len(names) - MAX_SHOWN
    rest = f", and {more:,} more, which --json lists" if more > 0 else ""
    return single_line(", ".join(names[:MAX_SHOWN]) + rest)


def _name(item: Item) -> str:
    is_plain = item["namespace"] in {"", DEFAULT_NAMESPACE, ALL_NAMESPACES}
    return str(item["name"] if is_plain else f"{item['namespace']}/{item['name']}")
