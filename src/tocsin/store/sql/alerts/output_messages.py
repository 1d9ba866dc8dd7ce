"""The outbox entries that send the output of runs to channels (``notify_output``).

Output is no alert, so silences do not hold it back. Every write holds the incident lock.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, select, update

from tocsin.domain.alerts.notification import RunOutput
from tocsin.domain.alerts.outbox.entry import retry_delay
from tocsin.domain.alerts.outbox.notify_output import build_run_output, choose_replaced
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.outbox import QueuedOutput
from tocsin.store.sql.alerts.outbox_rows import load_channels, schedule_channel_check
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.alerts.tables import output_messages
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_new_rows
from tocsin.store.sql.executions.output import read_output_end
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.resources.lookup import load_documents

_OUTPUT = StructCodec(RunOutput)

_c = output_messages.c
_OF_CHANNEL = _c.namespace == bindparam("of"), _c.channel == bindparam("to")
_ONE = *_OF_CHANNEL, _c.execution_id == bindparam("run")
_WAITING = select(_c.execution_id, _c.job_id).where(*_OF_CHANNEL).order_by(_c.execution_id)
_NEXT = (
    select(_c.execution_id, _c.due_at, _c.tries)
    .where(*_OF_CHANNEL)
    .order_by(_c.due_at, _c.execution_id)
    .limit(1)
)
_DATA = select(_c.data).where(*_ONE)
_DELETE = delete(output_messages).where(*_ONE)
_UPDATE = update(output_messages).where(*_ONE)


def queue_output_messages(tx: Transaction, ended: Sequence[Execution]) -> None:
    """Queue a message for each finished execution that has output and whose job asks for it."""
    conn = tx.conn
    by_channel: dict[tuple[str, str], list[RunOutput]] = defaultdict(list)
    now = 0
    for execution, job in _find_notifying(conn, tx.cache, ended):
        target, output = job.spec.target, ""
        if target.deferral is not None:
            output = read_output_end(conn, execution.id, execution.attempts[-1].number, None)
        if (message := build_run_output(execution, target, output)) is not None:
            now = max(now, execution.finished_at or 0)
            for channel in job.spec.notify_output:
                by_channel[job.namespace, channel].append(message)
    if not by_channel:
        return
    lock_incidents(conn)
    for channel_document in load_documents(conn, None, DocumentKind.CHANNEL):
        namespace, name = channel_document.namespace, channel_document.name
        if channel_document.enabled and (messages := by_channel.get((namespace, name))):
            _append_messages(conn, namespace, name, messages, now)
            state = load_channels(conn, namespace).get(name)
            schedule_channel_check(conn, namespace, name, state, now)
            tx.alerts.wake = True


def _find_notifying(
    conn: Connection, cache: JobCache, ended: Sequence[Execution]
) -> Iterator[tuple[Execution, Job]]:
    """Yield the executions whose job has ``notify_output``. This runs for every result."""
    candidates, peek = [], cache.peek
    for execution in ended:
        job = peek(execution.job_id)
        if job is None or job.version < execution.job_version or job.spec.notify_output:
            candidates.append(execution)
    finished = [
        candidate
        for candidate in candidates
        if candidate.attempts and candidate.finished_at is not None
    ]
    jobs = load_jobs(conn, cache, (execution.job_id for execution in finished))
    for execution in finished:
        if (job := jobs.get(execution.job_id)) is not None and job.spec.notify_output:
            yield execution, job


def _append_messages(
    conn: Connection, namespace: str, channel: str, messages: Sequence[RunOutput], now: Millis
) -> None:
    key = {"of": namespace, "to": channel}
    waiting = conn.execute(_WAITING, key).all()
    runs, jobs = [row.execution_id for row in waiting], [row.job_id for row in waiting]
    for message in messages:
        dropped = 0
        if (position := choose_replaced(jobs, message.job_id)) is not None:
            del jobs[position]
            data = conn.scalar(_DELETE.returning(_c.data), {**key, "run": runs.pop(position)})
            replaced = _OUTPUT.try_load(data or "")
            dropped = 1 + (0 if replaced is None else replaced.dropped)
        runs.append(message.execution_id)
        jobs.append(message.job_id)
        row = {"namespace": namespace, "channel": channel, "due_at": now, "tries": 0}
        ids = {"execution_id": message.execution_id, "job_id": message.job_id}
        data = _OUTPUT.dump(replace(message, dropped=dropped))
        insert_new_rows(conn, output_messages, [{**row, **ids, "data": data}])


def next_output_message(conn: Connection, namespace: str, channel: str) -> QueuedOutput | None:
    """Return the output message that a channel is to send next, discarding unreadable ones."""
    key = {"of": namespace, "to": channel}
    while (row := conn.execute(_NEXT, key).first()) is not None:
        own = {**key, "run": row.execution_id}
        if (output := _OUTPUT.try_load(conn.execute(_DATA, own).scalar_one())) is not None:
            return QueuedOutput(due_at=row.due_at, tries=row.tries, output=output)
        conn.execute(_DELETE, own)
    return None


def begin_output_attempt(
    conn: Connection, namespace: str, channel: str, queued: QueuedOutput
) -> None:
    """Increment the attempt count of an output message, before it is sent."""
    key = {"of": namespace, "to": channel, "run": queued.output.execution_id}
    conn.execute(_UPDATE.values(tries=queued.tries + 1), key)


def end_output_attempt(
    conn: Connection,
    namespace: str,
    channel: str,
    queued: QueuedOutput,
    now: Millis,
    *,
    failed: bool,
    permanent: bool,
    reference: str | None,
) -> None:
    """Delete a message that was sent, or schedule its retry."""
    key = {"of": namespace, "to": channel, "run": queued.output.execution_id}
    if not failed:
        conn.execute(_DELETE, key)
        return
    data = _OUTPUT.dump(replace(queued.output, reference=reference or queued.output.reference))
    due_at = now + retry_delay(queued.tries, permanent=permanent)
    conn.execute(_UPDATE.values(due_at=due_at, data=data), key)
