"""A year of 10,000 jobs, rehearsed."""

import time
from collections.abc import Sequence
from dataclasses import replace
from random import Random

from bench.context import Bench
from bench.report import Figure, Figures
from tocsin.domain.instant import DAY, HOUR, MINUTE, parse_instant
from tocsin.domain.jobs.model import Job, JobSpec, JobStatus
from tocsin.domain.rehearsal import ProposedChange, rehearse
from tocsin.domain.schedule import Cron, Every, Schedule
from tocsin.domain.targets.http import HttpTarget

SINCE = parse_instant("2027-01-01T00:00:00Z")
UNTIL = SINCE + 365 * DAY

ZONES = ("UTC", "UTC", "Europe/Berlin", "America/New_York", "Asia/Tokyo")
FREQUENT = ("* * * * *", "*/5 * * * *", "*/10 * * * *", "*/15 * * * *", "*/30 * * * * *")
INTERVALS = (30_000, MINUTE, 5 * MINUTE, 15 * MINUTE, HOUR, DAY)


def run(bench: Bench) -> list[Figure]:
    """CPU time for jobs of which none, one in a hundred, and each get other fires."""
    figures = Figures("rehearsal")
    jobs = _jobs(1_000 if bench.quick else 10_000)
    for _ in range(bench.runs):
        for measure, every in (("unchanged", 0), ("1 in 100 changes", 100), ("all change", 1)):
            changes = [
                ProposedChange(
                    before=job, after=_later(job) if every and number % every == 0 else job
                )
                for number, job in enumerate(jobs)
            ]
            figures.add(f"{len(jobs):,} jobs, {measure}", "s", _cpu_time(changes))
        ending = [
            _with(job, replace(job.spec.schedule, ends_at=SINCE + number * 50 * MINUTE))
            if number % 10 == 1
            else job
            for number, job in enumerate(jobs)
        ]
        changes = [ProposedChange(before=job, after=job) for job in ending]
        figures.add(f"{len(jobs):,} jobs, 1 in 10 ends", "s", _cpu_time(changes))
    return figures.all()


def _cpu_time(changes: Sequence[ProposedChange]) -> float:
    start = time.process_time()
    rehearse(changes, (), SINCE, UNTIL)
    return time.process_time() - start


def _jobs(count: int) -> list[Job]:
    """Jobs of all kinds, half of them for one host and the others for 50."""
    chance = Random(16)  # the same ones in each run
    return [
        Job(
            id=f"id-{number}",
            name=f"job-{number}",
            spec=JobSpec(
                schedule=_schedule(chance),
                target=HttpTarget(url=f"https://host-{max(0, chance.randrange(-50, 50))}.example"),
            ),
            status=JobStatus.ACTIVE,
            version=1,
            created_at=SINCE,
            updated_at=SINCE,
        )
        for number in range(count)
    ]


def _schedule(chance: Random) -> Schedule:
    minute, hour = chance.randrange(60), chance.randrange(24)
    kind = chance.choices(
        [
            Cron(expression=f"{minute} {hour} * * *"),
            Cron(expression="0 0 * * *"),
            Cron(expression=f"{minute} {hour} * * {chance.choice(('MON', 'SUN', 'MON-FRI'))}"),
            Cron(expression=f"{minute} {hour} 1 * *"),
            Cron(expression=f"{minute} * * * *"),
            Cron(expression=chance.choice(FREQUENT)),
            Every(interval=chance.choice(INTERVALS), anchor=SINCE - chance.randrange(DAY)),
        ],
        weights=[30, 10, 10, 5, 10, 15, 20],
    )[0]
    return Schedule(kind=kind, timezone=chance.choice(ZONES))


def _later(job: Job) -> Job:
    """The same job with every fire moved, or half as often."""
    schedule = job.spec.schedule
    if isinstance(schedule.kind, Every):
        kind = replace(schedule.kind, interval=2 * schedule.kind.interval)
        return _with(job, replace(schedule, kind=kind))
    return _with(job, replace(schedule, timezone="Australia/Lord_Howe"))


def _with(job: Job, schedule: Schedule) -> Job:
    return replace(job, spec=replace(job.spec, schedule=schedule))
