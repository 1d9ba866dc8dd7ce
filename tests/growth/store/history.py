"""An installation with some history of every kind, which can be repeated for more days."""

import re

from sqlalchemy import select

from tests.api.harness import JOB, JOBS
from tests.growth.store.tables import HISTORY
from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, MINUTE, NOW
from tocsin.domain.executions.model import Reason, State, close_execution
from tocsin.store.sql.all_tables import metadata

QUIET = {"Tocsin-Namespace": "quiet"}

INSTANTS = (
    "fire_time",
    "due",
    "finished_at",
    "at",
    "closed_at",
    "recovered_at",
    "due_at",
    "minute",
    "started_at",
    "ended_at",
    "deleted_at",
)
_INSTANTS_IN_DATA = {
    "incidents": ("opened_at", "closed_at"),
    "reliability_incidents": ("opened_at",),
    "transitions": ("at",),
}

NEWEST_COPY = 100
"""Days before now. Routes with a window of time may read all of it, and no window is as long."""


class Installation:
    """A busy job and monitor, idle jobs with a tag, and a quiet namespace."""

    def __init__(self, api):
        self.api = api
        self.desk = AlertDesk(api.store)
        self.days = 0
        self.template = {}
        """One day's rows of each table that has history."""

    async def open(self):
        api, desk = self.api, self.desk
        await self.add_history()
        for name in HISTORY:
            if rows := await self._run(lambda conn, name=name: conn.execute(_all(name)).all()):
                self.template[name] = [row._asdict() for row in rows]
        # Older than all the rest, and never finished.
        await self._insert_executions(
            [build.execution(self._job, NOW - 900 * DAY, available_at=NOW + DAY)]
        )
        await api.ask("POST", f"{JOBS}/busy/trigger", status=202, headers=QUIET)
        await api.run()
        await desk.wait(api.clock.now - desk.clock.now())
        await desk.fail("down")
        return self

    async def add_history(self):
        """Make the day that ``age_to`` repeats."""
        api, desk = self.api, self.desk
        await api.ask("PUT", "/api/v1/channels/ops", status=201, json=_CHANNEL)
        for name in ("watched", "down"):
            await desk.monitor(name, schedule=build.every(DAY), tags=("busy",))
        await desk.fail("watched")
        await desk.succeed("watched")
        await desk.wait(20 * MINUTE)
        api.clock.now = desk.clock.now()
        self.busy = await api.create(
            name="busy", schedule={"every": "1m"}, tags=["busy"], overlap="allow"
        )
        await api.create(name="kept", schedule={"every": "1m"}, retention="3650d")
        yearly = JOB | {"schedule": {"cron": "0 0 1 7 *"}}
        for number in range(3):
            await api.create(**yearly, name=f"idle-{number}", tags=["idle"])
        await api.ask("POST", JOBS, status=201, json=yearly | {"name": "busy"}, headers=QUIET)
        for _ in range(3):
            api.clock.now += MINUTE
            await api.run()
        job = self._job = (await api.store.get_jobs([self.busy["id"]]))[self.busy["id"]]
        ended = [
            close_execution(build.execution(job, NOW + number), state, reason, NOW + 9, **fields)
            for number, (state, reason, fields) in enumerate(_UNSUCCESSFUL, 1)
        ]
        await self._insert_executions(ended)

    async def age_to(self, days):
        """Repeat the history on earlier days until there are so many."""

        def copy(conn):
            for name, rows in self.template.items():
                new = range(NEWEST_COPY + self.days, NEWEST_COPY + days)
                copies = [_earlier(name, row, back) for back in new for row in rows]
                conn.execute(metadata.tables[name].insert(), copies)
            if conn.dialect.name == "postgresql":
                conn.exec_driver_sql("ANALYZE")

        await self._run(copy)
        self.days = days

    async def oldest(self, name):
        key = metadata.tables[name].c[HISTORY[name][0]]
        return await self._run(lambda conn: conn.scalar(select(key).order_by(key).limit(1)))

    async def _insert_executions(self, rows):
        await self._run(lambda conn: self.api.store._statements.insert_executions(conn, rows))

    async def _run(self, work):
        return await self.api.store._db.write(work)


_CHANNEL = {"kind": "webhook", "default": True, "settings": {"url": "https://example.com/hook"}}
_UNSUCCESSFUL = [
    (State.FAILED, None, {"attempts": (build.failed_attempt(),)}),
    (State.SKIPPED, Reason.MISFIRE, {}),
    (State.CANCELLED, Reason.REQUESTED, {}),
]


def _all(name):
    return select(metadata.tables[name])


def _earlier(table, row, days):
    copy = row | {name: row[name] - days * DAY for name in INSTANTS if row.get(name)}
    for name in HISTORY[table]:
        old = row[name]
        time = f"{int(old[:8] + old[9:13], 16) - days * DAY:012x}"
        copy[name] = f"{time[:8]}-{time[8:]}{old[13:]}"
        if isinstance(copy.get("data"), str):
            copy["data"] = copy["data"].replace(old, copy[name])
    if table == "reliability_days":
        copy["day"] -= days
    if table == "incidents":
        copy["number"] += 1_000 * days
    for field in _INSTANTS_IN_DATA.get(table, ()):
        copy["data"] = _shift_field(copy["data"], field, days)
    return copy


def _shift_field(data, field, days):
    return re.sub(rf'(?<="{field}":)\d+', lambda at: str(int(at[0]) - days * DAY), data)
