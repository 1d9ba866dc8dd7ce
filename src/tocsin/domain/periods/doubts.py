"""Whether any call can have done the work of a period that is not done.

``find_doubt`` is the one rule for that. A period with a doubt has the status Check, so Repair does
not preselect it, a plain repair leaves it out, and a retry or a backfill warns or leaves it out.
Its state does not change. To add a reason, add a ``DoubtKind``, a function in ``_FINDERS``, and its
description.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property

import msgspec
from msgspec.structs import replace

from tocsin.domain.executions.after_attempt import is_retried_kind
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution, Reason, State
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.executions.since_windows import find_window, window_includes
from tocsin.domain.executions.unknown_outcomes import has_timed_out, may_have_worked, was_aborted
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobStatus, Track
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.periods.catching_up import find_carried_over
from tocsin.domain.periods.descriptions import format_period
from tocsin.domain.periods.identity import PeriodKey, find_trigger_id
from tocsin.domain.periods.marks import MarkKind
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.spans import find_date, find_own_span, find_span, list_counterparts
from tocsin.domain.periods.starts import was_scheduled
from tocsin.domain.periods.state import Cause, Doubt, DoubtKind, Period, PeriodState, Status
from tocsin.domain.periods.tracking import find_track, is_dated, is_tracked_run, tracks_schedule
from tocsin.domain.schedule.zones import describe_time

_NOT_DONE = frozenset({PeriodState.OPEN, PeriodState.DROPPED})


class _History:
    """What the periods of one job share. Each part is read when the first period needs it."""

    def __init__(self, reader: PeriodReader, job: Job, periods: Sequence[Period]) -> None:
        self.reader, self.job, self._periods = reader, job, periods

    def is_strict(self, period: Period) -> bool:
        """Whether a period is tracked, or its job must never repeat a call."""
        if self.job.spec.delivery is DeliveryMode.AT_MOST_ONCE:
            return True
        if is_tracked_run(self.job, period):
            return True
        return self._tracks_schedule if period.key.is_regular else self._tracks_triggers

    def find_start_of_search(self, period: Period) -> Millis:
        """Return after when a run by hand may do a period's work.

        That is before its time for a one-off job, and for a span that must never be repeated.
        """
        spec, time = self.job.spec, period.key.time
        if spec.schedule.is_once and period.key.is_regular:
            return min(self.job.created_at - 1, time)
        if spec.delivery is DeliveryMode.AT_MOST_ONCE and period.key.is_regular:
            with suppress(ValueError):  # An unknown time zone must not fail the transaction.
                if span := find_own_span(spec.schedule, time):
                    if find_carried_over(self.reader, self.job, span):
                        span = find_span(find_date(time, spec.schedule.timezone), 0)
                    return span.find_start(spec.schedule.timezone) - 1
        return time

    def find_end_of_search(self, period: Period) -> Millis:
        """Return until when a run by hand sends what a period's run sends.

        A trigger of a job with a date or time placeholder sends the present one. From the next
        scheduled time on, that stands for a later period.
        """
        if self._is_dated and period.key.is_regular:
            with suppress(ValueError):  # An unknown time zone must not fail the transaction.
                schedule, time = self.job.spec.schedule, period.key.time
                end = schedule.next_after(time)
                # After an edit, the next time can be a second one for the period's date.
                if end and not schedule.fires_at(time):
                    end = schedule.next_after(end)
                return end or MAX_INSTANT
        return MAX_INSTANT

    @cached_property
    def triggered(self) -> Mapping[object, Sequence[Execution]]:
        """The triggered runs since the first period that have not clearly failed, by inputs."""
        first = min(map(self.find_start_of_search, self._periods))
        last = max(map(self.find_end_of_search, self._periods))
        by_inputs: dict[object, list[Execution]] = {}
        for run in self.reader.list_triggered_runs(self.job, first + 1, last):
            if run.live or can_have_worked(run):
                by_inputs.setdefault(_identify_inputs(self.job, run), []).append(run)
        return by_inputs

    @cached_property
    def windows(self) -> Sequence[Execution]:
        """The unsuccessful runs that may have done the windows that follow the periods."""
        times = sorted(period.key.time for period in self._periods)
        return list(filter(can_have_worked, self.reader.list_failed_windows(self.job, times)))

    @cached_property
    def counterparts(self) -> Mapping[PeriodKey, Sequence[Period]]:
        """For each scheduled period, those that another of the job's schedules has for its work."""
        keys: dict[PeriodKey, list[PeriodKey]] = {}
        if past := self.reader.list_past_schedules(self.job):
            with suppress(ValueError):  # An unknown time zone must not fail the transaction.
                for key in (period.key for period in self._periods if period.key.is_regular):
                    keys[key] = list(map(PeriodKey, list_counterparts(self.job, past, key.time)))
        wanted = {counterpart for counterparts in keys.values() for counterpart in counterparts}
        found = self.reader.derive_periods(self.job, wanted) if wanted else {}
        return {
            key: [found[counterpart] for counterpart in counterparts]
            for key, counterparts in keys.items()
        }

    @cached_property
    def _tracks_schedule(self) -> bool:
        return tracks_schedule(self.reader, self.job)

    @cached_property
    def _tracks_triggers(self) -> bool:
        return find_track(self.reader, self.job) is Track.EVERY

    @cached_property
    def _is_dated(self) -> bool:
        return is_dated(self.job)


def add_doubts(
    reader: PeriodReader, job: Job, periods: Mapping[PeriodKey, Period]
) -> dict[PeriodKey, Period]:
    """Return a job's periods, each with its doubt if it has one."""
    found = dict(periods)
    undone = [period for period in periods.values() if period.state in _NOT_DONE]
    if undone and _may_have_doubts(reader, job):
        history = _History(reader, job, undone)
        found |= {
            period.key: replace(
                period, doubt=doubt, needs_consent=_needs_consent(job, period, doubt)
            )
            for period in undone
            if (doubt := find_doubt(history, period))
        }
    return found


def _needs_consent(job: Job, period: Period, doubt: Doubt) -> bool:
    """Whether a period with a doubt runs again only if a request asks for uncertain ones.

    A proxy's 502 leaves a doubt too. But the job's own policy repeats that call, so a bulk retry
    after an outage does as well.
    """
    if doubt.kind is DoubtKind.REPEATABLE_CALL:
        return False
    if job.spec.delivery is DeliveryMode.AT_MOST_ONCE or period.overtaken_at is not None:
        return True
    failed = next((run for run in period.runs if run.state is State.FAILED and run.attempts), None)
    return failed is not None and not _is_retried(job, failed.attempts[-1])


def _may_have_doubts(reader: PeriodReader, job: Job) -> bool:
    if job.status is JobStatus.CANCELLED:
        return False
    if not job.spec.schedule.is_once:
        return True
    return find_track(reader, job) is Track.EVERY or bool(reader.list_entries(job))


def find_doubt(history: _History, period: Period) -> Doubt | None:
    """Return the newest reason why a period's work may be done, preferring one that needs a check.

    What happened before the upgrade to format 7 does not count.
    """
    doubts = [doubt for find in _FINDERS for doubt in find(history, period)]
    return max(
        (doubt for doubt in doubts if doubt.at >= history.reader.upgraded_at()),
        key=lambda doubt: (doubt.kind is not DoubtKind.REPEATABLE_CALL, doubt.at),
        default=None,
    )


def has_other_run(reader: PeriodReader, job: Job, period: Period) -> bool:
    """Whether a run besides its own failed calls may have done the work of an undone period.

    Unlike ``Period.doubt``, this also judges an uncertain period, and no newer call hides that run.
    """
    history, since = _History(reader, job, [period]), reader.upgraded_at()
    finders = (find for find in _FINDERS if find is not _find_own_calls)
    return any(doubt.at >= since for find in finders for doubt in find(history, period))


def can_have_worked(run: Execution) -> bool:
    """Whether a finished run has succeeded, or has made a call that may have done its work."""
    return (
        run.state is State.SUCCEEDED or _lost_call(run) or any(map(may_have_worked, run.attempts))
    )


def needs_mark_after_extra_runs(
    reader: PeriodReader, job: Job, latest: Period, extra: Sequence[Execution]
) -> bool:
    """Whether to mark a job's latest period after ``extra`` runs that can have worked.

    The mark keeps the doubt once the history of a success has expired. It also takes the place of
    a waiting run that must never repeat a call, which its parents would otherwise start.
    """
    if all(find_window(run) and run.logical_time < latest.key.time for run in extra):
        return False
    if latest.awaits_parents:
        is_since = any(run.fire_time > latest.key.time for run in extra)
        # A run that is not blocked is taken away only if the list of undone work will show that.
        is_concerned = latest.reason is Cause.BLOCKED or (is_since and tracks_schedule(reader, job))
        return is_concerned and job.spec.delivery is DeliveryMode.AT_MOST_ONCE
    has_succeeded = any(run.state is State.SUCCEEDED for run in extra)
    return has_succeeded and replace(latest, doubt=None).status is Status.NOT_DONE


def _lost_call(run: Execution) -> bool:
    # A node claims a run shortly before it is due, and sends nothing until then.
    return was_aborted(run) and (run.finished_at or 0) >= run.due


def _find_own_calls(history: _History, period: Period) -> Iterator[Doubt]:
    for run in period.runs:
        if run.state is not State.SUCCEEDED and can_have_worked(run):
            is_strict, at = history.is_strict(period), run.finished_at or 0
            if is_strict or period.status is not Status.SKIPPED:
                is_repeatable = not is_strict and _repeats_each_call(history.job, run)
                yield Doubt(DoubtKind.REPEATABLE_CALL if is_repeatable else DoubtKind.CALL, at)


def _repeats_each_call(job: Job, run: Execution) -> bool:
    """Whether a job's own policy repeats each of a run's calls that may have worked."""
    calls = filter(may_have_worked, run.attempts)
    return not _lost_call(run) and all(_is_retried(job, attempt) for attempt in calls)


def _is_retried(job: Job, attempt: Attempt) -> bool:
    return (
        attempt.error_kind is ErrorKind.LOST
        or is_retried_kind(job.spec, attempt)
        or (job.spec.retries_one_timeout and has_timed_out(attempt))
    )


def _find_later_windows(history: _History, period: Period) -> Iterator[Doubt]:
    if history.job.spec.target.uses_since and period.is_usual and period.is_undone:
        own = {run.id for run in period.runs}
        for run in history.windows if history.is_strict(period) else ():
            if run.id not in own and window_includes(run, period.key.time):
                yield Doubt(DoubtKind.LATER_WINDOW, run.finished_at or 0)


def _find_earlier_success(history: _History, period: Period) -> Iterator[Doubt]:
    """Find the success, or the mark as done, after which a repeat has failed."""
    key, run = period.key, period.decided_by
    if run is None or run.original_fire_time is None:
        return
    mark = history.reader.load_marks(history.job.id, key.time, key.time).get(key)
    if (mark and mark.kind is MarkKind.DONE) or any(
        earlier.state is State.SUCCEEDED for earlier in period.runs
    ):
        yield Doubt(DoubtKind.EARLIER_SUCCESS, run.finished_at or 0)


def _find_runs_by_hand(history: _History, period: Period) -> Iterator[Doubt]:
    job, key = history.job, period.key
    if period.reason is Cause.EXTRA_RUN and period.mark:  # The mark outlasts the run's history.
        yield Doubt(DoubtKind.RUN_BY_HAND, period.mark.at)
    # What a trigger of a job with `{{ since }}` does follows from its window instead.
    has_window = job.spec.target.uses_since and period.is_usual
    if has_window or not (period.is_undone and history.is_strict(period) and history.triggered):
        return
    first = None if key.is_regular else next(reversed(period.runs), None)
    if first is not None and first.input is not None:
        first = history.reader.load_inputs(first)
    start, end = history.find_start_of_search(period), history.find_end_of_search(period)
    for run in history.triggered.get(_identify_inputs(job, first), ()):
        # Deliveries without parameters all look alike, although each stands for another event.
        is_other_event = (run.context or NO_CONTEXT).delivered and not run.is_custom
        is_own = find_trigger_id(run) == key.trigger_id
        # A repair makes up for a trigger, which was not meant for any work that came after it.
        asked_at = run.logical_time if run.is_repair else run.fire_time
        if start < asked_at < end and not (is_own or is_other_event):
            yield Doubt(DoubtKind.RUN_BY_HAND, run.fire_time)


def _find_counterparts(history: _History, period: Period) -> Iterator[Doubt]:
    job = history.job
    # The windows of a job with `{{ since }}` do not overlap, whatever its schedule.
    if job.spec.target.uses_since or not (period.is_undone and history.is_strict(period)):
        return
    for counterpart in history.counterparts.get(period.key, ()):
        runs = (run for run in counterpart.runs if run.live or can_have_worked(run))
        times = [run.finished_at or min(run.fire_time, history.reader.now) for run in runs]
        if counterpart.reason is Cause.EXPECTED:
            times.append(history.reader.list_past_schedules(job)[-1].until)
        elif counterpart.mark and counterpart.mark.kind in {MarkKind.DONE, MarkKind.RESTORED}:
            times.append(counterpart.mark.at)
        elif counterpart.reason is Reason.RESTORED and counterpart.decided_by:
            times.append(counterpart.decided_by.finished_at or 0)
        if times:
            yield Doubt(DoubtKind.COUNTERPART, max(times), format_period(job, counterpart))


def _find_new_time(history: _History, period: Period) -> Iterator[Doubt]:
    """Find the time that an edit has given a one-off job in place of the period's."""
    job, key = history.job, period.key
    if (at := job.spec.schedule.at) is None or not (key.is_regular and period.is_undone):
        return
    if not was_scheduled(job, history.reader.list_past_schedules(job), key.time):
        with suppress(ValueError):  # An unknown time zone must not fail the transaction.
            counterpart = describe_time(at, job.spec.schedule.timezone)
            yield Doubt(DoubtKind.COUNTERPART, job.updated_at, counterpart)


def _find_changed_hosts(history: _History, period: Period) -> Iterator[Doubt]:
    job = history.job
    if period.overtaken_at is not None:
        yield Doubt(DoubtKind.OVERTAKEN, period.overtaken_at)
    if period.repeated_runners and job.spec.delivery is DeliveryMode.AT_MOST_ONCE:
        since = max(job.updated_at, *(run.finished_at or 0 for run in period.runs))
        yield Doubt(DoubtKind.REPEAT_ON_HOSTS, since)


def _identify_inputs(job: Job, run: Execution | None) -> object:
    """Return a value that runs with the same parameters and body share; ``None`` is a usual run."""
    context = (run and run.context) or NO_CONTEXT
    params = with_defaults(job.spec.params, context.params)
    if context.handles:  # A child's inherited values follow from its period.
        params = {**params, **{k: v for offer in context.offers for k, v in offer.values.items()}}
    body: object = run.input if run else None
    if isinstance(body, str):
        # A long body is represented by its size, so two long ones of one size count as the same.
        with suppress(msgspec.DecodeError):
            body = msgspec.json.encode(msgspec.json.decode(body), order="sorted")
    return frozenset(params.items()), body


_FINDERS: Sequence[Callable[[_History, Period], Iterator[Doubt]]] = (
    _find_own_calls,
    _find_later_windows,
    _find_earlier_success,
    _find_runs_by_hand,
    _find_counterparts,
    _find_new_time,
    _find_changed_hosts,
)
