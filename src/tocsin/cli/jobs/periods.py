"""The command ``tocsin jobs periods``, and the display of periods."""

from collections.abc import Iterable
from datetime import tzinfo
from typing import Annotated, TypeAlias

import typer
from rich.text import Text

from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    Limit,
    Server,
    ShowAll,
    complete_choices,
)
from tocsin.cli.common.times import format_in_zone, load_zone
from tocsin.cli.display.output import (
    Item,
    console,
    format_state,
    name_reason,
    print_json_lines,
    print_note,
    single_line,
)
from tocsin.cli.jobs.parameters import JobRef
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.operations import NEWEST_NOTE

_STATES = ("in-progress", "done", "skipped", "check", "not-done")
_MIN_TEXT_WIDTH = 20

RangeStart: TypeAlias = Annotated[
    str | None,
    typer.Option(
        "--from",
        metavar="DATE",
        help="The first day or time, in the job's time zone: 2026-12-01 or '2026-12-01 08:30'.",
    ),
]
RangeEnd: TypeAlias = Annotated[
    str | None,
    typer.Option("--to", metavar="DATE", help="The last day or time.", show_default="now"),
]


def periods(
    *,
    job: JobRef,
    start: RangeStart = None,
    end: RangeEnd = None,
    state: Annotated[
        list[str] | None,
        typer.Option(
            "--state",
            "-s",
            metavar="STATE",
            help=f"{', '.join(_STATES[:-1])} or {_STATES[-1]}; repeatable.",
            autocompletion=complete_choices(*_STATES),
        ),
    ] = None,
    runs: Annotated[bool, typer.Option("--runs", help="List each period's runs below it.")] = False,
    limit: Limit = 25,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List a job's periods, newest first, and whether each has been done."""
    states = [name.replace("-", "_").replace(" ", "_") for name in state or ()]
    filters = {"from": start, "to": end, "state": states or None}
    path = resource_path("jobs", job, "periods")
    with connect(server) as client:
        pages = client.pages(path, limit=None if everything else limit, **filters)
        if as_json:
            print_json_lines(pages)
            return
        if not (listed := list(pages)):
            print_note(f"{job} has no {'such periods' if any(filters.values()) else 'periods yet'}")
            return
        zone = load_zone(client.get(path, limit=1)["timezone"])
    print_periods(listed, zone, header=True, with_runs=runs)
    if len(listed) == limit and not everything:
        print_note(NEWEST_NOTE.format(limit))
    if any(period["state"] == "open" or period["reason"] == "blocked" for period in listed):
        print_note(f"'tocsin jobs repair {job} --dry-run' shows what a repair would run")


def print_periods(
    listed: Iterable[Item],
    zone: tzinfo | None,
    *,
    header: bool = False,
    indent: int = 0,
    with_runs: bool = False,
    with_ids: bool = False,
) -> None:
    """Print periods with their state and its reason, which is wrapped and never cut."""
    rows = [
        (
            Text(_format_time(period, "fire_time", zone)),
            format_state(period.get("status") or period["state"]),
            Text(_explain_period(period, zone)),
            period,
        )
        for period in listed
    ]
    if header:
        rows.insert(0, (Text("PERIOD", "bold"), Text("STATE", "bold"), Text("REASON", "bold"), {}))
    out = console()
    time_width = max((len(time) for time, *_ in rows), default=0) + 2
    state_width = max((len(state) for _, state, *_ in rows), default=0) + 2
    margin = indent + time_width + state_width
    for time, state, reason, period in rows:
        line = Text.assemble(" " * indent, time, " " * (time_width - len(time)), state)
        line.pad_right(margin - len(line))
        for part in reason.wrap(out, max(_MIN_TEXT_WIDTH, out.width - margin)):
            part.rstrip()
            out.print(line.append_text(part), soft_wrap=True)
            line = Text(" " * margin)
        if (
            (with_ids or with_runs)
            and "id" in period
            and (period["trigger_id"] or period["custom"])
        ):
            # No date names such a period.
            out.print(Text(f"{' ' * indent}  id {period['id']}", "dim"), soft_wrap=True)
        for run in period.get("executions", ()) if with_runs else ():
            trigger = "repair" if run.get("repair") else run["trigger"]
            line = Text.assemble(f"  {run['id']}  {trigger:<9} ", format_state(run["state"]))
            out.print(line.append(f": {name_reason(run)}" if run["reason"] else ""), soft_wrap=True)


def _format_time(period: Item, field: str, zone: tzinfo | None) -> str:
    """Format one of a period's times in the zone in which it has the date that the job sends."""
    former = period.get("former_timezone")
    return format_in_zone(period[field], load_zone(former) if former else zone)


def _explain_period(period: Item, zone: tzinfo | None) -> str:
    """Return why a period has its state, and what sets it apart from a scheduled one."""
    sentences = [period["description"]]
    if period["params"]:
        sentences.append(f"Parameters: {', '.join(map('='.join, period['params'].items()))}.")
    elif period["custom"]:
        sentences.append("It has its own body.")
    elif period["trigger_id"]:
        sentences.append("From a trigger.")
    if period["nominal_time"] != period["fire_time"]:
        sentences.append(f"Moved from {_format_time(period, 'nominal_time', zone)}.")
    return single_line(" ".join(sentences))


def describe_uncertain(count: int) -> str:
    """Describe the uncertain periods that a retry or a backfill leaves out."""
    them = "it" if count == 1 else "them"
    return f"{count_periods(count)} that may have succeeded; --repeat-uncertain runs {them} again"


def count_periods(count: int) -> str:
    """Return a number of periods in words, such as ``1 period``."""
    return f"{count:,} period{'' if count == 1 else 's'}"


def format_undone(count: int, job: str = "") -> Text:
    """Return the number of undone periods, and the command that lists them."""
    command = f"tocsin undone {job}".strip()
    return Text(f"{count_periods(count)}; see '{command}'", style="yellow")
