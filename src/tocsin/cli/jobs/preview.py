"""The ``tocsin jobs preview`` command, which lists the next fire times of a job or schedule."""

from datetime import UTC
from typing import Annotated, Any

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    Anchor,
    AsJson,
    At,
    BusinessDay,
    Calendar,
    Cron,
    EndsAt,
    Every,
    Jitter,
    OnCalendar,
    Repeat,
    Server,
    StartsAt,
    Timezone,
    WhenClosed,
)
from tocsin.cli.common.times import format_in_zone, format_relative_time, load_zone, now_ms
from tocsin.cli.display.output import ListTable, console, print_json, print_note
from tocsin.cli.jobs.definition import OPTIONS, ScheduleOptions, parse_time_option
from tocsin.cli.jobs.parameters import complete_job_names
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import errors_with_option_names


def preview(
    *,
    job: Annotated[
        str | None,
        typer.Argument(
            metavar="JOB",
            help="Name or id of a saved job. Omit it to preview a schedule.",
            autocompletion=complete_job_names,
        ),
    ] = None,
    count: Annotated[
        int, typer.Option("--count", "-n", min=1, max=100, help="Number of runs.")
    ] = 10,
    after: Annotated[
        str | None, typer.Option(metavar="INSTANT", help="Start of the preview. Default: now.")
    ] = None,
    cron: Cron = None,
    oncalendar: OnCalendar = None,
    every: Every = None,
    at: At = None,
    timezone: Timezone = None,
    calendar: Calendar = None,
    when_closed: WhenClosed = None,
    business_day: BusinessDay = None,
    repeat: Repeat = None,
    anchor: Anchor = None,
    starts_at: StartsAt = None,
    ends_at: EndsAt = None,
    jitter: Jitter = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Show the next runs of a job, or of a schedule that is not saved yet.

    tocsin jobs preview --cron "0 9 * * MON-FRI" --timezone Europe/Berlin -n 5
    """
    schedule = ScheduleOptions.from_options(locals())
    if job is not None and schedule.has_schedule:
        raise usage_error("a job or a schedule, not both")
    if job is None and not schedule.has_schedule:
        raise usage_error("nothing to preview: name a job, or give one of --cron, --every and --at")
    start = parse_time_option("--after", after, timezone)
    with connect(server) as client:
        if job is not None:
            response = client.get(resource_path("jobs", job, "preview"), count=count, after=start)
        else:
            body = {"schedule": schedule.to_json(), "count": count, "after": start}
            with errors_with_option_names(OPTIONS):
                response = client.call("POST", "/schedules:preview", body=body)
    if as_json:
        print_json(response)
    else:
        print_preview(response)


def print_preview(response: dict[str, Any]) -> None:
    """Print a schedule's next fire times, in the schedule's time zone and in UTC."""
    now = now_ms()
    name = response.get("timezone") or "UTC"
    try:
        zone = load_zone(name)
    except ValueError:  # the server knows zones that this machine does not
        name, zone = "UTC", UTC
    if description := response.get("description"):
        console().print(description, markup=False, style="bold")
    is_utc = name == "UTC"
    table = ListTable(*(["UTC"] if is_utc else [name, "UTC"]), "FROM NOW")
    clock_changes = False
    for fire in response["items"]:
        at = fire["fire_time"]
        local = format_in_zone(at, zone)
        if fire.get("offset_changed"):
            local += " *"
            clock_changes = True
        table.add(*([local] if is_utc else [local, at]), format_relative_time(at, now))
    table.print("no runs are scheduled")
    if clock_changes:
        print_note("* the clocks have changed since the previous run")
    for error in response.get("errors") or ():
        field = OPTIONS.get(error["field"], error["field"])
        print_note(f"a new job would be refused: {field}: {error['message']}")
