"""Put rows into a store, and query them with SQL."""

from collections.abc import Sequence
from typing import Any

from tests.support.build import DAY, NOW, execution, timer
from tests.support.store.drive import add, change
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.store.port import Store
from tocsin.store.sql.common.base import StoreBase

FAR = NOW + 3_650 * DAY


async def sql(store: Store, statement: str) -> Sequence[object]:
    assert isinstance(store, StoreBase)

    def run(conn: object) -> Sequence[object]:
        result = conn.exec_driver_sql(statement)  # type: ignore[attr-defined]
        return list(result) if result.returns_rows else []

    return await store._db.write(run)


def ended(of: Job, fire_time: Millis, state: State = State.SUCCEEDED, **fields: Any) -> Execution:
    return execution(
        of, fire_time, **{"state": state, "available_at": None, "finished_at": NOW, **fields}
    )


async def history(store: Store, of: Job, *rows: Execution) -> None:
    """Put ended executions into the store as they are."""
    await add(store, of)
    await change(store, of, closing=rows)


async def history_at(store: Store, of: Job, *fire_times: Millis, **fields: Any) -> list[Execution]:
    """Put ended executions with these fire times into the store."""
    rows = [
        execution(
            of,
            due,
            **{"state": State.SUCCEEDED, "available_at": None, "finished_at": due, **fields},
        )
        for due in fire_times
    ]
    await add(store, of)
    await change(store, of, closing=rows, timer=timer(of, after=max(fire_times, default=NOW)))
    return rows
