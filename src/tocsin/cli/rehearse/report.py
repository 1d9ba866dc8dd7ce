"""Rendering of the results of ``tocsin rehearse`` as text, Markdown or JSON."""

import re
from collections.abc import Sequence

from rich.text import Text

from tocsin.cli.display.output import console, print_json
from tocsin.cli.rehearse.formats import OutputFormat
from tocsin.domain.rehearsal import Finding, Kind, Rehearsal
from tocsin.domain.rehearsal.date_format import LocalDays
from tocsin.domain.schedule.cron_description import join_with_and
from tocsin.domain.schedule.describe import format_full_date

WIDTH = 80
"""The maximum width of the text report, in characters."""

MAX_EXPANDED = 5
"""The Markdown report shows this many findings, and collapses the rest."""

_STYLES = {
    Kind.GONE: "bold red",
    Kind.REMOVED: "bold red",
    Kind.NEVER: "bold red",
    Kind.MOVED: "yellow",
    Kind.NEW: "green",
    Kind.ADDED: "green",
    Kind.CROWD: "magenta",
    Kind.CLOCKS: "cyan",
    Kind.OVERLAP: "magenta",
}
_LABEL = max(map(len, Kind)) + 2
_MARKDOWN = re.compile(r"([\\`*_{}\[\]<>|~#@])")


def print_report(rehearsal: Rehearsal, output_format: OutputFormat) -> None:
    """Print the results of a schedule simulation in the given format."""
    match output_format:
        case OutputFormat.JSON:
            print_json(rehearsal.to_json())
        case OutputFormat.MARKDOWN:
            console().print(render_markdown(rehearsal), markup=False, soft_wrap=True)
        case OutputFormat.TEXT:
            _print_text_report(rehearsal)


def format_headline(rehearsal: Rehearsal) -> str:
    """Summarize in one line how many jobs are new, removed, changed and unchanged."""
    counts = (
        (rehearsal.new, "new"),
        (rehearsal.gone, "gone"),
        (rehearsal.changed, "rescheduled"),
        (rehearsal.unchanged, "unchanged"),
    )
    parts = [f"{count:,} {word}" for count, word in counts if count]
    jobs = sum(count for count, _ in counts)
    return f"{jobs:,} job{'' if jobs == 1 else 's'}: {join_with_and(parts)}" if parts else "No jobs"


def _format_fire_totals(rehearsal: Rehearsal) -> str:
    calendar = LocalDays.covering(rehearsal.since, rehearsal.until, "UTC")
    more = rehearsal.fires_after - rehearsal.fires_before
    than = f", {abs(more):,} {'more' if more > 0 else 'fewer'} than before" if more else ""
    first, last = format_full_date(calendar.first), format_full_date(calendar.last)
    return f"{rehearsal.fires_after:,} runs from {first} to {last}{than}"


def _print_text_report(rehearsal: Rehearsal) -> None:
    out = console()
    out.print(format_headline(rehearsal), style="bold", soft_wrap=True)
    out.print(_format_fire_totals(rehearsal), soft_wrap=True)
    for title, findings in _group_findings(rehearsal):
        if findings:
            out.print()
        if title and findings:
            out.print(title, style="bold")
        for finding in findings:
            label = Text(f"{finding.kind.value:<{_LABEL}}", style=_STYLES[finding.kind])
            for line in Text(finding.text()).wrap(out, min(WIDTH, out.width) - _LABEL):
                line.rstrip()
                out.print(label + line, soft_wrap=True)
                label = Text(" " * _LABEL)


def _group_findings(rehearsal: Rehearsal) -> Sequence[tuple[str, Sequence[Finding]]]:
    """Split simulation findings into those caused by the change and those that predate it."""
    changed = [finding for finding in rehearsal.findings if finding.by_change]
    preexisting = [finding for finding in rehearsal.findings if not finding.by_change]
    return ("", changed), ("With or without the change:", preexisting)


def render_markdown(rehearsal: Rehearsal) -> str:
    """Render simulation results as Markdown, collapsing all but the first few findings."""
    (_, changed), (_, preexisting) = _group_findings(rehearsal)
    lines = [f"**{format_headline(rehearsal)}.** {_format_fire_totals(rehearsal)}.", ""]
    lines += [_format_finding_item(finding) for finding in changed[:MAX_EXPANDED]]
    for title, findings in (
        ("more that the change does", changed[MAX_EXPANDED:]),
        ("that happen with or without it", preexisting),
    ):
        if findings:
            summary = f"<summary>{len(findings)} {title}</summary>"
            lines += [
                "",
                f"<details>{summary}",
                "",
                *map(_format_finding_item, findings),
                "",
                "</details>",
            ]
    return "\n".join(lines)


def _format_finding_item(finding: Finding) -> str:
    text = finding.text(mark="`{}`".format, plain=escape_markdown)
    return f"- **{finding.kind.value}** {text}"


def escape_markdown(text: str) -> str:
    """Escape Markdown syntax."""
    return _MARKDOWN.sub(r"\\\1", text)
