"""List, show and delete helpers for jobs, monitors and executions."""

import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode, combine_exit_codes
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import (
    Cells,
    Item,
    ListTable,
    print_json,
    print_json_lines,
    print_note,
)
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.conditions import get_with_condition

NEWEST_NOTE = "the newest {}; -n or --all show more"


def list_items(
    server: str,
    path: str,
    params: Mapping[str, Any],
    table: ListTable,
    format_row: Callable[[Item, int], Cells],
    *,
    limit: int | None,
    empty_message: str,
    limit_note: str,
    as_json: bool,
) -> None:
    """Fetch a paginated list and print it as a table or as JSON Lines.

    ``format_row`` builds the cells from an item and the current time. ``limit_note`` is printed
    if the list reaches ``limit``.
    """
    with connect(server) as client:
        found = client.pages(path, limit=limit, **params)
        if as_json:
            print_json_lines(found)
            return
        now, count = now_ms(), 0
        for item in found:
            count += 1
            table.add(*format_row(item, now))
    table.print(empty_message)
    if count == limit:
        print_note(limit_note.format(limit))


def show_with_pause(
    server: str,
    path: str,
    display: Callable[[Item], None],
    *,
    as_json: bool,
    is_job: bool = False,
) -> None:
    """Print a job or monitor as JSON, or with details that say why it is paused."""
    with connect(server) as client:
        item = client.get(path) if as_json else get_with_condition(client, path)
        if not as_json and item.get("status") == "paused":
            item |= client.get(f"{path}/pause")
        if not as_json and (item.get("expect") or item.get("usual")):
            item["numbers"] = client.get(f"{path}/numbers")["items"]
        if not (is_job or as_json):
            # Only a terminal has got the condition already.
            full = item if "condition" in item else client.get(path, include="condition")
            item["lost_runs"] = full["condition"]["lost_runs"]
        if is_job and not as_json:
            relatives = client.get(f"{path}/dependencies")
            item["children"] = [child["name"] for child in relatives["children"]]
            item["pairing"] = relatives if len(relatives["parents"]) > 1 else {}
            item["work"] = client.get(f"{path}/periods:summary")
    (print_json if as_json else display)(item)


def is_interactive() -> bool:
    """Return whether a person can see a question and answer it."""
    return sys.stdin.isatty() and sys.stdout.isatty()


def confirm_deletion(what: str) -> None:
    """At a terminal, end the command unless the user agrees to a deletion."""
    if is_interactive() and not typer.confirm(f"Delete {what}?"):
        raise CommandFailed("nothing was deleted")


def run_for_each_resource(refs: Sequence[str], operation: Callable[[str], None]) -> None:
    """Call ``operation`` for each resource name or id, continuing if the server rejects some.

    Afterwards raises ``CommandFailed`` if any call failed, with their exit code if all agree.
    """
    failures: list[tuple[str, CommandFailed]] = []
    for ref in refs:
        try:
            operation(ref)
        except CommandFailed as failure:
            if failure.exit_code is ExitCode.UNREACHABLE or len(refs) == 1:
                raise
            failures.append((ref, failure))
    if failures:
        raise CommandFailed(
            f"{len(failures)} of {len(refs)} failed",
            exit_code=combine_exit_codes(failure.exit_code for _, failure in failures),
            details=[f"{ref}: {failure.message}" for ref, failure in failures],
        )
