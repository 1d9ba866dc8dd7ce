"""The schedule model."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from hashlib import blake2b
from itertools import pairwise
from typing import Any

from tocsin.domain.duration import format_duration
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis, format_instant
from tocsin.domain.schedule.cron_syntax_and_day_rule import CronFields
from tocsin.domain.schedule.describe import describe
from tocsin.domain.schedule.filtered_times import (
    filtered_fields,
    filtered_times,
    shortest_filtered_gap,
)
from tocsin.domain.schedule.kinds import (
    At,
    Cron,
    Every,
    FireTimes,
    OnCalendar,
    OnDemand,
    ScheduleKind,
)
from tocsin.domain.schedule.open_days import ALWAYS_OPEN
from tocsin.domain.schedule.when_closed_and_repeat import DayFilter, WhenClosed
from tocsin.domain.schedule.zones import format_local_time, zone_offsets
from tocsin.domain.value import Value

MIN_GRACE: Millis = 5 * SECOND
MAX_GRACE: Millis = MINUTE


@dataclass(frozen=True, kw_only=True, slots=True)
class LocalFire:
    """A fire time in a schedule preview, with its local time.

    `local` is RFC 3339 in the schedule's zone. `offset_changed` is set if the UTC offset changed
    since the previous fire time or the start of the preview.
    """

    fire_time: Millis
    local: str
    offset_changed: bool


class Schedule(Value, frozen=True, kw_only=True, cache_hash=True, gc=False):
    """A job's schedule: a cron, calendar, interval or one-off rule with optional start and end.

    `starts_at` and `ends_at` are inclusive. `jitter` (0 to 24 h) is the maximum delay of a fire.
    `timezone` is the IANA zone for expressions, previews and descriptions. The class does not
    validate its values; use `parse_schedule` for user input.
    """

    kind: ScheduleKind
    timezone: str = "UTC"
    starts_at: Millis | None = None
    ends_at: Millis | None = None
    jitter: Millis = 0
    days: DayFilter | None = None
    """Selects and moves the dates of an expression."""

    @property
    def kind_name(self) -> str:
        """The JSON field that selects the kind, such as ``cron``."""
        return self.kind.name

    @property
    def uses_timezone(self) -> bool:
        """Whether the fire times depend on the time zone and its rules."""
        return self.kind.uses_timezone

    @property
    def is_once(self) -> bool:
        """Whether this is a one-off schedule."""
        return isinstance(self.kind, At)

    @property
    def is_on_demand(self) -> bool:
        """Whether this stands for no schedule: its job has no timer, yet is never completed."""
        return isinstance(self.kind, OnDemand)

    @property
    def is_frequent(self) -> bool:
        """Whether it fires at least 60 times in some hour; false if it is unreadable."""
        if isinstance(self.kind, Every):
            return self.kind.interval <= MINUTE
        try:
            fields = self.kind.cron_fields()
        except ValueError:
            return False
        for field in fields:  # noqa: SIM110  # called for each fire; `any` is slower
            if len(field.second.values) * len(field.minute.values) >= 60:
                return True
        return False

    @property
    def always_recurs_within_hour(self) -> bool:
        """Whether less than an hour passes between any two fires, also at night and on Sundays."""
        if isinstance(self.kind, Every):
            return self.kind.interval < HOUR
        return self.days is None and _recurs_within_hour(self.kind)

    @property
    def at(self) -> Millis | None:
        """The fire time of a one-off schedule."""
        return self.kind.instant if isinstance(self.kind, At) else None

    @property
    def interval(self) -> Millis | None:
        """The time between fires, if the schedule is a fixed interval."""
        return self.kind.interval if isinstance(self.kind, Every) else None

    @property
    def anchor(self) -> Millis:
        """The instant that an interval counts from; 0 for other schedules."""
        return self.kind.anchor if isinstance(self.kind, Every) else 0

    @property
    def expression(self) -> str | None:
        """The cron or OnCalendar expression, if the schedule has one."""
        return self.kind.expression if isinstance(self.kind, Cron | OnCalendar) else None

    @property
    def calendar(self) -> str | None:
        """The name of the calendar that the schedule follows."""
        return None if self.days is None else self.days.calendar

    @property
    def lacks_calendar_days(self) -> bool:
        """Whether the calendar is yet to be looked up. Until then, every day counts as open."""
        days = self.days
        return days is not None and days.calendar is not None and days.open_days is ALWAYS_OPEN

    def cron_fields(self) -> Sequence[CronFields]:
        """Return the parsed cron or calendar expressions; empty for other schedule kinds."""
        fields, days = self.kind.cron_fields(), self.days
        return fields if days is None else [filtered_fields(field, days) for field in fields]

    def fire_times(self) -> FireTimes:
        """Return the fire times without `starts_at` and `ends_at`."""
        if self.days is None:
            return self.kind.fire_times(self.timezone)
        return filtered_times(self.kind, self.days, self.timezone)

    def next_after(self, instant: Millis) -> Millis | None:
        """Return the first fire time after `instant`, or ``None`` if there is none.

        Fire times lie in the years 1970 to 9999, and cron fires on whole seconds. Raises
        ``ValueError`` if the schedule's time zone is unknown on this machine.
        """
        if self.starts_at is not None and instant < self.starts_at:
            instant = self.starts_at - 1
        # Saves a call per fire.
        times = self.kind.fire_times(self.timezone) if self.days is None else self.fire_times()
        found = times.next_after(instant)
        if found is None or (self.ends_at is not None and found > self.ends_at):
            return None
        return found

    def fires_at(self, instant: Millis) -> bool:
        """Whether an instant is a fire time."""
        return self.next_after(instant - 1) == instant

    def count(self, since: Millis, until: Millis) -> int:
        """Count the fire times in ``[since, until)`` without listing them.

        Raises ``ValueError`` if the time zone is unknown.
        """
        return self.fire_times().count(*self._clamp_range(since, until))

    def between(self, since: Millis, until: Millis) -> Sequence[Millis]:
        """List the fire times in ``[since, until)``, in order.

        Much faster than repeating `next_after`. Raises ``ValueError`` if the time zone is unknown.
        """
        return self.fire_times().between(*self._clamp_range(since, until))

    def interval_at(self, fire_time: Millis) -> Millis | None:
        """Return the time from a fire time to the next, or ``None`` if there is no next.

        Ignores `ends_at`, so that changing it does not affect the last fire's jitter or grace.
        """
        following = self.fire_times().next_after(fire_time)
        return None if following is None else following - fire_time

    def shortest_gap(self) -> Millis | None:
        """Return the minimum time between fires, ignoring clock changes; None if one-off."""
        if self.days is None:
            return self.kind.shortest_gap()
        return shortest_filtered_gap(self.kind, self.days)

    def has_times_of(self, other: Schedule) -> bool:
        """Whether two definitions are the same, apart from ``when_closed: skip`` being stated.

        The stored copies of a calendar's days may differ.
        """
        unsaid = {"when_closed": WhenClosed.SKIP.value}
        return unsaid | self.to_json() == unsaid | other.to_json()

    def due(self, fire_time: Millis, job_id: str) -> Millis:
        """Return the fire time plus this job's jitter.

        The delay is uniform over 0 .. `jitter`, below the gap to the next fire, and the same on
        every node. The result may be after `ends_at`.
        """
        if not self.jitter:
            return fire_time
        gap = self.interval_at(fire_time)
        bound = self.jitter if gap is None else min(self.jitter, gap)
        hashed = blake2b(f"{job_id}:{fire_time}".encode(), digest_size=8).digest()
        return fire_time + (int.from_bytes(hashed, "big") * bound >> 64)

    def default_grace(self, fire_time: Millis) -> Millis:
        """Return the default misfire grace: the interval clamped to 5-60 s, or 60 s if one-off."""
        gap = self.interval_at(fire_time)
        return MAX_GRACE if gap is None else min(max(gap, MIN_GRACE), MAX_GRACE)

    def preview(self, after: Millis, count: int) -> list[Millis]:
        """List up to `count` fire times after an instant."""
        found: list[Millis] = []
        following = self.next_after(after) if count > 0 else None
        while following is not None and len(found) < count:
            found.append(following)
            following = self.next_after(following)
        return found

    def preview_local(self, after: Millis, count: int) -> list[LocalFire]:
        """List upcoming fires in local time, marking clock changes."""
        offsets = zone_offsets(self.timezone)
        fires: list[LocalFire] = []
        offset = offsets.offset_at(after)
        for fire_time in self.preview(after, count):
            before, offset = offset, offsets.offset_at(fire_time)
            fires.append(
                LocalFire(
                    fire_time=fire_time,
                    local=format_local_time(fire_time, self.timezone),
                    offset_changed=offset != before,
                )
            )
        return fires

    def describe(self) -> str:
        """Describe the schedule in English, such as ``At 02:00 every day, Europe/Berlin``."""
        return describe(
            self.kind,
            timezone=self.timezone,
            starts_at=self.starts_at,
            ends_at=self.ends_at,
            jitter=self.jitter,
            days=self.days,
        )

    def to_json(self) -> dict[str, Any]:
        """Encode the schedule, including defaults."""
        return {
            **self.kind.to_json(),
            **({} if self.days is None else self.days.to_json()),
            "timezone": self.timezone,
            "starts_at": None if self.starts_at is None else format_instant(self.starts_at),
            "ends_at": None if self.ends_at is None else format_instant(self.ends_at),
            "jitter": format_duration(self.jitter),
        }

    def to_stored_json(self) -> dict[str, Any]:
        """Encode the schedule with its copy of the calendar's days, and its pins."""
        if self.days is None or not (self.days.calendar or self.days.pins):
            return self.to_json()
        return self.to_json() | self.days.state_to_json()

    def _clamp_range(self, since: Millis, until: Millis) -> tuple[Millis, Millis]:
        if self.starts_at is not None:
            since = max(since, self.starts_at)
        if self.ends_at is not None:
            until = min(until, self.ends_at + 1)
        return since, until


@lru_cache(maxsize=1_024)
def _recurs_within_hour(kind: ScheduleKind) -> bool:
    daily = (
        fields
        for fields in kind.cron_fields()
        if fields.day_rule.every_day and len(fields.day_rule.months) == 12
    )
    minutes = sorted(
        {
            60 * hour + minute
            for fields in daily
            for hour in fields.hour.values
            for minute in fields.minute.values
        }
    )
    around = [*minutes, *(24 * 60 + first for first in minutes[:1])]
    return bool(minutes) and all(later - earlier < 60 for earlier, later in pairwise(around))
