"""Many monitors at once, written as one: the API would take minutes."""

import time
from collections.abc import Sequence
from functools import partial

from sqlalchemy import Connection

from tocsin.domain.instant import DAY
from tocsin.store.port import Store
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.common.base import StoreBase
from tocsin.store.sql.monitors.rows import MONITOR_STATE, monitor_row
from tocsin.store.sql.monitors.tables import monitors, watches

Rows = Sequence[dict[str, object]]


async def fill(store: Store, watched: Sequence[MonitorWithState]) -> None:
    """Store monitors as they are, and note that somebody can hear them."""
    await store.open()
    assert isinstance(store, StoreBase)
    for start in range(0, len(watched), 5_000):
        part = watched[start : start + 5_000]
        rows = [monitor_row(one.monitor) for one in part]
        states = [
            {
                "monitor_id": one.monitor.id,
                "reports": 0,
                "health": one.state.health.value,
                "due_at": one.state.due_at,
                "look_at": one.state.check_at,
                "data": MONITOR_STATE.dump(one.state),
            }
            for one in part
        ]
        await store._db.write(partial(_insert, rows=rows, states=states))
    await store.record_availability(round(time.time() * 1_000), gap=400 * DAY)
    await store.close()


def _insert(conn: Connection, rows: Rows, states: Rows) -> None:
    conn.execute(monitors.insert(), rows)
    conn.execute(watches.insert(), states)
