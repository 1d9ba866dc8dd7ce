"""No work is done twice unasked, or against a person's decision, and every run comes to an end."""

from itertools import pairwise

from tests.simulation.jobs.work.kinds import Listing
from tests.simulation.jobs.work.record import Ending


def find_repeated_times(record):
    """The work of a time is done once.

    A run may repeat a call that a crash has cut off, and a poll one that has timed out. If the job
    is not tracked, so may a repair.
    """
    done = {}
    for call in record.calls:
        if not call.works:
            continue
        if earlier := done.get(call.time):
            may_repeat = earlier.run == call.run or record.job.listing is not Listing.EVERY
            if not (may_repeat and record.is_retried_blindly(earlier)):
                yield call.time, call.started
        done[call.time] = call


def find_doubled_triggers(record):
    """A trigger while a run waits for its retry makes no call besides that run's.

    The log shows that a run was waiting: it has failed before the trigger, and calls again after
    it. A repair's run does not take a trigger's place, and nor does one that a crash has cut off.
    """
    waits = [
        (failed, retry)
        for run in dict.fromkeys(call.run for call in record.calls if not call.is_rerun)
        for failed, retry in pairwise(call for call in record.calls if call.run == run)
        if failed.ending is not Ending.CUT
    ]
    for at in record.triggers:
        own = [call for call in record.calls if abs(call.time - at) < 0.005]
        for failed, retry in waits:
            if own and failed.ended < at <= retry.started:
                yield failed.time, at


def find_ignored_triggers(record):
    """A call follows each trigger, unless a person has since paused the job or marked a time."""
    for at in record.triggers:
        if look := next((look for look in record.quiet_looks if look.at > at), None):
            calls = [call.started for call in record.calls]
            moments = [*calls, *(pause.start for pause in record.pauses), *record.marks.values()]
            if not any(at <= moment <= look.at for moment in moments):
                yield at, look.at


def find_unwanted_calls(record):
    """No call starts for a time that a person has marked, or for one that fell in a pause.

    A pause that holds work runs it, but only afterwards.
    """
    for call in record.calls:
        is_marked = record.marks.get(call.time, call.started) < call.started
        pause = record.pause_of(call.time)
        if is_marked or (pause and not (pause.holds and call.started >= pause.end)):
            yield call.time, call.started


def find_early_calls(record):
    """A child's scheduled time is called only once its parent has succeeded, then or later.

    A person's mark may take the place of that success.
    """
    marks = record.parent.marks.items() if record.parent else ()
    for call in record.calls:
        is_marked = any(time >= call.time and at <= call.started for time, at in marks)
        is_ready = is_marked or record.has_input(call.time, call.started)
        if record.job.is_scheduled_at(call.time) and not is_ready:
            yield call.time, call.started


def find_endless_work(record):
    """The job is quiet in the end, so that the last look is judged."""
    if not (look := record.looks[-1]).is_quiet:
        yield record.job.latest_time(look.at), look.at
