"""Each statement goes the way it was meant to: by the intended index, without reading a table."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

import psycopg
import pytest
from psycopg._queries import PostgresQuery
from psycopg.adapt import Transformer
from sqlalchemy import Connection

from tests.store.postgres.partitions import OLD, ended
from tests.support.alerts import watch_work
from tests.support.build import (
    DAY,
    NO_LIMITS,
    NOW,
    attempt,
    changed,
    claim_request,
    execution,
    job,
    new_job,
    node,
    triggered,
)
from tests.support.build import request as keyed
from tests.support.postgres.postgres import new_database
from tests.support.store.drive import by_overlap
from tests.support.store.one_connection import Within
from tocsin.domain.claims.misfire_and_overlap import build_timer, plan_fires
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Reason, State, close_execution
from tocsin.domain.jobs.health import UNHEALTHY
from tocsin.domain.jobs.model import JobStatus, Overlap
from tocsin.store.port import ClaimScope, ExecutionQuery, JobQuery, JobSort
from tocsin.store.postgres import database
from tocsin.store.postgres.database import make_engine, transaction
from tocsin.store.postgres.statements import PostgresStatements, raw_connection
from tocsin.store.sql.alerts.incident_failures import load_unsuccessful
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import ClaimExclusions, ExecutionUpdate
from tocsin.store.sql.executions import unfinished
from tocsin.store.sql.jobs.views import load_job_states
from tocsin.store.sql.maintenance import retention
from tocsin.store.sql.periods.summaries import load_summaries
from tocsin.store.sql.stats import counters

pytestmark = [pytest.mark.needs("postgres"), pytest.mark.slow]

STATEMENTS = PostgresStatements()
SMALL = {
    "job_deadlines",
    "nodes", "counters", "tallies", "tocsin_version", "requests", "documents", "outages",
    "signals", "secrets", "unfinished_operations",
}  # fmt: skip
LARGE = [
    "monitors", "watches", "reports", "transitions", "incidents", "incident_subjects", "notices",
    "deliveries",
]  # fmt: skip
KINDS = {"SELECT", "INSERT", "UPDATE", "DELETE", "WITH"}
MANY = 2_000
DAYS = 5

OLD_JOB = job("old", tags=("few",))
QUEUEING = job("queueing", overlap=Overlap.QUEUE)
REPLACING = job("replacing", overlap=Overlap.REPLACE)

WHOLE = (
    "timers_due", "timers_fire", "requests_created", "jobs_deleted", "health_failing",
    # Of monitors and alerts the earliest one is looked for.
    "watches_look", "incidents_look", "channel_states_due", "incident_subjects_down",
    "deferred_attempts_due", "deferred_attempts_open", "jobs_timed_pause", "backfills_due",
    # A claim, and a result, looks for any one entry.
    "pool_entries_queue", "undone_periods_latest",
    # Results look for any one link, and the poller for the earliest wait and edit.
    "job_parents_children", "parent_waits_due", "job_parents_stale",
    # These hold only what is down or has a pending message.
    "notices_due", "notices_queue", "watches_not_up", "incidents_open", "incidents_cause",
    # Joined to few rows; without statistics of the column PostgreSQL takes them for many.
    "incidents_pkey",
    # What is live, what is claimed, what is queued.
    "job_id_id_finished_at", "owner_state", "job_id_id_idx",
)  # fmt: skip
"""Indexes that may be read from one end to the other."""

Work = Callable[[Connection], object]
Plan = dict[str, Any]

_seen: list[list[Plan]] = []


class Explaining(psycopg.Cursor[Any]):
    """Notes the plan of each statement before it is executed: the generic one in writers."""

    on = False
    generic = False

    def execute(self, query: Any, params: Any = None, **options: Any) -> Any:
        self._note(query, params)
        return super().execute(query, params, **options)

    def executemany(self, query: Any, params_seq: Any, **options: Any) -> None:
        rows = list(params_seq)
        self._note(query, rows[0])
        super().executemany(query, rows, **options)

    def _note(self, query: Any, params: Any) -> None:
        text = query.decode() if isinstance(query, bytes) else str(query)
        if not Explaining.on or text.split()[0] not in KINDS:
            return
        with psycopg.ClientCursor(self.connection) as beside:
            if Explaining.generic and params:
                prepared = PostgresQuery(Transformer(self.connection))
                prepared.convert(text, params)
                values = [params[one] for one in prepared._order] if prepared._order else params
                known = self.connection.adapters.types
                types = [known[one].name if one else "unknown" for one in prepared.types or ()]
                begin = f"PREPARE explained ({', '.join(types)}) AS "
                beside.execute(begin.encode() + prepared.query)
                run = f"EXPLAIN (FORMAT JSON) EXECUTE explained ({', '.join(['%s'] * len(values))})"
                beside.execute(run.encode(), values)
                plan = beside.fetchall()[0][0]
                beside.execute("DEALLOCATE explained")
            else:
                beside.execute(f"EXPLAIN (FORMAT JSON) {text}".encode(), params)
                plan = beside.fetchall()[0][0]
        _seen.append([{**each, "sql": text} for each in _nodes(plan[0]["Plan"])])


def _nodes(plan: Plan) -> Iterator[Plan]:
    yield plan
    for child in plan.get("Plans", ()):
        yield from _nodes(child)


class Plans:
    """Runs work on a database and tells how each of its statements is executed."""

    def __init__(self, conn: Connection, *, analyzed: bool) -> None:
        self.conn = conn
        self.analyzed = analyzed
        """Whether PostgreSQL knows what the tables hold, as it does a minute after a change."""

    def of(self, work: Work, *, read: bool = False) -> list[Plan]:
        _seen.clear()
        begin = database.BEGIN_READ if read else database.begin_write_sql()
        Explaining.generic = not read
        with transaction(self.conn, begin):
            Explaining.on = True
            try:
                work(self.conn)
            finally:
                Explaining.on = False
        assert _seen, "nothing was executed"
        return [each for plan in _seen for each in plan]


@pytest.fixture(scope="module", params=["without statistics", "with statistics"])
def plans(request: pytest.FixtureRequest) -> Iterator[Plans]:
    url = new_database()
    with make_engine(url).connect() as conn:
        raw_connection(conn).cursor_factory = Explaining
        with transaction(conn, "BEGIN"):
            of = [new_job(one) for one in (OLD_JOB, QUEUEING, REPLACING)]
            of += [new_job(job(f"job-{n}", tags=("many",)), after=NOW + n) for n in range(MANY)]
            Within(conn, STATEMENTS).create_jobs(of, limits=NO_LIMITS)
            for number in range(DAYS):
                rows = [ended(one.job, OLD + number * DAY + place) for place, one in enumerate(of)]
                rows[10:] = [replace(one, state=State.SUCCEEDED) for one in rows[10:]]
                STATEMENTS.insert_executions(conn, rows)
            Within(conn, STATEMENTS).register(node())
            raw_connection(conn).execute(
                "INSERT INTO audit (id, at, namespace, actor_type, actor_name, action,"
                " subject_type, subject_name) SELECT gen_random_uuid(), 0, 'default', 'key', 'ci',"
                " 'job.create', 'job', n FROM generate_series(1, 2000) AS n"
            )
            # PostgreSQL 15 reads a table whole if it knows that it is empty.
            raw_connection(conn).execute(
                "INSERT INTO failure_handlers (job_id, namespace, handler_name)"
                " SELECT gen_random_uuid(), 'default', n FROM generate_series(1, 2000) AS n"
            )
        if request.param == "with statistics":
            raw_connection(conn).execute("VACUUM ANALYZE")
        yield Plans(conn, analyzed=request.param == "with statistics")


def scans(plan: list[Plan]) -> list[Plan]:
    return [each for each in plan if "Scan" in each["Node Type"] and "Relation Name" in each]


def without_full_reads(plan: list[Plan]) -> list[Plan]:
    """The plan, after a check that no large table is read whole."""
    for each in scans(plan):
        if each["Relation Name"] in SMALL:
            continue
        index = each.get("Index Name", "no index")
        # A partial index may be read whole, because it holds little.
        assert "Index Cond" in each or any(part in index for part in WHOLE), (index, each["sql"])
    return plan


def without_sorting(plan: list[Plan]) -> list[Plan]:
    """The plan, after a check that nothing but a handful of parameters is sorted either."""
    for each in without_full_reads(plan):
        assert each["Node Type"] != "Sort", each
    return plan


def uses(plan: list[Plan], *indexes: str) -> None:
    used = {each.get("Index Name", "") for each in plan}
    for index in indexes:
        assert any(index in one for one in used), (index, used)


# --- the statements that run per fire -----------------------------------------------------------


@pytest.mark.parametrize("busy", [frozenset[int](), frozenset({3, 4})])
def test_timers_and_retries_are_claimed_by_their_indexes(
    plans: Plans, busy: frozenset[int]
) -> None:
    request = claim_request(NOW - 1_000_000, busy_lanes=busy)
    plan = plans.of(lambda conn: Within(conn, STATEMENTS).claim(request, plan_fires))
    uses(without_full_reads(plan), "timers_due", "exact_available_at_id_lane")


def test_a_claim_that_is_planned_on_empty_tables_does_not_read_all_jobs(url: str) -> None:
    """A node keeps its plans while the first thousands of jobs arrive."""
    with make_engine(url).connect() as conn:
        raw_connection(conn).cursor_factory = Explaining
        busy = ClaimExclusions(frozenset(), frozenset())

        def work(conn: Connection) -> None:
            for exact in (False, True):
                for find in (STATEMENTS.due_timers, STATEMENTS.due_executions):
                    find(conn, exact=exact, until=NOW, busy=busy, limit=5)
            STATEMENTS.next_due(conn, after=NOW, busy=busy.lanes, kinds=(False, True))

        plan = without_sorting(Plans(conn, analyzed=False).of(work))
    of_jobs = [each for each in scans(plan) if each["Relation Name"] == "jobs"]
    assert {each["Index Name"] for each in of_jobs} == {"jobs_pkey"}


def test_a_claim_past_a_backlog_reads_the_indexes_from_its_bounds(plans: Plans) -> None:
    now = NOW - 1_000_000
    scope = ClaimScope(skipped_namespaces=frozenset({"busy"}), since=now, ahead_since=now)
    request = claim_request(now, scope=scope)
    plan = plans.of(lambda conn: Within(conn, STATEMENTS).claim(request, plan_fires))
    uses(without_full_reads(plan), "timers_due", "exact_available_at_id_lane")
    conditions = [scan.get("Index Cond", "") for scan in scans(plan)]
    assert sum("due_at >= " in condition for condition in conditions) == 4
    assert sum("available_at >= " in condition for condition in conditions) >= 4


def test_what_late_timers_come_to_again_is_found_job_by_job(plans: Plans) -> None:
    since = {OLD_JOB.id: NOW, QUEUEING.id: NOW - 1_000}
    plan = without_sorting(
        plans.of(lambda conn: list(STATEMENTS.planned_fires(conn, since, until=NOW)))
    )
    assert scans(plan)
    for each in scans(plan):
        bounds = "((job_id = t.job_id) AND (id >= t.first) AND (id < "
        assert each["Index Cond"].startswith(bounds), each


@pytest.mark.parametrize("jobs", [frozenset[str](), frozenset({REPLACING.id})])
def test_the_newest_are_found_from_the_other_end_of_the_indexes(
    plans: Plans, jobs: frozenset[str]
) -> None:
    busy = ClaimExclusions(frozenset({3}), jobs)

    def work(conn: Connection) -> None:
        for find in (STATEMENTS.due_timers, STATEMENTS.due_executions):
            find(conn, exact=False, until=NOW - 1_000_000, busy=busy, limit=5, newest=True)

    plan = without_sorting(without_full_reads(plans.of(work)))
    uses(plan, "timers_due", "exact_available_at_id_lane")


def test_a_claim_and_its_record_write_by_key(plans: Plans) -> None:
    cache = JobCache(10)

    def work(conn: Connection) -> None:
        Within(conn, STATEMENTS, cache).add_execution(
            triggered(REPLACING), admit=by_overlap, now=NOW
        )
        Within(conn, STATEMENTS, cache).add_execution(
            triggered(QUEUEING), admit=by_overlap, now=NOW
        )
        claimed = Within(conn, STATEMENTS, cache).claim(claim_request(NOW), plan_fires)
        assert len(claimed.claims) >= 3
        results = [
            close_execution(one.execution, State.FAILED, None, NOW) for one in claimed.claims
        ]
        Within(conn, STATEMENTS, cache).record(
            "inc-a", results, now=NOW, cancel_check=cancellation_reason
        )
        Within(conn, STATEMENTS, cache).record(
            "inc-a", results, now=NOW, cancel_check=cancellation_reason
        )

    plan = plans.of(work)
    if plans.analyzed and raw_connection(plans.conn).info.server_version < 160_000:
        # It knows that there are next to no incidents, and reads them all.
        plan = [one for one in plan if one.get("Index Name") != "incident_subjects_pkey"]
    uses(without_full_reads(plan), "jobs_pkey", "executions_default")


def test_results_are_found_by_their_ids(plans: Plans) -> None:
    rows = [execution(OLD_JOB, OLD + n, state=State.CLAIMED, owner="inc-a") for n in range(3)]
    ids = [one.id for one in rows]
    stored = [
        ExecutionUpdate("inc-a", 0, 1, close_execution(one, State.FAILED, None, NOW))
        for one in rows
    ]

    def work(conn: Connection) -> None:
        STATEMENTS.store_results(conn, stored)
        STATEMENTS.mark_claimed(conn, "inc-a", ids)
        STATEMENTS.mark_deferred(conn, ids)

    for each in scans(without_full_reads(plans.of(work))):
        assert "id = ANY" in each["Index Cond"], each


def test_no_row_of_a_batch_is_compared_with_all_others(plans: Plans) -> None:
    """PostgreSQL knows nothing of how many they are: it must join them by hashing all the same."""
    rows = [execution(OLD_JOB, OLD + n, state=State.CLAIMED, owner="inc-a") for n in range(3)]
    won = [close_execution(one, State.SUCCEEDED, None, NOW, attempts=(attempt(),)) for one in rows]
    lost = [close_execution(one, State.FAILED, None, NOW) for one in rows]
    timers = [build_timer(job(f"job-{n}").id, OLD_JOB.spec, NOW + n) for n in range(3)]

    def work(conn: Connection) -> None:
        STATEMENTS.store_results(conn, [ExecutionUpdate("inc-a", 0, 1, one) for one in won])
        STATEMENTS.store_results(conn, [ExecutionUpdate("inc-a", 0, 1, one) for one in lost])
        STATEMENTS.move_timers(conn, [(one, NOW) for one in timers])
        STATEMENTS.delete_timers(conn, [one.job_id for one in timers])

    joins = [each for each in without_full_reads(plans.of(work)) if "Join Type" in each]
    assert len(joins) == 3
    for each in joins:
        assert each["Node Type"] == "Hash Join", (each["Node Type"], each["sql"])


def test_what_a_node_owns_is_found_by_owner(plans: Plans) -> None:
    cache = JobCache(10)

    def work(conn: Connection) -> None:
        owned = Within(conn, STATEMENTS, cache).owned_claims("inc-a")
        Within(conn, STATEMENTS).owned_job_versions("inc-a")
        ids = [one.execution.id for one in owned] or [triggered(OLD_JOB).id]
        Within(conn, STATEMENTS).still_owned("inc-a", ids)
        Within(conn, STATEMENTS, cache).rescue(now=NOW, decide=lambda one, _job: one, limit=10)
        Within(conn, STATEMENTS).release_claims("inc-a", ids, now=NOW)

    uses(without_full_reads(plans.of(work)), "owner_state")


def test_monitors_and_alerts_go_by_their_indexes(plans: Plans) -> None:
    def prepare(conn: Connection) -> None:
        watch_work.prepare(Within(conn, STATEMENTS))
        # The planner reckons with as many rows as it believes to fit on a page.
        raw_connection(conn).execute(
            "UPDATE pg_class SET relpages = 1, reltuples = 1e6 WHERE relname = ANY (%s)", (LARGE,)
        )

    plans.of(prepare)
    plan = without_full_reads(plans.of(lambda conn: watch_work.work(Within(conn, STATEMENTS))))
    uses(plan, "watches_look", "incidents_look", "channel_states_due", "notices_queue")


def test_the_sweep_reads_no_healthy_job_or_monitor(plans: Plans) -> None:
    found = without_full_reads(plans.of(watch_work.find_unreported))
    uses(found, "timers_due", "health_failing", "watches_not_up", "job_deadlines_check")


# --- what people ask for ------------------------------------------------------------------------


def test_a_timeline_reads_only_the_actions_on_its_subjects(plans: Plans) -> None:
    found = plans.of(lambda conn: watch_work.read_timeline(Within(conn, STATEMENTS)), read=True)
    uses(without_full_reads(found), "audit_subject_id", "audit_subject_name")


def test_jobs_are_found_by_name_and_id_in_a_namespace_that_the_statistics_lack(
    plans: Plans,
) -> None:
    def work(conn: Connection) -> None:
        store, refs = Within(conn, STATEMENTS), [OLD_JOB.id, *(f"new-{n}" for n in range(200))]
        for find in (store.find_jobs, store.resolve_jobs, store.measure_jobs):
            find("grown", refs)
        store.get_job("grown", OLD_JOB.id, now=NOW)

    found = [scan for scan in scans(plans.of(work, read=True)) if scan["Relation Name"] == "jobs"]
    assert all("ROW(" in scan["Index Cond"] or "(id =" in scan["Index Cond"] for scan in found)


def test_the_facts_of_many_jobs_are_read_by_key(plans: Plans) -> None:
    def look(conn: Connection) -> None:
        load_job_states(conn, [OLD_JOB], NOW, NOW)
        load_summaries(conn, [OLD_JOB.id])
        load_unsuccessful(conn, {OLD_JOB.id: (0, NOW)})

    uses(without_full_reads(plans.of(look, read=True)), "jobs_pkey", "job_id_id")


def test_jobs_are_created_read_changed_and_triggered_by_key(plans: Plans) -> None:
    cache = JobCache(10)
    new = job("new", tags=("a", "b"))

    def work(conn: Connection) -> None:
        Within(conn, STATEMENTS).create_jobs([new_job(new)], limits=NO_LIMITS, request=keyed())
        Within(conn, STATEMENTS, cache).get_jobs([new.id, OLD_JOB.id])
        Within(conn, STATEMENTS, cache).find_jobs("default", ["new", "old"])
        Within(conn, STATEMENTS).change_job(
            changed(new, now=NOW, tags=("b", "c")),
            if_version=1,
            timer=None,
            limits=NO_LIMITS,
            cancel_waiting=Reason.CHANGED,
            now=NOW,
        )
        Within(conn, STATEMENTS).last_planned_fire(new.id)
        Within(conn, STATEMENTS, cache).add_execution(triggered(new), admit=by_overlap, now=NOW)
        Within(conn, STATEMENTS).get_execution(triggered(new).id)
        Within(conn, STATEMENTS).cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=new.id)
        unfinished.write_attempts(conn, triggered(new, attempts=(attempt(),)))
        Within(conn, STATEMENTS).storage_usage()

    def look(conn: Connection) -> None:
        Within(conn, STATEMENTS, cache).get_job("default", OLD_JOB.id, now=NOW)
        Within(conn, STATEMENTS, cache).get_job("default", "old", now=NOW)

    uses(without_full_reads(plans.of(look, read=True)), "jobs_name", "jobs_pkey", "job_id_id")
    try:
        uses(without_full_reads(plans.of(work)), "jobs_pkey", "job_id_id")
    finally:
        plans.of(lambda conn: raw_connection(conn).execute("DELETE FROM jobs WHERE name = 'new'"))
        plans.of(lambda conn: raw_connection(conn).execute("DELETE FROM requests"))


@pytest.mark.parametrize("descending", [False, True])
@pytest.mark.parametrize("later_page", [False, True])
@pytest.mark.parametrize(
    ("sort", "index", "value"),
    [
        (JobSort.NAME, "jobs_name", "m"),
        (JobSort.CREATED, "jobs_created", NOW),
        (JobSort.UPDATED, "jobs_updated", NOW),
        (JobSort.NEXT_FIRE, "timers_fire", NOW),
        (JobSort.LAST_RESULT, "health_failing", 0),
        (JobSort.LAST_RESULT, "health_pkey", 1),
    ],
)
def test_a_list_of_jobs_is_read_in_its_order(
    plans: Plans, sort: JobSort, index: str, value: str | int, later_page: bool, descending: bool
) -> None:
    query = JobQuery(
        sort=sort,
        descending=descending,
        limit=10,
        now=NOW,
        cursor=(value, OLD_JOB.id) if later_page else None,
    )
    plan = plans.of(lambda c: Within(c, STATEMENTS).list_jobs(query), read=True)
    if plans.analyzed:
        uses(plan, index)


def test_unhealthy_jobs_are_found_without_reading_the_others(plans: Plans) -> None:
    query = JobQuery(sort=JobSort.HEALTH, healths=UNHEALTHY, now=NOW)
    plan = plans.of(lambda c: Within(c, STATEMENTS).list_jobs(query), read=True)
    uses(plan, "health_failing", "incident_subjects_dismissed", "timers_due", "jobs_pkey")
    assert "jobs_name" not in str(plan)


@pytest.mark.parametrize(
    ("query", "index"),
    [
        (JobQuery(statuses=(JobStatus.PAUSED,)), "jobs_set_aside"),
        (JobQuery(tags=("few",)), "job_tags_pkey"),
        (JobQuery(last_state=State.FAILED), "health"),
    ],
)
def test_few_jobs_among_many_are_looked_up(plans: Plans, query: JobQuery, index: str) -> None:
    def work(conn: Connection) -> None:
        Within(conn, STATEMENTS).list_jobs(query)

    plans.of(
        lambda c: STATEMENTS.add_to_counters(c, {counters.job_counter_name(JobStatus.PAUSED): 1})
    )
    plan = plans.of(work, read=True)
    if plans.analyzed:
        uses(plan, index)


@pytest.mark.parametrize("ascending", [False, True])
@pytest.mark.parametrize("later_page", [False, True])
@pytest.mark.parametrize(
    ("filters", "index"),
    [
        ({}, "pkey"),
        ({"since": OLD, "until": OLD + 2 * DAY}, "pkey"),
        ({"job_id": OLD_JOB.id}, "job_id_id"),
        ({"job_id": OLD_JOB.id, "since": OLD, "until": OLD + 1}, ""),
        ({"states": (State.FAILED,)}, "state_id"),
        ({"states": (State.FAILED, State.SKIPPED)}, "state_id"),
        ({"states": (State.FAILED,), "job_id": OLD_JOB.id}, "job_id"),
        ({"states": (State.PENDING, State.CLAIMED)}, ""),
    ],
)
def test_a_list_of_executions_is_read_in_its_order(
    plans: Plans, filters: dict[str, object], index: str, later_page: bool, ascending: bool
) -> None:
    query = ExecutionQuery(
        **filters,  # type: ignore[arg-type]
        limit=10,
        ascending=ascending,
        cursor=(triggered(OLD_JOB, OLD + DAY).id,) if later_page else None,
    )
    plan = plans.of(lambda conn: Within(conn, STATEMENTS).list_executions(query), read=True)
    if plans.analyzed:
        uses(plan, index)
    assert all(each["Node Type"] != "Seq Scan" for each in scans(plan)), plan


@pytest.mark.parametrize("state", [None, *State])
def test_executions_are_counted_step_by_step_within_the_index_of_their_job(
    plans: Plans, state: State | None
) -> None:
    ids, starts = [OLD_JOB.id, QUEUEING.id], [OLD, OLD + DAY]

    def work(conn: Connection) -> None:
        Within(conn, STATEMENTS).jobs_with_executions(ids, since=OLD, until=OLD + DAY, state=state)
        Within(conn, STATEMENTS).count_by_bucket(
            ids, starts, until=OLD + 2 * DAY, limit=9, state=state
        )

    looks = [
        each
        for each in scans(without_full_reads(plans.of(work, read=True)))
        if each["Relation Name"].startswith("executions")
    ]
    assert looks
    for each in looks:
        assert "job_id = jobs" in each["Index Cond"], each


def test_a_calendar_is_counted_within_the_indexes_of_its_job(plans: Plans) -> None:
    def work(conn: Connection) -> None:
        starts = [OLD, OLD + DAY]
        Within(conn, STATEMENTS).sample_buckets(OLD_JOB.id, starts, until=OLD + 2 * DAY, limit=9)

    plan = without_full_reads(plans.of(work, read=True))
    looks = [each for each in scans(plan) if each["Relation Name"].startswith("executions")]
    assert looks
    for each in looks:
        assert "job_id = jobs" in each.get("Index Cond", ""), each


# --- upkeep -------------------------------------------------------------------------------------


def test_history_is_deleted_from_its_old_end(plans: Plans) -> None:
    plans.of(retention.lock_position)  # A database's first call may read all jobs.
    plan = plans.of(lambda conn: retention.delete_history(conn, before=OLD + 2, limit=10))
    uses(without_sorting(plan), "pkey", "jobs_deleted")


def test_expiry_reads_a_page_of_jobs_and_only_their_executions(plans: Plans) -> None:
    found = plans.of(lambda conn: watch_work.expire(Within(conn, STATEMENTS)))
    uses(without_full_reads(found), "jobs_pkey", "job_id_id")


def test_upcoming_fires_are_a_range_of_the_timers(plans: Plans) -> None:
    plan = plans.of(
        lambda c: Within(c, STATEMENTS).upcoming_fires(
            after=NOW, until=NOW + 10_000, skip_lanes=frozenset({1}), per_lane=10, limit=100
        ),
        read=True,
    )
    assert plan
    if plans.analyzed:
        uses(without_full_reads(plan), "timers_due")


def test_a_hand_over_locks_executions_by_key(plans: Plans) -> None:
    ids = [execution(OLD_JOB, OLD + n).id for n in range(3)]
    uses(without_full_reads(plans.of(lambda c: STATEMENTS.lock_executions(c, ids))), "jobs_pkey")


def test_upcoming_attempts_are_found_among_timers_and_claims(plans: Plans) -> None:
    plan = plans.of(
        lambda c: Within(c, STATEMENTS).upcoming_attempts(1, after=NOW, until=NOW + 1_500, limit=9),
        read=True,
    )
    assert plan
    if plans.analyzed:
        uses(without_full_reads(plan), "timers_due", "owner_state")


def test_statistics_read_little(plans: Plans) -> None:
    plan = plans.of(
        lambda c: Within(c, STATEMENTS).stats(since=NOW, now=NOW, next_fires=10), read=True
    )
    assert plan
    if plans.analyzed:
        uses(without_full_reads(plan), "timers_due", "owner_state")
