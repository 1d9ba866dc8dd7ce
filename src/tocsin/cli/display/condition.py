"""The health of a job or monitor with its reason, as a person at a terminal sees it."""

from collections.abc import Sequence
from typing import NamedTuple

from rich.text import Text

from tocsin.cli.common.times import format_relative_time
from tocsin.cli.display.health import HEALTH_STYLES
from tocsin.cli.display.output import DetailView, Item, format_timestamp, single_line
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import UNHEALTHY


class Condition(NamedTuple):
    """The fields that explain the health of both jobs and monitors."""

    health: str
    label: str
    summary: str | None
    error: str | None
    since: str | None
    missed_since: str | None
    warnings: Sequence[Item]

    @property
    def is_troubled(self) -> bool:
        """Whether it is unhealthy, or has a warning, a failure or undone work to show."""
        return self.health in UNHEALTHY or self.summary is not None

    def format_label(self) -> Text:
        """Return the health, or the reason that stands for it, in its colour."""
        is_warned = self.label == self.summary and self.health not in UNHEALTHY
        style = "yellow" if is_warned else HEALTH_STYLES.get(self.health, "")
        return Text(single_line(self.label), style=style)

    def format_cause(self) -> str:
        """Return in one line what the label leaves out."""
        summary = None if self.summary == self.label else self.summary
        error = self.error or next((warning["cause"] for warning in self.warnings), None)
        is_repeated = error and error.lower() == (self.summary or "").lower()
        return single_line(": ".join(filter(None, (summary, None if is_repeated else error))))


def read_condition(subject: Item) -> Condition | None:
    """Return the condition of a job or monitor; ``None`` if it was not requested, or not sent."""
    if reason := subject.get("condition"):
        health, since, missed = subject["health"], subject["since"], subject.get("missed_since")
    elif isinstance(reason := subject.get("health"), dict) and "label" in reason:
        health, since, missed = reason["state"], reason["since"], reason["missed_since"]
    else:
        return None
    texts = reason["label"], reason["summary"], reason["error"]
    return Condition(health, *texts, since, missed, reason["warnings"])


def format_heading(name: str, condition: Condition, now: Millis) -> Text:
    """Return the first line of a job's or monitor's details."""
    heading = Text(f"{name}  ", style="bold").append_text(condition.format_label())
    if condition.since:
        heading.append(f"  since {format_timestamp(condition.since, now)}", style="dim not bold")
    return heading


def add_condition_rows(table: DetailView, subject: Item, condition: Condition, now: Millis) -> None:
    """Add the cause, the warnings and who was notified, if anything is wrong."""
    if cause := condition._replace(warnings=()).format_cause():
        table.add("Cause", Text(cause, style="red" if condition.health == "down" else ""))
    if condition.missed_since:
        missed = f"every run since {format_timestamp(condition.missed_since, now)}"
        table.add("Missed", Text(missed, style="red"))
    for warning in condition.warnings:
        text = ": ".join(filter(None, (warning["title"], warning["cause"])))
        table.add("Warning", Text(single_line(text), style="yellow"))
    incidents = subject.get("open_incidents") or ()
    for index, incident in enumerate(incidents):
        table.add("" if index else "Notified", _describe_notified(incident, now))
    if condition.health == "down" and not incidents:
        table.add("Notified", "no incident is open")


def _describe_notified(incident: Item, now: Millis) -> Text:
    """Say which channels an incident's messages have reached, and which they have not."""
    sent = incident["deliveries"]  # Newest first, so the oldest of each channel is kept.
    reached = {message["channel"]: message["at"] for message in sent if not message["error"]}
    failed = {message["channel"] for message in sent} - reached.keys()
    parts = [f"{channel} {format_relative_time(at, now)}" for channel, at in reached.items()]
    if not reached:
        unsent = "nobody yet" if incident["channels"] else "nobody: it has no channel"
        parts.append("nobody: it is silenced" if incident["suppressed"] else unsent)
    parts += [f"{channel} could not be reached" for channel in sorted(failed)]
    text = f"{', '.join(parts)} (incident {incident['number']})"
    if incident.get("acknowledged_until"):
        text += f"; acknowledged by {incident['acknowledged_by']}"
    return Text(single_line(text), style="" if reached else "yellow")
