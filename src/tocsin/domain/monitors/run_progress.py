"""Apply the reports that a source's scheduler sends between a run's start and its result.

They announce a delay, an *obstacle* (the reason why a run cannot start or go on), or the success of
one part of the run.
"""

from msgspec.structs import replace

from tocsin.domain.instant import DAY, Millis
from tocsin.domain.monitors.diagnosis import describe_failure
from tocsin.domain.monitors.start_end_pairing import find_run, replace_run
from tocsin.domain.monitors.state import MonitorState, Report, Run

MAX_DELAY: Millis = 7 * DAY
"""How far all delays together can move a run's time limit."""

MAX_PARTS = 1_000


def postpone(run: Run, report: Report) -> Run:
    """Record when the scheduler will continue a run, if the report announces a delay."""
    if report.resumes_in is None:
        return run
    at = min(report.happened_at + report.resumes_in, run.started_at + MAX_DELAY)
    return replace(run, resumes_at=max(run.resumes_at, at))


def record_naming(state: MonitorState, report: Report) -> MonitorState:
    """Record that the process of a log report's run is alive."""
    if not report.run or (run := find_run(state, report.run)) is None:
        return state
    named_at = max(run.named_at, report.happened_at)
    return replace_run(state, run, replace(run, named_at=named_at, is_overtaken=False))


def record_obstacle(state: MonitorState, report: Report) -> MonitorState:
    """Record why a run cannot start or go on."""
    obstacle = describe_failure(report)[0]
    if report.blocked and (run := find_run(state, report.run)):
        since = run.blocked_at or report.happened_at
        state = replace_run(state, run, replace(run, blocked_at=since, obstacle=obstacle or ""))
    return replace(state, obstacle=obstacle)


def end_part(state: MonitorState, report: Report) -> tuple[MonitorState, bool]:
    """Record a part's success; also return whether that completes its run.

    Parts run on different machines, so their reports arrive in any order, and may be repeated.
    """
    run, early = find_run(state, report.run), dict(state.early_parts)
    # The run has already ended: another of its parts failed, or this report is a repeat.
    if run is None and report.run in state.ended:
        return state, False
    if report.part:
        early[report.part] = report.new_parts
    is_complete = False
    if run is not None:
        unchecked = list(run.parts or (() if report.part else report.new_parts))
        is_awaited, unfinished = bool(unchecked), []
        while unchecked:
            if (part := unchecked.pop()) in early:
                unchecked += early.pop(part)
            else:
                unfinished.append(part)
        after = replace(
            postpone(run, report), parts=tuple(unfinished[:MAX_PARTS]), seen_at=report.at
        )
        state, is_complete = replace_run(state, run, after), is_awaited and not unfinished
    size = len(early) + sum(map(len, early.values()))
    while size > 2 * MAX_PARTS:
        size -= 1 + len(early.pop(next(iter(early))))
    return replace(state, early_parts=early), is_complete
