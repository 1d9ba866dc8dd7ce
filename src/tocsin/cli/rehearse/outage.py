"""Simulation of an outage (``tocsin rehearse --outage``), listing late and skipped job runs."""

from collections.abc import Sequence

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.times import format_in_zone, format_time_span
from tocsin.cli.display.output import ListTable, console, print_json
from tocsin.cli.rehearse.formats import OutputFormat
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.jobs.model import Job, MisfirePolicy
from tocsin.domain.rehearsal import MissedFires, SimulatedOutage, simulate_outage
from tocsin.domain.rehearsal.finding import format_fire_count

MAX_LISTED = 40
"""The maximum number of jobs in the table. ``--format json`` lists all of them."""


def parse_misfire_policy(word: str | None) -> MisfirePolicy | None:
    """Parse the ``--misfire`` option; raise ``CommandFailed`` for an unknown policy."""
    if word is None:
        return None
    try:
        return MisfirePolicy(word)
    except ValueError:
        raise usage_error(f"--misfire {word!r} is none of {', '.join(MisfirePolicy)}") from None


def replay_outage(
    jobs: Sequence[Job],
    times: tuple[Millis, Millis],
    policy: MisfirePolicy | None,
    output_format: OutputFormat,
) -> None:
    """Simulate an outage and print the late and skipped fires."""
    found = simulate_outage(jobs, *times, policy)
    defined = None if policy is None else simulate_outage(jobs, *times)
    if output_format is OutputFormat.JSON:
        print_json(found.to_json())
        return
    lines = _format_summary(found, defined)
    if output_format is OutputFormat.MARKDOWN:
        print("\n".join([*lines, "", *_render_markdown_table(found)]))
        return
    out = console()
    for number, line in enumerate(lines):
        out.print(line, style="" if number else "bold", soft_wrap=True)
    if not found.jobs:
        return
    out.print()
    table = ListTable(
        "JOB",
        "DUE",
        "LATE",
        "NEVER",
        "WHY",
        flexible=("JOB", "WHY"),
        right=("DUE", "LATE", "NEVER"),
    )
    for job in found.jobs[:MAX_LISTED]:
        table.add(*_format_job_row(job))
    table.print()
    if len(found.jobs) > MAX_LISTED:
        out.print(f"{len(found.jobs) - MAX_LISTED:,} more jobs: --format json has all", style="dim")


def _format_summary(outage: SimulatedOutage, defined: SimulatedOutage | None) -> list[str]:
    first, last = (
        format_in_zone(format_instant(instant), None) for instant in (outage.since, outage.until)
    )
    due = format_fire_count(outage.late + outage.skipped) if outage.jobs else "no runs"
    lines = [f"Down from {first} to {last}: {due} due"]
    if not outage.jobs:
        return lines
    label = "As defined" if outage.policy is None else f"With misfire {outage.policy.value}"
    lines.append(f"{label}: {_format_totals(outage)}")
    if defined is not None:
        lines.append(f"As defined: {_format_totals(defined)}")
    return lines


def _format_totals(outage: SimulatedOutage) -> str:
    return f"{outage.late:,} late, {outage.skipped:,} never"


def _format_job_row(missed: MissedFires) -> tuple[str, str, str, str, str]:
    reasons = [f"{reason.value} ×{count:,}" for reason, count in missed.skipped.items()]  # noqa: RUF001
    if missed.late:
        reasons.insert(0, f"up to {format_time_span(missed.latest)} late")
    return (
        missed.job,
        f"{missed.due:,}",
        f"{missed.late:,}",
        f"{missed.due - missed.late:,}",
        ", ".join(reasons),
    )


def _render_markdown_table(outage: SimulatedOutage) -> list[str]:
    if not outage.jobs:
        return []
    rows = [
        " | ".join((f"`{name}`", *cells))
        for name, *cells in map(_format_job_row, outage.jobs[:MAX_LISTED])
    ]
    head = ["| Job | Due | Late | Never | |", "|---|--:|--:|--:|---|"]
    return [*head, *(f"| {row} |" for row in rows)]
