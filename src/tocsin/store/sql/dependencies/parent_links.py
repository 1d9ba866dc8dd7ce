"""The links from jobs to their parents.

A link is *stale* while the child's definition lacks the parent's present name or schedule.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from sqlalchemy import Connection, Select, bindparam, delete, select, text, update

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.graph import (
    InheritedFields,
    follow_parents,
    unknown_parent_error,
)
from tocsin.domain.dependencies.pairing import LinkedParent, scheduled_from
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.schedule.previous_time import newest_at_or_before
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.row_batches import insert_rows
from tocsin.store.sql.dependencies.cycles import reject_cycles
from tocsin.store.sql.dependencies.edited_parents import (
    edit_links,
    load_unfinished_edits,
)
from tocsin.store.sql.dependencies.tables import STALE, job_parents, parent_results
from tocsin.store.sql.dependencies.work import has_children
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import NOT_DELETED, jobs
from tocsin.store.sql.monitors.rows import try_decode_monitor
from tocsin.store.sql.monitors.tables import monitors, watches

PUT_BACK_BY: Millis = 10 * SECOND
"""How far back in the queue a child moves if it could not be updated from its parent."""

LINKS_COMPARED = 50
"""How many links to a monitor are read to find out whether its run was already postponed."""

link = job_parents.c

# These statements are built once, because building them takes longer than running them.
_LINKS = select(job_parents).where(in_ids(link.job_id)).order_by(link.job_id, link.position)
_UNLINK = delete(job_parents).where(in_ids(link.job_id))
_CHILDREN = (
    select(link.job_id)
    .where(link.parent_id == bindparam("of"))
    .order_by(link.job_id)
    .limit(bindparam("limit"))
)
_FIRST_LINKS = _CHILDREN.with_only_columns(job_parents)
_LINKS_TO = select(job_parents).where(in_ids(link.parent_id))
_STALE = select(link.job_id).where(text(STALE)).order_by(link.stale_since).limit(bindparam("limit"))
_MARK_FRESH = update(job_parents).where(in_ids(link.job_id), text(STALE)).values(stale_since=None)
_PUT_BACK = (
    update(job_parents)
    .where(in_ids(link.job_id), link.stale_since <= bindparam("now"))
    .values(stale_since=bindparam("at"))
)
_MONITORS = (
    select(monitors, watches.c.reports, watches.c.data)
    .join_from(monitors, watches, watches.c.monitor_id == monitors.c.id)
    .where(in_ids(monitors.c.id))
)
_ID_BY_NAME = {
    kind: select(table.c.id).where(
        table.c.namespace == bindparam("space"), table.c.name == bindparam("name"), *conditions
    )
    for kind, table, conditions in (
        (SubjectKind.JOB, jobs, [text(NOT_DELETED)]),
        (SubjectKind.MONITOR, monitors, []),
    )
}
_FORGET_RESULTS = delete(parent_results).where(parent_results.c.parent_id == bindparam("of"))
_RESULT = select(parent_results.c.period).where(
    parent_results.c.parent_id == bindparam("of"), parent_results.c.period == bindparam("time")
)


class Link(NamedTuple):
    """A row of ``job_parents``."""

    job_id: str
    parent_id: str
    kind: str
    position: int
    stale_since: Millis | None
    rescheduled_at: Millis | None
    last_period: Millis | None


def list_child_ids(conn: Connection, parent_id: str, limit: int) -> Sequence[str]:
    """Return the ids of up to ``limit`` children of a job or monitor, in ascending order."""
    return conn.scalars(_CHILDREN, {"of": parent_id, "limit": limit}).all()


def count_generations_below(conn: Connection, job_id: str, *, limit: int) -> int:
    """Return the length of the longest chain of a job's descendants, up to ``limit``."""
    level = {job_id}
    for count in range(limit):
        parts = sorted_chunks(level)
        level = {row.job_id for part in parts for row in conn.execute(_LINKS_TO, {"ids": part})}
        if not level:
            return count
    return limit


def list_stale_children(conn: Connection, limit: int) -> Sequence[str]:
    """Return the ids of jobs with a stale link, in the order in which they are to be updated."""
    return conn.scalars(_STALE, {"limit": limit}).all()


class ParentLinks:
    """Reads and writes links within one transaction. Writing needs ``lock_dependencies``."""

    def __init__(self, conn: Connection, cache: JobCache) -> None:
        self._conn = conn
        self._cache = cache

    def load_jobs(self, ids: Iterable[str]) -> dict[str, Job]:
        """Load jobs by id, omitting unreadable ones."""
        return load_jobs(self._conn, self._cache, ids)

    def load(self, job_ids: Iterable[str]) -> dict[str, list[LinkedParent]]:
        """Load the parents of jobs, in the order of ``after``. Jobs without any are omitted."""
        return self._load_parents(self._load_rows(job_ids))

    def _load_parents(self, rows: Sequence[Link]) -> dict[str, list[LinkedParent]]:
        parent_jobs = self.load_jobs(row.parent_id for row in rows if row.kind == SubjectKind.JOB)
        watched = {
            current.monitor.id: current
            for part in sorted_chunks(row.parent_id for row in rows if row.kind != SubjectKind.JOB)
            for current in map(try_decode_monitor, self._conn.execute(_MONITORS, {"ids": part}))
            if not isinstance(current, StoreCorrupt)
        }
        found: dict[str, list[LinkedParent]] = {}
        for row in rows:
            monitor = watched.get(row.parent_id)
            parent = LinkedParent(
                kind=SubjectKind(row.kind),
                id=row.parent_id,
                subject=parent_jobs.get(row.parent_id) if monitor is None else monitor.monitor,
                state=None if monitor is None else monitor.state,
                rescheduled_at=row.rescheduled_at,
                last_period=row.last_period,
            )
            found.setdefault(row.job_id, []).append(parent)
        return found

    def _load_rows(self, job_ids: Iterable[str]) -> list[Link]:
        return self._read(_LINKS, [{"ids": part} for part in sorted_chunks(job_ids)])

    def _read(
        self, query: Select[*tuple[Any, ...]], parts: Sequence[Mapping[str, object]]
    ) -> list[Link]:
        # Read the unfinished edits before the links. If another transaction writes the last links
        # and finishes the edit in between, the other order would miss the new values.
        edits: Mapping[str, Any] = load_unfinished_edits(self._conn) if parts else {}
        rows = (Link(*row) for part in parts for row in self._conn.execute(query, part))
        return [
            row._replace(**edits[row.parent_id]) if row.parent_id in edits else row for row in rows
        ]

    def save(self, children: Collection[Job], now: Millis) -> list[LinkedParent]:
        """Link jobs to the parents that they name now; return the parents of the new links.

        Raises ``InvalidInput`` for an unknown parent or a cycle.
        """
        conn = self._conn
        before: dict[str, dict[str, Link]] = {job.id: {} for job in children}
        for row in self._load_rows(before):
            before[row.job_id][row.parent_id] = row
        rows = self._build_rows(children, before)
        for part in sorted_chunks(before):
            conn.execute(_UNLINK, {"ids": part})
        insert_rows(conn, job_parents, rows)
        added = [row for row in rows if row["parent_id"] not in before[row["job_id"]]]
        gained: dict[str, set[str]] = {}
        for new_link in added:
            if new_link["kind"] == SubjectKind.JOB:
                gained.setdefault(new_link["job_id"], set()).add(new_link["parent_id"])
        reject_cycles(conn, children, gained)
        former = {parent_id for links in before.values() for parent_id in links}
        for parent_id in sorted(former - {row["parent_id"] for row in rows}):
            if not has_children(conn, parent_id):
                conn.execute(_FORGET_RESULTS, {"of": parent_id})
        parents = self.load(before)
        # A parent may have been edited since the caller read it.
        for job in children:
            if job.id in parents and not _follows(job, parents[job.id]):
                conn.execute(update(job_parents).filter_by(job_id=job.id).values(stale_since=now))
        new = {row["parent_id"] for row in added}
        return [
            *{
                parent.id: parent for own in parents.values() for parent in own if parent.id in new
            }.values()
        ]

    def _build_rows(
        self, children: Collection[Job], before: dict[str, dict[str, Link]]
    ) -> list[dict[str, Any]]:
        ids: dict[tuple[SubjectKind, str, str], str | None] = {}
        rows = []
        for job in children:
            old = before[job.id]
            # A stale link's job still has the name that its parent had before a rename. If no
            # parent has that name now, the link keeps its parent's id.
            stale = {row.position: row for row in old.values() if row.stale_since is not None}
            for position, entry in enumerate(job.spec.after):
                key = entry.kind, job.namespace, entry.name
                if job.status is JobStatus.DELETED:
                    break
                if key not in ids:
                    names = {"space": job.namespace, "name": entry.name}
                    ids[key] = self._conn.scalar(_ID_BY_NAME[entry.kind], names)
                parent_id = ids[key]
                if parent_id is None and position in stale and stale[position].kind == entry.kind:
                    parent_id = stale[position].parent_id
                if parent_id is None:
                    raise unknown_parent_error(position, entry)
                kept = old.get(parent_id)
                rows.append(
                    {
                        "job_id": job.id,
                        "parent_id": parent_id,
                        "kind": entry.kind.value,
                        "position": position,
                        "stale_since": None,
                        "rescheduled_at": kept and kept.rescheduled_at,
                        "last_period": kept and kept.last_period,
                    }
                )
        return rows

    def mark_edited(self, before: Job | Monitor, followed: Collection[str], now: Millis) -> bool:
        """Record a parent's edit in its children's links; return whether they became stale.

        ``followed`` are the ids of the children whose definitions are already updated.
        """
        rows = self._read(_FIRST_LINKS, [{"of": before.id, "limit": len(followed) + 1}])
        if not rows:
            return False
        children = [row.job_id for row in rows]
        (parent,) = self._load_parents(rows[:1])[children[0]]
        after = parent.subject or before
        edit: dict[str, Millis | None] = {}
        if before.spec.schedule != after.spec.schedule:
            edit = {"rescheduled_at": now, "last_period": _last_period(before, parent, now)}
        elif InheritedFields.of(before) == InheritedFields.of(after):
            return False
        if is_stale := not set(children).issubset(followed):
            edit["stale_since"] = now
        if edit:
            edit_links(self._conn, before, edit)
        return is_stale

    def mark_postponed(self, monitor: Monitor, due: Millis, now: Millis) -> None:
        """Make children need a monitor's result for the period ``due``, or for a later one.

        A run that is postponed again keeps its first due time, for which the children already wait.
        """
        if not (rows := self._read(_FIRST_LINKS, [{"of": monitor.id, "limit": LINKS_COMPARED}])):
            return
        latest, schedule = max(rows, key=lambda row: row.last_period or 0), monitor.spec.schedule
        previous = (schedule and newest_at_or_before(schedule, now)) or 0
        awaited = {"of": monitor.id, "time": latest.last_period}
        edit: dict[str, Millis | None] = {"rescheduled_at": now, "last_period": due}
        if (latest.last_period or 0) > previous and not self._conn.scalar(_RESULT, awaited):
            edit = {"rescheduled_at": latest.rescheduled_at, "last_period": latest.last_period}
        edit_links(self._conn, monitor, edit)

    def mark_followed(self, job_ids: Collection[str]) -> int:
        """Mark links as no longer stale if their job agrees with its parents; return how many."""
        definitions = self.load_jobs(job_ids)
        fresh = [
            job_id
            for job_id, parents in self.load(job_ids).items()
            if job_id not in definitions or _follows(definitions[job_id], parents)
        ]
        return self._conn.execute(_MARK_FRESH, {"ids": fresh}).rowcount if fresh else 0

    def put_back(self, job_ids: Collection[str], now: Millis) -> int:
        """Delay the next update of jobs whose links are still stale; return how many links."""
        values = {"ids": sorted(job_ids), "now": now, "at": now + PUT_BACK_BY}
        return self._conn.execute(_PUT_BACK, values).rowcount


def _follows(job: Job, parents: Sequence[LinkedParent]) -> bool:
    return follow_parents(job.spec, [parent.subject for parent in parents]) == job.spec


def _last_period(before: Job | Monitor, parent: LinkedParent, now: Millis) -> Millis | None:
    """Return the last time at which a parent was scheduled before its schedule changes now."""
    schedule = before.spec.schedule
    try:
        last = None if schedule is None else newest_at_or_before(schedule, now)
    except ValueError:
        # This node does not know the time zone, and so cannot find the last scheduled time.
        return None
    was_scheduled = last is not None and last >= scheduled_from(before, parent.rescheduled_at)
    return last if was_scheduled else parent.last_period
