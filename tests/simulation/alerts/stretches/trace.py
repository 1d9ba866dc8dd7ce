"""Tells a world's story in the order of time, without the runs that were simply fine."""

from tests.simulation.alerts.stretches.ledger import Ledger
from tests.simulation.alerts.stretches.record import Result, format_time


def list_lines(record):
    ledger = Ledger(record)
    events = [(message.at, f"    {message}") for message in record.messages]
    for action in record.actions:
        target = action.name or f"incident {action.incident}"
        until = f" until {format_time(action.until)}" if action.verb in ("pause", "silence") else ""
        events.append((action.at, f"{format_time(action.at)} {action.verb} {target}{until}"))
    for name, runs in ledger.runs.items():
        ends = {stretch.end for stretch in ledger.stretches[name]}
        events += [
            (run.at, f"{format_time(run.at)} {name} {run.result} for {format_time(run.scheduled)}")
            for run in runs
            if run.result != Result.SUCCEEDED or run.at in ends
        ]
    events.sort(key=lambda event: event[0])
    return [*map(repr, record.subjects.values()), *(line for _, line in events)]
