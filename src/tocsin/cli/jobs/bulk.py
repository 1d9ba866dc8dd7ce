"""``tocsin jobs mark`` and ``repair`` for the undone work of many jobs."""

import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

import typer
from rich.padding import Padding
from rich.text import Text

from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.display.output import (
    Item,
    console,
    error_console,
    print_json,
    print_line,
    print_note,
    single_line,
)
from tocsin.cli.jobs.periods import count_periods
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.operations import is_interactive

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

MANY_JOBS_PANEL = "Many jobs"
MAX_NAMED = 5
MAX_REASONS = 10

_OPTIONS = {name: f"--{name}" for name in ("name", "from", "to", "interval", "note")}
_OPTIONS |= {"tags": "--tag", "status": "STATUS"}

TagSelector: TypeAlias = Annotated[
    list[str] | None,
    typer.Option(
        "--tag",
        "-t",
        metavar="TAG",
        help="Instead of JOB: the undone work of the jobs with all of these tags; repeatable.",
        rich_help_panel=MANY_JOBS_PANEL,
    ),
]
NameSelector: TypeAlias = Annotated[
    str | None,
    typer.Option(
        "--name",
        metavar="PATTERN",
        help="Instead of JOB: the undone work of the jobs with names such as 'refund-*'.",
        rich_help_panel=MANY_JOBS_PANEL,
    ),
]
Confirmed: TypeAlias = Annotated[
    bool,
    typer.Option(
        "--yes", "-y", help="Do not ask after the preview.", rich_help_panel=MANY_JOBS_PANEL
    ),
]


@dataclass(frozen=True, kw_only=True, slots=True)
class BulkAction:
    """The route of an action, and its words. ``{}`` stands for the periods and jobs."""

    path: str
    preview: str
    question: str
    result: str
    finish: Callable[[Client, dict[str, Any], bool], bool] | None = None
    """Waits for a result, prints its end unless it is to be JSON, and says if that is a success."""


def settle_many(
    action: BulkAction, body: Item, *, dry_run: bool, yes: bool, server: str, as_json: bool
) -> None:
    """Show what an action would do, ask, and then do it in batches."""
    with connect(server) as client, errors_with_option_names(_OPTIONS):
        preview = _send_batches(client, f"{action.path}:preview", body, "found {:,}".format)
        total = _count(preview["items"])
        if not as_json:
            _print_summary(action.preview, preview)
        if dry_run or not total:
            if as_json:
                print_json(preview)
            if action.finish and not action.finish(client, preview, as_json):
                raise typer.Exit(int(ExitCode.FAILED))
            return
        if not yes and (as_json or not is_interactive()):
            raise usage_error("--yes: is required to change many jobs without a question")
        if not (yes or typer.confirm(f"\n{action.question}")):
            raise CommandFailed("nothing was changed")
        try:
            body = {**body, "as_of": preview["as_of"]}
            result = _send_batches(client, action.path, body, lambda n: f"{n:,} of {total:,}")
        except KeyboardInterrupt, CommandFailed:
            print_note("stopped before the end; the same command continues with the rest")
            raise
        is_short = _count(result["left_out"]) > _count(preview["left_out"])
        if is_short and not as_json:
            _print_summary(action.result, result)
        elif not as_json:
            print_line(action.result.format(_describe(result["items"])))
        has_failed = action.finish and not action.finish(client, result, as_json)
    if as_json:
        print_json(result)
    if has_failed or (is_short and _count(result["items"]) < total):
        raise typer.Exit(int(ExitCode.FAILED))


def _send_batches(
    client: Client, path: str, body: Item, describe: Callable[[int], str]
) -> dict[str, Any]:
    """Return the sum of all batches of a request, and show the progress on standard error."""
    result: Item = {"items": [], "left_out": [], "starts": []}
    cursor, count, is_terminal = None, 0, error_console().is_terminal
    try:
        while True:
            batch = client.call("POST", path, body=body, params={"cursor": cursor})
            for name, own in result.items():
                own.extend(batch[name])
            if not (cursor := batch["next_cursor"]):
                return {**result, "as_of": batch["as_of"]}
            body, count = {**body, "as_of": batch["as_of"]}, count + _count(batch["items"])
            if is_terminal:
                print(f"\r{describe(count)}\x1b[K", end="", file=sys.stderr, flush=True)
            elif batch["items"] and not path.endswith(":preview"):
                print_note(describe(count))
            time.sleep(batch["wait"])
    finally:
        if is_terminal:
            print("\r\x1b[K", end="", file=sys.stderr, flush=True)


def _print_summary(headline: str, result: Item) -> None:
    from tocsin.domain.backfills.bulk import NEEDS_CHECK  # Slow to import.

    if items := result["items"]:
        print_line(headline.format(_describe(items)))
        check = sum(item["check"] for item in items)
        _print_indented(f"{_count(items) - check:,} not done, {check:,} check")
        _print_indented(join_names(item["job_name"] for item in items))
    else:
        print_line("nothing can be changed" if result["left_out"] else "no undone work matches")
    if result["starts"]:
        print_line("\nthis may start:")
        _print_indented(join_names(result["starts"]))
    by_reason = defaultdict(list)
    for item in result["left_out"]:
        by_reason[item["advice"]].append(item)
    groups = sorted(by_reason.values(), key=_count, reverse=True)
    for group in groups[:MAX_REASONS]:
        print_line(f"\nleft out: {_describe(group)}")
        advice = group[0]["advice"]
        if advice == NEEDS_CHECK:
            advice += " --repeat-uncertain runs it anyway."
        _print_indented(advice)
        _print_indented(join_names(item["job_name"] for item in group))
    if rest := sum(map(_count, groups[MAX_REASONS:])):
        print_line(f"\nleft out: {rest:,} more; --dry-run --json lists them")


def _print_indented(text: str) -> None:
    console().print(Padding(Text(single_line(text)), (0, 0, 0, 3), expand=False))


def _count(items: Sequence[Item]) -> int:
    return sum(item["periods"] for item in items)


def _describe(items: Sequence[Item]) -> str:
    jobs = len({item["job_name"] for item in items})
    return f"{count_periods(_count(items))} of {jobs:,} {'job' if jobs == 1 else 'jobs'}"


def join_names(names: Iterable[str]) -> str:
    """List the first few names, and count the others."""
    distinct = sorted(set(names))
    more = len(distinct) - MAX_NAMED
    return ", ".join(distinct[:MAX_NAMED]) + (f" and {more:,} more" if more > 0 else "")
