"""The last steps of a transaction, which commit a change together with the alerts it causes."""

from collections.abc import Iterator, Sequence
from hashlib import blake2b
from itertools import count

import structlog
from sqlalchemy.exc import SQLAlchemyError

from tocsin.domain.alerts.grouping.grouper import apply_signals
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.instant import FOREVER, Millis
from tocsin.store.sql.alerts.announcements import summarize_announcements
from tocsin.store.sql.alerts.incidents import request_reviews, save_incidents, save_memberships
from tocsin.store.sql.alerts.inputs import load_grouping_input, load_subjects
from tocsin.store.sql.alerts.job_activity import find_unrecovered
from tocsin.store.sql.alerts.offline_hosts import add_offline_runners
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.second_chances import add_histories
from tocsin.store.sql.alerts.signals import (
    FULL_SWEEP_AT,
    LAST_INCIDENT,
    lock_incidents,
    pop_deferred_signals,
    store_pause_requests,
    store_signals,
)
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.metadata_keys import get_metadata, set_metadata, swap_metadata
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.descriptions import describe_signals

log = structlog.stdlib.get_logger("tocsin.alerts")


def update_incidents(tx: Transaction) -> None:
    """Apply a transaction's health changes to incidents, or else store them for a retry."""
    if new := tx.alerts.signals:
        ids = sorted({signal.id for signal in new})
        if not process_signals(tx, ids, tx.alerts.now, new=new):
            store_signals(tx.conn, new)


def schedule_reviews(tx: Transaction) -> None:
    """Store the incident reviews and the full sweep that a transaction has requested."""
    conn, sweep_at = tx.conn, tx.alerts.sweep_at
    if tx.alerts.reviews:
        lock_incidents(conn)
        request_reviews(tx, tx.alerts.reviews, tx.alerts.now)
    if sweep_at < FOREVER:
        lock_incidents(conn)
        if sweep_at < int(get_metadata(conn, FULL_SWEEP_AT) or FOREVER):
            swap_metadata(conn, FULL_SWEEP_AT, str(sweep_at))


def process_signals(
    tx: Transaction,
    ids: Sequence[str],
    now: Millis,
    *,
    new: Sequence[Signal] = (),
) -> bool:
    """Update incidents from the health changes of jobs or monitors, stored ones before ``new``.

    On an error, rolls back to a savepoint and returns ``False``, so the caller can still commit.
    """
    conn = tx.conn
    conn.exec_driver_sql("SAVEPOINT alarm")
    done = True
    try:
        last = lock_incidents(conn)
        signals = [*pop_deferred_signals(conn, ids), *new]
        infos = load_subjects(conn, tx.statements, tx.cache, signals)
        policies = StoredPolicies(conn, tx.cache.policies)
        unsure = {signal.id for signal in signals if signal.unless_overdue}
        overdue = find_unrecovered(conn, tx.cache, unsure, now)
        signals = [
            signal for signal in signals if not (signal.unless_overdue and signal.id in overdue)
        ]
        if found := describe_signals(conn, tx.cache, signals):
            found = add_offline_runners(conn, found, infos, now)
            stored = load_grouping_input(
                conn, found, add_histories(conn, tx.cache, infos, found), policies
            )
            result = apply_signals(
                found, stored, now, ids=_generate_incident_ids(last, now, ids[0])
            )
            newest = max((incident.number for incident in result.incidents.values()), default=0)
            if newest > last:
                set_metadata(conn, LAST_INCIDENT, str(newest), if_value=str(last))
            saved = result.memberships.values()
            save_memberships(conn, saved)
            store_pause_requests(tx, result.pauses.values())
            states = summarize_announcements(conn, result.incidents.values(), saved, policies, now)
            save_incidents(tx, states, policies, now, last_open=result.last_open)
            request_reviews(tx, result.reviews, now)
    except Exception as error:
        try:
            conn.exec_driver_sql("ROLLBACK TO SAVEPOINT alarm")
        except SQLAlchemyError:
            # The error has aborted the whole transaction, so the caller cannot commit either.
            raise error from None
        log.exception("alarm.put_off", subjects=len(ids), first=ids[0])
        done = False
    conn.exec_driver_sql("RELEASE SAVEPOINT alarm")
    return done


def _generate_incident_ids(last: int, now: Millis, subject_id: str) -> Iterator[tuple[str, int]]:
    """Yield incident ids and numbers; ids sort by time and differ between installations."""
    tail = blake2b(subject_id.encode(), digest_size=5).hexdigest()
    for number in count(last + 1):
        digits = f"{number & 0xFFFFFFFF:08x}{tail}"
        yield f"{min_id_at_time(now)[:14]}7{digits[:3]}-8{digits[3:6]}-{digits[6:]}", number
