"""Deciding which of the runners that wait for a command gets it."""

from collections.abc import Iterable, Sequence

from sqlalchemy import Connection

from tocsin.domain.command_runs import assign_to_runner, is_for_all_runners
from tocsin.domain.deferred import DeferredRun
from tocsin.domain.instant import Millis
from tocsin.store.port.deferred import RunAnswers, RunRequest
from tocsin.store.sql.runners import load_runners


def answer_requests(
    conn: Connection, waiting: Iterable[DeferredRun], requests: Sequence[RunRequest], now: Millis
) -> RunAnswers:
    """Assign waiting runs to the runners that request them; the caller stores the runs."""
    runs = {(run.execution.id, run.attempt.number): run for run in waiting}
    requests = [one for one in requests if (one.execution_id, one.number) in runs]
    if not requests:
        return {}
    # A runner's key or labels may have changed while its request waited.
    runners = load_runners(conn, {one.key_hash for one in requests})
    requests = [one for one in requests if one.key_hash in runners]
    for key_hash, execution_id, number, claim in requests:
        run = runs[execution_id, number]
        if not is_for_all_runners(run):
            runs[execution_id, number] = assign_to_runner(run, runners[key_hash], claim, (), now)
    return {one: (runs[one.execution_id, one.number], runners[one.key_hash]) for one in requests}
