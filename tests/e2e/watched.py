"""Monitors with a past, for pages to show: what a team's cron jobs said within the last weeks.

The reports are made up; health, transitions and incidents follow from them as they do in a server.
"""

import random
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from tests.support.engine.engines import ignore_pause_request
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.domain.schedule import Every, Schedule, parse_schedule
from tocsin.engine.maintenance.alert_timers import AlertTimers
from tocsin.services.common.ids import Uuid7
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port import Store


@dataclass(frozen=True, kw_only=True)
class Watched:
    """A monitor of the stage, and how its program behaves."""

    definition: Mapping[str, Any]
    age: Millis = 29 * DAY
    typical: Millis = MINUTE
    """How long a run takes, most of the time."""
    broken: Millis | None = None
    """For how long by now each run has failed."""
    error: str = ""
    output: str = ""
    silent: Millis | None = None
    """For how long by now nothing was heard of it."""
    running: Millis | None = None
    """How long ago a run began that has not ended."""
    paused: Millis | None = None
    """For how long it stays paused from now on."""


BERLIN = "Europe/Berlin"
MONITORS = (
    Watched(
        definition={
            "name": "nightly-import", "title": "Nightly import of orders",
            "schedule": {"cron": "0 2 * * *", "timezone": BERLIN}, "longest_run": "2h",
            "owner": "orders@example.com", "tags": ["import"],
            "links": [{"title": "Runbook", "url": "https://example.com/runbooks/import"}],
        },
        typical=38 * MINUTE,
    ),
    Watched(
        definition={
            "name": "invoice-export", "schedule": {"cron": "30 1 * * *", "timezone": BERLIN},
            "description": "Exports daily invoices to the ledger", "tags": ["billing"],
            "owner": "billing@example.com",
            "links": [{"title": "Runbook", "url": "https://example.com/runbooks/invoices"},
                      {"title": "Ledger", "url": "https://example.com/ledger"}],
        },
        typical=6 * MINUTE, broken=46 * HOUR, error="No space left on device: /var/spool/ledger",
        output="reading 1,204 invoices\nwriting /var/spool/ledger/batch.csv\n"
               "OSError: [Errno 28] No space left on device: /var/spool/ledger\n",
    ),
    Watched(
        definition={
            "name": "postgres-backup", "schedule": {"cron": "15 * * * *"}, "tags": ["backup", "db"],
            "description": "pg_basebackup on db-1",
        },
        age=6 * DAY, typical=9 * MINUTE, silent=5 * HOUR,
    ),
    Watched(
        definition={"name": "certificates", "schedule": {"every": "12h"}, "tags": ["tls"]},
        typical=20 * SECOND,
    ),
    Watched(
        definition={
            "name": "warehouse-sync", "schedule": {"every": "1h"}, "tags": ["data"],
            "longest_run": "90m",
        },
        age=4 * DAY, typical=26 * MINUTE, running=12 * MINUTE,
    ),
    Watched(
        definition={"name": "metrics-rollup", "schedule": {"cron": "*/30 * * * *"}, "tags": ["db"]},
        age=3 * DAY, typical=75 * SECOND,
    ),
    Watched(
        definition={
            "name": "search-reindex", "schedule": {"cron": "0 5 * * SUN"}, "tags": ["search"],
        },
        typical=51 * MINUTE, paused=19 * HOUR,
    ),
    Watched(
        definition={
            "name": "gdpr-deletion", "schedule": {"cron": "0 4 1 * *", "timezone": BERLIN},
            "description": "Deletes accounts that were closed a month ago",
        },
        age=3 * HOUR, silent=3 * HOUR,
    ),
)  # fmt: skip


class _Ready:
    """The clock of the stage, as the alarm needs it."""

    ready = True

    def __init__(self, past: Watching) -> None:
        self._past = past

    def now(self) -> Millis:
        return self._past.now

    def monotonic(self) -> float:
        return self._past.now / 1_000


class Watching:
    """Hears the monitors of the stage on a clock that runs ahead, and raises the alarm."""

    def __init__(self, store: Store, *, end: Millis) -> None:
        self.now = end - 30 * DAY
        self._store = store
        self._end = end
        self._chance = random.Random(7)
        self._new_id = Uuid7(lambda: self.now)
        self._monitors = MonitorService(
            store=store, now=lambda: self.now, new_id=self._new_id, max_monitors=1_000
        )
        self._alarm = AlertTimers(store=store, clock=_Ready(self), pause=ignore_pause_request)
        self._ids: dict[str, str] = {}
        self._script = sorted(
            (
                (at, index, said)
                for index, part in enumerate(MONITORS)
                for at, said in self._of(part)
            ),
            key=lambda entry: entry[:2],
        )

    async def run_until(self, end: Millis) -> None:
        """Let happen what happens until an instant."""
        while self._script and self._script[0][0] <= end:
            at, index, said = self._script.pop(0)
            await self._pass(at)
            part = MONITORS[index]
            name = part.definition["name"]
            if name not in self._ids:
                created = await self._monitors.create(dict(part.definition))
                self._ids[name] = created.monitor.id
            elif said is None:
                await self._monitors.pause(name, until=self._end + (part.paused or 0))
            else:
                await self._store.ingest_reports([(self._ids[name], said)], apply_report)
        await self._pass(end)

    async def _pass(self, to: Millis) -> None:
        """Look at those that are silent, each at its time."""
        while True:
            due = await self._store.next_monitor_check()
            if due is None or due > to:
                break
            self.now = max(self.now, due)
            await self._store.check_monitors(check_deadlines, now=self.now)
            await self._alarm.step(self.now)
        self.now = max(self.now, to)
        await self._alarm.step(self.now)

    def _of(self, part: Watched) -> Iterator[tuple[Millis, Report | None]]:
        """When its program says what; first the monitor is made, last it may be paused."""
        at = self._end - part.age
        yield at, None
        schedule = parse_schedule(part.definition["schedule"], now=at)
        last = self._end - max(part.silent or 0, part.running or 0)
        while True:
            at = _following(schedule, at) + self._chance.randrange(4 * SECOND)
            took = int(part.typical * self._chance.lognormvariate(0, 0.16))
            if at + took > last:
                break
            yield from self._run(part, at, took)
        if part.running is not None:
            yield last, self._report(ReportStatus.STARTED, last)
        if part.paused is not None:
            yield self._end - HOUR, None

    def _run(self, part: Watched, at: Millis, took: Millis) -> Iterator[tuple[Millis, Report]]:
        yield at, self._report(ReportStatus.STARTED, at)
        broken = part.broken is not None and at > self._end - part.broken
        if not broken and self._chance.random() > 0.015:
            yield at + took, self._report(ReportStatus.SUCCEEDED, at + took, exit_status=0)
            return
        error = part.error or "connection to server at db-1 (10.0.3.7) failed: timeout expired"
        yield at + took, self._report(
            ReportStatus.FAILED, at + took, exit_status=1, error=error,
            body=(part.output or error + "\n").encode(),
        )  # fmt: skip

    def _report(self, said: ReportStatus, at: Millis, **more: Any) -> Report:
        body = more.get("body") or b""
        source = "10.0.3.21 tocsin-exec"
        return Report(
            id=Uuid7(lambda: at)(), status=said, at=at, size=len(body), source=source, **more
        )


def _following(schedule: Schedule, at: Millis) -> Millis:
    """When a program runs next that does so by a schedule; an interval counts from its last run."""
    if isinstance(schedule.kind, Every):
        return at + schedule.kind.interval
    following = schedule.next_after(at)
    assert following is not None, "the schedules of the stage do not end"
    return following
