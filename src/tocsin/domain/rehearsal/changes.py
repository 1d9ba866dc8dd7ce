"""Sentences that describe how a schedule change adds, removes or moves fire times."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from tocsin.domain.instant import Millis, day_to_date
from tocsin.domain.rehearsal.date_format import LocalDays, format_times, weekday_name
from tocsin.domain.rehearsal.differences import NEAR_DAYS, Difference, compare_schedules
from tocsin.domain.rehearsal.finding import FIRES, Finding, Kind
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.cron_description import ordinal
from tocsin.domain.schedule.describe import describe_duration

_VERBS = {
    Kind.REMOVED: ("loses", "lose"),
    Kind.MOVED: ("moves", "move"),
    Kind.ADDED: ("gains", "gain"),
}


def fire_change_findings(
    jobs: Sequence[str],
    before: Schedule | None,
    after: Schedule | None,
    since: Millis,
    until: Millis,
    *,
    is_known: bool = True,
) -> Iterator[Finding]:
    """Yield descriptions of the fire times that a schedule change adds, removes or moves.

    A ``None`` schedule never fires. ``is_known`` means the jobs exist before and after the change.
    """
    if after is None:
        if before is not None and (lost := before.count(since, until)):
            rest = f", with {FIRES}: {_describe_schedule(before)}"
            verbs = "is removed", "are removed"
            yield _build_finding(Kind.GONE, jobs, lost, verbs, rest)
        return
    if before is None:
        count = after.count(since, until)
        kind, verbs, without = Kind.NEW, ("is new", "are new"), ", with no runs in this time"
        if is_known:
            kind, verbs = Kind.ADDED, ("runs again", "run again")
            without = ", but not in this time"
        rest = f", with {FIRES}" if count else without
        yield _build_finding(kind, jobs, count, verbs, f"{rest}: {_describe_schedule(after)}")
        return
    calendar = LocalDays.covering(since, until, after.timezone)
    for difference in compare_schedules(before, after, since, until):
        verbs, rest = _describe_difference(difference, before, after, calendar)
        yield _build_finding(difference.kind, jobs, difference.fires, verbs, rest)
    if before.jitter != after.jitter:
        was, is_ = (
            f"up to {describe_duration(schedule.jitter)} late" if schedule.jitter else "on time"
            for schedule in (before, after)
        )
        count = after.count(since, until)
        rest = f" {is_} instead of {was}: {FIRES}"
        yield _build_finding(Kind.MOVED, jobs, count, ("starts", "start"), rest)


def _build_finding(
    kind: Kind, jobs: Sequence[str], fires_per_job: int, verbs: tuple[str, str], rest: str
) -> Finding:
    singular, plural = (verb + rest for verb in verbs)
    return Finding(
        kind=kind, jobs=jobs, fires=fires_per_job * len(jobs), singular=singular, plural=plural
    )


def _describe_schedule(schedule: Schedule) -> str:
    phrase = replace(schedule, jitter=0).describe()
    return phrase[0].lower() + phrase[1:]


def _describe_replacement(before: Schedule, after: Schedule) -> str:
    """Describe a schedule change as ``: NEW instead of OLD``."""
    old, new = _describe_schedule(before), _describe_schedule(after)
    zone = f", {after.timezone}"
    if before.timezone == after.timezone and zone in old:
        new = new.replace(zone, "")
    return f": {new} instead of {old}" if _describe_schedule(after) != old else ""


def _describe_difference(
    difference: Difference, before: Schedule, after: Schedule, calendar: LocalDays
) -> tuple[tuple[str, str], str]:
    """Describe changed fire times as a verb (singular and plural) and the rest of the sentence."""
    kind, zone = difference.kind, f" ({calendar.timezone})"
    verbs = _VERBS[kind]
    if not difference.days:
        change = _describe_replacement(before, after)
        if kind is Kind.MOVED:
            return ("runs", "run"), f" as often, at other times{change}"
        return verbs, f" {FIRES}{change}"
    on, bounds = calendar.describe_days(difference.days)
    within = f", {bounds}" if bounds else ""
    if kind is not Kind.MOVED:
        listed = difference.before or difference.after
        times = format_times(listed) if listed else "all runs"
        return verbs, f" {FIRES}: {times} {on}{within}{zone}"
    old = format_times(difference.before)
    if len(difference.days) == 1 and difference.later:
        new = calendar.format_date(difference.days[0] + difference.later)
        return verbs, f" from {old} {on} to {format_times(difference.after)} on {new}{zone}"
    new = _describe_new_time(difference)
    if len(difference.days) == 1:
        return verbs, f" from {old} to {new} {on}{zone}"
    return verbs, f" {on} from {old} to {new}{within}: {FIRES}{zone}"


def _describe_new_time(difference: Difference) -> str:
    """Describe the new time of moved fires, and the day if it differs."""
    times, later = format_times(difference.after), difference.later
    if not later:
        return times
    new = [day_to_date(day + later) for day in difference.days]
    if len({date.weekday() for date in new}) == 1 and abs(later) <= NEAR_DAYS:
        return f"{weekday_name(new[0].weekday())} at {times}"
    if len({date.day for date in new}) == 1:
        return f"the {ordinal(new[0].day)} at {times}"
    if abs(later) == 1:
        return f"{times} {'the next day' if later > 0 else 'the day before'}"
    return f"{times} {abs(later)} days {'later' if later > 0 else 'earlier'}"
