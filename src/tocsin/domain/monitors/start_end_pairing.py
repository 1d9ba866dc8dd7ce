"""Match reports to the runs of a monitor."""

from collections.abc import Mapping

from msgspec.structs import replace

from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.monitors.due_times import (
    due_after_report,
    due_after_run,
    earliest_report_time,
    report_deadline,
    stale_at,
)
from tocsin.domain.monitors.model import LONGEST_RUN, MonitorSpec
from tocsin.domain.monitors.state import MonitorState, Report, ReportStatus, Run, RunEnd
from tocsin.domain.monitors.usual_duration import find_usual_limit

NEGLIGIBLE_DELAY: Millis = 5 * SECOND
"""A report delayed by no more than this counts as prompt, since clients round timestamps."""

MAX_LIVE_RUNS = 100
MAX_PAST_RUNS = 10
"""How many ended runs, and how many expired ones, are remembered for late reports."""


def is_delayed(report: Report) -> bool:
    """Whether a report was queued or arrived noticeably later than the event that it describes."""
    return report.queued or (report.delay or 0) > NEGLIGIBLE_DELAY


def find_run(state: MonitorState, run_id: str) -> Run | None:
    """Return the newest run with the given id. An empty id matches runs that have none."""
    return next((run for run in reversed(state.runs) if run.id == run_id), None)


def find_continued_run(spec: MonitorSpec, state: MonitorState, start: Report) -> Run | None:
    """Return the existing run that a start report belongs to; ``None`` if it begins a new run."""
    run = find_run(state, start.run)
    if run is None or (run.expired and not run.id):
        return None
    separable = run.expired or _run_may_have_died(spec, state, run, start.happened_at)
    return None if separable and _is_next_run(spec, run, start.happened_at) else run


def _run_may_have_died(spec: MonitorSpec, state: MonitorState, run: Run, at: Millis) -> bool:
    """Whether an unfinished run may have died, so that a start with its id could be a new run."""
    # No run with this id has ended before, so the client seems to use a new id for each run. A
    # second start with this id then belongs to the unfinished run.
    if run.id and run.id not in state.ended:
        return False
    if spec.longest_run is None:
        return True
    # With `longest_run`, runs may overlap, so a second start need not mean that the first run died.
    # Treat it as a new run only if no heartbeats are expected, since those of two runs could not be
    # told apart, and only after the first run's grace period.
    return stale_at(spec, run) is None and at > report_deadline(spec, run.started_at)


def _is_next_run(spec: MonitorSpec, run: Run, at: Millis) -> bool:
    """Whether a start report probably begins a new run: one is due and ``run`` has gone silent."""
    due = due_after_report(spec, run.started_at)
    silent = at - run.seen_at > run.seen_at - run.started_at
    return silent and due is not None and at >= earliest_report_time(spec, due)


def add_run(state: MonitorState, report: Report) -> MonitorState:
    """Add the run that a report starts to the monitor's state.

    If there are already ``MAX_LIVE_RUNS`` unexpired runs, the new one replaces the newest of them,
    so that the earliest deadlines are kept.
    """
    run = Run(
        id=report.run,
        started_at=report.happened_at,
        seen_at=report.at,
        has_heartbeat=report.status is ReportStatus.HEARTBEAT,
        client_time=report.client_time,
        wait_until=report.at + min(report.delay, MINUTE) if report.delay else 0,
        usual_limit=find_usual_limit(state.durations, report.happened_at),
    )
    expired = [open_run for open_run in state.runs if open_run.expired and open_run.id != run.id]
    live = [open_run for open_run in state.runs if not open_run.expired]
    return replace(state, runs=(*expired[-MAX_PAST_RUNS:], *live[: MAX_LIVE_RUNS - 1], run))


def replace_run(state: MonitorState, old: Run, new: Run) -> MonitorState:
    """Return the monitor state with the run ``old`` replaced by ``new``."""
    return replace(state, runs=tuple(new if run is old else run for run in state.runs))


def end_run(
    spec: MonitorSpec, state: MonitorState, report: Report
) -> tuple[Run | None, MonitorState]:
    """Remove the runs that a report ends; return the newest of them, if any, and the new state."""
    closed = _match_runs_to_report(spec, state, report) if state.runs else ()
    if closed:
        runs = tuple(run for run in state.runs if run not in closed)
        state = replace(state, runs=runs, overlapped=sum(not run.expired for run in closed) > 1)
    if report.run:
        end = RunEnd(status=report.status, at=report.happened_at, client_time=report.client_time)
        state = record_run_ends(state, {report.run: end})
    return closed[-1] if closed else None, state


def _match_runs_to_report(spec: MonitorSpec, state: MonitorState, report: Report) -> list[Run]:
    runs = [run for run in state.runs if run.id == report.run]
    if report.run and len(runs) == 1:
        return runs
    # No run has the report's id. The client may send an id with only the start or only the end of a
    # run, so match each unexpired run if either the run or the report has no id.
    if not runs:
        runs = [run for run in state.runs if not run.expired and not (run.id and report.run)]
    if is_delayed(report):
        runs = [run for run in runs if run.started_at <= report.happened_at]
    may_overlap = spec.longest_run is not None and len(runs) > 1
    # Which start the result belongs to is a guess. Unless the duration fits the newest, it ends
    # them all, so the death of one of two overlapping runs may raise no alert.
    if may_overlap and not _has_usual_duration(spec, state, runs[-1], report):
        return runs
    # The result belongs to the newest run, and also ends those that have expired. An earlier run
    # that is still open keeps its deadline.
    return [run for run in runs if run.expired or run is runs[-1]]


def _has_usual_duration(spec: MonitorSpec, state: MonitorState, run: Run, result: Report) -> bool:
    """Whether a run took as long as the previous one, within 10% of the schedule's interval."""
    following = due_after_report(spec, run.last_start)
    if following is None or state.duration is None or state.overlapped:
        return False
    difference = result.happened_at - run.last_start - state.duration
    return abs(difference) <= (following - run.last_start) // 10


def record_run_ends(state: MonitorState, ends: Mapping[str, RunEnd]) -> MonitorState:
    """Record the outcomes of recent runs by run id, to recognize late and duplicate reports."""
    ended = (*(run_id for run_id in state.ended if run_id not in ends), *ends)[-MAX_PAST_RUNS:]
    merged = {**state.ends, **ends}
    return replace(
        state, ended=ended, ends={run_id: merged[run_id] for run_id in ended if run_id in merged}
    )


def count_failure(
    spec: MonitorSpec, before: MonitorState, after: MonitorState, report: Report, began: Millis
) -> MonitorState:
    """Count the failure that ended a run, unless the same run has already been counted.

    That is so if the run was counted when it timed out, or if it is a retry, with the same run id,
    that began before a report could count for the next due time.
    """
    previous = before.ends.get(report.run)
    until = 0 if previous is None else previous.counted_until
    expired = (run for run in before.runs if run.expired and run not in after.runs)
    is_counted = began < until or any(run.is_counted for run in expired)
    failures = before.failures if is_counted else before.failures + 1
    after = replace(after, failures=max(1, failures))
    if not report.run:
        return after
    if began >= until:
        due = due_after_run(spec, began, report.happened_at)
        until = began + LONGEST_RUN if due is None else earliest_report_time(spec, due)
    end = replace(after.ends[report.run], counted_until=until)
    return replace(after, ends=after.ends | {report.run: end})


def measure_run_duration(run: Run | None, result: Report) -> Millis | None:
    """Return a run's duration without mixing client and server clocks; ``None`` if unknown."""
    if result.duration is not None or run is None:
        return result.duration
    if run.client_time is not None and result.client_time is not None:
        return max(0, result.client_time - run.client_time)
    return max(0, result.happened_at - run.last_start)
