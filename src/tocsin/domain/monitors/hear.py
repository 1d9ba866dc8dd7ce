"""What follows from a report."""

from msgspec.structs import replace

from tocsin.domain.alerts.incident import Trouble
from tocsin.domain.alerts.signal import Sign
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.change import resume
from tocsin.domain.monitors.expect import deadline_of, due_after, due_after_run, run_limit, stale_at
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.outcome import NOTED_LATE, signal, turn
from tocsin.domain.monitors.watch import ENDED_KEPT, RUNS_KEPT, Report, Run, Said, Step, Watch

LONGEST_ERROR = 500

SKEW: Millis = 5 * MINUTE
"""So much a program's clock may differ from the server's, where reports by both are compared."""

RETRIED: Millis = 2 * MINUTE
"""A start that comes again within this was sent twice; a later one is a heartbeat."""

# Members as names of the module: see domain/value.py.
_SUCCEEDED = Said.SUCCEEDED
_UP = Health.UP


def hear(monitor: Monitor, watch: Watch, report: Report) -> Step:
    """The state of a monitor after a report.

    A log, what is about a run that has ended, and what is older than the newest report change
    nothing, except that a run that is known to have ended is not waited for any longer. While a
    monitor is paused nothing changes at all, unless its reports are to end the pause.
    """
    return _routine(monitor, watch, report) or _any(monitor, watch, report)


def _routine(monitor: Monitor, watch: Watch, report: Report) -> Step | None:
    """What ``_any`` decides for most pings: a bare, timely success of a monitor that is well."""
    at, due = report.at, watch.due_at
    bare = report.told_at is report.duration is None and report.details is None and not report.run
    calm = watch.failed_at is watch.pending_at is watch.wait_until is None and watch.trouble is None
    if not (bare and calm and report.said is _SUCCEEDED and watch.health is _UP):
        return None
    if watch.runs or watch.told or due is None or watch.heard_at is None:
        return None
    if not max(watch.since, watch.heard_at, watch.began_at or 0) < at < due + NOTED_LATE:
        return None
    due = _later(watch, due_after(monitor.spec, at))
    after = replace(
        watch,
        due_at=due,
        look_at=None if due is None else deadline_of(monitor.spec, due),
        heard_at=at,
        by_its_clock=False,
        began_at=at,
        succeeded_at=at,
        failures=0,
        misses=0,
        error=None,
    )
    return Step(watch=after)


def _any(monitor: Monitor, watch: Watch, report: Report) -> Step:
    at = report.happened_at
    if watch.health is Health.PAUSED:
        if report.said is Said.LOG or not monitor.spec.resume_on_report:
            return Step(watch=watch)
        return _resumed(monitor, watch, report)
    if report.said is Said.LOG:
        if report.pending:
            watch = replace(watch, pending_at=at, details=report.details or watch.details)
        return Step(watch=watch)
    if _is_known(watch, report):
        return Step(watch=watch)
    if _is_old(watch, report):
        return _old(monitor, watch, report)
    if watch.heard_at is None or at >= watch.heard_at:
        watch = replace(watch, heard_at=at, by_its_clock=report.told_at is not None)
    if report.details is not None or watch.pending_at is not None:
        watch = replace(watch, details=report.details or watch.details, pending_at=None)
    match report.said:
        case Said.STARTED:
            return _started(monitor, watch, report, at)
        case Said.HEARTBEAT:
            return _heartbeat(monitor, watch, report, at)
        case Said.SUCCEEDED:
            return _succeeded(monitor, watch, report, at)
        case _:
            return _failed(monitor, watch, report, at)


def _is_known(watch: Watch, report: Report) -> bool:
    """Whether it was sent twice, or is about a run that has ended."""
    if report.run:
        return report.run in watch.ended
    if report.told_at is None:
        return False
    last = {
        Said.STARTED: watch.began_at,
        Said.HEARTBEAT: watch.beat_at,
        Said.SUCCEEDED: watch.succeeded_at,
        Said.FAILED: watch.failed_at,
    }
    return report.told_at == last[report.said]


def _resumed(monitor: Monitor, watch: Watch, report: Report) -> Step:
    first = resume(monitor, watch, report.at)
    following = hear(monitor, first.watch, report)
    return Step(
        watch=following.watch,
        transitions=(*first.transitions, *following.transitions),
        signals=(*first.signals, *following.signals),
    )


def _is_old(watch: Watch, report: Report) -> bool:
    """Whether a report says by its own time that it is older than the newest one."""
    if report.told_at is None or watch.heard_at is None:
        return False
    newest = min(watch.heard_at, report.at)  # Unless the server's clock was set back.
    return report.told_at < (newest if watch.by_its_clock else newest - SKEW)


def _old(monitor: Monitor, watch: Watch, report: Report) -> Step:
    if report.said not in {Said.SUCCEEDED, Said.FAILED}:
        return Step(watch=watch)
    _, rest = _end(watch, report, by=report.happened_at)
    after = replace(watch, runs=rest.runs, ended=rest.ended)
    return turn(monitor, watch, after, watch.health, watch.since, trouble=watch.trouble)


def _started(monitor: Monitor, watch: Watch, report: Report, at: Millis) -> Step:
    known = next(
        (run for run in watch.runs if run.id == report.run and (report.run or not run.given_up)),
        None,
    )
    if known is None or not (report.run or report.continues):
        return _alive(monitor, watch, _begun(monitor, watch, report, at), at)
    if not known.beats and at - known.started_at < RETRIED:
        return _alive(monitor, watch, watch, at)
    return _heartbeat(monitor, watch, report, at)


def _begun(monitor: Monitor, watch: Watch, report: Report, at: Millis) -> Watch:
    """The state with one more run."""
    beats = report.said is Said.HEARTBEAT
    run = Run(id=report.run, started_at=at, heard_at=report.at, beats=beats)
    return replace(
        watch,
        runs=(*watch.runs, run)[-RUNS_KEPT:],
        due_at=_later(watch, due_after(monitor.spec, at)),
        began_at=max(watch.began_at or 0, at),
        misses=0,
    )


def _heartbeat(monitor: Monitor, watch: Watch, report: Report, at: Millis) -> Step:
    found = _run_of(watch, report)
    after = replace(watch, beat_at=at)
    if found is None:
        if report.run:
            after = _begun(monitor, after, report, at)  # Its start was not heard.
        return _alive(monitor, watch, after, at)
    revived = found.given_up and watch.trouble is Trouble.STALE
    # What takes too long is told once, however often it is heard of.
    given_up = found.given_up and not revived and run_limit(monitor.spec, found) <= at
    alive = replace(found, heard_at=report.at, beats=True, given_up=given_up)
    after = replace(after, runs=tuple(alive if run is found else run for run in watch.runs))
    if watch.health is Health.DOWN and revived and not _another_is_stale(monitor, after):
        return _recovered(monitor, watch, after, at)
    return _alive(monitor, watch, after, at)


def _another_is_stale(monitor: Monitor, watch: Watch) -> bool:
    """Whether the heartbeats of some run are still missing that stopped since it went down."""
    return any(
        run.given_up and (stale_at(monitor.spec, run) or 0) >= watch.since for run in watch.runs
    )


def _succeeded(monitor: Monitor, watch: Watch, report: Report, at: Millis) -> Step:
    began, after = _end(watch, report, by=report.at)
    due_at = _later(watch, due_after_run(monitor.spec, began, at))
    after = replace(after, due_at=due_at, succeeded_at=at)
    if watch.failed_at is not None and began < watch.failed_at:
        # An older run than the one that failed: it proves nothing.
        return _alive(monitor, watch, after, at)
    return _recovered(monitor, watch, after, at)


def _failed(monitor: Monitor, watch: Watch, report: Report, at: Millis) -> Step:
    began, after = _end(watch, report, by=report.at)
    error = report.error
    if error is None and report.exit_status is not None:
        error = f"exit status {report.exit_status}"
    after = replace(
        after,
        due_at=_later(watch, due_after_run(monitor.spec, began, at)),
        failed_at=at,
        failures=watch.failures + 1,
        misses=0,
        error=None if error is None else error[:LONGEST_ERROR],
    )
    if after.failures < monitor.spec.failures and watch.health is not Health.DOWN:
        return _alive(monitor, watch, after, at)
    since = watch.since if watch.health is Health.DOWN else at
    down = replace(after, told=True, trouble=Trouble.FAILED, since=since, wait_until=None)
    return turn(
        monitor,
        watch,
        down,
        Health.DOWN,
        at,
        trouble=Trouble.FAILED,
        detail=after.error,
        signals=(signal(monitor, Sign.DOWN, at, down),),
    )


def _later(watch: Watch, due: Millis | None) -> Millis | None:
    """What is due next; the end of an older run does not ask again for what has come."""
    return None if due is None or watch.due_at is None else max(due, watch.due_at)


def _alive(monitor: Monitor, watch: Watch, after: Watch, at: Millis) -> Step:
    """A sign of life, which ends every trouble but a proven one."""
    if watch.health is Health.DOWN:
        return turn(monitor, watch, after, Health.DOWN, watch.since, trouble=watch.trouble)
    signals = (signal(monitor, Sign.UP, at),) if watch.told else ()
    after = replace(after, told=False, wait_until=None, misses=0)
    return turn(monitor, watch, after, Health.UP, at, signals=signals)


def _recovered(monitor: Monitor, watch: Watch, after: Watch, at: Millis) -> Step:
    signals = (signal(monitor, Sign.UP, at),) if watch.told else ()
    after = replace(
        after, told=False, wait_until=None, failures=0, misses=0, failed_at=None, error=None
    )
    return turn(monitor, watch, after, Health.UP, at, signals=signals)


def _run_of(watch: Watch, report: Report) -> Run | None:
    """The live run that a report is about; without an id the last one that has none."""
    for run in reversed(watch.runs):
        if run.id == report.run:
            return run
    return None


def _end(watch: Watch, report: Report, *, by: Millis) -> tuple[Millis, Watch]:
    """When the run began that a report ends, and the state without it.

    One without an id ends every run without one that had begun ``by`` an instant.
    """
    run, at = _run_of(watch, report), report.happened_at
    began = at - (report.duration or 0) if run is None else run.started_at
    duration = report.duration
    if duration is None and run is not None:
        duration = max(0, at - began)
    if report.run:
        runs = tuple(one for one in watch.runs if one.id != report.run)
        ended = (*watch.ended, report.run)[-ENDED_KEPT:]
    else:
        runs = watch.runs and tuple(one for one in watch.runs if one.id or one.started_at > by)
        ended = watch.ended
    return began, replace(
        watch,
        runs=runs,
        ended=ended,
        began_at=max(watch.began_at or 0, began),
        duration=watch.duration if duration is None else duration,
    )
