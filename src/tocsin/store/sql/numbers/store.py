"""The SQL implementation of ``NumberStore``."""

from collections.abc import Mapping, Sequence
from typing import override

from sqlalchemy import Connection, select, text

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.model import Health
from tocsin.domain.numbers.history import NumberHistory, accept_warnings
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.port.numbers import NumberStore, WarnedSubject
from tocsin.store.sql.common.base import StoreBase, engine_transaction, read_transaction
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.monitors.rows import FIND_MONITORS, try_decode_monitor
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.numbers.rows import HISTORY, lock_histories, save_histories
from tocsin.store.sql.numbers.tables import WARNS, number_histories

_c = number_histories.c
_WARNING = select(_c.subject_id, _c.data).where(text(WARNS))


class SqlNumbers(StoreBase, NumberStore):
    """The SQL implementation of ``NumberStore``."""

    @override
    @read_transaction
    def get_number_history(self, conn: Connection, subject_id: str) -> NumberHistory | None:
        data = conn.scalar(select(_c.data).where(_c.subject_id == subject_id))
        return None if data is None else HISTORY.try_load(data)

    @override
    @read_transaction
    def list_number_warnings(self, conn: Connection) -> Sequence[WarnedSubject]:
        histories = {
            row.subject_id: history
            for row in conn.execute(_WARNING)
            if (history := HISTORY.try_load(row.data)) is not None
        }
        job_ids = {key for key, history in histories.items() if history.kind is SubjectKind.JOB}
        found = [
            WarnedSubject(job, histories[job.id], is_active=job.status is JobStatus.ACTIVE)
            for job in load_jobs(conn, self._cache, job_ids).values()
        ]
        for part in sorted_chunks(histories.keys() - job_ids):
            for row in conn.execute(FIND_MONITORS.where(monitors.c.id.in_(part))):
                if isinstance(current := try_decode_monitor(row), MonitorWithState):
                    is_active = current.state.health is not Health.PAUSED
                    found.append(WarnedSubject(current.monitor, histories[row.id], is_active))
        return found

    @override
    @engine_transaction
    def accept_number_warnings(self, tx: Transaction, names: Mapping[str, frozenset[str]]) -> None:
        histories = lock_histories(tx.conn, names).items()
        save_histories(tx.conn, {key: accept_warnings(own, names[key]) for key, own in histories})
