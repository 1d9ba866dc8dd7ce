"""Finds the stretches in the application's ledger."""

from dataclasses import dataclass, field
from math import inf

from tests.simulation.alerts.stretches.record import HOST_WAIT, Result, Run, Subject, format_time
from tests.support.stories.clock import MINUTE


@dataclass(kw_only=True)
class Stretch:
    subject: Subject
    runs: list[Run] = field(default_factory=list)
    """The runs that went wrong."""
    end: float = inf

    @property
    def start(self):
        return self.runs[0].at

    def __str__(self):
        end = "the end" if self.end == inf else format_time(self.end)
        return f"{self.subject.name}, down from {format_time(self.start)} to {end}"


class Ledger:
    def __init__(self, record):
        self._record = record
        self.runs = {name: self._list_runs(found) for name, found in record.subjects.items()}
        """By subject, also the scheduled runs for which the application saw no call."""
        self.stretches = {name: self._list_stretches(name) for name in record.subjects}

    def find_stretch(self, name, at):
        return next(
            (found for found in self.stretches[name] if found.start <= at < found.end), None
        )

    def find_end_of_wait(self, blocked):
        """Return when a blocked run was called, missed, or cancelled by a pause."""
        times = [
            run.at
            for run in self.runs[blocked.name]
            if run.scheduled == blocked.scheduled and run.result != Result.BLOCKED
        ]
        return min([*times, self._record.find_next_pause(blocked.name, blocked.at)])

    def _list_runs(self, subject):
        record, name = self._record, subject.name
        seen = [run for run in record.runs if run.name == name]
        unseen = []
        for at in subject.list_times(record.end):
            called = min((run.at for run in seen if run.scheduled == at), default=inf)
            if called < at + MINUTE or subject.kind == "monitor" or record.is_paused(name, at):
                continue
            # By default, a child's run waits until the child's next scheduled time.
            limit = (
                at + subject.every
                if subject.parent
                else at + HOST_WAIT * (subject.kind == "script")
            )
            if subject.parent or subject.kind == "script":
                unseen.append(Run(name=name, at=at, scheduled=at, result=Result.BLOCKED))
            if limit < min(called, record.find_next_pause(name, at), record.end):
                unseen.append(Run(name=name, at=limit, scheduled=at, result=Result.MISSED))
        return sorted(seen + unseen, key=lambda run: (run.at, run.scheduled))

    def _list_stretches(self, name):
        """Only the run that went wrong, or a later one, ends a stretch or begins the next."""
        stretches, current, newest = [], None, -inf
        for run in self.runs[name]:
            if run.scheduled < newest and (current is None or run.result == Result.SUCCEEDED):
                continue
            newest = max(newest, run.scheduled)
            if run.result != Result.SUCCEEDED:
                if current is None:
                    stretches.append(current := Stretch(subject=self._record.subjects[name]))
                current.runs.append(run)
            elif current:
                current.end, current = run.at, None
        return stretches
