"""A repair runs what the list showed as *Not done*, and names each *Check* that it leaves."""

from math import inf

from tests.simulation.jobs.work.kinds import Listing
from tests.simulation.jobs.work.record import CHECK, NOT_DONE, Ending

MAX_FAILURES = 10
"""A repair stops after so many failed runs in a row."""

RELEASE = 10
"""Seconds in which the repair of held work has started."""


def find_unrepaired_times(record):
    """Each *Not done* entry gets a call before the job is next quiet or repaired."""
    for repair in record.repairs:
        if record.pause_at(repair.at):
            continue
        ends = [*(look.at for look in record.quiet_looks), *(other.at for other in record.repairs)]
        end = min((at for at in ends if at > repair.at), default=inf)
        calls = [call for call in record.calls if repair.at <= call.started <= end]
        if _has_given_up(calls):
            continue
        for time, state in repair.shown.entries.items():
            is_called = any(call.time == time for call in calls)
            if state == NOT_DONE and not (is_called or _is_overtaken(record, repair, time, end)):
                yield time, repair.at


def _has_given_up(calls):
    endings = {call.run: call.ending for call in calls if call.is_rerun}
    last = list(endings.values())[-MAX_FAILURES:]
    return len(last) == MAX_FAILURES and Ending.OK not in last


def _is_overtaken(record, repair, time, end):
    """Whether the entry was removed or put in doubt before the repair's run could start."""
    if record.marks.get(time, inf) <= end or not record.has_input(time, repair.at):
        return True
    if record.job.listing is Listing.LATEST and record.job.next_time(time) <= end:
        return True
    # An earlier trigger is no excuse, because the list showed the entry in spite of it.
    return any(
        call.ended > repair.at
        and call.ending is not Ending.FAILED
        and not record.job.is_scheduled_at(call.time)
        for call in record.later_calls(time, end)
    )


def find_unasked_repairs(record):
    """A repair runs nothing else, except for an unlisted latest time that has failed."""
    seen = set()
    for call in record.calls:
        if call.is_rerun and call.run not in seen:
            seen.add(call.run)
            repair = record.last_repair(call.started)
            is_needed = any(_is_awaited(child, call) for child in record.children)
            is_asked = repair and _may_run(record, repair, call.time)
            if not (is_asked or is_needed or record.is_held(call.time, call.started)):
                yield call.time, call.started


def _is_awaited(child, call):
    """Whether a child's repair or held work needs its parent's call, for want of any result."""
    requests = [repair.at for repair in child.repairs]
    requests += (pause.end for pause in child.pauses if pause.holds)
    return any(
        call.time <= at <= call.started and not child.has_input(call.time, at) for at in requests
    )


def find_forgotten_held_times(record):
    """After a pause that holds work, a tracked job's times in it run, or another's latest."""
    for pause in (pause for pause in record.pauses if pause.holds):
        look = next((look for look in record.quiet_looks if look.at > pause.end + RELEASE), None)
        if look is None or any(pause.end < other.start < look.at for other in record.pauses):
            continue
        if record.parent and any(one.includes(look.at) for one in record.parent.pauses):
            continue
        calls = [call for call in record.calls if pause.end <= call.started <= look.at]
        times = [time for time in record.job.times(pause.start, pause.end) if pause.includes(time)]
        is_tracked = record.job.listing is Listing.EVERY
        for time in () if _has_given_up(calls) else times if is_tracked else times[-1:]:
            # The repair waits for the parent's next run, and gives up if that fails.
            has_input = record.has_input(time, min(look.at, pause.end + 2 * record.job.interval))
            is_called = record.calls_for(time, look.at)
            if has_input and not (is_called or _is_excused(record, time, look.at)):
                yield time, look.at


def _is_excused(record, time, until):
    """Whether a held time is marked, or another call may have done its work."""
    is_replaced = record.job.listing is not Listing.EVERY and record.job.next_time(time) <= until
    has_trigger = any(
        call.ending is not Ending.FAILED and not record.job.is_scheduled_at(call.time)
        for call in record.later_calls(time, until)
    )
    is_marked = record.marks.get(time, inf) <= until
    return is_marked or is_replaced or has_trigger


def _may_run(record, repair, time):
    if time in repair.shown.entries:
        return repair.shown.entries[time] == NOT_DONE
    if repair.is_bulk or not _is_unlisted_latest(record, time, repair.at):
        return False
    calls = [call for call in record.calls_for(time) if call.ended <= repair.at]
    may_lack_call = record.parent is not None  # Its run may have ended while it waited.
    has_failed = (calls or may_lack_call) and all(call.ending is not Ending.OK for call in calls)
    return has_failed and not record.is_made_up_for(time, repair.at)


def _is_unlisted_latest(record, time, now):
    """Whether a time is the latest that was to run, and is rightly not on the list."""
    pauses = [record.pause_of(later) for later in record.job.times(time, now)]
    if record.job.listing is Listing.LATEST:
        return bool(pauses) and all(pause and pause.skips_times for pause in pauses)
    return record.job.is_poll and record.job.is_scheduled_at(time) and all(pauses)


def find_unnamed_checks(record):
    """The response to a job's repair names each *Check* as left over."""
    for repair in record.repairs:
        for time, state in repair.shown.entries.items():
            if state == CHECK and not repair.is_bulk and time not in repair.named_checks:
                yield time, repair.at
