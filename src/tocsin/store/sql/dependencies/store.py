"""The SQL implementation of ``DependencyStore``, and the last step of related transactions."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import count

from sqlalchemy import Connection
from typing_extensions import override

from tocsin.domain.dependencies.graph import Follower, plan_follow, used_parent_error
from tocsin.domain.dependencies.reports import audit_report
from tocsin.domain.dependencies.waits import run_after
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution, Reason, State, close_execution
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.repeats import find_covering_run
from tocsin.store.port.dependencies import DependencyChanges, DependencyStore, FollowerCursor
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.common.base import read_transaction
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.text_parts import FORMAT
from tocsin.store.sql.common.transaction import DependencyWork, NewLinks, Transaction
from tocsin.store.sql.dependencies import wakeups
from tocsin.store.sql.dependencies.cycles import begin_search, reject_cycle
from tocsin.store.sql.dependencies.edited_parents import continue_edits, load_unfinished_edits
from tocsin.store.sql.dependencies.followers import (
    MAX_FOLLOW_COST,
    list_follower_rows,
    list_started_ids,
    measure_follow,
    trace_success,
)
from tocsin.store.sql.dependencies.parent_links import (
    ParentLinks,
    count_generations_below,
    list_child_ids,
    list_stale_children,
)
from tocsin.store.sql.dependencies.parent_results import load_earlier_results, save_results
from tocsin.store.sql.dependencies.parent_waits import (
    WaitResolver,
    list_due_waits,
    list_due_waits_of_jobs,
    take_first_waits,
)
from tocsin.store.sql.dependencies.work import (
    has_children,
    lock_dependencies,
)
from tocsin.store.sql.executions.descriptions import load_jobs_by_id
from tocsin.store.sql.executions.finished_runs import record_outcomes
from tocsin.store.sql.executions.unfinished import last_planned_fire
from tocsin.store.sql.jobs.store import NO_STORAGE_LIMITS, SqlJobs
from tocsin.store.sql.jobs.streaming import load_outlines
from tocsin.store.sql.jobs.views import load_job_views
from tocsin.store.sql.nodes.formats import has_node_before
from tocsin.store.sql.periods.reader import read_periods_in

WAITS_PER_TRANSACTION = 200
"""The waiting runs that one step decides about, each counted once for each of its parents."""

EDITS_PER_TRANSACTION = 100
"""Children that follow an edit in its own transaction; fewer if they or their parents are large."""

STALE_PER_TRANSACTION = 5
"""The same for each later one. Beside a busy thread, each of a child's 15 statements takes 1 ms."""


class SqlDependencies(SqlJobs, DependencyStore):
    """The SQL implementation of ``DependencyStore``."""

    @override
    @read_transaction
    def list_children(self, conn: Connection, parent_id: str, *, limit: int) -> Sequence[Job]:
        ids = list_child_ids(conn, parent_id, limit)
        found = load_outlines(conn, self._cache, ids)
        return [found[one] for one in ids if one in found]

    @override
    @read_transaction
    def count_generations_below(self, conn: Connection, job_id: str, *, limit: int) -> int:
        return count_generations_below(conn, job_id, limit=limit)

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
        found = load_outlines(conn, self._cache, (row.id for row in rows))
        followers = [
            Follower(found[row.id], row.position, row.has_children)
            for row in rows
            if row.id in found
        ]
        return [follower for follower in followers if is_direct or follower.inherits], rest

    @override
    async def check_dependencies(self, *, now: Millis) -> bool:
        has_edits, (woken, finished) = await self._db.read(
            lambda conn: (bool(load_unfinished_edits(conn)), wakeups.find_marked_waits(conn, now))
        )
        for part in sorted_chunks(woken, wakeups.WOKEN_PER_TRANSACTION):
            await self._db.write(partial(wakeups.wake_marked_waits, ids=part, now=now), "engine")
        if finished:
            await self._db.write(partial(wakeups.remove_marks, keys=finished), "engine")
        has_edits = has_edits and await self._db.write(continue_edits, "engine")

        def check(tx: Transaction) -> tuple[DependencyWork | None, bool]:
            rows = list_due_waits(tx.conn, now, WAITS_PER_TRANSACTION)
            due = take_first_waits(tx.conn, dict(rows), WAITS_PER_TRANSACTION)
            # Children that follow can add marks, and each reader of links loads them all.
            stale = () if has_edits else list_stale_children(tx.conn, STALE_PER_TRANSACTION)
            if due or stale:
                work = tx.dependency_work(now)
                work.due += due
                work.stale += stale
            return tx.dependencies, len(rows) == WAITS_PER_TRANSACTION or due != dict(rows)

        done, has_due = await self._write(check, "engine")
        return has_due or has_edits or bool(woken or finished or (done and done.has_advanced))

    async def _search_for_cycle(self, links: NewLinks) -> str:
        """Do a ``LongSearch``, and return its token."""
        token = await self._db.write(partial(begin_search, namespace=links.namespace))
        await self._db.read(partial(reject_cycle, links=links))
        return token

    def _finish_dependency_work(self, tx: Transaction, work: DependencyWork) -> DependencyChanges:
        """Act on a transaction's notes: first what may wait for rows, then the rest, locked."""
        conn = tx.conn
        changes, now = DependencyChanges(), work.now
        links = ParentLinks(conn, self._cache)
        waits = WaitResolver(tx, links, changes, now)
        tried = self._follow_edits(tx, links, work, changes)
        followed = {job_id for job_id, agrees in tried.items() if agrees}
        _start_followers(tx, links, work)
        new = _take_new_runs(conn, work.new_runs)
        # By default a run waits until the next one, whose success must not precede its end.
        earlier = list_due_waits_of_jobs(conn, set(new.values()), now, WAITS_PER_TRANSACTION)
        due = {*work.due, *take_first_waits(conn, dict(earlier), WAITS_PER_TRANSACTION)}
        if due:
            waits.conclude(due)

        lock_dependencies(conn)
        if work.children:
            linked = links.save(work.children.values(), now, tx.searched)
            work.results += load_earlier_results(conn, linked)
        for parent_id, name in work.deleted.items():
            if has_children(conn, parent_id):
                raise used_parent_error(name)
        for before in work.edited.values():
            changes.more |= links.mark_edited(before, followed, now)
        for monitor, due_at in work.postponed:
            links.mark_postponed(monitor, due_at, now)
        if tried:
            marks = links.mark_followed(followed) + links.put_back(tried, now)
            work.has_advanced = bool(marks or changes.jobs)
        save_results(conn, work.results, work.reopened, now)
        for result in work.results:
            work.mark_changed(result.parent_id, result.period, result.period)
        children, parents = ([*ids, *work.with_new_days] for ids in (work.children, work.edited))
        affected = wakeups.find_affected_waits(
            conn, wakeups.Wakeup(work.changed, children, parents)
        )
        changes.more |= links.writer.has_left_mark or not affected.is_complete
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
        """Pass new names and schedules on to children, and to theirs; return ``_follow`` by id."""
        tried: dict[str, bool] = {}
        seen: set[str] = set()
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
    ) -> bool:
        """Update a job from its parents; return ``False`` if that has to be tried again."""
        job = load_jobs_by_id(tx.conn, self._statements, self._cache, [job_id]).get(job_id)
        parents = [one.subject for one in links.load([job_id]).get(job_id, ())]
        if job is None or len(parents) != len(job.spec.after) or not parents:
            return True
        (view,) = load_job_views(tx.conn, [job], now)
        last = last_planned_fire(tx.conn, job_id, until=now + MINUTE)
        if (change := plan_follow(view, parents, now=now, last_planned=last)) is None:
            return True
        try:
            ended = self._change_job(
                tx,
                change.job,
                if_version=job.version,
                if_fire_at=view.next_fire_at,
                timer=change.timer,
                limits=NO_STORAGE_LIMITS,
                closing=change.closing,
                now=now,
            )
        except Conflict:  # The parent has yet to get its calendar's new days. Nothing is written.
            return False
        if ended is not None:
            changes.jobs.append(change)
            changes.executions += ended
        return ended is not None


def _take_new_runs(conn: Connection, runs: Sequence[Execution]) -> dict[str, str]:
    """Apply ``take_first_waits`` with the namespaces in turn, each with its oldest run first."""
    turns: dict[str, Iterator[int]] = defaultdict(count)
    ordered = sorted(
        sorted(runs, key=lambda run: run.id), key=lambda run: next(turns[run.namespace])
    )
    every = {run.id: run.job_id for run in ordered}
    first = take_first_waits(conn, every, WAITS_PER_TRANSACTION)
    # An older node would take a run that has yet to be checked for overdue.
    return every if first != every and has_node_before(conn, FORMAT) else first


def _start_followers(tx: Transaction, links: ParentLinks, work: DependencyWork) -> None:
    """Give each job that follows a parent without a schedule a run for that parent's success."""
    conn, now, followers = tx.conn, work.now, {}
    runs, reported = [], {}
    for parent_id, key, origin, monitor in work.inherited:
        if parent_id not in followers:
            followers[parent_id] = links.load_jobs(list_started_ids(conn, parent_id))
        for job in followers[parent_id].values():
            # A user may have run it for that time already.
            if not key.trigger_id and find_covering_run(
                read_periods_in(tx, now).load_periods(job, [key])[key]
            ):
                continue
            run = run_after(job, key, origin, now)
            if monitor is not None:
                reported[run.id] = monitor, key
            runs.append(
                close_execution(run, State.SKIPPED, Reason.PAUSED, now) if job.is_paused else run
            )
    if runs:
        runs = list({run.id: run for run in runs}.values())
        existed = tx.statements.insert_executions(conn, runs)
        work.new_runs += [run for run in runs if run.live and run.id not in existed]
        if skipped := [run for run in runs if not run.live and run.id not in existed]:
            record_outcomes(tx, skipped)
        started = {
            (monitor.id, key): monitor
            for run_id, (monitor, key) in reported.items()
            if run_id not in existed
        }
        for (_, key), monitor in started.items():
            chain = list(trace_success(conn, monitor.id))
            write_audit(conn, tx.statements, audit_report(monitor, key, chain, now))
