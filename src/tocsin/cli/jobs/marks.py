"""The commands ``tocsin jobs mark`` and ``tocsin monitors mark``."""

from collections.abc import Callable
from typing import Annotated

import typer

from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Note, Server, complete_choices
from tocsin.cli.common.times import load_zone
from tocsin.cli.display.output import Item, print_json, print_line
from tocsin.cli.jobs.periods import MARKS_VERSION, count_periods, print_periods
from tocsin.cli.jobs.undone import print_entries
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import errors_with_option_names, requiring_version

_NAMES = {"status": "STATUS", "periods": "PERIOD", "downstream": "--downstream"}


def build_mark_command(kind: str) -> Callable[..., None]:
    """Return the command that marks the periods of a ``job`` or ``monitor``."""

    def mark(
        *,
        ref: Annotated[str, typer.Argument(metavar=kind.upper(), help="Its name or id.")],
        status: Annotated[
            str,
            typer.Argument(
                metavar="STATUS",
                help="done or skipped.",
                autocompletion=complete_choices("done", "skipped"),
            ),
        ],
        periods: Annotated[
            list[str],
            typer.Argument(
                metavar="PERIOD...", help="A date, a time, an id, latest, next, or DATE..DATE."
            ),
        ],
        downstream: Annotated[
            bool, typer.Option("--downstream", help="Also skip what needs these periods.")
        ] = False,
        dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show the effect.")] = False,
        note: Note = None,
        server: Server = DEFAULT_SERVER,
        as_json: AsJson = False,
    ) -> None:
        """Record that periods were done by hand, or are not wanted."""
        path, status = resource_path(f"{kind}s", ref, "marks"), status.lower()
        body = {"status": status, "periods": periods, "downstream": downstream, "note": note}
        with (
            connect(server) as client,
            errors_with_option_names(_NAMES),
            requiring_version(client.server, MARKS_VERSION, "marks"),
        ):
            result = client.call("POST", f"{path}:preview" if dry_run else path, body=body)
        if as_json:
            print_json(result)
            return
        verb = "would mark" if dry_run else "marked"
        print_line(f"{verb} {count_periods(len(result['periods']))} of {ref} as {status}")
        print_periods(result["periods"], load_zone(result["timezone"]), indent=3)
        _print_effect(result, status, downstream=downstream)

    return mark


def _print_effect(result: Item, status: str, *, downstream: bool) -> None:
    if starts := result["starts"]:
        print_line(f"this starts {', '.join(starts)}")
    left = [entry for entry in result["dependents"] if entry["job_name"] not in starts]
    if downstream and left:
        names = ", ".join(dict.fromkeys(entry["job_name"] for entry in left))
        print_line(f"this also skips {count_periods(len(left))} of {names}")
    elif status == "skipped" and left:
        print_line("\nThese stay blocked; --downstream skips them too:")
        print_entries(left)
    elif ended := [entry for entry in left if entry["period"]["status"] != "in_progress"]:
        print_line("\nThese no longer wait, and need a repair:")
        print_entries(ended)
