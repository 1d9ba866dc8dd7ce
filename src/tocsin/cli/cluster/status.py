"""The ``tocsin status`` command, which summarizes a server's readiness, jobs and alerts."""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import typer
from rich.text import Text

from tocsin.cli.alerts.status import (
    LISTED_ITEMS,
    LISTED_PER_KIND,
    add_headline_rows,
    add_problem_rows,
    describe_delivery_problems,
    print_attention,
)
from tocsin.cli.cluster.period_report import describe_skipping, print_report
from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import (
    format_elapsed,
    format_relative_time,
    is_time_of_day,
    now_ms,
    parse_user_time,
)
from tocsin.cli.display.output import (
    DetailView,
    Item,
    ListTable,
    console,
    format_state,
    print_json,
    single_line,
)
from tocsin.cli.display.retries import describe_retry
from tocsin.cli.jobs.definition import parse_past_time_option
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.readiness import explain_unready, read_readiness
from tocsin.domain.instant import DAY, Millis, format_instant, parse_instant
from tocsin.domain.sentences import capitalize

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

_COUNTED_RETRIES = 100
_PAGE = 500


def status(
    *,
    since: Annotated[
        str | None,
        typer.Option(
            metavar="TIME|DURATION",
            help="Instead, report what ran since then, what did not, and why: 63h, or 18:00.",
        ),
    ] = None,
    until: Annotated[
        str | None, typer.Option(metavar="TIME|DURATION", help="The end of the report.")
    ] = None,
    tag: Annotated[
        list[str] | None,
        typer.Option("--tag", "-t", metavar="TAG", help="Report only what has this tag."),
    ] = None,
    everything: Annotated[
        bool, typer.Option("--all", help="Give each job and monitor a row of the report.")
    ] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Show what needs attention, and the next runs. Fails if the server is not ready."""
    if since is not None:
        first = _read_bound("--since", since, now_ms() - DAY)
        last = until and _read_bound("--until", until, max(parse_instant(first), now_ms() - DAY))
        bounds = {"since": first, "until": last}
        _report_periods({**bounds, "tag": tag}, server, everything=everything, as_json=as_json)
        return
    if until or tag or everything:
        raise usage_error("--until, --tag and --all belong to a report; add --since 24h")
    with connect(server) as client:
        response = client.get_health("/readyz")
        readiness = read_readiness(response)
        report = {"server": client.server, "ready": response.is_success, "readiness": readiness}
        try:
            report |= _fetch_report(client, as_json=as_json)
        except ApiError as error:
            if error.status >= 500 and (cause := explain_unready(readiness)):
                raise CommandFailed(cause.problem, hint=f"{capitalize(cause.remedy)}.") from None
            raise
    if as_json:
        print_json(report)
    else:
        _print_status(report)
    if not response.is_success:
        raise typer.Exit(int(ExitCode.FAILED))


def _read_bound(option: str, text: str, after: Millis) -> str:
    """Read a duration before now, or a time. A time of day is its first occurrence ``after``."""
    instant = parse_past_time_option(option, text) or ""
    if is_time_of_day(text):
        return format_instant(parse_user_time(text, now=after))
    return instant


def _report_periods(query: Item, server: Server, *, everything: bool, as_json: bool) -> None:
    with connect(server) as client:
        get = partial(client.get, "/timeline/report", all=everything, limit=_PAGE, **query)
        report = get()
        while (everything or as_json) and report["next_cursor"]:
            # The same end keeps the rows of all pages in one order.
            page = get(cursor=report["next_cursor"], until=report["until"])
            report |= {"items": report["items"] + page["items"], "next_cursor": page["next_cursor"]}
        if as_json:
            print_json(report)
        else:
            print_report(report, everything=everything)
            client.note_other_namespaces()


def _fetch_report(client: Client, *, as_json: bool) -> Item:
    report: dict[str, Any] = {"summary": client.get("/attention:summary", limit=LISTED_ITEMS)}
    for name in ("stats", "cluster", "alerting", "restore"):
        report[name] = _get_if_allowed(client, f"/{name}")
    if as_json:
        return {**report, **_fetch_plain_list(client)}
    # The runs that wait for a retry are in no incident yet.
    report["retries"] = client.get("/executions", retrying="true", limit=_COUNTED_RETRIES)["items"]
    last_hour = client.get("/timeline/report", since="1h", limit=_PAGE)["items"]
    report["skipping"] = [row for row in last_hour if row["outgrows_interval"]]
    client.note_other_namespaces()
    return report


def _get_if_allowed(client: Client, path: str) -> Item:
    """Return nothing if the key is limited to tags."""
    try:
        found: Item = client.get(path)
    except ApiError as error:
        if error.status != 403:
            raise
        return {}
    return found


def _fetch_plain_list(client: Client) -> Item:
    """Fetch the fields that only scripts read."""
    return {
        "undone": client.get("/undone", limit=1)["total"],
        "attention": client.get("/attention", limit=LISTED_ITEMS),
        "down": {
            kind: _get_if_allowed(client, f"/{kind}:count").get("down", 0)
            for kind in ("jobs", "monitors")
        },
    }


def _print_status(report: Item) -> None:
    stats, alerting = report["stats"], report["alerting"]
    out = console()
    table = DetailView()
    readiness = (
        Text("ready", style="green") if report["ready"] else Text("not ready", style="bold red")
    )
    table.add("Server", Text(f"{report['server']}  ").append_text(readiness))
    for check in report["readiness"].get("checks") or ():
        if not check.get("ok"):
            table.add("", Text(f"{check.get('name')}: {check.get('detail')}", style="red"))
    if report["restore"].get("held"):
        notice = "Restored from a backup: no job runs, and no alert is sent."
        table.add("Hold", Text(notice, style="bold red"))
        release = "An admin ends this with `tocsin database release`."
        table.add("", "This is a drill." if report["restore"]["drill"] else release)
    leases = (report["cluster"].get("totals") or {}).get("leases") or {}
    headline = report["summary"].get("headline")
    # A green headline would be false while Tocsin itself has a problem.
    if headline and (headline["level"] != "ok" or _is_working(report, leases)):
        add_headline_rows(table, headline)
    if leases:
        table.add("Nodes", _format_counts(leases))
    # A server that is not ready has named them above.
    problems = (report["cluster"].get("replication") or {}).get("problems") or ()
    for index, problem in enumerate(problems if report["ready"] else ()):
        table.add("" if index else "Cluster", Text(single_line(problem), style="red"))
    for index, problem in enumerate(describe_delivery_problems(alerting) if alerting else ()):
        table.add("" if index else "Alerts", Text(single_line(problem), style="red"))
    add_problem_rows(table, alerting)
    _add_retry_rows(table, report["retries"])
    for index, row in enumerate(report["skipping"][:LISTED_PER_KIND]):
        line = Text(describe_skipping(row, "times in the last hour"), style="yellow")
        table.add("" if index else "Skipping", line)
    if stats:
        _add_figure_rows(table, stats)
    table.print()
    print_attention(report["summary"])
    fires = stats.get("next_fires") or []
    if fires:
        now = now_ms()
        out.print()
        upcoming = ListTable("NEXT RUNS", "JOB", flexible=("JOB",))
        for fire in fires:
            upcoming.add(format_relative_time(fire.get("due"), now), str(fire.get("job_name")))
        upcoming.print()


def _add_retry_rows(table: DetailView, runs: Sequence[Item]) -> None:
    for index, run in enumerate(runs[:LISTED_PER_KIND]):
        line = Text(f"{run['job_name']}: {describe_retry(run)}", style="yellow")
        table.add("" if index else "Retrying", line)
    if more := len(runs[LISTED_PER_KIND:]):
        least = "at least " if len(runs) == _COUNTED_RETRIES else ""
        table.add("", f"and {least}{more} more; see `tocsin runs list --state waiting`")


def _is_working(report: Item, leases: Item) -> bool:
    replication = report["cluster"].get("replication") or {}
    problems = report["restore"].get("held"), leases.get("lapsed"), replication.get("problems")
    return bool(report["ready"]) and not any(problems)


def _add_figure_rows(table: DetailView, stats: Item) -> None:
    table.add("Jobs", _format_counts(stats.get("jobs") or {}))
    executions = dict(stats.get("executions") or {})
    live = {name: executions.pop(name) for name in ("pending", "claimed") if name in executions}
    if waiting := stats.get("waiting_for_runner"):
        live = {"pending": live["pending"] + waiting, "claimed": live["claimed"] - waiting}
    detail = f"   ({waiting:,} waiting for a runner)" if waiting else ""
    table.add("Live", _format_counts(live).append(detail))
    table.add(f"Last {stats.get('window') or '1h'}", _format_counts(executions))
    lateness = stats.get("lateness_ms") or {}
    percentiles = [
        f"{name} {format_elapsed(lateness[name])}"
        for name in ("p50", "p95", "p99")
        if lateness.get(name) is not None
    ]
    if percentiles:
        table.add("Start delay", "   ".join(percentiles))


def _format_counts(counts: Item) -> Text:
    text = Text()
    for name, count in counts.items():
        if not isinstance(count, int):
            continue
        if text:
            text.append("   ")
        text.append(f"{count:,} ", style="bold" if count else "dim")
        word = format_state(name)
        text.append_text(word if count else Text(word.plain, style="dim"))
    return text
