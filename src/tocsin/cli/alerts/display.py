"""Terminal output for incidents, alert settings and credentials."""

from collections.abc import Callable, Mapping, Sequence

from rich.text import Text

from tocsin.cli.common.times import format_in_zone, format_relative_time, format_short_time, now_ms
from tocsin.cli.display.output import (
    Cells,
    DetailView,
    Item,
    ListTable,
    console,
    format_timestamp,
    print_note,
    single_line,
)


def print_incident(incident: Item) -> None:
    """Print an incident and each job or monitor that it affects."""
    now, out = now_ms(), console()
    closing = incident["closing"]
    state = f"closed: {closing.replace('_', ' ')}" if closing else f"open, {incident['severity']}"
    title = Text(f"Incident {incident['number']}  ", style="bold")
    out.print(title.append(state, style="dim" if closing else "red"))
    out.print()
    table = DetailView()
    table.add("Opened", format_timestamp(incident["opened_at"], now))
    if closing:
        table.add("Closed", format_timestamp(incident["closed_at"], now))
    table.add("Channels", ", ".join(incident["channels"]) or "none: nobody is notified")
    if incident.get("undeliverable"):
        table.add("", Text("no working channel; see `tocsin channels list`", style="red"))
    elif not closing and incident["channels"] and incident["told_at"] is None:
        table.add("", "suppressed by a silence")
    if at := incident["acknowledged_at"]:
        text = f"by {incident['acknowledged_by']}, {format_relative_time(at, now)}"
        has_expired = not (closing or incident.get("acknowledged_until"))
        table.add("Acknowledged", f"{text} (expired)" if has_expired else text)
    if retries := incident.get("unfinished_retries"):
        table.add("Retries", Text(f"{retries:,} waiting or running", style="yellow"))
    for silence in incident.get("silences", ()):
        until = f"until {format_timestamp(silence['until'], now)}" if silence["until"] else "always"
        table.add("Silenced", Text(until, style="yellow"))
        if silence["quick"]:
            table.add("", f"end it: tocsin silences end {silence['name']}")
    table.print()
    for subject in incident["subjects"]:
        out.print()
        _print_affected_resource(subject, now)
    if more := incident["subject_count"] - len(incident["subjects"]):
        out.print(f"\nand {more:,} more")


def print_timeline(timeline: Item) -> None:
    """Print the events of an incident, oldest first, each with its note."""
    table = DetailView()
    for event in timeline["items"]:
        line = event["summary"]
        if event["until"]:
            line += f" until {format_in_zone(event['until'], None)}"
        if event["detail"]:
            line += f" ({event['detail']})"
        if event["by"]:
            line += f", by {event['by']}"
        style = "red" if event["kind"] == "notification_failed" else ""
        table.add(format_in_zone(event["at"], None), Text(single_line(line), style=style))
        if event["note"]:
            table.add("", Text(single_line(f'"{event["note"]}"'), style="italic"))
    title = "Timeline, without its oldest events" if timeline["truncated"] else "Timeline"
    console().print(Text(f"\n{title}", style="bold"))
    table.print()


def _format_phrase(parts: Sequence[str | Item], now: int) -> str:
    return "".join(
        part if isinstance(part, str) else format_short_time(part["at"], now) for part in parts
    )


def _print_affected_resource(subject: Item, now: int) -> None:
    streak = f", {subject['count']:,} in a row" if subject["count"] > 1 else ""
    table = DetailView()
    table.add(subject["kind"].capitalize(), Text(subject["name"], style="bold"))
    if missed_since := subject.get("missed_since"):
        table.add("Missed since", format_timestamp(missed_since, now))
    is_component = subject["kind"] == "component"
    problem = subject["title"] if is_component else subject["label"] + streak
    table.add("Before that" if missed_since else "Problem", single_line(problem))
    table.add("Since", format_timestamp(subject["since"], now))
    if (alert := subject.get("alert")) and alert["status"] not in {"sent", "none"}:
        table.add("Alert", Text(_format_phrase(alert["phrase"], now), style="yellow"))
    if at := subject["recovered_at"]:
        when = format_timestamp(at, now)
        if by := subject.get("marked_by"):
            table.add("Marked as done", f"by {by}, {when}")
        else:
            table.add("Set aside" if subject["set_aside"] else "Recovered", when)
    for field in ("error", "host", "target", "hint", "changed", "description", "owner"):
        if subject.get(field):
            is_remedy = (field, subject["kind"]) == ("hint", "component")
            table.add("Remedy" if is_remedy else field.capitalize(), single_line(subject[field]))
    for index, line in enumerate((subject.get("output") or "").splitlines()):
        table.add("" if index else "Output", single_line(line))
    for link in subject["links"]:
        table.add("Link", single_line(f"{link['title']}: {link['url']}"))
    table.print()


def print_resource_table(kind: str, items: Sequence[Item]) -> None:
    """Print a table of channels, rules or similar resources, sorted by position and name."""
    headers, cells = _TABLES[kind]
    table = ListTable("NAME", *headers, flexible=(*reversed(headers), "NAME"))
    for resource in sorted(
        items, key=lambda resource: (resource.get("position", 0), resource["name"])
    ):
        enabled = resource.get("enabled", True)
        name = resource["name"] if enabled else f"{resource['name']} (off)"
        table.add(Text(name, style="bold" if enabled else "dim"), *cells(resource))
    command = "create" if kind == "channel" else "set"
    table.print(f"there are no {kind}s; see `tocsin {kind}s {command} --help`")
    for item in items:
        warn_if_unselected(item["name"], item)
        if kind == "rule" and item.get("error"):
            print_note(f"{item['name']}: {item['error']}")
        for note in item.get("notes", ()):
            print_note(f"{item['name']}: {note}")


def warn_if_unselected(name: str, response: Item) -> None:
    """Print a note if a response about a channel says that nothing selects it."""
    if reason := response.get("unselected"):
        print_note(f"{name} receives no alerts: {reason}")


def _format_channel_row(channel: Item) -> Cells:
    last = channel["last_delivery"]
    if last is None:
        state = Text("none yet", style="dim")
    elif last["error"]:
        state = Text(single_line(f"failed: {last['error']}"), style="red")
    else:
        state = Text(f"arrived {format_relative_time(last['at'], now_ms())}")
    return channel["kind"], "yes" if channel["default"] else "no", state


def _format_rule_row(rule: Item) -> Cells:
    recipients = "default" if rule["channels"] is None else ", ".join(rule["channels"]) or "nobody"
    if escalation := rule["escalate"]:
        recipients += f"; {', '.join(escalation['channels'])} after {escalation['after']}"
    options = [f"only {'/'.join(rule['on'])}"] if rule["on"] else []
    if rule["failures"] > 1:
        options.append(f"{rule['failures']} failures")
    fields = ("late", "longest_run", "severity", "remind", "pause_after")
    options += [f"{field.replace('_', ' ')} {rule[field]}" for field in fields if rule[field]]
    shares = {result: rule.get(f"{result}_percent") for result in ("failed", "skipped")}
    options += [f"over {share}% {result}" for result, share in shares.items() if share is not None]
    if not rule["recovered"]:
        options.append("no recoveries")
    return _format_scope(rule["when"]), recipients, ", ".join(options)


def _format_silence_row(silence: Item) -> Cells:
    if silence["active"]:
        state = (
            f"ends {format_relative_time(silence['until'], now_ms())}"
            if silence["until"]
            else "active"
        )
    else:
        state = (
            f"begins {format_relative_time(silence['next_at'], now_ms())}"
            if silence["next_at"]
            else "over"
        )
    return (
        _format_scope(silence["when"]),
        state,
        silence["passes"] or "nothing",
        single_line(silence["reason"]),
    )


def _format_board_row(board: Item) -> Cells:
    error = Text(single_line(board.get("error") or ""), style="red")
    return board["channel"], f"{board['window']} {board['timezone']}", _format_scope(board), error


def _format_digest_row(digest: Item) -> Cells:
    error = Text(single_line(digest["error"] or ""), style="red")
    following = format_relative_time(digest["next_at"], now_ms())
    return digest["channel"], digest["every"], _format_scope(digest), following, error


def _format_credential_row(credential: Item) -> Cells:
    expiry = format_relative_time(credential["expires_at"], now_ms())
    error = Text(single_line(credential["error"] or ""), style="red")
    return credential["type"], single_line(" ".join(credential["origins"])), expiry, error


def _format_scope(when: Item) -> str:
    kinds = [f"{kind}s" for kind in when.get("kinds", ())]
    tags = [f"tag:{tag}" for tag in when["tags"]]
    return single_line(" ".join((*kinds, *when.get("names", ()), *tags))) or "all"


_TABLES: Mapping[str, tuple[Sequence[str], Callable[[Item], Cells]]] = {
    "channel": (("KIND", "DEFAULT", "LAST MESSAGE"), _format_channel_row),
    "rule": (("FOR", "NOTIFIES", "SETTINGS"), _format_rule_row),
    "silence": (("FOR", "STATE", "PASSES", "REASON"), _format_silence_row),
    "credential": (("TYPE", "ORIGINS", "EXPIRES", "ERROR"), _format_credential_row),
    "board": (("CHANNEL", "WINDOW", "FOR", "ERROR"), _format_board_row),
    "digest": (("CHANNEL", "EVERY", "FOR", "NEXT", "ERROR"), _format_digest_row),
}
