"""The ``tocsin calendars`` commands."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated, Any

import typer

from tocsin.cli.calendars.display import (
    print_calendar,
    print_calendars,
    print_change,
    print_warnings,
)
from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.display.output import print_json, print_json_lines, print_line
from tocsin.cli.files.text_input import read_input
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.completion import name_completer
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.domain.calendars.dates import parse_date_range, remove_days

app = create_command_group("Define business days and holidays for schedules.")

CalendarName = Annotated[
    str,
    typer.Argument(
        metavar="NAME", help="Name of the calendar.", autocompletion=name_completer("/calendars")
    ),
]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Only show what would change.")]

_NONE = "none"
_FIELDS = ("description", "country", "region", "market", "weekend", "closed", "open", "until")
_OPTIONS = {field: f"--{field}" for field in _FIELDS} | {
    "import_text": "--import",
    "import_only": "--only",
    "import_except": "--except",
}


def _text(metavar: str, about: str) -> Any:
    return typer.Option(metavar=metavar, help=about)


@app.command("list")
def list_calendars(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List the calendars."""
    items = call_api(server, "GET", "/calendars")["items"]
    if as_json:
        print_json_lines(items)
    else:
        print_calendars(items)


@app.command("show")
def show(
    name: CalendarName,
    *,
    year: Annotated[
        int | None, _text("YEAR", "List this year's dates. Default: the next 12 months.")
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Show a calendar and its holidays."""
    calendar = call_api(server, "GET", resource_path("calendars", name))
    if as_json:
        print_json(calendar)
    else:
        print_calendar(calendar, year)


@app.command("set")
def set_calendar(
    name: CalendarName,
    *,
    country: Annotated[str | None, _text("CODE", "Close its public holidays, such as DE.")] = None,
    region: Annotated[str | None, _text("CODE", "State or province, such as BY.")] = None,
    market: Annotated[str | None, _text("CODE", "Close its holidays, such as XNYS.")] = None,
    weekend: Annotated[
        list[str] | None,
        _text("DAY,...", "Such as fri,sat; 'none' opens all week. Default: sat,sun."),
    ] = None,
    closed: Annotated[
        list[str] | None,
        _text("DATE", "Add a closed date or range: '2027-12-24..2027-12-31 Break'; repeatable."),
    ] = None,
    opened: Annotated[
        list[str] | None,
        typer.Option("--open", metavar="DATE", help="Add an open date or range; repeatable."),
    ] = None,
    remove: Annotated[
        list[str] | None, _text("DATE", "Remove the entry that begins on this date, or 'all'.")
    ] = None,
    file: Annotated[
        str | None,
        typer.Option(
            "--import", metavar="FILE", help="Close the dates of an iCalendar file or a list."
        ),
    ] = None,
    only: Annotated[
        list[str] | None,
        _text("TEXT", "Import only entries with this in their name or type; repeatable."),
    ] = None,
    excluded: Annotated[
        list[str] | None,
        typer.Option("--except", metavar="TEXT", help="Do not import such entries; repeatable."),
    ] = None,
    until: Annotated[str | None, _text("DATE", "Last date that the lists cover.")] = None,
    description: Annotated[str | None, _text("TEXT", "What it is for.")] = None,
    dry_run: DryRun = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create a calendar, or change the given fields. The value 'none' clears a field.

    tocsin calendars set germany --country DE --region BY

    tocsin calendars set office --import holidays.ics
    """
    source = {"country": country, "region": region, "market": market}
    change: dict[str, Any] = {
        field: None if text == _NONE else text
        for field, text in (source | {"until": until, "description": description}).items()
        if text is not None
    }
    if country or market:  # The new source replaces the old one.
        change = dict.fromkeys(source) | change
    if weekend:
        change["weekend"] = [] if weekend == [_NONE] else ",".join(weekend).split(",")
    if file is not None:
        change["import_text"] = read_input(file, "--import: ")
    filters = {"import_only": only, "import_except": excluded}
    change |= {field: texts for field, texts in filters.items() if texts}
    path = resource_path("calendars", name)
    with connect(server, timeout=120.0) as client, errors_with_option_names(_OPTIONS):
        old = client.get_optional(path) or {}
        body = {field: old.get(field) for field in _FIELDS} | change
        kept = _remove_entries(old, remove or [])
        body["closed"] = [*(closed or ()), *kept["closed"]]
        body["open"] = [*(opened or ()), *_without_closed(kept["open"], closed or ())]
        result = client.call("POST", f"{path}/rehearse", body=body)
        if not dry_run:
            headers = {"If-Match": f'"{old["version"]}"'} if old else {}
            client.call("PUT", path, body=body, headers=headers)
    if as_json:
        print_json(result)
    else:
        verb = "update" if old else "create"
        print_change(verb, name, result, dry_run=dry_run, imported=file is not None)
        if dry_run:  # Otherwise the response to the PUT has shown them.
            print_warnings(result)


def _without_closed(entries: Sequence[str], closed: Sequence[str]) -> list[str]:
    """Remove the days from the `open` entries that would leave a new closed entry no effect."""
    opened = list(map(parse_date_range, entries))
    for text in closed:
        with suppress(ValueError):  # The server explains an invalid date.
            added = parse_date_range(text)
            if {day for dates in opened for day in dates.days}.issuperset(added.days):
                opened = [part for dates in opened for part in remove_days(dates, added)]
    return list(map(str, opened))


def _remove_entries(calendar: dict[str, Any], dates: list[str]) -> dict[str, list[str]]:
    """Return a calendar's lists without the entries that begin on the dates."""
    lists = {field: calendar.get(field, []) for field in ("closed", "open")}
    for date in dates:
        kept = {
            field: [entry for entry in entries if date not in ("all", entry[: len("2027-01-04")])]
            for field, entries in lists.items()
        }
        if kept == lists and date != "all":
            raise usage_error(
                f"--remove: no entry begins on {date}",
                hint="Write it as 2027-01-04. To work on a public holiday, use --open.",
            )
        lists = kept
    return lists


@app.command("refresh")
def refresh(
    name: CalendarName,
    *,
    dry_run: DryRun = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Look up a country's or market's holidays again, for five years ahead."""
    path = resource_path("calendars", name, "refresh")
    with connect(server, timeout=120.0) as client:
        result = client.call("POST", path, params={"dry_run": dry_run})
    if as_json:
        print_json(result)
    else:
        print_change("update", name, result, dry_run=dry_run)
        print_warnings(result)


@app.command("delete")
def delete(name: CalendarName, server: Server = DEFAULT_SERVER) -> None:
    """Delete a calendar that nothing uses."""
    call_api(server, "DELETE", resource_path("calendars", name))
    print_line(f"deleted {name}")
