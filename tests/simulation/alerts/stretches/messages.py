"""Reads emails and pager events as a person would: whom do they name, and as what?

A message counts subjects without naming them only above fifty, and no world has that many.
"""

import re

from tests.simulation.alerts.stretches.record import PAGER, Kind, Message

NAME = r"[a-z]+-\d+"
LISTED = re.compile(rf"^({NAME}(?:, {NAME})*): (.*)$", re.MULTILINE)
TITLED = re.compile(rf"[^:]+: ({NAME})\b")
INCIDENT = re.compile(r"/incidents/(\d+)")
OVER = ("recovered", "failed and recovered", "no longer")


def read_email(channel, at, title, text):
    title = title.strip()
    states = {name: state for names, state in LISTED.findall(text) for name in names.split(", ")}
    if titled := TITLED.match(title):
        states.setdefault(titled[1], title)
    if title.startswith(("Acknowledged", "Closed")):
        kind = Kind.ACTION
    elif "summary" in title.lower():
        kind = Kind.SUMMARY
    else:
        kind = Kind.ALERT
    return _build(states, at=at, channel=channel, title=title, text=text, kind=kind)


def read_pager_event(at, event):
    fields = {"at": at, "channel": PAGER, "key": event["dedup_key"]}
    if event["event_action"] != "trigger":
        kind = Kind.RESOLVE if event["event_action"] == "resolve" else Kind.ACTION
        return Message(title=event["event_action"], kind=kind, **fields)
    details = event["payload"]["custom_details"]
    states = {name: state for name, state in details.items() if re.fullmatch(NAME, name)}
    title = event["payload"]["summary"]
    return _build(states, title=title, text=event["client_url"], kind=Kind.ALERT, **fields)


def _build(states, text, **fields):
    def select(*beginnings):
        return frozenset(name for name in states if states[name].lower().startswith(beginnings))

    incident = INCIDENT.search(text)
    return Message(
        incident=int(incident[1]) if incident else None,
        down=frozenset(states) - select(*OVER),
        recovered=select(*OVER),
        warned=select("too many runs fail"),
        **fields,
    )
