"""Schedule kinds: the rule that produces fire times, without bounds, time zone or jitter."""

# ruff: noqa: D102  # `FireTimes` and `Schedule` document the methods that every kind has.

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Protocol, Self, TypeAlias, get_args

from tocsin.domain.duration import format_duration
from tocsin.domain.instant import MAX_INSTANT, Millis, format_instant
from tocsin.domain.schedule.cron_gap import shortest_gap
from tocsin.domain.schedule.cron_next_fire_and_dst import cron_times
from tocsin.domain.schedule.cron_syntax_and_day_rule import CronFields, parse_cron
from tocsin.domain.schedule.oncalendar import (
    calendar_times,
    parse_calendar_line,
    shortest_calendar_gap,
)
from tocsin.domain.value import Value


class FireTimes(Protocol):
    """The fire times of a schedule kind in one time zone."""

    def next_after(self, instant: Millis, /) -> Millis | None:
        """Return the first fire time after an instant, or ``None`` if there is none."""

    def count(self, since: Millis, until: Millis) -> int:
        """Count the fire times in ``[since, until)`` without listing them."""

    def between(self, since: Millis, until: Millis) -> Sequence[Millis]:
        """List the fire times in ``[since, until)``, in order."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Cron:
    """Fires when the local time matches a cron expression (5 fields, 6, or a macro)."""

    name: ClassVar[str] = "cron"
    uses_timezone: ClassVar[bool] = True
    expression: str

    def fire_times(self, timezone: str) -> FireTimes:
        return cron_times(self.expression, timezone)

    def cron_fields(self) -> Sequence[CronFields]:
        return [parse_cron(self.expression)]

    def shortest_gap(self) -> Millis | None:
        return shortest_gap(self.expression)

    def to_json(self) -> dict[str, str | None]:
        return {self.name: self.expression}


@dataclass(frozen=True, kw_only=True, slots=True)
class OnCalendar:
    """Fires when the local time matches a systemd calendar expression (one per line)."""

    name: ClassVar[str] = "oncalendar"
    uses_timezone: ClassVar[bool] = True
    expression: str

    def fire_times(self, timezone: str) -> FireTimes:
        return calendar_times(self.expression, timezone)

    def cron_fields(self) -> Sequence[CronFields]:
        return [parse_calendar_line(line).fields for line in self.expression.splitlines()]

    def shortest_gap(self) -> Millis | None:
        return shortest_calendar_gap(self.expression)

    def to_json(self) -> dict[str, str | None]:
        return {self.name: self.expression}


class _ZoneIndependentKind(Value, frozen=True, gc=False):
    """Base class of schedule kinds that need no time zone and implement `FireTimes` directly."""

    uses_timezone: ClassVar[bool] = False

    def fire_times(self, _timezone: str) -> Self:
        return self

    def cron_fields(self) -> Sequence[CronFields]:
        return ()


class Every(_ZoneIndependentKind, frozen=True, kw_only=True):
    """Fires at `anchor` and then every `interval` milliseconds (at least 1), without drift."""

    name: ClassVar[str] = "every"
    interval: Millis
    anchor: Millis

    def next_after(self, instant: Millis) -> Millis | None:
        if instant < self.anchor:
            return self.anchor
        found = instant + self.interval - (instant - self.anchor) % self.interval
        return found if found <= MAX_INSTANT else None

    def count(self, since: Millis, until: Millis) -> int:
        return len(self.between(since, until))

    def between(self, since: Millis, until: Millis) -> Sequence[Millis]:
        first = max(self.anchor, since + (self.anchor - since) % self.interval)
        return range(first, max(first, min(until, MAX_INSTANT + 1)), self.interval)

    def shortest_gap(self) -> Millis | None:
        return self.interval

    def to_json(self) -> dict[str, str | None]:
        return {self.name: format_duration(self.interval), "anchor": format_instant(self.anchor)}


class At(_ZoneIndependentKind, frozen=True, kw_only=True):
    """A schedule kind that fires once, at `instant`."""

    name: ClassVar[str] = "at"
    instant: Millis

    def next_after(self, instant: Millis) -> Millis | None:
        return self.instant if self.instant > instant else None

    def count(self, since: Millis, until: Millis) -> int:
        return len(self.between(since, until))

    def between(self, since: Millis, until: Millis) -> Sequence[Millis]:
        return [self.instant] if since <= self.instant < until else []

    def shortest_gap(self) -> Millis | None:
        return None

    def to_json(self) -> dict[str, str | None]:
        return {self.name: format_instant(self.instant)}


class OnDemand(_ZoneIndependentKind, frozen=True, kw_only=True):
    """Never fires: the kind of a job that has no schedule."""

    name: ClassVar[str] = "on_demand"

    def next_after(self, _instant: Millis, /) -> Millis | None:
        return None

    def count(self, since: Millis, until: Millis) -> int:
        return len(self.between(since, until))

    def between(self, since: Millis, until: Millis) -> Sequence[Millis]:  # noqa: ARG002
        return ()

    def shortest_gap(self) -> Millis | None:
        return None

    def to_json(self) -> dict[str, Any]:
        return {self.name: True}


ScheduleKind: TypeAlias = Cron | OnCalendar | Every | At | OnDemand

KIND_NAMES = tuple(kind.name for kind in get_args(ScheduleKind) if kind is not OnDemand)
"""The JSON fields that select a kind with fire times."""

ZONED_KIND_NAMES = tuple(kind.name for kind in get_args(ScheduleKind) if kind.uses_timezone)
