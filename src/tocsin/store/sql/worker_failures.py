"""Adds the output and the host of deferred work and of commands to the alerts about them."""

from collections.abc import Sequence
from dataclasses import replace

from sqlalchemy import Connection

from tocsin.domain.alerts.job_signals import MAX_OUTPUT
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.command_runs import ALL_RUNNERS, runners_in_trouble, select_output_lines
from tocsin.domain.deferred import ACCEPTED, DeferredAttempt
from tocsin.domain.masking import mask_credentials
from tocsin.store.sql.deferred_rows import load_last_attempts
from tocsin.store.sql.output import read_output_end


def with_worker_details(conn: Connection, signals: Sequence[Signal]) -> list[Signal]:
    """Return the signals, with the runner and the end of the output of their last attempts."""
    attempts = load_last_attempts(conn, {one.execution_id for one in signals if one.execution_id})
    return [
        _describe(conn, one, attempts[one.execution_id]) if one.execution_id in attempts else one
        for one in signals
    ]


def _describe(conn: Connection, signal: Signal, attempt: DeferredAttempt) -> Signal:
    runners = runners_in_trouble(attempt)
    signal = replace(signal, host=", ".join(runners) or signal.host)
    if attempt.http_status not in {None, ACCEPTED} and signal.output:
        return signal  # The response ended the attempt.
    shared = attempt.worker == ALL_RUNNERS and bool(runners)
    output = read_output_end(conn, attempt.execution_id, attempt.number, None if shared else 2)
    if shared:
        output = select_output_lines(output, runners)
    return replace(signal, output=mask_credentials(output)[-MAX_OUTPUT:] or None, from_worker=True)
