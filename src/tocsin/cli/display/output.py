"""Command output: tables, detail views and JSON."""

import os
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import tzinfo
from typing import Any, TypeAlias

from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from tocsin.cli.common.times import (
    format_elapsed,
    format_in_zone,
    format_relative_time,
    format_time_span,
)
from tocsin.cli.display.terminal import SanitizingConsole, discard_output, to_safe_json
from tocsin.cli.display.widths import GAP, Column, Roles, fit_widths
from tocsin.domain.instant import Millis, parse_instant
from tocsin.domain.wording.errors import ERROR_LABELS

Item: TypeAlias = Mapping[str, Any]
"""An object in an API response."""

Cells: TypeAlias = Sequence[str | Text]

UNLIMITED_WIDTH = 10_000
"""Output width when not on a terminal, so that values are not truncated."""

WHOLE_COLUMNS = {
    "ACTOR", "CHANNEL", "HEALTH", "HOST", "JOB", "MONITOR", "NAME", "NAMESPACE", "NEEDS ATTENTION",
    "NODE", "PERSON", "RESOURCE", "RUNNER", "SUBJECT", "TAG", "USER",
}  # fmt: skip
"""The columns that hold names. A health can hold one too: "Waiting for NAME"."""

RESULT_COLUMNS = {"CAUSE", "DETAIL", "ERROR", "LAST MESSAGE", "PROBLEM", "RESULT", "WHY"}
"""The columns that say what has happened."""

STATE_WORDS = {
    "pending": "waiting",
    "claimed": "running",
    "held": "healthy",
    "lapsed": "unreachable",
    "in_progress": "in progress",
    "not_done": "not done",
}
"""The words that are shown for some of the API's states of executions, nodes and periods."""

STATE_STYLES = {
    "succeeded": "green",
    "failed": "bold red",
    "skipped": "yellow",
    "cancelled": "magenta",
    "waiting": "cyan",
    "running": "cyan",
    "healthy": "green",
    "leader": "bold green",
    "follower": "green",
    "restoring": "yellow",
    "stopped": "yellow",
    "silent": "bold red",
    "unreachable": "bold red",
    "online": "green",
    "offline": "bold red",
    "active": "green",
    "paused": "yellow",
    "completed": "dim",
    "retired": "yellow",
    "deleted": "dim",
    "in progress": "cyan",
    "done": "green",
    "not done": "bold red",
    "check": "yellow",
    "open": "bold red",
    "uncertain": "yellow",
}


def console() -> SanitizingConsole:
    """Return a console for standard output, coloured only on a terminal without ``NO_COLOR``."""
    plain = SanitizingConsole(highlight=False, emoji=False)
    if plain.is_terminal or "COLUMNS" in os.environ:
        return plain
    return SanitizingConsole(highlight=False, emoji=False, width=UNLIMITED_WIDTH)


def row_width(out: Console) -> int:
    """Return the width for a row of a list. Scripts read a pipe by line, so it has no limit."""
    return out.width if sys.stdout.isatty() else sys.maxsize


def error_console() -> Console:
    """Return a console for standard error that neither wraps nor truncates lines."""
    return SanitizingConsole(stderr=True, highlight=False, emoji=False, soft_wrap=True)


def print_json(value: Any) -> None:
    """Print JSON: indented on a terminal, otherwise on one line."""
    indent = 2 if sys.stdout.isatty() else None
    print(to_safe_json(value, indent=indent))


def print_json_lines(values: Iterable[Any]) -> bool:
    """Stream values as JSON Lines; return false if the pipe was closed."""
    try:
        for value in values:
            print(to_safe_json(value), flush=True)
    except BrokenPipeError:
        discard_output(sys.stdout)
        return False
    return True


def format_run_id(execution_id: object) -> str:
    """Name a run by its id."""
    return f"run {execution_id}"


def print_line(text: str) -> None:
    """Print a line on standard output, without interpreting markup or control characters."""
    console().print(text, markup=False, soft_wrap=True)


def print_note(text: str) -> None:
    """Print a note on standard error, so that it does not mix with piped output."""
    error_console().print(text, markup=False, style="dim")


class ListTable:
    """A borderless table that fits the terminal's width.

    If the table is too wide, these steps are taken in order, until it fits:

    1. The column ``below`` moves to a line under each row. It is omitted if it is empty.
    2. The columns named in ``flexible`` are cut, and those named in ``spare`` are hidden.
    3. Each cell of the ``RESULT_COLUMNS`` that has no room moves below its row.
    4. Each cell of the ``WHOLE_COLUMNS`` that has no room gets a line of its own.

    So a terminal never cuts a name or a result, even of a ``flexible`` column, nor any other
    column, such as an id. A pipe has no width, so it gets each row whole, on one line.
    """

    def __init__(
        self,
        *columns: str,
        flexible: Sequence[str] = (),
        spare: Sequence[str] = (),
        right: Sequence[str] = (),
        below: str | None = None,
        is_last_optional: bool = False,
    ) -> None:
        """With ``is_last_optional``, the last column is left out if no row has a value for it."""
        self._columns = columns
        self._is_last_optional = is_last_optional
        self._below = None if below is None else columns.index(below)
        self._flexible = [columns.index(name) for name in flexible]
        self._spare = [columns.index(name) for name in spare]
        self._right = right
        self._rows: list[tuple[str | Text, ...]] = []

    def add(self, *cells: str | Text) -> None:
        """Add a row with one cell for each column."""
        self._rows.append(cells)

    def print(self, empty_message: str = "") -> None:
        """Print the table or, if it has no rows, ``empty_message``."""
        if not self._rows:
            print_note(empty_message)
            return
        if self._is_last_optional and not any(row[-1] for row in self._rows):
            self._columns, self._is_last_optional = self._columns[:-1], False
            self._rows = [row[:-1] for row in self._rows]
            self._spare = [index for index in self._spare if index < len(self._columns)]
        out = console()
        roles = self._roles()
        columns = [
            Column(heading=cell_len(name), cells=[_cell_width(row[index]) for row in self._rows])
            for index, name in enumerate(self._columns)
        ]
        widths = fit_widths(columns, roles, row_width(out))
        header = tuple(Text(name, style="bold") for name in self._columns)
        out.print(self._render_row(header, widths), soft_wrap=True)
        for line in self._render_rows(widths, roles, out):
            out.print(line, soft_wrap=True)

    def _roles(self) -> Roles:
        results = [index for index, name in enumerate(self._columns) if name in RESULT_COLUMNS]
        names = [index for index, name in enumerate(self._columns) if name in WHOLE_COLUMNS]
        return Roles(
            flexible=[index for index in self._flexible if index not in {*results, *names}],
            spare=self._spare,
            below=self._below,
            results=results,
            names=names,
        )

    def _render_rows(self, widths: Sequence[int], roles: Roles, out: Console) -> Iterator[Text]:
        """Yield the lines of each row, with what has no room in its column above or below it."""
        shown_names = [index for index in roles.names if widths[index]]
        movable = {*shown_names, *roles.results, self._below}
        # Numbers are aligned to the right, so a small indent would not set a line apart from them.
        indent = widths[0] + GAP if self._columns[0] in self._right else GAP
        for row in self._rows:
            moved = [
                index
                for index, cell in enumerate(row)
                if index in movable and _cell_width(cell) > widths[index]
            ]
            staying = ["" if index in moved else cell for index, cell in enumerate(row)]
            if 0 in moved:
                yield from _wrap_cell(row[moved.pop(0)], out, indent=0)
            if line := self._render_row(staying, widths):
                yield line
            for index in moved:
                style = "dim" if index == self._below else ""
                yield from _wrap_cell(row[index], out, indent=indent, style=style)

    def _render_row(self, row: Sequence[str | Text], widths: Sequence[int]) -> Text:
        line = Text()
        for name, cell, width in zip(self._columns, row, widths, strict=True):
            if width == 0:
                continue
            text = Text(single_line(cell)) if isinstance(cell, str) else cell.copy()
            text.truncate(width, overflow="ellipsis")
            missing = width - text.cell_len
            if name in self._right:
                text.pad_left(missing)
            else:
                text.pad_right(missing)
            line.append_text(text).append(" " * GAP)
        line.rstrip()
        return line


def _wrap_cell(cell: str | Text, out: Console, *, indent: int, style: str = "") -> Iterator[Text]:
    """Yield a cell on lines of its own. A single word stays on one, so that it can be copied."""
    text = Text(single_line(cell), style=style) if isinstance(cell, str) else cell.copy()
    for line in text.wrap(out, out.width - indent) if " " in text.plain else [text]:
        line.rstrip()
        yield Text(" " * indent).append_text(line)


def single_line(text: str) -> str:
    """Replace newlines and control characters with spaces."""
    return "".join(char if char.isprintable() else " " for char in text)


class DetailView:
    """A list of labelled values that describes one resource."""

    def __init__(self) -> None:
        self._rows: list[tuple[str, Text]] = []

    def add(self, name: str, value: str | Text) -> None:
        """Add a labelled value; with an empty label, the value continues the previous row."""
        self._rows.append((name, Text(value) if isinstance(value, str) else value))

    def add_links(self, item: Item) -> None:
        """Add a row for each link of a job or monitor."""
        for index, link in enumerate(item.get("links") or ()):
            self.add("" if index else "Links", single_line(f"{link['title']}: {link['url']}"))

    def add_identity(self, item: Item, now: Millis) -> None:
        """Add a resource's id, version and creation time."""
        updated = format_timestamp(item.get("updated_at"), now)
        self.add("Id", str(item.get("id")))
        self.add("Version", f"{item.get('version')}, of {updated}")
        self.add("Created", format_timestamp(item.get("created_at"), now))

    def add_pause(self, item: Item, now: Millis) -> None:
        """Add who paused a resource, when and why, if that is known."""
        if pause := item.get("pause"):
            when = format_relative_time(pause["at"], now)
            self.add("Paused", single_line(f"by {pause['by']}, {when}"))
            if pause["note"]:
                self.add("", single_line(f'"{pause["note"]}"'))

    def print(self) -> None:
        """Print the rows, wrapping long values."""
        out = console()
        column = max(len(name) for name, _ in self._rows) + 2
        for name, value in self._rows:
            label = Text(f"{name:<{column}}", style="bold")
            for part in value.wrap(out, max(20, out.width - column)):
                part.rstrip()
                out.print(label.append_text(part), soft_wrap=True)
                label = Text(" " * column)


def format_state(name: str) -> Text:
    """Return a state name, such as ``failed``, as text in that state's colour."""
    word = STATE_WORDS.get(name, name)
    return Text(word, style=STATE_STYLES.get(word, ""))


def format_outcome(execution: Item, now: Millis) -> Text:
    """Summarize an execution's result: ``succeeded 200``, ``failed: timed out``."""
    name = execution.get("state") or "unknown"
    latest = execution.get("latest_attempt") or {}
    if latest.get("waiting_for"):
        return format_state("waiting")
    text = format_state(name)
    extra = ""
    if name == "succeeded":
        extra = str(execution.get("http_status") or "")
    elif name == "failed":
        extra = failure_cause(execution) or name_reason(execution)
    elif name in ("skipped", "cancelled"):
        extra = name_reason(execution)
        if count := execution.get("skipped_count"):
            extra = f"{extra} ×{count}"  # noqa: RUF001
    elif name == "pending" and execution.get("reason") == "upstream":
        unmet = [parent["name"] for parent in execution.get("parents") or () if not parent["met"]]
        extra = f"for {unmet[0] if len(unmet) == 1 else 'parents'}"
    elif name == "pending" and execution.get("available_at", "") is None:
        extra = "in pool"
    elif name == "claimed" and execution.get("reason"):
        return Text("cancelling", style=STATE_STYLES["running"])
    elif name == "pending" and execution.get("attempt_count"):
        extra = "to retry"
        if at := execution.get("available_at"):
            extra += f" {format_relative_time(at, now)}"
        if retry := execution.get("next_attempt"):
            extra += f" ({retry['label']}) after {latest.get('result') or failure_cause(execution)}"
    is_cause = name in {"failed", "skipped", "cancelled"} and not extra.isdigit()
    return text.append(f"{':' * is_cause} {extra}") if extra else text


def name_reason(execution: Item) -> str:
    """Say in a few words why a run did not take place, or ended without a result."""
    from tocsin.domain.wording.runs import RUN_WORDS  # Slow to import.

    reason = execution.get("reason") or ""
    return RUN_WORDS[reason].label if reason in RUN_WORDS else str(reason)


def failure_cause(execution: Item) -> str:
    """Return the status or the error kind with which the last attempt failed."""
    kind = execution.get("error_kind") or ""
    if kind == "http_status":
        return str(execution.get("http_status"))
    result = (execution.get("latest_attempt") or {}).get("result")
    is_named = result and kind in {"exit", "exception"}
    return str(result) if is_named else ERROR_LABELS.get(kind, kind)


def format_schedule(schedule: Item) -> str:
    """Summarize a schedule: ``0 2 * * * Europe/Berlin``, ``every 15m``."""
    zone = schedule.get("timezone")
    if expression := schedule.get("cron") or schedule.get("oncalendar"):
        text = str(expression).replace("\n", "; ")
        text = f"{text} {zone}" if zone and zone != "UTC" else text
        if repeat := schedule.get("repeat"):
            text += (
                f", every {repeat['weeks']}w" if "weeks" in repeat else f", every {repeat['days']}d"
            )
        if nth := schedule.get("business_day"):
            text += f", business day {nth}"
        return f"{text}, calendar {schedule['calendar']}" if "calendar" in schedule else text
    if every := schedule.get("every"):
        return f"every {every}"
    if schedule.get("on_demand"):
        return "none"
    return f"at {format_in_zone(schedule['at'], None)}" if schedule.get("at") else "?"


def format_target(target: Item) -> str:
    """Summarize a target: ``POST https://…``, ``log: text``."""
    if "url" in target:
        return f"{target.get('method', 'POST')} {target['url']}"
    return next((f"{kind}: {value}" for kind, value in target.items()), "?")


def format_timestamp(instant: str | None, now: Millis, zone: tzinfo | None = None) -> str:
    """Format absolute and relative time: ``Thu 2026-12-24 18:00:00 CET (in 3h 5m)``."""
    return (
        f"{format_in_zone(instant, zone)} ({format_relative_time(instant, now)})" if instant else ""
    )


def format_age(instant: str | None, now: Millis) -> str:
    """Format the time since an instant: ``2h 5m``."""
    return format_time_span(now - parse_instant(instant)) if instant else ""


_PHASES = (
    ("DNS", "dns_ms"),
    ("CONNECT", "connect_ms"),
    ("PROXY", "proxy_ms"),
    ("TLS", "tls_ms"),
    ("FIRST BYTE", "first_byte_ms"),
)


def build_attempts_table(attempts: Sequence[Item]) -> ListTable:
    """Build a table of an execution's attempts, with the time spent on DNS, TLS and so on."""
    timings = [attempt.get("timings") or {} for attempt in attempts]
    phases = [
        (name, phase)
        for name, phase in _PHASES
        if any(timing.get(phase) is not None for timing in timings)
    ]
    measured = [name for name, _ in phases]
    table = ListTable(
        *("#", "STARTED", "RESULT", *measured, "TOTAL", "NODE", "ERROR"),
        flexible=("ERROR", "NODE"),
        spare=("NODE", *measured),
        right=("#", *measured, "TOTAL"),
    )
    for attempt, timing in zip(attempts, timings, strict=True):
        failed = bool(attempt.get("error_kind"))
        result = failure_cause(attempt) if failed else str(attempt.get("http_status") or "ok")
        table.add(
            str(attempt.get("number")),
            format_in_zone(at, None)[15:] if (at := attempt.get("started_at")) else "",
            Text(result, style="red" if failed else "green"),
            *(format_elapsed(timing.get(phase)) for _, phase in phases),
            format_elapsed(attempt.get("duration_ms")),
            str(attempt.get("node") or ""),
            str(attempt.get("error") or ""),
        )
    return table


def _cell_width(cell: str | Text) -> int:
    return cell_len(cell if isinstance(cell, str) else cell.plain)
