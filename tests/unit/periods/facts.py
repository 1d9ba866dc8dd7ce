"""A ``PeriodReader`` whose facts a test states, for exact limits and for states that are rare.

``job`` and ``monitor`` build the record of one subject, and ``Facts`` reads some records. A
subject's id is its name. Unless a test says otherwise, a subject was created on 1 January 2027 and
is due daily at 06:00 UTC, and it is three hours after ``T``. For what the store records after a
series of requests, use the ledger.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields
from typing import Any

from msgspec.structs import replace

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, SECOND
from tests.support.monitors import monitors
from tests.unit.periods import runs
from tests.unit.periods.ledger import at
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Need, Parent, ParentWait
from tocsin.domain.dependencies.pairing import LinkedParent
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.executions.run_context import RunContext, update_context
from tocsin.domain.executions.since_windows import find_window, window_includes
from tocsin.domain.formats import FORMAT
from tocsin.domain.jobs.model import DeliveryMode, Job, JobStatus, Track
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.periods.doubts import add_doubts
from tocsin.domain.periods.identity import PeriodKey, group_by_period
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.reader import KeyPage, MonitorRecord, PeriodReader
from tocsin.domain.periods.starts import was_scheduled
from tocsin.domain.periods.state import Evidence, derive_period, has_failed, has_unknown_outcome
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.domain.targets.http import HttpTarget

T = at("01-12T06:00")
"""A Tuesday."""
NOW, CREATED, GRACE = T + 3 * HOUR, at("01-01T00:00"), 10 * MINUTE

DAILY, HOURLY = build.cron("0 6 * * *"), build.cron("0 * * * *")
WEEKLY, MONTHLY = build.cron("0 6 * * TUE"), build.cron("0 6 12 * *")
POLLS, ONCE, ON_DEMAND = build.cron("*/5 * * * *"), build.at(T), Schedule(kind=OnDemand())
UNKNOWN_ZONE = build.cron("0 6 * * *", "Mars/Olympus")

EVERY, LATEST = {"track": Track.EVERY}, {"track": Track.LATEST}
STRICT = {"delivery": DeliveryMode.AT_MOST_ONCE}
SINCE = {"target": HttpTarget(url=build.URL + "?from={{ since }}")}
DATED = {"target": HttpTarget(url=build.URL + "?day={{ fire_date }}")}
PAUSED, CANCELLED = {"status": JobStatus.PAUSED}, {"status": JobStatus.CANCELLED}
DELETED, RETIRED = {"status": JobStatus.DELETED}, {"status": JobStatus.RETIRED}
AFTER_PAY = {"after": (Parent(name="pay"),)}
AFTER_CAM = {"after": (Parent(kind=SubjectKind.MONITOR, name="cam"),)}
STANDBY = {"after": (Parent(kind=SubjectKind.MONITOR, name="cam", standby=True),)}


def need(name="pay", **values):
    return Need(kind=SubjectKind.JOB, id=name, name=name, **values)


_WAITS = {"reason": Reason.UPSTREAM, "finished_at": None, "available_at": None}
_ENDINGS = runs.ENDINGS | {
    "running": {"state": State.CLAIMED, "owner": "inc-a", "finished_at": None},
    "aborted": {"state": State.CANCELLED, "reason": Reason.REQUESTED, "owner": "inc-a"},
    "changed": {"state": State.CANCELLED, "reason": Reason.CHANGED},
    "restored": {"state": State.CANCELLED, "reason": Reason.RESTORED},
    "skipped": {"state": State.SKIPPED, "reason": Reason.REQUESTED},
    "overlap": {"state": State.SKIPPED, "reason": Reason.OVERLAP},
    "queue_full": {"state": State.SKIPPED, "reason": Reason.QUEUE_FULL},
    "not_needed": {"state": State.SKIPPED, "reason": Reason.NOT_NEEDED},
    "parent_skipped": {"state": State.SKIPPED, "reason": Reason.PARENT_SKIPPED},
    "gave_up": {"state": State.SKIPPED, "reason": Reason.UPSTREAM},
    "waiting": _WAITS,
    "blocked": _WAITS | {"wait": ParentWait(since=T, needs=(need(period=T, blocked=True),))},
}
_PAY = build.job("pay", id="pay")


def _take(values, names):
    return {name: values.pop(name) for name in names if name in values}


def ran(ending, time=T, **values):
    """A scheduled run that takes a second. ``values`` may include those of its context."""
    values = {"finished_at": time + SECOND, **_ENDINGS[ending], **values}
    context = update_context(None, **_take(values, RunContext.__struct_fields__))
    return build.execution(_PAY, time, context=context, **values)


def retried(ending, time=T + HOUR, of=T, **values):
    """A run that repeats the period ``of``."""
    values = {"trigger": TriggerKind.RETRY, "original_fire_time": of, "salt": "retry", **values}
    return ran(ending, time, **values)


def triggered(ending, time=T + HOUR, **values):
    """A run by hand, which is an extra run unless ``extra`` says otherwise."""
    return ran(ending, time, **{"trigger": TriggerKind.MANUAL, "extra": True, **values}, salt="x")


def key_of(trigger):
    return PeriodKey(trigger.fire_time, trigger.id)


def marked(kind, time=T, *, at=T + 2 * HOUR, note=None):
    """The ``marks`` of a record that has one."""
    return {PeriodKey(time): Mark(kind=MarkKind(kind), at=at, by="ada", note=note)}


def keys(*times):
    return [PeriodKey(time) for time in times]


def times_of(periods):
    return [period.key.time for period in periods]


@dataclass(repr=False)
class Record:
    """What is stored about a job or monitor."""

    subject: Any
    runs: Sequence = ()
    marks: Mapping = field(default_factory=dict)
    pauses: Sequence = ()
    past: Sequence = ()
    entries: Sequence = ()
    evidence: Mapping = field(default_factory=dict)
    """Further fields of ``Evidence`` for the period ``T``."""
    results: Mapping = field(default_factory=dict)
    """The results that children see: whether the run for a time has succeeded."""
    complete_since: int = 0
    state: MonitorState | None = None
    rescheduled_at: int | None = None
    last_period: int | None = None
    last_start: int | None = None
    has_url: bool = False
    has_namesake: bool = False
    is_readable: bool = True
    repair: Any = None

    @property
    def link(self):
        return LinkedParent(
            kind=SubjectKind.JOB if isinstance(self.subject, Job) else SubjectKind.MONITOR,
            id=self.subject.id,
            subject=self.subject if self.is_readable else None,
            state=self.state,
            rescheduled_at=self.rescheduled_at,
            last_period=self.last_period,
        )


_FACTS = [fact.name for fact in fields(Record)]


def job(schedule=DAILY, *runs, name="pay", **values):
    """The record of a job. ``values`` are those of the record, the job and its definition."""
    facts, own = _take(values, _FACTS), _take(values, ["skipped_fire_at", "paused_until"])
    values = {"created_at": CREATED, "updated_at": CREATED, **values}
    subject = replace(build.job(name, schedule, id=name, **values), **own)
    return Record(subject, [replace(run, job_id=name) for run in runs], **facts)


def monitor(schedule=DAILY, name="cam", **values):
    """The record of a monitor. ``values`` are those of the record, its state and the monitor."""
    facts = _take(values, [name for name in _FACTS if name != "runs"])
    state = {"since": CREATED, **_take(values, ["since", "health", "runs", "due_at"])}
    values = {"created_at": CREATED, "grace": GRACE, "longest_run": HOUR, **values}
    subject = monitors.monitor(name, schedule, id=name, **values)
    return Record(subject, state=MonitorState(**state), **facts)


class Facts(PeriodReader):
    """Reads some records. ``job`` is the subject of the first."""

    format = FORMAT

    def __init__(self, *records, now=NOW, upgraded_at=0, outages=(), deadlines_apply=True):
        self.now, self.job = now, records[0].subject
        self._records = {record.subject.id: record for record in records}
        self._upgraded_at, self._outages, self._applies = upgraded_at, outages, deadlines_apply

    def period(self, key=T):
        """Return a period of ``job``, by its key or its time."""
        key = key if isinstance(key, PeriodKey) else PeriodKey(key)
        return self.load_periods(self.job, [key])[key]

    def preload(self, job_ids):
        pass

    def preload_periods(self, periods):
        pass

    def preload_past_schedules(self, job_ids):
        pass

    def preload_entries(self, job_ids, limit):
        pass

    def may_have_later_work(self, job, time):
        return True

    def has_unfinished_runs(self, job):
        return any(run.live for run in self._records[job.id].runs)

    def load_periods(self, job, keys, *, for_children=False):
        return add_doubts(self, job, self.derive_periods(job, keys, for_children=for_children))

    def derive_periods(self, job, keys, *, for_children=False):
        return {key: derive_period(job, key, self._collect(job, key, for_children)) for key in keys}

    def _collect(self, job, key, for_children):
        record, schedule = self._records[job.id], job.spec.schedule
        own = [
            run
            for other, group in group_by_period(job.spec, record.runs).items()
            for run in group
            if other == key or (for_children and other[:2] == key[:2] and run.counts_for_children)
        ]
        windows = [
            run
            for run in self.list_later_windows(job, key.time)
            if run not in own and not key.variant and window_includes(run, key.time)
        ]
        has_time = key.is_regular and not schedule.is_on_demand
        was_due = was_scheduled(job, record.past, key.time)
        evidence = Evidence(
            runs=own,
            windows=windows,
            mark=record.marks.get(key),
            unplanned=has_time and was_due and key.time > self.now,
            rescheduled=has_time and not was_due and key.time >= job.created_at,
            upgraded_at=self._upgraded_at,
        )
        return replace(evidence, **record.evidence) if key.time == T else evidence

    def find_periods_of(self, job, runs):
        groups = group_by_period(job.spec, [*runs, *self._records[job.id].runs])
        return {run.id: key for key, group in groups.items() for run in group if run in runs}

    def find_keys(self, job, first, last, *, limit, unsettled=False):
        stored = self._records[job.id].runs
        wanted = [run for run in stored if not (unsettled and run.state is State.SUCCEEDED)]
        found = sorted(
            key for key in group_by_period(job.spec, wanted) if first <= key.time <= last
        )
        page = found[-limit:]
        return KeyPage(set(page), page[0].time if len(page) == limit else first)

    def find_next_runs(self, job, first, last):
        groups = group_by_period(job.spec, self._records[job.id].runs)
        found = sorted(key for key in groups if key.is_regular and first <= key.time <= last)
        states = {key.time: {run.state for run in groups[key]} for key in found}
        failed = {key.time for key in found if any(map(has_failed, groups[key]))}
        called = [time for time, own in states.items() if own != {State.SKIPPED} or time in failed]
        return {*called[:1], *[time for time in called if State.SUCCEEDED in states[time]][:1]}

    def load_marks(self, subject_id, first, last):
        marks = self._records[subject_id].marks
        return {key: mark for key, mark in marks.items() if first <= key.time <= last}

    def list_pauses(self, subject_id, first, last):
        pauses = self._records[subject_id].pauses
        return [p for p in pauses if p.began_at <= last and first <= (p.ended_at or first)]

    def list_entries(self, job):
        return self._records[job.id].entries

    def has_trigger_url(self, job):
        return self._records[job.id].has_url

    def has_deleted_namesake(self, job):
        return self._records[job.id].has_namesake

    def find_running_repair(self, job):
        return self._records[job.id].repair

    def first_unplanned(self, job):
        if job.status is JobStatus.ACTIVE:
            with suppress(ValueError):
                return job.spec.schedule.next_after(self.now)
        return None

    def list_past_schedules(self, job):
        return self._records[job.id].past

    def list_later_windows(self, job, time):
        return [
            run
            for run in self._records[job.id].runs
            if find_window(run) and run.logical_time >= time
            if run.live or run.state is State.SUCCEEDED or has_unknown_outcome(job, run)
        ]

    def list_failed_windows(self, job, times):
        ended = (run for run in self._records[job.id].runs if run.state is State.FAILED)
        return [run for run in ended if run.logical_time >= times[0]]

    def list_triggered_runs(self, job, first, last):
        manual = (run for run in self._records[job.id].runs if run.trigger is TriggerKind.MANUAL)
        return [run for run in manual if first <= run.fire_time <= last]

    def list_successes(self, job, first):
        own = self._records[job.id].runs
        return [run for run in own if run.state is State.SUCCEEDED and run.fire_time >= first]

    def load_inputs(self, run):
        return run

    def last_start(self, job):
        return self._records[job.id].last_start

    def list_parents(self, job):
        return [self._records[parent.name].link for parent in job.spec.after]

    def list_children(self, parent_id, limit):
        jobs = (r.subject for _, r in sorted(self._records.items()) if r.state is None)
        return [job for job in jobs if any(p.name == parent_id for p in job.spec.after)][:limit]

    def has_result(self, parent, need):
        results = self._records[parent.id].results.items()
        return any(need.accepts(time) and (is_ok or need.standby) for time, is_ok in results)

    def load_monitor_record(self, parent, first, last):
        record = self._records[parent.id]
        return MonitorRecord(record.results, record.complete_since)

    def has_format(self, number):
        return number <= self.format

    def upgraded_at(self):
        return self._upgraded_at

    def list_outages(self):
        return self._outages

    def find_source(self, monitor):
        return None

    def deadlines_apply(self):
        return self._applies


def after(*names):
    """The definition's part that names parent jobs."""
    return {"after": tuple(Parent(name=name) for name in names)}


def daily(*hours):
    """A schedule with these hours of each day."""
    return build.cron(f"0 {','.join(map(str, hours))} * * *")


YESTERDAY, TOMORROW = T - DAY, T + DAY
