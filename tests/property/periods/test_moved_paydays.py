"""Whatever is edited, and whenever, each payday runs once."""

import random
from dataclasses import replace
from datetime import date, datetime, time, timedelta
from zoneinfo import ZoneInfo

import numpy as np
import pytest

from tests.support import build
from tests.support.scale import scaled
from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.calendars.edits import edit_job
from tocsin.domain.claims.misfire_and_overlap import ClaimWindow, LiveCounts, plan_fires
from tocsin.domain.jobs.lifecycle import JobDefinition, JobView, plan_create, plan_edit
from tocsin.domain.schedule import parse_schedule, schedule_from_json
from tocsin.services.calendars.definitions import read_calendar

ZONE = ZoneInfo("Europe/Berlin")
PAYDAYS = [date(2027, month, 28) for month in (2, 3, 4)]  # The clocks change on 28 March.
HOUR = 3_600_000
ROLLS = {"next": "forward", "previous": "backward"}


def ms(day, hour):
    return int(datetime.combine(day, time(hour), ZONE).timestamp() * 1_000)


def local_date(instant):
    return datetime.fromtimestamp(instant / 1_000, ZONE).date()


class Payroll:
    """A job that is stored, edited and planned by the product's rules."""

    def __init__(self, now):
        self.now, self.hour, self.when_closed, self.closed = now, 7, None, set()
        new = plan_create(self.definition(), job_id=build.job().id, namespace="default", now=now)
        self.job, self.timer, self.runs = new.job, new.timer, {}

    def open_days(self):
        return read_calendar({"closed": list(map(str, self.closed))}, now=self.now).open_days

    def definition(self):
        fields = {"cron": f"0 {self.hour} 28 * *", "timezone": ZONE.key}
        if self.when_closed:
            fields |= {"calendar": "office", "when_closed": self.when_closed}
        parsed = parse_schedule(fields, now=self.now)
        schedule = bind_calendar(parsed, {"office": self.open_days()}, self.now)
        return JobDefinition(name="pay", spec=replace(build.job().spec, schedule=schedule))

    def store(self, job, timer):
        schedule = schedule_from_json(job.spec.schedule.to_stored_json())
        self.job, self.timer = replace(job, spec=replace(job.spec, schedule=schedule)), timer

    def edit_job(self):
        view = JobView(job=self.job, next_fire_at=self.timer.fire_at, last_execution=None)
        last = max(self.runs, default=None)
        if change := plan_edit(view, self.definition(), now=self.now, last_planned=last, wake=True):
            self.store(change.job, change.timer)

    def edit_calendar(self):
        if self.when_closed:
            self.store(*edit_job(self.job, self.timer.fire_at, self.open_days(), self.now))

    def run_until(self, now):
        self.now = now
        while self.timer.fire_at <= now:
            fire_at = self.timer.fire_at
            window = ClaimWindow(now=fire_at, until=fire_at, owner="node", capacity=1)
            plan = plan_fires(self.job, self.timer, LiveCounts(), window)
            self.runs = {run.fire_time: run for run in plan.executions} | self.runs
            self.timer = plan.next

    def expected_time(self, payday):
        """When numpy says that a payday runs under the present settings; ``None`` if never."""
        if self.when_closed is None:
            return ms(payday, self.hour)
        roll = ROLLS.get(self.when_closed, "nat")
        day = np.busday_offset(payday, 0, roll, holidays=sorted(self.closed)).item()
        return day and ms(day, self.hour)


def edit_at_random(payroll, rng, payday, choices):
    """Change one or two settings. An ordinary day's hour stays: such an edit may repeat its run."""
    changes = rng.sample(["hour", "when_closed", "closed"], rng.choice([1, 1, 2]))
    if "hour" in changes and local_date(payroll.now) != payday:
        payroll.hour = rng.choice([5, 7, 9, 20])
    if "when_closed" in changes:
        payroll.when_closed = rng.choice(choices)
    if "closed" in changes:
        payroll.closed = {payday + timedelta(day) for day in range(-3, 4) if rng.random() < 0.4}
    if changes == ["closed"] and rng.random() < 0.5:
        payroll.edit_calendar()
    else:
        payroll.edit_job()


@pytest.mark.slow
@pytest.mark.parametrize("skips", [False, True])
def test_each_payday_runs_once_over_random_edits(skips):
    """The oracle remembers which paydays were due, which the product has to derive."""
    choices = [None, "next", "previous", *["skip"] * skips]
    for seed in range(scaled(40)):
        rng, payroll = random.Random(seed), Payroll(ms(date(2027, 2, 1), 0))
        for payday in PAYDAYS:
            due_at, may_be_skipped = None, False
            payroll.run_until(ms(payday - timedelta(9), 0))
            hours = sorted(rng.sample(range(-5 * 24, 5 * 24), 8))
            for now in [*(ms(payday, 12) + hour * HOUR + 1 for hour in hours), None]:
                planned = payroll.expected_time(payday)
                if due_at is None:  # Once `skip` has dropped it, only a future time is certain.
                    may_be_skipped = planned is None or (may_be_skipped and planned <= payroll.now)
                payroll.run_until(now or ms(payday + timedelta(9), 0))
                if due_at is None and planned is not None and planned <= payroll.now:
                    due_at = planned
                if now:
                    edit_at_random(payroll, rng, payday, choices)
            runs = [run for run in payroll.runs.values() if local_date(run.nominal_time) == payday]
            times = [run.fire_time for run in runs]
            assert len(times) <= 1 if may_be_skipped else times == [due_at], (seed, payday)
        assert {local_date(run.nominal_time) for run in payroll.runs.values()} <= {*PAYDAYS}, seed
