"""What follows from changes by hand: a pause, a resumption, another definition."""

from dataclasses import replace

from tocsin.domain.alerts.incident import Trouble
from tocsin.domain.alerts.signal import Sign
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.expect import deadline_of, first_due
from tocsin.domain.monitors.model import Health, Monitor, MonitorSpec
from tocsin.domain.monitors.outcome import next_look, signal, turn
from tocsin.domain.monitors.watch import ENDED_KEPT, Step, Transition, Watch

PAUSED_BY = "paused by "
"""How the detail of a pause begins."""


def begin(spec: MonitorSpec, now: Millis) -> Watch:
    """The state of a new monitor."""
    watch = Watch(since=now, due_at=first_due(spec, now))
    return replace(watch, look_at=next_look(spec, watch))


def pause(
    monitor: Monitor, watch: Watch, now: Millis, *, until: Millis | None, by: str = ""
) -> Step:
    """Expect nothing of it, until it is resumed or until an instant."""
    after = replace(watch, wait_until=until, due_at=None, runs=(), told=False)
    signals = (signal(monitor, Sign.SET_ASIDE, now),) if watch.told else ()
    detail = PAUSED_BY + by if by else None
    return turn(monitor, watch, after, Health.PAUSED, now, detail=detail, signals=signals)


def resume(monitor: Monitor, watch: Watch, now: Millis) -> Step:
    """Expect it again, from now on; nobody knows how it is."""
    after = replace(
        watch,
        wait_until=None,
        due_at=first_due(monitor.spec, now),
        failures=0,
        misses=0,
        failed_at=None,
        error=None,
        told=False,
    )
    return turn(monitor, watch, after, Health.UNKNOWN, now, detail="resumed")


def cancel(monitor: Monitor, watch: Watch, now: Millis, run_id: str | None = None) -> Step | None:
    """Stop waiting for a live run, or for all of them; ``None`` where there is none.

    Its health stays: a run that was cancelled has neither failed nor succeeded.
    """
    over = [run for run in watch.runs if run_id in {None, run.id}]
    if not over:
        return None
    due = watch.due_at
    if due is not None and due <= now and not all(run.given_up for run in over):
        due = first_due(monitor.spec, now)  # A fire time that the run outlasted is forgiven.
    after = replace(
        watch,
        due_at=due,
        runs=tuple(run for run in watch.runs if run not in over),
        ended=(*watch.ended, *(run.id for run in over if run.id))[-ENDED_KEPT:],
    )
    return Step(watch=replace(after, look_at=next_look(monitor.spec, after)))


def revise(monitor: Monitor, before: MonitorSpec, watch: Watch, now: Millis) -> Step:
    """Go by another definition; ``monitor`` has it already.

    What it missed by the schedule before says nothing any more.
    """
    spec = monitor.spec
    if spec.schedule == before.schedule or watch.health is Health.PAUSED:
        same = replace(watch, look_at=next_look(spec, watch))
        return Step(watch=same)
    after = replace(watch, due_at=first_due(spec, now))
    if watch.told and watch.health is Health.NEW:
        return _set_aside(monitor, watch, after, now, Health.NEW)
    if watch.health is Health.DOWN and watch.trouble is Trouble.MISSED:
        detail = "its schedule was changed"
        return _set_aside(monitor, watch, after, now, Health.UNKNOWN, detail=detail)
    return turn(monitor, watch, after, watch.health, watch.since, trouble=watch.trouble)


def set_back(monitor: Monitor, watch: Watch, now: Millis) -> Step | None:
    """Take back what a clock that was ahead has made of a monitor; ``None``: nothing.

    What was not heard of it in a time that has not come yet says nothing.
    """
    times = (watch.since, watch.heard_at, watch.succeeded_at, watch.failed_at, watch.missed_at)
    ahead = any(at is not None and at > now for at in times)
    new = watch.health is Health.NEW
    too_soon = new and watch.told and deadline_of(monitor.spec, watch.due_at or 0) > now
    missed = watch.health is Health.UP and watch.misses > 0
    if not (ahead or too_soon or missed):
        return None
    after = replace(
        watch,
        since=min(watch.since, now),
        heard_at=_by(watch.heard_at, now),
        succeeded_at=_by(watch.succeeded_at, now),
        failed_at=_by(watch.failed_at, now),
        missed_at=None,
        began_at=_by(watch.began_at, now),
        due_at=None if watch.health is Health.PAUSED else first_due(monitor.spec, now),
        runs=tuple(
            replace(run, started_at=min(run.started_at, now), heard_at=min(run.heard_at, now))
            for run in watch.runs
        ),
        misses=0 if missed else watch.misses,
    )
    detail = "the clock was set back"
    silent = watch.trouble is not None and watch.trouble is not Trouble.FAILED
    if too_soon or (silent and watch.since > now):
        health = Health.NEW if new else Health.UNKNOWN
        return _set_aside(monitor, after, after, now, health, detail=detail)
    step = turn(monitor, after, after, watch.health, after.since, trouble=watch.trouble)
    if watch.since <= now:
        return step
    # The history forgets what lies ahead.
    again = Transition(
        at=after.since,
        before=watch.health,
        health=watch.health,
        trouble=watch.trouble,
        detail=detail,
    )
    return replace(step, transitions=(again,))


def _set_aside(
    monitor: Monitor,
    before: Watch,
    after: Watch,
    now: Millis,
    health: Health,
    *,
    detail: str | None = None,
) -> Step:
    """Forget what was missed; who was told of it hears no more."""
    signals = (signal(monitor, Sign.SET_ASIDE, now),) if before.told else ()
    after = replace(after, told=False, wait_until=None, misses=0)
    return turn(monitor, before, after, health, now, detail=detail, signals=signals)


def _by(at: Millis | None, now: Millis) -> Millis | None:
    return None if at is None else min(at, now)
