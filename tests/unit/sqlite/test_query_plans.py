"""Each statement uses its intended index, without a table scan."""

import re
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from sqlalchemy import Connection

from tests.support.alerts import watch_work
from tests.support.build import (
    NO_LIMITS,
    NOW,
    attempt,
    changed,
    claim_request,
    job,
    new_job,
    node,
    triggered,
)
from tests.support.build import request as keyed
from tests.support.store.drive import by_overlap
from tests.support.store.migrations import upgrade_to
from tests.support.store.one_connection import Within
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import ErrorKind, Reason, State, close_execution
from tocsin.domain.jobs.health import UNHEALTHY
from tocsin.domain.jobs.model import JobStatus, Overlap
from tocsin.store.port import ClaimScope, ExecutionQuery, JobQuery, JobSort
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import ClaimExclusions
from tocsin.store.sql.executions import listing, unfinished
from tocsin.store.sql.maintenance import retention
from tocsin.store.sql.pools import expiry_and_purge
from tocsin.store.sqlite import migrate
from tocsin.store.sqlite.batches import BatchStatement
from tocsin.store.sqlite.engine import connect, transaction
from tocsin.store.sqlite.queries import END_TIMERS, MOVE_TIMERS, STORE_RESULTS, STORE_SUCCESSES
from tocsin.store.sqlite.statements import SqliteStatements, raw_connection

STATEMENTS = SqliteStatements()
SMALL = {
    "nodes", "counters", "tallies", "json_each", "tocsin_version", "CONSTANT", "waiting", "v",
    "steps", "counted", "documents", "outages", "signals", "secrets", "job_deadlines", "late",
    "bulk", "unfinished_operations", "anon_1", "anon_2", "anon_3", "anon_4",
}  # fmt: skip
"""What may be read whole: small tables, lists of parameters, intermediate results."""

OLD = job("old", id="019b7e00-0000-7000-8000-000000000001", tags=("few",))
QUEUEING = job("queueing", id="019b7e00-0000-7000-8000-000000000002", overlap=Overlap.QUEUE)

Work = Callable[[Connection], object]


class Plans:
    """Runs work on a database and tells how each of its statements was executed."""

    def __init__(self, conn: Connection) -> None:
        self._conn = conn

    def prepare(self, work: Work) -> None:
        """Run work of which nobody asks how it was executed."""
        with transaction(self._conn, "BEGIN IMMEDIATE"):
            work(self._conn)

    def of(self, work: Work) -> list[str]:
        driver = raw_connection(self._conn)
        seen: list[str] = []
        driver.set_trace_callback(seen.append)
        with transaction(self._conn, "BEGIN IMMEDIATE"):
            work(self._conn)
        driver.set_trace_callback(None)
        lines = []
        for statement in seen:
            if re.match(r"\s*(SELECT|INSERT|UPDATE|DELETE|WITH)\b", statement):
                rows = driver.execute(f"EXPLAIN QUERY PLAN {statement}").fetchall()
                lines += [row[3] for row in rows]
        assert lines, "nothing was executed"
        return lines


@pytest.fixture(scope="module", params=["new", "upgraded"])
def empty(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("empty") / "tocsin.db"
    if request.param == "upgraded":  # Its indexes are in another order, which breaks ties.
        upgrade_to("0001", path)
    migrate(str(path))
    return path


@pytest.fixture
def plans(tmp_path: Path, empty: Path) -> Iterator[Plans]:
    conn = connect(str(shutil.copy(empty, tmp_path)), "rw")
    made = Plans(conn)
    made.of(
        lambda conn: (
            Within(conn, STATEMENTS).create_jobs(
                [new_job(OLD), new_job(QUEUEING)], limits=NO_LIMITS
            ),
            Within(conn, STATEMENTS).register(node()),
        )
    )
    yield made
    conn.close()


def without_full_reads(lines: list[str]) -> list[str]:
    """The lines, after a check that no large table is read whole."""
    for line in lines:
        scanned = re.match(r"SCAN (\w+)( USING (COVERING )?INDEX (\w+))?", line)
        is_constant = line.endswith(("CONSTANT ROWS", "-ROW VALUES CLAUSE"))
        is_small = is_constant or (scanned is not None and scanned[1] in SMALL)
        if scanned is not None and not is_small:
            by_index = scanned[4]
            # A partial index may be read whole, because it holds little.
            assert by_index is not None, line
            assert by_index in {
                "executions_live",
                "executions_owned",
                "executions_queued",
                "health_failing",
                "undone_periods_latest",
                "pool_entries_queue",
                "job_parents_children",
                "job_parents_stale",
                "incident_subjects_down",
                "incidents_look",
                "jobs_deleted",
                "channel_states_due",
                "notices_queue",
                "notices_due",
                "watches_not_up",
                "incidents_open",
                "incidents_cause",
                "requests_created",
                "timers_fire",
                "watches_look",
            }, line
    return lines


def without_sorting(lines: list[str]) -> list[str]:
    """The lines, after a check that nothing is sorted either."""
    sorting = [line for line in without_full_reads(lines) if "TEMP B-TREE" in line]
    # The few counters are summed up by name.
    assert not [line for line in sorting if "GROUP BY" not in line], lines
    return lines


def uses(lines: list[str], *indexes: str) -> None:
    for index in indexes:
        assert any(re.search(rf"INDEX {index}\b", line) for line in lines), (index, lines)


# --- the statements that run per fire -----------------------------------------------------------


def test_timers_and_retries_are_claimed_by_their_indexes(plans: Plans) -> None:
    request = claim_request(NOW - 1_000_000)
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).claim(request, plan_fires))
    uses(
        without_full_reads(lines),
        "timers_due",
        "executions_waiting",
        "executions_queued",
        "executions_live",
    )
    assert any(
        "SEARCH t USING COVERING INDEX timers_due (exact=? AND due_at<?)" in x for x in lines
    )
    # Only the heads of queues are sorted, which are few.
    assert sum("TEMP B-TREE" in line for line in lines) <= 1, lines


def test_planned_fires_of_late_timers_use_the_job_index(plans: Plans) -> None:
    since = {OLD.id: NOW, QUEUEING.id: NOW - 1_000}
    lines = plans.of(lambda conn: list(STATEMENTS.planned_fires(conn, since, until=NOW)))
    assert any(
        "SEARCH e USING INDEX executions_job (job_id=? AND id>? AND id<?)" in line
        for line in without_sorting(lines)
    ), lines


@pytest.mark.parametrize(
    "statement",
    [MOVE_TIMERS, END_TIMERS, STORE_RESULTS, STORE_SUCCESSES],
    ids=["move", "end", "results", "successes"],
)
@pytest.mark.parametrize("count", [1, 25, 300])
def test_a_batch_finds_each_row_by_key(empty: Path, statement: str, count: int) -> None:
    lines: list[str] = []

    class Explained:
        def execute(self, text: str, values: tuple[object, ...]) -> Any:
            rows = conn.execute(f"EXPLAIN QUERY PLAN {text}", values)
            lines.extend(row[3] for row in rows)
            return SimpleNamespace(rowcount=0)

    with closing(sqlite3.connect(empty)) as conn:
        row = (None,) * statement.count("?")
        BatchStatement(statement).run(Explained(), [row] * count)  # type: ignore[arg-type]
    without_full_reads(lines)
    assert not [line for line in lines if line.startswith("SCAN timers")], lines
    assert any(line.startswith(("SEARCH timers", "SEARCH executions")) for line in lines), lines


def test_busy_lanes_are_skipped_within_the_indexes(plans: Plans) -> None:
    request = claim_request(NOW - 1_000_000, busy_lanes=frozenset({3, 4}))
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).claim(request, plan_fires))
    uses(without_full_reads(lines), "timers_due", "executions_waiting")
    assert sum("TEMP B-TREE" in line for line in lines) <= 1, lines


def test_a_claim_past_a_backlog_reads_the_indexes_from_its_bounds(plans: Plans) -> None:
    now = NOW - 1_000_000
    scope = ClaimScope(skipped_namespaces=frozenset({"busy"}), since=now, ahead_since=now)
    request = claim_request(now, scope=scope)
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).claim(request, plan_fires))
    without_full_reads(lines)
    for column in ("due_at", "available_at"):
        assert sum(f"(exact=? AND {column}>? AND {column}<?)" in line for line in lines) == 4, lines


@pytest.mark.parametrize("jobs", [frozenset[str](), frozenset({OLD.id})])
def test_the_newest_are_found_from_the_other_end_of_the_indexes(
    plans: Plans, jobs: frozenset[str]
) -> None:
    busy = ClaimExclusions(frozenset(), jobs)

    def work(conn: Connection) -> None:
        for find in (STATEMENTS.due_timers, STATEMENTS.due_executions):
            find(conn, exact=False, until=NOW, busy=busy, limit=5, newest=True)

    lines = without_sorting(without_full_reads(plans.of(work)))
    uses(lines, "timers_due", "executions_waiting")


def test_a_claim_and_its_record_write_by_key(plans: Plans) -> None:
    cache = JobCache(10)

    def work(conn: Connection) -> None:
        claimed = Within(conn, STATEMENTS, cache).claim(claim_request(NOW), plan_fires)
        assert len(claimed.claims) == 2
        results = [
            close_execution(one.execution, State.FAILED, None, NOW) for one in claimed.claims
        ]
        Within(conn, STATEMENTS, cache).record(
            "inc-a", results, now=NOW, cancel_check=cancellation_reason
        )
        Within(conn, STATEMENTS, cache).record(
            "inc-a", results, now=NOW, cancel_check=cancellation_reason
        )

    uses(
        without_full_reads(plans.of(work)),
        "executions_live",
        "sqlite_autoindex_jobs_1",
        "sqlite_autoindex_executions_1",
    )


def test_the_claims_of_a_node_are_found_by_owner(plans: Plans) -> None:
    cache = JobCache(10)

    plans.of(lambda conn: Within(conn, STATEMENTS, cache).claim(claim_request(NOW), plan_fires))

    def work(conn: Connection) -> None:
        owned = Within(conn, STATEMENTS, cache).owned_claims("inc-a")
        Within(conn, STATEMENTS).still_owned("inc-a", [one.execution.id for one in owned])
        Within(conn, STATEMENTS).leave("inc-a")
        Within(conn, STATEMENTS, cache).rescue(now=NOW, decide=lambda one, _job: one, limit=10)
        Within(conn, STATEMENTS).release_claims(
            "inc-a", [one.execution.id for one in owned], now=NOW
        )

    uses(without_full_reads(plans.of(work)), "executions_owned")


def test_monitors_and_alerts_use_their_indexes(plans: Plans) -> None:
    plans.prepare(lambda conn: watch_work.prepare(Within(conn, STATEMENTS)))
    lines = without_full_reads(plans.of(lambda conn: watch_work.work(Within(conn, STATEMENTS))))
    uses(lines, "watches_look", "incidents_cause", "signals_subject")
    uses(lines, "channel_states_due", "notices_queue")


def test_the_sweep_reads_no_healthy_job_or_monitor(plans: Plans) -> None:
    found = without_full_reads(plans.of(watch_work.find_unreported))
    uses(found, "timers_due", "health_failing", "watches_not_up", "job_deadlines_check")


# --- what people ask for ------------------------------------------------------------------------


def test_a_timeline_reads_only_the_actions_on_its_subjects(plans: Plans) -> None:
    found = plans.of(lambda conn: watch_work.read_timeline(Within(conn, STATEMENTS)))
    uses(without_full_reads(found), "audit_subject_id", "audit_subject_name")


def test_jobs_are_created_read_changed_and_triggered_by_key(plans: Plans) -> None:
    cache = JobCache(10)
    new = job("new", tags=("a", "b"))

    def work(conn: Connection) -> None:
        Within(conn, STATEMENTS).create_jobs([new_job(new)], limits=NO_LIMITS, request=keyed())
        Within(conn, STATEMENTS, cache).get_job("default", new.id, now=NOW)
        Within(conn, STATEMENTS, cache).get_job("default", "new", now=NOW)
        Within(conn, STATEMENTS, cache).get_jobs([new.id, OLD.id])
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
        Within(conn, STATEMENTS).cancel_executions(
            reason=Reason.REQUESTED, now=NOW, execution_id=triggered(new).id
        )
        Within(conn, STATEMENTS).cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=new.id)
        Within(conn, STATEMENTS).storage_usage()

    uses(
        without_sorting(plans.of(work)),
        "jobs_name",
        "sqlite_autoindex_jobs_1",
        "executions_job",
        "executions_live",
    )


@pytest.mark.parametrize("descending", [False, True])
@pytest.mark.parametrize("later_page", [False, True])
@pytest.mark.parametrize(
    ("sort", "index", "value"),
    [
        (JobSort.NAME, "jobs_name", "m"),
        (JobSort.CREATED, "jobs_created", NOW),
        (JobSort.UPDATED, "jobs_updated", NOW),
        (JobSort.NEXT_FIRE, "timers_fire", NOW),
    ],
)
def test_a_list_of_jobs_is_read_in_its_order(
    plans: Plans, sort: JobSort, index: str, value: str | int, later_page: bool, descending: bool
) -> None:
    if isinstance(value, int):
        value += 1 if descending else -1
    query = JobQuery(
        sort=sort,
        descending=descending,
        limit=1,
        now=NOW,
        cursor=(value, OLD.id) if later_page else None,
    )
    uses(without_sorting(plans.of(lambda c: Within(c, STATEMENTS).list_jobs(query))), index)


@pytest.mark.parametrize("descending", [False, True])
@pytest.mark.parametrize(
    ("state", "way"),
    [(State.FAILED, "SCAN health USING INDEX health_failing"), (State.SUCCEEDED, "SCAN health")],
)
def test_jobs_by_their_last_result_are_read_in_the_order_of_their_ids(
    plans: Plans, state: State, way: str, descending: bool
) -> None:
    def note(conn: Connection) -> None:
        STATEMENTS.set_health(conn, [(one.id, state, NOW, 0) for one in (OLD, QUEUEING)])

    plans.prepare(note)
    query = JobQuery(sort=JobSort.LAST_RESULT, descending=descending, limit=1, now=NOW)
    lines = plans.of(lambda c: Within(c, STATEMENTS).list_jobs(query))
    assert way in [line.replace("COVERING ", "") for line in lines]
    assert not [line for line in lines if "ORDER BY" in line]


def test_unhealthy_jobs_are_found_without_reading_the_others(plans: Plans) -> None:
    query = JobQuery(sort=JobSort.HEALTH, healths=UNHEALTHY, now=NOW)
    lines = plans.of(lambda c: Within(c, STATEMENTS).list_jobs(query))
    uses(lines, "health_failing", "incident_subjects_dismissed", "timers_due")
    assert not [line for line in lines if line.startswith(("SCAN jobs", "SCAN h_"))]
    assert not [line for line in lines if "jobs_name" in line or "AUTOMATIC" in line]


@pytest.mark.parametrize("ascending", [False, True])
@pytest.mark.parametrize("later_page", [False, True])
@pytest.mark.parametrize(
    ("filters", "index"),
    [
        ({}, "sqlite_autoindex_executions_1"),
        ({"since": NOW, "until": NOW + 1}, "sqlite_autoindex_executions_1"),
        ({"job_id": OLD.id}, "executions_job"),
        ({"job_id": OLD.id, "since": NOW, "until": NOW + 1}, "executions_job"),
        ({"states": (State.FAILED,)}, "executions_notable"),
        ({"states": (State.FAILED, State.SKIPPED)}, "executions_notable"),
        ({"states": (State.FAILED,), "job_id": OLD.id}, "executions_notable_job"),
        ({"states": (State.PENDING, State.CLAIMED), "job_id": OLD.id}, "executions_live"),
    ],
)
def test_a_list_of_executions_is_read_in_its_order(
    plans: Plans, filters: dict[str, object], index: str, later_page: bool, ascending: bool
) -> None:
    query = ExecutionQuery(
        **filters,  # type: ignore[arg-type]
        limit=1,
        ascending=ascending,
        cursor=(triggered(OLD).id,) if later_page else None,
    )
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).list_executions(query))
    uses(without_sorting(lines), index)


def test_executions_of_few_tagged_jobs_are_found_among_millions(plans: Plans, monkeypatch) -> None:
    monkeypatch.setattr(listing, "find_scan_end", lambda *_: triggered(OLD).id)
    query = ExecutionQuery(tags=("few",))
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).list_executions(query))
    uses(without_full_reads([line for line in lines if line != "SCAN own"]), "executions_job")
    assert any("SEARCH job_tags USING PRIMARY KEY (tag=?)" in line for line in lines), lines


@pytest.mark.parametrize(
    ("filters", "indexes"),
    [
        ({"states": (State.CLAIMED,)}, ["executions_owned"]),
        ({"states": (State.PENDING,)}, ["executions_live"]),
        (
            {"error_kind": ErrorKind.TIMEOUT},
            ["executions_owned", "executions_live", "executions_notable"],
        ),
    ],
)
def test_live_executions_are_found_among_millions(
    plans: Plans, filters: dict[str, object], indexes: list[str]
) -> None:
    query = ExecutionQuery(**filters)  # type: ignore[arg-type]
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).list_executions(query))
    uses(without_full_reads(lines), *indexes)


def test_a_survey_reads_jobs_in_the_order_of_their_fires(plans: Plans) -> None:
    query = JobQuery(statuses=tuple(JobStatus), limit=10)
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).list_scheduled_jobs(query))
    uses(lines, "timers_fire", "sqlite_autoindex_jobs_1")
    assert not [line for line in lines if "TEMP B-TREE" in line], lines


@pytest.mark.parametrize(
    ("state", "index"),
    [
        (None, "executions_job"),
        (State.SUCCEEDED, "executions_job"),
        (State.FAILED, "executions_notable_job"),
        (State.CLAIMED, "executions_live"),
    ],
)
def test_executions_are_counted_step_by_step_within_the_index_of_their_job(
    plans: Plans, state: State | None, index: str
) -> None:
    ids, starts = [OLD.id, QUEUEING.id], [NOW, NOW + 1]

    def work(conn: Connection) -> None:
        Within(conn, STATEMENTS).jobs_with_executions(ids, since=NOW, until=NOW + 2, state=state)
        Within(conn, STATEMENTS).count_by_bucket(ids, starts, until=NOW + 2, limit=9, state=state)

    lines = without_sorting(plans.of(work))
    looks = [line for line in lines if " executions " in line]
    assert looks
    for line in looks:
        assert f"INDEX {index} (job_id=?" in line, line
        # By the time as well, and without a look at the rows where the state plays no part.
        assert line.endswith("id>? AND id<?)"), line
        assert state is not None or "COVERING" in line, line


def test_a_calendar_is_counted_without_reading_successes(plans: Plans) -> None:
    def work(conn: Connection) -> None:
        Within(conn, STATEMENTS).sample_buckets(OLD.id, [NOW, NOW + 1], until=NOW + 2, limit=9)

    looks = [line for line in plans.of(work) if " executions " in line]
    assert looks
    for line in looks:
        assert "(job_id=?" in line, line
        assert line.endswith("id>? AND id<?)"), line
        assert "executions_job" not in line or "COVERING" in line, line


# --- upkeep -------------------------------------------------------------------------------------


def test_history_is_deleted_from_its_old_end(plans: Plans) -> None:
    lines = plans.of(lambda conn: retention.delete_history(conn, before=NOW, limit=10))
    uses(without_sorting(lines), "sqlite_autoindex_executions_1", "jobs_deleted")


def test_expiry_reads_a_page_of_jobs_and_only_their_executions(plans: Plans) -> None:
    lines = plans.of(lambda conn: watch_work.expire(Within(conn, STATEMENTS)))
    uses(without_sorting(lines), "executions_job")


def test_upcoming_fires_are_a_range_of_the_timers(plans: Plans) -> None:
    lines = plans.of(
        lambda conn: Within(conn, STATEMENTS).upcoming_fires(
            after=NOW, until=NOW + 10_000, skip_lanes=frozenset({1}), per_lane=10, limit=100
        )
    )
    assert sum("timers_due (exact=? AND due_at>? AND due_at<?)" in line for line in lines) == 2
    assert not [line for line in lines if re.match("SCAN (timers|jobs)", line)]


def test_a_hand_over_finds_executions_by_key(plans: Plans) -> None:
    def work(conn: Connection) -> None:
        STATEMENTS.lock_executions(conn, ["a", "b"])
        STATEMENTS.mark_deferred(conn, ["a", "b"])

    without_full_reads(plans.of(work))


def test_upcoming_attempts_are_found_among_timers_and_claims(plans: Plans) -> None:
    lines = plans.of(
        lambda conn: Within(conn, STATEMENTS).upcoming_attempts(
            1, after=NOW, until=NOW + 1_500, limit=100
        )
    )
    uses(without_full_reads(lines), "executions_owned")
    assert any("timers_due (exact=? AND due_at>? AND due_at<?)" in line for line in lines)


def test_statistics_read_little(plans: Plans) -> None:
    lines = plans.of(lambda conn: Within(conn, STATEMENTS).stats(since=NOW, now=NOW, next_fires=10))
    uses(without_sorting(lines), "timers_due")
    # Counting what is live looks at no row.
    assert "SCAN executions USING COVERING INDEX executions_live" in lines
    assert "SCAN executions USING COVERING INDEX executions_owned" in lines


def test_an_attempt_of_a_cancelled_execution_is_kept_by_key(plans: Plans) -> None:
    lines = plans.of(
        lambda conn: unfinished.write_attempts(conn, triggered(OLD, attempts=(attempt(),)))
    )
    uses(without_sorting(lines), "sqlite_autoindex_executions_1")


def test_a_pool_is_served_without_reading_its_backlog(plans: Plans) -> None:
    pooled = [new_job(job(f"pooled-{number}", pool="db")) for number in range(3)]
    limits = {
        "concurrency": 1,
        "rate": "9/second",
        "burst": 9,
        "max_wait": "1m",
        "expire_after": "1m",
    }
    pool = Document(
        kind=DocumentKind.POOL,
        namespace="default",
        name="db",
        created_at=0,
        updated_at=0,
        data=limits,
    )

    def work(conn: Connection) -> None:
        store = Within(conn, STATEMENTS)
        for _ in range(2):
            (one,) = [
                one.execution
                for one in store.claim(claim_request(NOW), plan_fires).claims
                if one.job.spec.pool
            ]
            store.cancel_executions(reason=Reason.REQUESTED, now=NOW, execution_id=one.id)
        assert expiry_and_purge.find_expired(conn, ("default", "db"), NOW)
        assert store.purge_pool("default", "db", since=NOW, now=NOW)

    plans.prepare(lambda conn: Within(conn, STATEMENTS).put_document(pool, if_version=None))
    plans.prepare(lambda conn: Within(conn, STATEMENTS).create_jobs(pooled, limits=NO_LIMITS))
    lines = without_full_reads(plans.of(work))
    assert any("pool_entries_queue (namespace=? AND pool=? AND admitted=?)" in x for x in lines)
