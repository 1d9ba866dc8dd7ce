"""Commands that create and update a monitor from command-line options."""

import inspect
from collections.abc import Mapping
from dataclasses import fields
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.number_options import EXPECT_HELP, USUAL_HELP, parse_bounds
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    DETAILS_PANEL,
    Anchor,
    AsJson,
    At,
    BusinessDay,
    Calendar,
    Cron,
    Description,
    EndsAt,
    Every,
    Jitter,
    Metadata,
    NewName,
    OnCalendar,
    Repeat,
    Server,
    StartsAt,
    Tags,
    Timezone,
    WhenClosed,
)
from tocsin.cli.common.signatures import keyword_parameter, with_parameters
from tocsin.cli.display.output import print_note
from tocsin.cli.jobs.definition import OPTIONS as JOB_OPTIONS
from tocsin.cli.jobs.definition import (
    ScheduleOptions,
    parse_links,
    parse_pairs,
    split_commas,
    without_none,
)
from tocsin.cli.monitors.details import print_confirmation
from tocsin.cli.monitors.parameters import DURATIONS, MonitorRef
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import ApiError, errors_with_option_names

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

EXPECTED_PANEL = "Expectations"
FILTERS_PANEL = "Success and failure"
TUNING_PANEL = "Fine tuning"

DEFAULT = "default"
"""The option value that resets a field to its default."""

_KEYWORDS = ("start", "success", "failure")

_expectation = partial(typer.Option, rich_help_panel=EXPECTED_PANEL)
_filter = partial(typer.Option, rich_help_panel=FILTERS_PANEL)
_alerts = partial(typer.Option, rich_help_panel="Alerts")
_detail = partial(typer.Option, rich_help_panel=DETAILS_PANEL)


def _duration_option(about: str, panel: str = TUNING_PANEL) -> Any:
    return typer.Option(help=about, metavar="DURATION", rich_help_panel=panel)


def _keyword_option(about: str) -> Any:
    return _filter(help=f"{about}; repeatable.", metavar="TEXT")


def create(
    *,
    name: Annotated[str, typer.Argument(metavar="NAME", help="Unique name.")],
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
    grace: Annotated[
        str | None,
        _duration_option(
            "How late a run's first report may be. Default: a tenth of the interval, 1 min to 1 h.",
            EXPECTED_PANEL,
        ),
    ] = None,
    longest_run: Annotated[
        str | None,
        _duration_option(
            "Maximum duration of a run. Default: learned, and at most until the next deadline.",
            EXPECTED_PANEL,
        ),
    ] = None,
    stale_after: Annotated[
        str | None,
        _duration_option(
            "How long a run may be silent. Default: 10 min if it sends heartbeats.", EXPECTED_PANEL
        ),
    ] = None,
    failures: Annotated[
        int | None, _expectation(help="Consecutive failures before the monitor is down.")
    ] = None,
    misses: Annotated[
        int | None, _expectation(help="Consecutive misses before the monitor is down.")
    ] = None,
    parent: Annotated[
        str | None, _expectation(help="The monitor that this one depends on.", metavar="MONITOR")
    ] = None,
    resume_on_report: Annotated[
        bool | None,
        _expectation("--resume-on-report/--keep-paused", help="Whether a report ends a pause."),
    ] = None,
    post_only: Annotated[
        bool | None, _expectation("--post-only/--any-method", help="Whether only POST pings count.")
    ] = None,
    accept_unproven: Annotated[
        bool | None,
        _expectation(
            "--accept-unproven/--require-proof",
            help="Whether only starts are checked, so that unknown results and skips do not warn.",
        ),
    ] = None,
    accept_status_1: Annotated[
        bool | None,
        _expectation(
            "--accept-status-1/--warn-status-1",
            help="Whether exit status 1 of a watched line with a guard is a skipped run.",
        ),
    ] = None,
    any_host: Annotated[
        bool | None,
        _expectation("--any-host/--one-host", help="Whether several hosts may report each run."),
    ] = None,
    success_codes: Annotated[
        list[str] | None,
        _filter(help="Exit codes that count as success besides 0, such as 1,24.", metavar="CODES"),
    ] = None,
    shortest_run: Annotated[
        str | None, _duration_option("A shorter run is a failure.", FILTERS_PANEL)
    ] = None,
    expect: Annotated[list[str] | None, _filter(help=EXPECT_HELP, metavar="BOUND")] = None,
    usual: Annotated[list[str] | None, _filter(help=USUAL_HELP, metavar="NAME")] = None,
    failure_keyword: Annotated[
        list[str] | None, _keyword_option("Output that marks a failure")
    ] = None,
    success_keyword: Annotated[
        list[str] | None, _keyword_option("Output that marks a success")
    ] = None,
    start_keyword: Annotated[list[str] | None, _keyword_option("Output that marks a start")] = None,
    unmatched: Annotated[
        str | None,
        _filter(
            help="A success without a keyword: succeed, fail or ignore. Default: fail if there "
            "are success keywords.",
            metavar="ACTION",
        ),
    ] = None,
    ignore_keywords: Annotated[
        bool | None,
        _filter("--ignore-keywords/--use-keywords", help="Whether the keywords are switched off."),
    ] = None,
    channel: Annotated[
        list[str] | None,
        _alerts(help="Alert this channel instead of the default ones; repeatable.", metavar="NAME"),
    ] = None,
    owner: Annotated[
        str | None, _alerts(help="Responsible person or team.", metavar="TEXT")
    ] = None,
    mention: Annotated[
        str | None, _alerts(help="Slack user id to mention in alerts.", metavar="ID")
    ] = None,
    link: Annotated[
        list[str] | None,
        _alerts(help="A related URL, such as a runbook; repeatable.", metavar="TITLE=URL"),
    ] = None,
    title: Annotated[str | None, _detail(help="Display name.", metavar="TEXT")] = None,
    description: Description = None,
    tag: Tags = None,
    metadata: Metadata = None,
    ping_id: Annotated[
        str | None, _detail(help="UUID of the ping URL, to keep an existing one.", metavar="UUID")
    ] = None,
    slug: Annotated[
        str | None, _detail(help="Its name in URLs with a ping key. Default: NAME.", metavar="TEXT")
    ] = None,
    early: Annotated[
        str | None,
        _duration_option(
            "How early a success counts. Default: a tenth of the interval, at most 5 min."
        ),
    ] = None,
    clock_change_grace: Annotated[
        str | None,
        _duration_option("More grace where clocks skip or repeat an hour. Default: 1 h."),
    ] = None,
    outage_after: Annotated[
        str | None,
        _duration_option("An outage of Tocsin longer than this excuses silence. Default: 30 s."),
    ] = None,
    outage_wait: Annotated[
        str | None,
        _duration_option(
            "Wait for a report after an outage. Default: 5 min, or a run due within 1 h."
        ),
    ] = None,
    reopen_within: Annotated[
        str | None,
        _duration_option("Down again within this reopens the incident. Default: 10 min."),
    ] = None,
    reopen_quiet: Annotated[
        str | None, _duration_option("Minimum time between alerts on reopening. Default: 30 min.")
    ] = None,
    max_reports: Annotated[
        int | None,
        typer.Option(help="Reports to keep. Default: 1,000.", rich_help_panel=TUNING_PANEL),
    ] = None,
    retention: Annotated[
        str | None, _duration_option("How long history is kept. Default: the server's, 30 days.")
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create a monitor. Without a schedule, it cannot notice a missed run.

    tocsin monitors create nightly-import --cron "0 2 * * *" --tz Europe/Berlin
    """
    definition = build_monitor_definition(locals())

    with connect(server) as client, errors_with_option_names(JOB_OPTIONS | OPTIONS):
        _warn_unknown_channels(client, definition)
        monitor = client.call("POST", "/monitors", body=definition)
    print_confirmation("created", monitor, as_json=as_json)
    if "schedule" not in definition:
        print_note("without a schedule it cannot miss a run, so a job that stops raises no alert")
        print_note(f"add one with `tocsin monitors update {name} --every 1d`, or --cron")


_CONVERTED_OPTIONS = {
    *(field.name for field in fields(ScheduleOptions)),
    *(f"{kind}_keyword" for kind in _KEYWORDS),
    *("success_codes", "expect", "usual", "link", "channel", "tag", "metadata"),
}
"""The options whose values ``build_monitor_definition`` converts or renames."""

_PLAIN_FIELDS = [
    name
    for name in inspect.signature(create).parameters
    if name not in {*_CONVERTED_OPTIONS, "name", "server", "as_json"}
]
"""Every other option sets the monitor's field of the same name."""

OPTIONS = {name: f"--{name.replace('_', '-')}" for name in _PLAIN_FIELDS} | {
    "links": "--link",
    "expect": "--expect",
    "usual": "--usual",
    "success_codes": "--success-codes",
    **{f"{kind}_keywords": f"--{kind}-keyword" for kind in _KEYWORDS},
    "channels": "--channel",
}
"""The command-line option that sets each monitor field."""


def _update(*, monitor: str, server: str, as_json: bool, **options: Any) -> None:
    """Update the given fields of a monitor. 'default' resets a duration or a filter.

    tocsin monitors update nightly-import --grace 30m
    """
    from tocsin.client.definitions import changed_schedule

    change = build_monitor_definition(options)
    if not change:
        raise usage_error(
            "say what to change: --every 30s, --grace 10m; --help-all lists all options"
        )
    schedule = change.get("schedule", {})
    option_names = JOB_OPTIONS | OPTIONS | {"name": "--name"}
    with connect(server) as client, errors_with_option_names(option_names):
        if schedule:
            before = client.get(resource_path("monitors", monitor))["schedule"]
            change["schedule"] = changed_schedule(before, schedule)
        _warn_unknown_channels(client, change)
        saved = client.call("PATCH", resource_path("monitors", monitor), body=change)
    print_confirmation("updated", saved, as_json=as_json)
    if change.get("name", monitor) != monitor:
        print_note(
            f"change what reports to it by name: `tocsin exec --monitor {saved['name']}`, "
            f"and URLs with a ping key, which end in /{saved['slug']}"
        )


def _warn_unknown_channels(client: Client, definition: Mapping[str, Any]) -> None:
    """Warn if a monitor definition names a channel that does not exist."""
    for name in definition.get("channels", ()):
        try:
            client.get(resource_path("channels", name))
        except ApiError as error:
            if error.status == 404:
                print_note(
                    f"--channel: there is no channel {name!r} yet; see `tocsin channels list`"
                )


def _build_update_parameters() -> list[inspect.Parameter]:
    """Build the ``update`` command's parameters from those of the ``create`` command."""
    monitor = keyword_parameter("monitor", MonitorRef, inspect.Parameter.empty)
    options = inspect.signature(create).parameters.values()
    shared = (option for option in options if option.name not in {"name", "ping_id"})
    return [monitor, keyword_parameter("name", NewName), *shared]


update = with_parameters(_update, _build_update_parameters())


def build_monitor_definition(options: Mapping[str, Any]) -> dict[str, Any]:
    """Build a monitor definition from command options; raise ``CommandFailed`` if invalid."""
    schedule = ScheduleOptions.from_options(options)
    for name in ("every", *DURATIONS):
        if (bare := options[name] or "").isdecimal() and int(bare):
            option = f"--{name.replace('_', '-')}"
            print_note(f"{option} {bare} means seconds; for minutes, write {bare}m")
    keywords = {f"{kind}_keywords": options[f"{kind}_keyword"] or None for kind in _KEYWORDS}
    resettable = keywords | {
        name: options[name]
        for name in (*DURATIONS, "unmatched", "success_codes", "expect", "usual")
    }
    reset = {name: None for name, value in resettable.items() if value in (DEFAULT, [DEFAULT])}
    chosen = without_none(
        {name: options.get(name) for name in ("name", *_PLAIN_FIELDS)}
        | {
            "schedule": schedule.to_json(as_patch=True) or None,
            **keywords,
            "expect": parse_bounds(options["expect"]) if options["expect"] else None,
            "usual": split_commas(options["usual"]),
            "success_codes": _read_success_codes(options["success_codes"]),
            "links": parse_links("--link", options["link"]) if options["link"] else None,
            "channels": options["channel"] or None,
            "tags": options["tag"] or None,
            "metadata": parse_pairs("--metadata", options["metadata"], "="),
        }
    )
    return chosen | reset


def _read_success_codes(values: list[str] | None) -> list[int] | None:
    from tocsin.standalone.exec.options import parse_success_codes

    try:
        return None if not values or values == [DEFAULT] else parse_success_codes(",".join(values))
    except ValueError as error:
        raise usage_error(str(error)) from None
