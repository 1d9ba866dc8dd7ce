"""The outbox: pending notifications and their delivery results."""

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Any

from sqlalchemy import (
    Connection,
    Select,
    bindparam,
    case,
    func,
    literal_column,
    select,
    text,
    tuple_,
    update,
)

from tocsin.domain.alerts.case import Tell
from tocsin.domain.alerts.notice import Telling, merged
from tocsin.domain.instant import Millis
from tocsin.store.port.alerts import Delivery
from tocsin.store.sql.put import put
from tocsin.store.sql.signals import Raised
from tocsin.store.sql.watch_rows import DELIVERY
from tocsin.store.sql.watch_tables import BEHIND, deliveries, incidents, notices

MOVE = (
    update(notices)
    .where(notices.c.incident_id == bindparam("of"), notices.c.channel == bindparam("to"))
    .values(due_at=bindparam("at"), tries=notices.c.tries + 1)
)
"""Keeps what is being told from others until an instant."""

KEEP = (
    update(notices)
    .where(
        notices.c.incident_id == bindparam("of"),
        notices.c.channel == bindparam("to"),
        notices.c.due_at == bindparam("was"),
    )
    .values(due_at=bindparam("at"))
)
"""The same for longer, unless it was told meanwhile."""

# What was added meanwhile is due at once. Another node may have told more while this one slept.
TOLD = (
    update(notices)
    .where(
        notices.c.incident_id == bindparam("of"),
        notices.c.channel == bindparam("to"),
        notices.c.told < bindparam("number"),
    )
    .values(
        told=bindparam("number"),
        telling=case(
            (notices.c.telling == bindparam("said"), bindparam("more")), else_=notices.c.telling
        ),
        tries=0,
        error=None,
        due_at=bindparam("at"),
        since=bindparam("at"),
        reference=func.coalesce(bindparam("ref"), literal_column("reference")),
    )
)


def due_notices(
    conn: Connection, now: Millis, limit: int, each: int, but: Collection[tuple[str, str]]
) -> list[Any]:
    """Rows of what is due, earliest first: some of each channel, none of some channels.

    Those that another node is taking are left to it.
    """
    due = (
        select(notices, incidents.c.namespace)
        .join_from(notices, incidents, incidents.c.id == notices.c.incident_id)
        .where(text(BEHIND), notices.c.due_at <= now)
        .order_by(notices.c.due_at)
        .limit(limit)
        .with_for_update(of=notices, skip_locked=True)
    )
    if but:
        due = due.where(tuple_(incidents.c.namespace, notices.c.channel).not_in(but))
    taken: Counter[tuple[str, str]] = Counter()
    rows = []
    for row in conn.execute(due):
        place = (row.namespace, row.channel)
        taken[place] += 1
        if taken[place] <= each:
            rows.append(row)
    return rows


def store_tells(conn: Connection, tells: Sequence[Tell], now: Millis) -> None:
    """Add to the outbox; who has yet to tell something tells the present state, once."""
    if not tells:
        return
    conn.info[Raised].leaves_work = True
    ids = {tell.case_id for tell in tells}
    known = {
        (row.incident_id, row.channel): dict(row._mapping)
        for row in conn.execute(
            select(notices).where(notices.c.incident_id.in_(ids)).with_for_update()
        )
    }
    for tell in tells:
        place = (tell.case_id, tell.channel)
        row = known.get(place)
        if row is None:
            known[place] = {
                "incident_id": tell.case_id,
                "channel": tell.channel,
                "telling": tell.telling.value,
                "wanted": 1,
                "told": 0,
                "due_at": now,
                "tries": 0,
                "since": now,
                "reference": None,
                "error": None,
            }
            continue
        waiting = row["wanted"] > row["told"]
        telling = merged(Telling(row["telling"]) if waiting else None, tell.telling)
        row["telling"] = telling.value
        row["wanted"] += 1
        if not waiting:
            row["due_at"] = row["since"] = now
    changed = [known[place] for place in {(tell.case_id, tell.channel): None for tell in tells}]
    put(conn, notices, changed)


def store_delivery(conn: Connection, delivery: Delivery) -> None:
    """Add a line to the history of a channel."""
    conn.execute(
        deliveries.insert(),
        {
            "namespace": delivery.namespace,
            "channel": delivery.channel,
            "id": delivery.id,
            "data": DELIVERY.dump(delivery),
        },
    )


def newest_deliveries(namespace: str, channel: str) -> Select[Any]:
    """What a channel was told, newest first."""
    return (
        select(deliveries.c.data)
        .where(deliveries.c.namespace == namespace, deliveries.c.channel == channel)
        .order_by(deliveries.c.id.desc())
    )
