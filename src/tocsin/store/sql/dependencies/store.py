"""The SQL ``DependencyStore``, and the work before a commit that affects parents or children."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from itertools import count
from typing import override

from sqlalchemy import Connection, select

from tocsin.domain.dependencies.graph import Follower, plan_follow, used_parent_error
from tocsin.domain.dependencies.parent_order import Parents
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Monitor
from tocsin.store.port.dependencies import (
    DependencyChanges,
    DependencyStore,
    FollowerCursor,
)
from tocsin.store.sql.backfills.rows import wake_backfills
from tocsin.store.sql.changes.jobs import NO_STORAGE_LIMITS, change_job
from tocsin.store.sql.changes.large_writes import SqlLargeWrites
from tocsin.store.sql.common.base import read_method, read_transaction
from tocsin.store.sql.common.json_fields import json_has_field
from tocsin.store.sql.common.transaction import DependencyWork, Transaction
from tocsin.store.sql.dependencies import wakeups
from tocsin.store.sql.dependencies.followers import (
    MAX_FOLLOW_COST,
    list_follower_rows,
    list_waiting_children,
    measure_follow,
)
from tocsin.store.sql.dependencies.handler_links import (
    list_handled_ids,
    list_stale_handler_links,
    mark_handlers_followed,
)
from tocsin.store.sql.dependencies.parent_links import (
    ParentLinks,
    count_generations_below,
    list_child_ids,
    list_stale_children,
)
from tocsin.store.sql.dependencies.parent_results import load_earlier_results, save_results
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.dependencies.work import (
    find_first_parent,
    find_parents,
    lock_dependencies,
)
from tocsin.store.sql.executions.descriptions import load_jobs_by_id
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.jobs.views import last_planned_fire, load_job_views
from tocsin.store.sql.results.parent_waits import (
    WAITS_PER_TRANSACTION,
    WaitResolver,
    keep_due_waits,
    list_due_waits,
    list_due_waits_of_jobs,
    list_waits_in_turn,
    take_first_waits,
)
from tocsin.store.sql.results.starts import start_followers

EDITS_PER_TRANSACTION = 100
"""The most children that one transaction updates from edited parents; fewer if they are large."""

STALE_PER_STEP = 3
"""How many children each maintenance step updates, of those that a parent's edit left over.

The number is small because, on SQLite, every other write waits for the step.
"""


class SqlDependencies(SqlLargeWrites, DependencyStore):
    """The SQL implementation of ``DependencyStore``."""

    @override
    @read_transaction
    def list_children(self, conn: Connection, parent_id: str, *, limit: int) -> Sequence[Job]:
        ids = list_child_ids(conn, parent_id, limit)
        found = load_jobs(conn, self._cache, ids)
        return [found[child_id] for child_id in ids if child_id in found]

    @override
    @read_transaction
    def list_handled_jobs(
        self, conn: Connection, handler: Job, *, after: str = "", limit: int
    ) -> Sequence[Job]:
        ids = list_handled_ids(conn, handler, after, limit)
        found = load_jobs(conn, self._cache, ids)
        return [found[job_id] for job_id in ids if job_id in found]

    @override
    @read_transaction
    def count_generations_below(self, conn: Connection, job_id: str, *, limit: int) -> int:
        return count_generations_below(conn, job_id, limit=limit)

    @override
    @read_transaction
    def list_jobs_with_several_parents(
        self, conn: Connection, limit: int
    ) -> Sequence[tuple[Job, Parents]]:
        second = select(job_parents.c.job_id).where(job_parents.c.position == 1)
        ids = conn.scalars(second.order_by(job_parents.c.job_id).limit(limit)).all()
        links = ParentLinks(conn, self._cache)
        found, parents = links.load_jobs(ids), links.load(ids)
        return [
            (found[key], [parent.subject for parent in parents[key]])
            for key in ids
            if key in found and len(parents.get(key, ())) == len(found[key].spec.after)
        ]

    @override
    @read_transaction
    def list_jobs_with_outputs(self, conn: Connection, limit: int) -> Sequence[Job]:
        is_current = jobs.c.status.in_([JobStatus.ACTIVE.value, JobStatus.PAUSED.value])
        query = select(jobs.c.id).where(is_current, json_has_field(jobs.c.spec, "outputs"))
        ids = conn.scalars(query.order_by(jobs.c.id).limit(limit)).all()
        found = ParentLinks(conn, self._cache).load_jobs(ids)
        return [found[key] for key in ids if key in found]

    list_waiting_children = read_method(list_waiting_children)

    @override
    async def list_followers(
        self, origin: Job | Monitor, cursor: FollowerCursor, *, unscheduled: bool = False
    ) -> tuple[Sequence[Follower], FollowerCursor | None]:
        if cursor == FollowerCursor(origin.id):
            await self.finish_batch(origin.namespace)
        return await self._read_followers(origin, cursor, unscheduled=unscheduled)

    @read_transaction
    def _read_followers(
        self,
        conn: Connection,
        origin: Job | Monitor,
        cursor: FollowerCursor,
        *,
        unscheduled: bool,
    ) -> tuple[Sequence[Follower], FollowerCursor | None]:
        is_direct = cursor.parent_id == origin.id
        rows, rest = list_follower_rows(conn, cursor, is_direct=is_direct, unscheduled=unscheduled)
        found = load_jobs(conn, self._cache, (row.id for row in rows))
        followers = [
            Follower(found[row.id], row.position, row.has_children)
            for row in rows
            if row.id in found
        ]
        return [follower for follower in followers if is_direct or follower.inherits], rest

    @override
    async def check_dependencies(self, *, now: Millis) -> bool:
        def check(tx: Transaction) -> tuple[DependencyWork | None, bool]:
            rows = list_due_waits(tx.conn, now, WAITS_PER_TRANSACTION + 1)
            due = take_first_waits(tx.conn, dict(rows), WAITS_PER_TRANSACTION)
            has_backlog = len(rows) > WAITS_PER_TRANSACTION or due != dict(rows)
            stale = list_stale_children(tx.conn, STALE_PER_STEP)
            if stale or (due and not has_backlog):
                work = tx.dependency_work(now)
                work.due += () if has_backlog else due
                work.stale += stale
            return tx.dependencies, has_backlog

        done, has_backlog = await self._write(check, "engine")
        if has_backlog:
            await self._check_in_turn(now)
        return has_backlog or bool(done and done.has_advanced)

    async def _check_in_turn(self, now: Millis) -> None:
        """Check some due waits of each namespace, in several transactions."""
        rest = await self._db.read(
            partial(list_waits_in_turn, now=now, share=WAITS_PER_TRANSACTION)
        )

        def check(tx: Transaction) -> Collection[str]:
            page = take_first_waits(tx.conn, rest, WAITS_PER_TRANSACTION)
            # The page was read outside this transaction, and another node may have checked some of
            # it since.
            if due := keep_due_waits(tx.conn, page, now):
                tx.dependency_work(now).due += due
            return page

        while rest:
            for run_id in await self._write(check, "engine"):
                del rest[run_id]

    def _finish_dependency_work(self, tx: Transaction, work: DependencyWork) -> DependencyChanges:
        """Update the children of the parents that a transaction has changed.

        Work that may wait for row locks comes first. The rest follows under ``lock_dependencies``,
        after which only the lock of incidents may be taken.
        """
        conn = tx.conn
        changes, now = DependencyChanges(), work.now
        links = ParentLinks(conn, self._cache)
        waits = WaitResolver(tx, links, changes, now)
        tried = self._follow_edits(tx, links, work, changes)
        followed = {job_id for job_id, agrees in tried.items() if agrees}
        if (rename := work.handler_rename) is not None:
            stale = list_stale_handler_links(conn, rename.namespace, EDITS_PER_TRANSACTION)
            done = [
                job_id
                for job_id, name in stale.items()
                if self._follow(tx, links, job_id, now, changes, handler=name)
            ]
            mark_handlers_followed(conn, rename, done)
        changes.more = start_followers(tx, work) or rename is not None
        new = _take_new_runs(conn, work.new_runs)
        # By default, a run gives up when its job's next run is due. End such waits before checking
        # the new runs, or the old run's failure could be recorded after the new run's success.
        earlier = list_due_waits_of_jobs(conn, set(new.values()), now, WAITS_PER_TRANSACTION)
        due = {*work.due, *take_first_waits(conn, dict(earlier), WAITS_PER_TRANSACTION)}
        if due:
            waits.conclude(due)

        tx.write_counters()
        lock_dependencies(conn)
        if work.children:
            linked = links.save(work.children.values(), now)
            work.results += load_earlier_results(conn, linked)
        if used := find_first_parent(conn, work.deleted):
            raise used_parent_error(work.deleted[used])
        for parent_id in sorted(find_parents(conn, work.edited)):
            changes.more |= links.mark_edited(work.edited[parent_id], followed, now)
        for monitor, due_at in work.postponed:
            links.mark_postponed(monitor, due_at, now)
        if tried:
            marks = links.mark_followed(followed) + links.put_back(tried, now)
            work.has_advanced = bool(marks or changes.jobs)
        save_results(conn, work.results, work.reopened, now)
        for result in work.results:
            work.mark_changed(result.parent_id, result.period, result.period)
        children, parents = ([*ids, *work.to_check] for ids in (work.children, work.edited))
        changes.has_woken_backfills = wake_backfills(tx, {*work.changed, *children, *parents}, now)
        affected = wakeups.find_affected_waits(
            conn, wakeups.Wakeup(work.changed, children, parents)
        )
        changes.more |= not affected.is_complete
        woken = {
            run_id: job_id for run_id, job_id in sorted(affected.runs.items()) if run_id not in due
        }
        if chosen := {*due, *new, *take_first_waits(conn, woken, WAITS_PER_TRANSACTION)}:
            waits.update(chosen)
            waits.postpone(woken.keys() - chosen)
            waits.postpone_new(
                {run.id: run for run in work.new_runs if run.id not in chosen}.values()
            )
        return changes

    def _follow_edits(
        self, tx: Transaction, links: ParentLinks, work: DependencyWork, changes: DependencyChanges
    ) -> dict[str, bool]:
        """Update the descendants of edited parents; return by id whether each succeeded."""
        tried: dict[str, bool] = {}
        seen = work.edited.keys() - find_parents(tx.conn, work.edited)
        children = list(dict.fromkeys(reversed(work.stale)))
        room = MAX_FOLLOW_COST
        while len(tried) < EDITS_PER_TRANSACTION and room > 0:
            if children:
                room -= measure_follow(tx.conn, job_id := children.pop())
                tried[job_id] = self._follow(tx, links, job_id, work.now, changes)
            elif parent_id := min(work.edited.keys() - seen, default=None):
                seen.add(parent_id)
                children = list(list_child_ids(tx.conn, parent_id, EDITS_PER_TRANSACTION))
            else:
                break
        return tried

    def _follow(
        self,
        tx: Transaction,
        links: ParentLinks,
        job_id: str,
        now: Millis,
        changes: DependencyChanges,
        *,
        handler: str | None = None,
    ) -> bool:
        """Update a job from its parents and its handler's name; ``False`` means to try again."""
        job = load_jobs_by_id(tx.conn, self._statements, self._cache, [job_id]).get(job_id)
        parents = [link.subject for link in links.load([job_id]).get(job_id, ())]
        if job is None or len(parents) != len(job.spec.after) or not (parents or handler):
            return True
        (view,) = load_job_views(tx.conn, [job], now)
        last = last_planned_fire(tx.conn, job_id, until=now + MINUTE)
        change = plan_follow(view, parents, now=now, last_planned=last, handler=handler)
        if change is None:
            return True
        try:
            ended = change_job(
                tx,
                change.job,
                if_version=job.version,
                if_fire_at=view.next_fire_at,
                timer=change.timer,
                limits=NO_STORAGE_LIMITS,
                closing=change.closing,
                now=now,
            )
        except Conflict:
            # The parent's copy of an edited calendar has not been updated yet. Nothing was written,
            # so try again later.
            return False
        if ended is not None:
            changes.jobs.append(change)
            changes.executions += ended
        return ended is not None


def _take_new_runs(conn: Connection, runs: Sequence[Execution]) -> dict[str, str]:
    """Choose the new runs to check now: from each namespace in turn, oldest first."""
    turns: dict[str, Iterator[int]] = defaultdict(count)
    ordered = sorted(
        sorted(runs, key=lambda run: run.id), key=lambda run: next(turns[run.namespace])
    )
    every = {run.id: run.job_id for run in ordered}
    return take_first_waits(conn, every, WAITS_PER_TRANSACTION)
