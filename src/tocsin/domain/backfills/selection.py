"""Which periods of a range a backfill runs, for its job and for those downstream."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from tocsin.domain.backfills.model import MAX_PERIODS
from tocsin.domain.dependencies.model import Need
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.chains import Span, find_descendants, is_within, list_spans
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.parents import CheckedNeed, NeedStatus, check_needs_of_period, is_stuck
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.reruns import Consent, ExclusionReason, find_exclusion_reason
from tocsin.domain.periods.state import Cause, Period
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import describe_time

MAX_DOWNSTREAM = 50
"""The maximum number of jobs that follow one backfill."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Selection:
    """What the backfill of one job would run."""

    job: Job
    scheduled: Sequence[Millis]
    """The scheduled times in its range."""
    wanted: Sequence[Period]
    unfinished: int = 0
    uncertain: int = 0
    """How many are left out as in progress, and as uncertain. The others are done or waived."""
    warnings: Sequence[str] = ()
    parent_ids: tuple[str, ...] = ()
    """The jobs whose backfills it would follow."""


def list_scheduled_times(schedule: Schedule, since: Millis, until: Millis) -> Sequence[Millis]:
    """List the fire times in ``[since, until]``; raises ``InvalidInput`` for none or too many."""
    count = schedule.count(since, until + 1) if since <= until else 0
    if count > MAX_PERIODS:
        raise InvalidInput.of("from", _describe_excess(count), "too_large")
    if not count:
        message = f"the range has no past scheduled time; the schedule is: {schedule.describe()}"
        if schedule.anchor > since:
            anchor = describe_time(schedule.anchor, schedule.timezone)
            message += f", counted from {anchor}; give it an earlier anchor"
        raise InvalidInput.of("from", message, "empty")
    return schedule.between(since, until + 1)


def select_periods(
    reader: PeriodReader,
    job: Job,
    scheduled: Sequence[Millis],
    *,
    variant: str,
    consent: Consent,
) -> Selection:
    """Select the periods that may run; raises ``InvalidInput`` if one is unknown."""
    keys = [PeriodKey(time, variant=variant) for time in scheduled]
    periods = list(reader.load_periods(job, keys).values())
    exclusions = [find_exclusion_reason(period, consent) for period in periods]
    judged = list(zip(periods, exclusions, strict=True))
    if unknown := [period for period, exclusion in judged if exclusion is ExclusionReason.UNKNOWN]:
        raise _unknown_history_error(unknown[-1], job.spec.schedule.timezone)
    return Selection(
        job=job,
        scheduled=scheduled,
        wanted=[period for period, exclusion in judged if exclusion is None],
        unfinished=exclusions.count(ExclusionReason.IN_PROGRESS),
        uncertain=exclusions.count(ExclusionReason.UNCERTAIN),
    )


def select_downstream(
    reader: PeriodReader,
    root: Selection,
    *,
    repeat: bool,
    consent: Consent,
    can_see: Callable[[Job], bool],
    only_latest: bool = False,
) -> list[Selection]:
    """Select each descendant's own undone periods within a backfill's range, parents first.

    With ``repeat``, that includes all whose parents run again. A period in progress is included,
    because its run may fail or give up. Raises ``InvalidInput`` for too many jobs or periods.
    """
    if (chain := find_descendants(reader, root.job, MAX_DOWNSTREAM)) is None:
        message = f"takes at most {MAX_DOWNSTREAM} jobs; backfill them in parts"
        raise InvalidInput.of("downstream", message, "too_large")
    selected = {root.job.id: root}
    for job, parent_ids in chain[1:]:
        parents = [selected[parent_id] for parent_id in parent_ids]
        rerun = [
            _list_spans(job, parent, [period.key.time for period in parent.wanted])
            for parent in parents
        ]
        whole = [_list_spans(job, parent, parent.scheduled) for parent in parents]
        times = _list_times(reader, job, whole, rerun, named=can_see(job))
        times = times[-1:] if only_latest else times
        wanted, uncertain = [], 0
        for period in reader.load_periods(job, list(map(PeriodKey, times))).values():
            again = repeat and any(is_within(spans, period.key.time) for spans in rerun)
            exclusion = find_exclusion_reason(
                period, consent._replace(settled=again, unknown=again)
            )
            wanted += [period] if exclusion in (None, ExclusionReason.IN_PROGRESS) else []
            if exclusion is ExclusionReason.UNCERTAIN:
                uncertain += 1
        selected[job.id] = Selection(
            job=job,
            scheduled=times,
            wanted=wanted,
            uncertain=uncertain,
            parent_ids=_list_followed(root, parents),
        )
    # A job with only uncertain periods gets a backfill too, which ends at once and reports them.
    _, *descendants = selected.values()
    return [selection for selection in descendants if selection.wanted or selection.uncertain]


class Blockade(NamedTuple):
    """The periods of a job that follows a backfill, for which other parents will not let it run."""

    job: Job
    periods: int
    needs: Sequence[Need]
    """One for each of those parents."""


def find_blockades(reader: PeriodReader, selections: Sequence[Selection]) -> list[Blockade]:
    """Find the selected periods that lack a result which none of the ``selections`` will give."""
    root, *followers = selections
    coming = {root.job.id: {period.key.time for period in root.wanted}}
    found = []
    for selection in followers:
        job, needs = selection.job, dict[str, Need]()
        coming[job.id] = set()
        for period in selection.wanted:
            lacking = [
                check.need
                for check in check_needs_of_period(reader, job, period)
                if not _will_be_met(reader, check, coming.get(check.need.id, ()))
            ]
            needs |= {need.id: need for need in lacking}
            coming[job.id] |= set() if lacking else {period.key.time}
        if needs:
            blocked = len(selection.wanted) - len(coming[job.id])
            found.append(Blockade(job, blocked, list(needs.values())))
    return found


def _will_be_met(reader: PeriodReader, check: CheckedNeed, coming: Collection[Millis]) -> bool:
    """Whether a need is met, or will be once its parent has run for the ``coming`` times."""
    need, parent = check.need, check.parent.subject
    if need.period in coming or (need.since is not None and any(map(need.accepts, coming))):
        return True
    if isinstance(parent, Job) and parent.spec.target.uses_since and coming:
        return (need.period or 0) <= max(coming) or not is_stuck(reader, check)
    return check.status is NeedStatus.NOT_NEEDED or not is_stuck(reader, check)


def _list_followed(root: Selection, parents: Sequence[Selection]) -> tuple[str, ...]:
    """Return the nearest ancestors that get a backfill."""
    ids = (
        job_id
        for parent in parents
        for job_id in ([parent.job.id] if parent.wanted or parent is root else parent.parent_ids)
    )
    return tuple(dict.fromkeys(ids))


def _list_spans(job: Job, parent: Selection, times: Sequence[Millis]) -> list[Span]:
    return list_spans(job.spec.schedule, parent.job.spec.schedule, times)


def _list_times(
    reader: PeriodReader, job: Job, *choices: Sequence[Sequence[Span]], named: bool
) -> Sequence[Millis]:
    """List a job's planned times within the first choice of spans that has few enough."""
    schedule, count = job.spec.schedule, 0
    end = min(reader.now + 1, reader.first_unplanned(job) or reader.now + 1)
    for choice in choices:
        if not (spans := [own for own in choice if own]):
            return []
        since, until = min(own[0][0] for own in spans), min(end, max(own[-1][1] for own in spans))
        if (count := schedule.count(since, until) if since < until else 0) <= MAX_PERIODS:
            times = schedule.between(since, until) if count else []
            return [time for time in times if any(is_within(own, time) for own in spans)]
    subject = f"job {job.name!r}" if named else "another job"
    raise InvalidInput.of("downstream", f"for {subject}, {_describe_excess(count)}", "too_large")


def _describe_excess(count: int) -> str:
    return (
        f"the range has {count:,} scheduled times, and a backfill takes at most {MAX_PERIODS:,}; "
        "choose a shorter range"
    )


def _unknown_history_error(newest: Period, timezone: str) -> InvalidInput:
    time = describe_time(newest.key.time, timezone)
    if newest.reason is Cause.HISTORY_EXPIRED:
        cause = f"the history up to {time} has expired"
    else:
        cause = f"around {time} the job ran under another schedule"
    message = (
        f"{cause}, so Tocsin cannot tell which periods have succeeded; begin after that time, "
        "repair the job, or run all periods"
    )
    return InvalidInput.of("from", message, newest.reason.value)
