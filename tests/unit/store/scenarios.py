"""Hourly jobs with a single attempt, their runs, and their periods."""

from tests.store.rows import ended
from tests.support.build import DAY, HOUR, NOW, current_node, every, failed_attempt, job, timer
from tests.support.monitors.monitors import monitor
from tests.support.store.drive import add, change, claim_all, record, view
from tests.support.store.operations import take_steps
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.executions.model import State
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import FOREVER
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.domain.targets.http import HttpTarget
from tocsin.store.port.monitors import MonitorWithState

ON_DEMAND = Schedule(kind=OnDemand())
WINDOWED = HttpTarget(url="https://example.com/?since={{ since }}")


def parents(*entries):
    return tuple(Parent(name=entry) if isinstance(entry, str) else entry for entry in entries)


def hourly(name, *after, **fields):
    """A job that is first due at ``NOW``."""
    defaults = {
        "schedule": every(HOUR),
        "retry": RetryPolicy(max_attempts=1),
        "created_at": NOW - 1,
        "updated_at": NOW - 1,
    }
    return job(name, after=parents(*after), **defaults | fields)


async def start(store, *new):
    """Give an empty store the current format, a node and jobs."""
    await store.raise_format(0)
    await store.register(current_node())
    await add(store, *new)


async def add_monitor(store, name, schedule=None, **fields):
    new = monitor(name, schedule, created_at=NOW - 1, updated_at=NOW - 1, **fields)
    await store.add_monitor(
        MonitorWithState(monitor=new, state=initial_state(new.spec, NOW - 1)), limit=9
    )
    return new


async def finish(store, now=NOW, **ends):
    """Claim what is due, and end the calls of the named jobs with ``succeed`` or ``fail``."""
    await claim_all(store, now)
    calls = [call for call in await store.owned_claims("inc-a") if call.job.name in ends]
    await record(store, *(ends[call.job.name](call, now) for call in calls), now=now)


async def check_waits(store, now):
    await store.record_availability(now, gap=FOREVER)
    for _ in range(20):
        if not await take_steps(store, now):
            return
    raise AssertionError("the checks do not end")


def result(of, hour, state=State.SUCCEEDED, **fields):
    """A run that ended at its fire time, some hours after ``NOW``."""
    time = NOW + int(hour * HOUR)
    if state is State.FAILED:
        fields.setdefault("attempts", (failed_attempt(started_at=time),))
    return ended(of, time, state, **{"finished_at": time} | fields)


async def add_runs(store, of, *runs):
    """Store finished runs in one transaction, and move the job's timer past them."""
    now = max(run.finished_at for run in runs)
    current = (await view(store, of)).job
    return await change(store, current, closing=runs, timer=timer(current, after=now), now=now)


def runs_of(store, of):
    """A job's runs, oldest first."""
    return [run for _, run in sorted(store.executions.items()) if run.job_id == of.id]


async def reasons(store, of, *hours, now=NOW + DAY):
    """Why the periods some hours after ``NOW`` have their states."""
    keys = [PeriodKey(NOW + int(hour * HOUR)) for hour in hours]
    periods = await store.read_periods(lambda reader: reader.load_periods(of, keys), now=now)
    return [periods[key].reason for key in keys]
