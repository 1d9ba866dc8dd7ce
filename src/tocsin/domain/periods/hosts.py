"""What the runs of a period on all runners have left on the hosts.

A rerun leaves out the hosts whose success still describes them. It no longer does after an edit of
the command, a rollback, or a run with other values.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile

from msgspec.structs import replace

from tocsin.domain.executions.model import Attempt, Execution, State
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.jobs.model import Job
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period, PeriodState
from tocsin.domain.runners.progress import has_started
from tocsin.domain.runners.rolling_runs import has_same_work
from tocsin.domain.targets.command import CommandTarget


def add_hosts(
    reader: PeriodReader, job: Job, periods: Mapping[PeriodKey, Period]
) -> Mapping[PeriodKey, Period]:
    """Return a job's periods, each with what its runs have left on the hosts."""
    target = job.spec.target
    if not (isinstance(target, CommandTarget) and target.all_runners):
        return periods
    begun = [period for period in periods.values() if period.runs or period.done_singly]
    is_wanted = target.at_once is not None and any(
        own.state is not PeriodState.DONE for own in begun
    )
    newest = reader.list_newest_calls(job) if is_wanted else ()
    return {**periods, **{period.key: _judge(job, period, newest) for period in begun}}


def _judge(job: Job, period: Period, newest: Sequence[Execution]) -> Period:
    runs = list(takewhile(lambda run: run.state is not State.SUCCEEDED, period.runs))
    later = list(_find_later_rolls(job, runs, newest))
    is_rolled_back = any(run.context and run.context.rolled_back for run in runs)
    done = set() if later else _list_successes(list(_find_valid_attempts(job, runs)))
    done.update(() if later or is_rolled_back else period.done_singly)
    ever = _list_successes([attempt for run in runs for attempt in reversed(run.attempts)])
    overtaking = (
        run.finished_at or 0
        for run in later
        if run.state is State.SUCCEEDED
        and run.logical_time > period.key.time  # The repair of an older deploy replaces nothing.
        and _given_values(job, run) != _given_values(job, runs[0])
    )
    return replace(
        period,
        done_runners=tuple(sorted(done)),
        repeated_runners=tuple(sorted(ever - done)),
        overtaken_at=max(overtaking, default=None),
    )


def _find_valid_attempts(job: Job, runs: Sequence[Execution]) -> Iterator[Attempt]:
    """Yield the attempts since a period's last rollback, edit or other inherited value."""
    inherited = next(filter(None, map(_inherited_values, runs)), None)
    for run in runs:
        if (run.context or NO_CONTEXT).rolled_back:
            return
        if (_inherited_values(run) or inherited) != inherited:
            return
        for attempt in reversed(run.attempts):
            if not has_same_work(attempt, job.spec.target):
                return
            yield attempt


def _find_later_rolls(
    job: Job, runs: Sequence[Execution], newest: Sequence[Execution]
) -> Iterator[Execution]:
    """Yield the runs that have reached hosts with other values since the last of ``runs`` did."""
    if (last := next((run for run in runs if run.first_started_attempt), None)) is None:
        return
    values = _given_values(job, last), _inherited_values(last)
    own = {run.id for run in runs}
    for run in (run for run in newest if run.id not in own):
        is_later = run.finished_at is None or run.finished_at > (last.finished_at or 0)
        has_begun = run.state is State.SUCCEEDED or run.first_started_attempt or run.deferred
        if is_later and has_begun and (_given_values(job, run), _inherited_values(run)) != values:
            yield run


def _list_successes(attempts: Sequence[Attempt]) -> set[str]:
    """Return the hosts whose last command has succeeded, given attempts with the newest first."""
    shares = (share for attempt in reversed(attempts) for share in attempt.shares.items())
    last = {name: share["status"] for name, share in shares if has_started(share)}
    return {name for name, status in last.items() if status == "succeeded"}


def _given_values(job: Job, run: Execution) -> Mapping[str, str]:
    return with_defaults(job.spec.params, (run.context or NO_CONTEXT).params)


def _inherited_values(run: Execution) -> Mapping[str, str] | None:
    return (run.context or NO_CONTEXT).inherited
