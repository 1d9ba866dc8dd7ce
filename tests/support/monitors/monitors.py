"""A monitor that tests report to, and what follows: with each step the laws that always hold."""

import itertools
from collections.abc import Sequence
from dataclasses import replace
from typing import Any
from uuid import NAMESPACE_URL, uuid5

from tests.support.build import NOW
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.domain.monitors.model import Health, Monitor, MonitorSpec
from tocsin.domain.monitors.pauses_and_edits import (
    apply_clock_reset,
    apply_edit,
    cancel_runs,
    initial_state,
    pause,
    resume,
)
from tocsin.domain.monitors.state import MonitorUpdate, Outage, Report, ReportStatus, Transition
from tocsin.domain.schedule import Schedule

_numbers = itertools.count(1)


def monitor(name: str | None = None, schedule: Schedule | None = None, **fields: Any) -> Monitor:
    """A monitor; fields of ``Monitor`` are taken as such, all others belong to the spec."""
    name = f"monitor-{next(_numbers)}" if name is None else name
    own = {field: fields.pop(field) for field in Monitor.__slots__ if field in fields}
    own.setdefault("namespace", "default")
    place = f"{own['namespace']}/{name}"
    own.setdefault("id", str(uuid5(NAMESPACE_URL, f"monitor/{place}")))
    own.setdefault("ping_id", str(uuid5(NAMESPACE_URL, f"ping/{place}")))
    own.setdefault("slug", name)
    own.setdefault("created_at", NOW)
    own.setdefault("updated_at", NOW)
    definition = own.pop("spec", None) or MonitorSpec(schedule=schedule, **fields)
    return Monitor(name=name, spec=definition, **own)


def report(said: ReportStatus, at: Millis, **fields: Any) -> Report:
    """A report as it comes, with an id that sorts by its arrival."""
    fields.setdefault("id", f"{at:012x}"[:8] + "-" + f"{at:012x}"[8:] + _tail(next(_numbers)))
    return Report(status=said, at=at, **fields)


def _tail(number: int) -> str:
    return f"-7{number >> 12 & 0xFFF:03x}-8{number & 0xFFF:03x}-{number:012x}"


class Watching:
    """A monitor from its creation on."""

    def __init__(
        self, schedule: Schedule | None = None, *, at: Millis = NOW, **fields: Any
    ) -> None:
        self.monitor = monitor(None, schedule, created_at=at, **fields)
        self.state = initial_state(self.monitor.spec, at)
        self.transitions: list[Transition] = []
        self.signals: list[Signal] = []

    # --- what happens to it

    def hear(self, said: ReportStatus, at: Millis, **fields: Any) -> Watching:
        """A report comes."""
        return self.take(apply_report(self.monitor, self.state, report(said, at, **fields)))

    def start(self, at: Millis, run: str = "", **fields: Any) -> Watching:
        return self.hear(ReportStatus.STARTED, at, run=run, **fields)

    def beat(self, at: Millis, run: str = "", **fields: Any) -> Watching:
        return self.hear(ReportStatus.HEARTBEAT, at, run=run, **fields)

    def succeed(self, at: Millis, run: str = "", **fields: Any) -> Watching:
        return self.hear(ReportStatus.SUCCEEDED, at, run=run, **fields)

    def fail(self, at: Millis, run: str = "", **fields: Any) -> Watching:
        return self.hear(ReportStatus.FAILED, at, run=run, **fields)

    def look(self, now: Millis, *outages: Outage) -> Watching:
        """Time passes, without a report."""
        self.take(check_deadlines(self.monitor, self.state, now, outages))
        assert self.state.check_at is None or self.state.check_at > now
        return self

    def pause(self, now: Millis, until: Millis | None = None) -> Watching:
        return self.take(pause(self.monitor, self.state, now, until=until))

    def resume(self, now: Millis) -> Watching:
        return self.take(resume(self.monitor, self.state, now))

    def cancel(self, now: Millis, run: str | None = None) -> Watching:
        step = cancel_runs(self.monitor, self.state, now, run)
        return self if step is None else self.take(step)

    def revise(self, now: Millis, **fields: Any) -> Watching:
        """Its definition is changed."""
        before = self.monitor.spec
        self.monitor = replace(self.monitor, spec=replace(before, **fields))
        return self.take(apply_edit(self.monitor, before, self.state, now))

    def set_back(self, now: Millis) -> Watching:
        """The clock was ahead, and is right again: the history begins anew."""
        step = apply_clock_reset(self.monitor, self.state, now)
        if step is None:
            return self
        self.transitions = [
            Transition(
                at=min(self.state.since, now - 1), before=Health.NEW, health=self.state.health
            )
        ]
        return self.take(step)

    # --- what came of it

    @property
    def health(self) -> Health:
        return self.state.health

    @property
    def signs(self) -> Sequence[SignalKind]:
        """What alerts have heard."""
        return [signal.sign for signal in self.signals]

    @property
    def changes(self) -> Sequence[Health]:
        """The healths that it went through."""
        return [change.health for change in self.transitions]

    def take(self, step: MonitorUpdate) -> Watching:
        """Go on with what follows, which must obey the laws."""
        was = self.transitions[-1] if self.transitions else None
        for change in step.transitions:
            assert change.before is (was.health if was is not None else Health.NEW)
            assert was is None or change.at > was.at, "the history shows them in this order"
            was = change
        self.transitions += step.transitions
        self.signals += step.signals
        self.state = step.state
        assert self.state.health is (was.health if was is not None else Health.NEW)
        assert was is None or self.state.since == was.at
        told = bool(self.signals) and self.signals[-1].sign is SignalKind.DOWN
        assert self.state.alerting is told, "who was told that it is down is told of the end"
        return self


def outage(start: Millis, end: Millis) -> Outage:
    """A time in which nobody could hear."""
    return Outage(start=start, end=end)


__all__ = ["Watching", "monitor", "outage", "report"]
