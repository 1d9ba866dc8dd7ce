"""The shared store of a simulation: the SQL store, every commit of which is witnessed."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from tests.support.store.one_connection import at_once
from tests.support.stories.database import WATCHED, NodeStore, SimDatabase
from tests.support.stories.virtual_loop import Process
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.store.sql.all_tables import metadata
from tocsin.store.sql.common import rows
from tocsin.store.sql.executions.tables import EXECUTION_COLUMNS
from tocsin.store.sql.jobs.columns import READ_JOB_SQL


@dataclass(frozen=True, kw_only=True, slots=True)
class Commit:
    """What one transaction changed."""

    at: float
    """Virtual seconds."""
    process: Process | None
    method: str
    now: Millis
    """The committing process's wall clock; for a claim or a job change, when it was decided."""
    executions: dict[str, tuple[Execution | None, Execution | None]]
    """By id: the row before and after."""
    jobs: dict[str, tuple[Job | None, Job | None]]
    timers: dict[str, tuple[Timer | None, Timer | None]]
    incarnation: str | None
    """On whose behalf, where the method says so."""


def _timer(row):
    return Timer(job_id=row[0], fire_at=row[1], due_at=row[2], lane=row[3], exact=bool(row[4]))


def _node(row):
    return rows.node_from_row(dict(zip(metadata.tables["nodes"].c.keys(), row, strict=True)))


def _quoted(names):
    return ", ".join(f'"{name}"' for name in names)


TABLES = {
    "timers": ("job_id, fire_at, due_at, lane, exact", _timer),
    "jobs": (READ_JOB_SQL, rows.job_from_row),
    "executions": (_quoted(EXECUTION_COLUMNS), rows.execution_from_row),
    "nodes": (_quoted(metadata.tables["nodes"].c.keys()), _node),
}


class SimState:
    """One SQLite database in memory, and a decoded copy of the tables that the checks read."""

    def __init__(self, witness: Callable[[dict[str, dict[str, Any]]], None]) -> None:
        self._witness = witness
        self.timers, self.jobs, self.executions, self.nodes = {}, {}, {}, {}
        self._rows = {}
        self._database = SimDatabase()
        self._changed = self._database.changed

    def connect(self, clock):
        """Return the store of one process."""
        return NodeStore(self._database, clock)

    def execute(self, call):
        """Run a call of such a store, which must finish without suspending."""
        try:
            return at_once(call)
        finally:
            if any(self._changed.values()):
                self._witness_changes()

    def _witness_changes(self):
        self._changed["jobs"] |= self._changed["timers"]  # The status follows the timer.
        before = {name: self._copy(name) if keys else {} for name, keys in self._changed.items()}
        for key in sorted(key for key in before["jobs"] if key in self.timers):
            before["timers"].setdefault(key, self.timers[key])
        self._witness(before)

    def close(self):
        """Release the database; the tables stay readable."""
        at_once(self._database.close())

    def all_live(self):
        return [row for _, row in sorted(self.executions.items()) if row.live]

    @property
    def tallies(self):
        found = self._database.driver.execute("SELECT minute, node, data FROM tallies")
        return {row[:2]: rows.decode_execution_counts(row[2]) for row in found}

    def _copy(self, name):
        (columns, decode), table, before = TABLES[name], getattr(self, name), {}
        for key in sorted(self._changed[name]):
            query = f"SELECT {columns} FROM {name} WHERE {WATCHED[name]} = ?"
            row = self._database.driver.execute(query, (key,)).fetchone()
            if row != self._rows.get((name, key)):
                self._rows[name, key], before[key] = row, table.get(key)
                if row is None:
                    del table[key]
                else:
                    table[key] = decode(row)
        self._changed[name].clear()
        return before
