"""Replanning of a job's next fire after its time zone rules change."""

from functools import lru_cache

from tocsin.domain.claims.misfire_and_overlap import Timer, build_timer
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.spans import list_span_times
from tocsin.domain.schedule.cron_next_fire_and_dst import cron_times
from tocsin.domain.schedule.description_hours import clock_changes
from tocsin.domain.schedule.filtered_times import filtered_times
from tocsin.domain.schedule.oncalendar import calendar_times
from tocsin.domain.schedule.previous_time import newest_at_or_before
from tocsin.domain.schedule.zone_rules import ZoneRules
from tocsin.domain.schedule.zones import ZoneOffsets, active_rules, set_rules, zone_offsets


def activate_zone_rules(rules: ZoneRules) -> None:
    """Switch time zone rules and clear caches."""
    set_rules(rules)
    cron_times.cache_clear()
    calendar_times.cache_clear()
    filtered_times.cache_clear()
    clock_changes.cache_clear()
    newest_at_or_before.cache_clear()
    list_span_times.cache_clear()


class TimerReplanner:
    """Recomputes jobs' next fire times after the time zone database was updated.

    A job that fires at a fixed time of day keeps that local time, even if it is now in the past, so
    that no day is skipped or repeated. Other schedules continue from the current time.
    """

    def __init__(self, before: ZoneRules) -> None:
        self._before = before
        self._old_offsets = lru_cache(maxsize=1_024)(self._load_old_offsets)

    def _load_old_offsets(self, timezone: str) -> ZoneOffsets | None:
        """Load a zone's old offsets; ``None`` if unchanged or unknown."""
        try:
            data = self._before.read_tzif(timezone)
            if data == active_rules().read_tzif(timezone):
                return None
            return ZoneOffsets(self._before.load_zone(timezone))
        except KeyError, ValueError:
            return None

    def replan_timer(self, job: Job, fire_at: Millis, *, now: Millis, late: bool) -> Timer | None:
        """Return the job's timer under the new time zone rules; ``None`` if it is unchanged.

        Set ``late`` if ``fire_at`` may have been computed with the new rules. The timer is then
        kept if the schedule fires at ``fire_at`` under those rules.
        """
        schedule = job.spec.schedule
        if not schedule.uses_timezone or fire_at <= now:
            return None
        before = self._old_offsets(schedule.timezone)
        if before is None or (late and schedule.next_after(fire_at - 1) == fire_at):
            return None
        after = now
        patterns = schedule.cron_fields()
        if all(pattern.fixed for pattern in patterns):
            second = fire_at // 1_000
            start, _, offset, until_start = before.period_at(second)
            # A fire time at the instant at which the clocks go forward may stand for a local time
            # that they skip, such as 02:30. The offset from before the change leads back to that
            # time.
            if second == start and all(pattern.fires_skipped for pattern in patterns):
                offset = min(offset, until_start)
            wall = fire_at + 1_000 * offset
            present = zone_offsets(schedule.timezone)
            there = wall - present.offset_at(fire_at)
            after = wall - present.offset_at(there) - 1
        found = schedule.next_after(after)
        if found is None or found == fire_at:
            return None
        return build_timer(job.id, job.spec, found)
