"""Schedules: pure values that say when a job fires.

``Schedule`` combines a kind (``Cron``, ``OnCalendar``, ``Every``, ``At``) with bounds, a time zone
and jitter. ``parse_schedule`` validates user input. ``cron_next_fire_and_dst`` documents the rule
for clock changes.
"""

from tocsin.domain.schedule.jitter_and_bounds import LocalFire, Schedule
from tocsin.domain.schedule.kinds import KIND_NAMES, At, Cron, Every, OnCalendar, ScheduleKind
from tocsin.domain.schedule.parsing import parse_schedule, schedule_from_json

__all__ = [
    "KIND_NAMES",
    "At",
    "Cron",
    "Every",
    "LocalFire",
    "OnCalendar",
    "Schedule",
    "ScheduleKind",
    "parse_schedule",
    "schedule_from_json",
]
