"""What a repair of many jobs may run, although nobody has chosen its periods one by one."""

from tocsin.domain.backfills.selection import MAX_DOWNSTREAM
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.doubts import has_other_run
from tocsin.domain.periods.latest_time import is_being_replaced
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import DoubtKind, Period, Status

IN_PROGRESS = "A run is in progress, or waits to start."
NEEDS_CHECK = "The state is Check, so the work may be done, or no longer wanted."
BEING_REPLACED = "A later run is under way, and makes up for it."
_BEING_REPAIRED = "A repair is already under way."
_REPAIR_MAY_HAVE_WORKED = "An earlier repair may have done the work. Check it, and repair it alone."
_OTHER_RUN_MAY_HAVE_WORKED = "Another run may have done the work. Check it, and repair it alone."


def find_objection(
    reader: PeriodReader, job: Job, period: Period, *, repeat_uncertain: bool
) -> str | None:
    """Return why a repair of many jobs leaves out a period of the list, if it does.

    ``repeat_uncertain`` says that the user has checked the original calls. It does not cover the
    call of a repair, so that an interrupted command is safe to start again.
    """
    if (repair := reader.find_running_repair(job)) and repair.will_run(period.key):
        return _BEING_REPAIRED
    if not period.is_undone:
        return IN_PROGRESS
    if is_being_replaced(reader, job, period):
        return BEING_REPLACED
    if period.status is not Status.CHECK:
        return None
    if known := find_known_objection(period):
        return known
    if not repeat_uncertain:
        return NEEDS_CHECK
    return _OTHER_RUN_MAY_HAVE_WORKED if has_other_run(reader, job, period) else None


def find_known_objection(period: Period) -> str | None:
    """Return what a period itself shows of another run that may have done its work.

    A restore replaces the period's reason and its mark, so it keeps this as its own mark's note.
    """
    if period.reason is Reason.RESTORED:  # The user's check is about the time after the backup.
        return period.mark.note if period.mark else None
    if _may_be_repaired(period):
        return _REPAIR_MAY_HAVE_WORKED
    doubt = period.doubt if period.may_be_done else None
    if period.is_prevented or (doubt and doubt.kind is not DoubtKind.CALL):
        return _OTHER_RUN_MAY_HAVE_WORKED
    return None


def _may_be_repaired(period: Period) -> bool:
    if call := period.uncertain_call:
        return call.is_repair
    doubt = period.doubt if period.may_be_done else None
    return doubt is not None and any(
        run.is_repair and run.fire_time <= doubt.at for run in period.runs
    )


def list_linked_jobs(reader: PeriodReader, job: Job) -> list[Job]:
    """Return a job and all that are linked to it, which must share one repair.

    A job can be in only one repair at a time, and a child's repair includes what it needs of its
    parents. If they are more than a repair takes, only the job itself is returned.
    """
    linked, seen = [job], {job.id}
    for member in linked:  # The list grows.
        parents = (parent.subject for parent in reader.list_parents(member))
        for other in (*parents, *reader.list_children(member.id, MAX_DOWNSTREAM + 1)):
            if isinstance(other, Job) and other.id not in seen:
                seen.add(other.id)
                linked.append(other)
        if len(linked) > MAX_DOWNSTREAM + 1:
            return [job]
    return linked
