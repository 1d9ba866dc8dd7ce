"""The list of undone work has what is missing, nothing else, and the right state for each entry."""

from tests.simulation.jobs.work.kinds import Listing
from tests.simulation.jobs.work.record import CHECK, CLAIM_HORIZON, NOT_DONE, Ending


def find_lost_times(record):
    """Every time of a tracked job is done, listed, or settled by a person."""
    if record.job.listing is not Listing.EVERY:
        return
    for look in record.quiet_looks:
        # The times of a pause are listed from time to time, and all of them when it ends.
        pause = record.pause_at(look.at)
        for time in record.job.times(record.created, pause.start if pause else look.at):
            if not _is_accounted_for(record, look, time):
                yield time, look.at


def find_lost_latest_times(record):
    """So is the latest time of another hourly or rarer job, unless a later call has succeeded."""
    if record.job.listing is not Listing.LATEST:
        return
    for look in record.quiet_looks:
        time = record.job.latest_time(look.at)
        if time < record.created or record.pause_at(look.at):
            continue
        if not (_is_accounted_for(record, look, time) or record.is_made_up_for(time, look.at)):
            yield time, look.at


def _is_accounted_for(record, look, time):
    is_done = any(call.works for call in record.calls_for(time, look.at))
    return is_done or time in look.entries or record.is_settled_by_person(time, look.at)


def find_needless_entries(record):
    """No entry is for a time that has succeeded, that a person has settled, or that is replaced."""
    for look in record.quiet_looks:
        for time in look.entries:
            has_succeeded = any(
                call.ending is Ending.OK for call in record.calls_for(time, look.at)
            )
            is_settled = record.is_settled_by_person(time, look.at)
            if has_succeeded or is_settled or not _may_be_listed(record, look, time):
                yield time, look.at


def _may_be_listed(record, look, time):
    if not record.job.is_scheduled_at(time) and record.is_held(time, look.at):
        return True  # A trigger
    if record.job.listing is Listing.LATEST:
        is_latest = time == record.job.latest_time(look.at)
        return is_latest and not (record.pause_at(look.at) or record.is_made_up_for(time, look.at))
    return record.job.listing is Listing.EVERY


def find_unsafe_entries(record):
    """An entry is not *Not done* if a call has done its work, or a person may have in a pause."""
    for look in record.quiet_looks:
        for time in _list_times(look, NOT_DONE):
            calls = record.calls_for(time, look.at)
            is_tracked = record.job.listing is Listing.EVERY
            # The settings of an untracked job say that the repeats which it makes are harmless.
            is_done = any(
                call.works and (is_tracked or not record.is_retried_blindly(call)) for call in calls
            )
            pause = record.pause_of(time)
            was_paused = not calls and pause and not pause.holds  # Its owner has asked for a run.
            if is_done or was_paused or (is_tracked and record.is_made_up_for(time, look.at)):
                yield time, look.at


def find_needless_checks(record):
    """An entry is not *Check* if all its calls have plainly failed, and no trigger came since."""
    for look in record.quiet_looks:
        for time in _list_times(look, CHECK):
            calls = record.calls_for(time, look.at)
            has_failed = calls and all(_has_plainly_failed(record, call) for call in calls)
            if has_failed and not _has_doubtful_trigger(record, time, look.at):
                yield time, look.at


def _has_plainly_failed(record, call):
    """A node that crashed while it held the run may have made a call that is not recorded."""
    repair = record.last_repair(call.started) if call.is_rerun else None
    start = repair.at if repair else call.time - CLAIM_HORIZON
    has_crashed = any(start <= crash <= call.started for crash in record.crashes)
    return call.ending is Ending.FAILED and not has_crashed


def _has_doubtful_trigger(record, time, until):
    """Whether a triggered call since ``time`` may have done its work, for all that Tocsin knows."""
    return any(
        call.ending is not Ending.FAILED and not record.job.is_scheduled_at(call.time)
        for call in record.later_calls(time, until)
    )


def _list_times(look, state):
    return [time for time, found in look.entries.items() if found == state]
