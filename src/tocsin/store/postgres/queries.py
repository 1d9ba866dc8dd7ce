"""SQL for the per-fire and bulk statements on PostgreSQL.

Batches are passed as one array per column. Updates by id repeat the ids in a separate array, which
enables index lookups.

Reads for update lock their rows and skip rows locked by other nodes. A statement sees only earlier
commits, so if a decision depends on a job's executions, one statement locks the job and the next
reads them.
"""

from collections.abc import Sequence

from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.jobs.sizes import LARGE_SIZE
from tocsin.store.postgres.arrays import JSON_LINES, column_types, unnest_sql
from tocsin.store.sql.access.tables import audit
from tocsin.store.sql.claims.candidates import CLAIM_CONDITIONS
from tocsin.store.sql.common.rows import CLAIMED_COLUMNS, CLAIMED_VALUES
from tocsin.store.sql.common.statements import RESULT_COLUMNS, SUCCESS_COLUMNS
from tocsin.store.sql.executions.large_rows import LIGHT_COLUMNS_SQL
from tocsin.store.sql.executions.tables import (
    EXECUTION_COLUMNS,
    LIVE,
    PAST_PARENTS,
    QUEUED,
    WAITING,
    executions,
)
from tocsin.store.sql.jobs.columns import JOB_COLUMNS, READ_JOB_SQL
from tocsin.store.sql.jobs.tables import jobs, timers

LOOK_AHEAD = 1_000
"""Maximum timers in busy lanes to skip when searching for the next due timer."""

_COLUMNS = ", ".join(f'"{name}"' for name in EXECUTION_COLUMNS)
_E_COLUMNS = ", ".join(f'e."{name}"' for name in EXECUTION_COLUMNS)


def _add_table_alias(condition: str) -> str:
    """Prefix the column names in a SQL condition with ``e``, the alias of ``executions``."""
    return condition.replace("state", "e.state").replace("queued", "e.queued")


TIME = "SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint"
HAS_LZ4 = """
    SELECT 1 FROM pg_settings WHERE name = 'default_toast_compression' AND 'lz4' = ANY (enumvals)"""
END_STALLED = """
    SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)
    WHERE EXISTS (SELECT FROM nodes WHERE lease_until < %s)
    AND state = 'active' AND wait_event IN ('ClientRead', 'ClientWrite')
    AND state_change < clock_timestamp() - make_interval(secs => %s)
    AND pg_get_userbyid(usesysid) = current_user
    AND datid = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND pid IN (SELECT pid FROM pg_locks WHERE relation = 'nodes'::regclass
        AND mode IN ('RowShareLock', 'RowExclusiveLock'))"""
"""Terminates sessions stuck on a partly received statement, which no timeout covers."""
NODE_EXISTS = "SELECT 1 FROM nodes WHERE incarnation = %s FOR KEY SHARE"
BEGIN_CLAIM = f"SELECT {CLAIM_CONDITIONS} FROM nodes WHERE incarnation = %s FOR KEY SHARE"  # noqa: S608
_NAMESPACE_OF_TIMER = "(SELECT namespace FROM jobs WHERE id = t.job_id)"


def _claim_filter_sql(of: str, *, lanes: bool, jobs: bool, namespaces: bool) -> str:
    """Build the SQL condition that excludes work that a node cannot take.

    Bind parameters: busy lanes, busy jobs and namespaces (if enabled), then the capabilities.
    """
    sql = f"AND {of}.lane <> ALL (%s::smallint[]) " if lanes else ""
    sql += f"AND {of}.job_id <> ALL (%s::uuid[]) " if jobs else ""
    if namespaces:
        # A subquery, so that a skipped timer is not locked.
        namespace = _NAMESPACE_OF_TIMER if of == "t" else f"{of}.namespace"
        sql += f"AND {namespace} <> ALL (%s::text[]) "
    return f"""{sql} AND (
        SELECT c.capability = ANY (%s::text[]) FROM job_capabilities c
        WHERE c.job_id = {of}.job_id) IS NOT FALSE"""  # noqa: S608  # from constants


def due_timers_sql(*, exact: bool, lanes: bool, jobs: bool, namespaces: bool, newest: bool) -> str:
    """Build the query that locks and returns due timers.

    Bind parameters: latest due time, earliest due time (with ``namespaces``), those of
    ``_claim_filter_sql``, limit. With ``exact``, the job rows are locked too, because overlap
    checks read the job's unfinished executions. The join is lateral because a plain join, planned
    while there were few jobs, would scan all jobs.
    """
    order = "DESC" if newest else "ASC"
    return f"""
        SELECT t.job_id, t.fire_at, t.due_at, t.lane, j.version
        FROM (
            SELECT * FROM timers t
            WHERE t.exact = {exact} AND t.due_at <= %s
                {"AND t.due_at >= %s" if namespaces else ""}
                {_claim_filter_sql("t", lanes=lanes, jobs=jobs, namespaces=namespaces)}
            ORDER BY t.due_at {order}, t.job_id {order} FOR UPDATE SKIP LOCKED) AS t
        CROSS JOIN LATERAL (
            SELECT version FROM jobs WHERE id = t.job_id AND status = 'active'
            OFFSET 0 {"FOR UPDATE SKIP LOCKED" if exact else ""}) AS j
        LIMIT %s"""  # noqa: S608  # from constants


def due_executions_sql(
    *, exact: bool, lanes: bool, jobs: bool, namespaces: bool, newest: bool
) -> str:
    """Build the query that locks and returns due pending executions.

    Bind parameters: those of ``due_timers_sql``.
    """
    order = "DESC" if newest else "ASC"
    return f"""
        SELECT {LIGHT_COLUMNS_SQL}, (SELECT version FROM jobs WHERE id = e.job_id)
        FROM executions e
        WHERE {_add_table_alias(WAITING)} AND e.exact = {exact} AND e.available_at <= %s
          {"AND e.available_at >= %s" if namespaces else ""}
          {_claim_filter_sql("e", lanes=lanes, jobs=jobs, namespaces=namespaces)}
        ORDER BY e.available_at {order}, e.id {order} LIMIT %s
        FOR UPDATE OF e SKIP LOCKED"""  # noqa: S608  # put together from constants


_NOTHING_RUNS = f"""NOT EXISTS (
            SELECT 1 FROM executions o
            WHERE o.job_id = e.job_id AND o.{LIVE} AND NOT o.queued AND {PAST_PARENTS})"""  # noqa: S608


def lock_queued_jobs_sql(*, lanes: bool, jobs: bool, namespaces: bool) -> str:
    """Build the query that locks the jobs whose next queued execution can start.

    Bind parameters: current time, those of ``_claim_filter_sql``, limit. The query skips from job
    to job in the index, because every claim runs it and a queue can be long.
    """
    return f"""
        WITH RECURSIVE e AS (
            (SELECT job_id, id, available_at, lane, namespace FROM executions
             WHERE {QUEUED} ORDER BY job_id, id LIMIT 1)
            UNION ALL
            SELECT head.* FROM e CROSS JOIN LATERAL (
                SELECT job_id, id, available_at, lane, namespace FROM executions
                WHERE {QUEUED} AND job_id > e.job_id ORDER BY job_id, id LIMIT 1) AS head)
        SELECT j.id FROM e JOIN jobs j ON j.id = e.job_id
        WHERE e.available_at <= %s
          {_claim_filter_sql("e", lanes=lanes, jobs=jobs, namespaces=namespaces)}
          AND {_NOTHING_RUNS}
        ORDER BY e.available_at, e.id LIMIT %s
        FOR UPDATE OF j SKIP LOCKED"""  # noqa: S608  # put together from constants


DUE_QUEUED = f"""
    WITH heads AS MATERIALIZED (
        SELECT head.id FROM unnest(%s::uuid[]) AS locked (job_id) CROSS JOIN LATERAL (
            SELECT id FROM executions
            WHERE job_id = locked.job_id AND {QUEUED} ORDER BY job_id, id LIMIT 1) AS head)
    SELECT {LIGHT_COLUMNS_SQL}, j.version
    FROM executions e JOIN jobs j ON j.id = e.job_id
    WHERE e.id IN (SELECT id FROM heads) AND {_add_table_alias(QUEUED)} AND e.available_at <= %s
      AND {_NOTHING_RUNS}
    ORDER BY e.available_at, e.id
    FOR UPDATE OF e SKIP LOCKED"""  # noqa: S608  # put together from constants
"""Parameters: jobs that are locked, now."""

_NEXT_TIMER = """
    SELECT t.due_at FROM timers t
    WHERE t.exact = {exact} AND t.due_at > %(after)s
      AND (SELECT status FROM jobs WHERE id = t.job_id) = 'active'
    ORDER BY t.due_at LIMIT 1"""
_NEXT_WAITING = f"""
    SELECT available_at FROM executions
    WHERE {WAITING} AND exact = {{exact}} AND available_at > %(after)s
    ORDER BY available_at LIMIT 1"""  # noqa: S608
NEXT_DUE = "SELECT " + ", ".join(
    f"({part.format(exact=exact)})"
    for part in (_NEXT_TIMER, _NEXT_WAITING)
    for exact in ("false", "true")
)
"""Parameter: after."""

_PAST_BUSY = """
    SELECT (SELECT {at} FROM {source} AND exact = {exact} AND {at} > %(after)s
                AND {at} < coalesce(horizon, 9e18)
                AND lane <> ALL (%(busy)s::smallint[]) AND {counts}
            ORDER BY {at} LIMIT 1), horizon
    FROM (SELECT (SELECT {at} FROM {source} AND exact = {exact} AND {at} > %(after)s
                  ORDER BY {at} LIMIT 1 OFFSET {offset}) AS horizon) AS far"""
NEXT_DUE_PAST_BUSY = tuple(
    _PAST_BUSY.format(at=at, source=source, exact=exact, counts=counts, offset=LOOK_AHEAD)
    for at, source, counts in (
        (
            "due_at",
            "timers WHERE true",
            "(SELECT status FROM jobs WHERE id = timers.job_id) = 'active'",
        ),
        ("available_at", f"executions WHERE {WAITING}", "true"),
    )
    for exact in ("false", "true")
)
"""Parameters: after, busy lanes. Returns the next due instant and the search horizon."""

LOCK_JOBS = """
    SELECT id, version FROM jobs WHERE id = ANY (%s::uuid[]) FOR KEY SHARE SKIP LOCKED"""
LOCK_LIVE = f"""
    SELECT FROM executions WHERE job_id = ANY (%s::uuid[]) AND {LIVE}
    ORDER BY id::text COLLATE "C" FOR UPDATE"""
"""Locks in id order. The cast forces a sort instead of a full primary key scan."""
ADVISORY_LOCK = "SELECT pg_advisory_xact_lock(%s)"
SHARED_ADVISORY_LOCK = "SELECT pg_advisory_xact_lock_shared(%s)"
LIVE_COUNTS = f"""
    SELECT job_id, count(*) FILTER (WHERE NOT queued), count(*) FILTER (WHERE queued),
           count(*) FILTER (WHERE queued AND trigger = '{TriggerKind.MANUAL.value}'),
           bool_or(trigger = '{TriggerKind.BACKFILL.value}')
    FROM executions WHERE job_id = ANY (%s::uuid[]) AND {LIVE} AND {PAST_PARENTS}
    GROUP BY job_id"""  # noqa: S608

PLANNED_FIRES = f"""
    SELECT t.job_id, e.fire_time
    FROM {unnest_sql(["uuid", "uuid"])} AS t (job_id, first) CROSS JOIN LATERAL (
        SELECT fire_time FROM executions
        WHERE job_id = t.job_id AND id >= t.first AND id < %s
          AND trigger = '{TriggerKind.SCHEDULE.value}' OFFSET 0) AS e"""  # noqa: S608
"""Parameters: jobs, their first ids, the end id. ``OFFSET`` forces a lookup per job."""

INSERT_EXECUTIONS = f"""
    INSERT INTO executions ({_COLUMNS})
    SELECT * FROM {unnest_sql(column_types(executions))}
    ON CONFLICT (id) DO NOTHING RETURNING id"""  # noqa: S608
INSERT_NEW = f"""
    INSERT INTO executions ({", ".join((*CLAIMED_COLUMNS, *CLAIMED_VALUES))})
    SELECT v.*, {", ".join(CLAIMED_VALUES.values())}
    FROM {unnest_sql(column_types(executions, CLAIMED_COLUMNS))} AS v"""  # noqa: S608
"""Parameters: column arrays. Fails if any row exists."""
INSERT_CLAIMED = f"""
    WITH added AS ({INSERT_NEW}
        ON CONFLICT (id) DO NOTHING RETURNING id)
    SELECT CASE WHEN count(*) < %s THEN coalesce(array_agg(id::text), '{{}}') END FROM added"""  # noqa: S608
"""Parameters: column arrays, row count. Returns the inserted ids, or null if all were."""
MOVE_TIMERS = f"""
    UPDATE timers t SET fire_at = v.fire_at, due_at = v.due_at, lane = v.lane, exact = v.exact
    FROM {unnest_sql(["bigint", "bigint", "smallint", "boolean", "uuid", "bigint"])}
        AS v (fire_at, due_at, lane, exact, job_id, was)
    WHERE t.job_id = v.job_id AND t.job_id = ANY (%s::uuid[]) AND t.fire_at = v.was"""  # noqa: S608
END_TIMERS = "DELETE FROM timers WHERE job_id = ANY (%s::uuid[])"
MARK_CLAIMED = f"""
    UPDATE executions SET state = '{State.CLAIMED.value}', owner = %s, queued = false
    WHERE id = ANY (%s::uuid[])
      AND state = '{State.PENDING.value}'"""  # noqa: S608
LOCK_EXECUTIONS = """
    SELECT FROM executions WHERE id = ANY (%s::uuid[]) ORDER BY id::text COLLATE "C" FOR UPDATE"""
LOAD_EXECUTIONS = f"""
    SELECT {_E_COLUMNS}, (SELECT version FROM jobs WHERE id = e.job_id)
    FROM executions e WHERE e.id = ANY (%s::uuid[]) ORDER BY e.id::text COLLATE "C"
    """  # noqa: S608
MARK_DEFERRED = "UPDATE executions SET owner = NULL WHERE id = ANY (%s::uuid[])"

_SET_SUCCESS = f"""
    state = '{State.SUCCEEDED.value}', finished_at = v.finished_at, available_at = NULL,
    reason = NULL, attempt_count = v.attempt_count, error_kind = NULL, attempts = v.attempts"""


def _store_results_sql(assignments: str, names: Sequence[str]) -> str:
    """Build the ``UPDATE`` that stores a batch of execution results in the given columns.

    The ``state`` comparison references the batch only to influence the planner. PostgreSQL assumes
    ten rows per batch, and picks a quadratic join if it expects fewer matching executions.
    """
    arrays = [
        f"%s::{sql_type}[]"
        for sql_type in (*column_types(executions, names), "text", "integer", "integer")
    ]
    arrays[names.index("attempts")] = JSON_LINES
    return f"""
    WITH stored AS (
        UPDATE executions e SET {assignments}
        FROM unnest({", ".join(arrays)})
            AS v ({", ".join(names)}, claimed_by, at_least, at_most)
        WHERE e.id = v.id AND e.id = ANY (%s::uuid[])
          AND e.state = left(v.claimed_by, 0) || '{State.CLAIMED.value}' AND e.owner = v.claimed_by
          AND e.attempt_count BETWEEN v.at_least AND v.at_most
        RETURNING e.id)
    SELECT CASE WHEN count(*) < %s THEN coalesce(array_agg(id::text), '{{}}') END FROM stored"""  # noqa: S608  # put together from constants


STORE_RESULTS = _store_results_sql(
    ", ".join(f"{name} = v.{name}" for name in RESULT_COLUMNS if name != "id"), RESULT_COLUMNS
)
STORE_SUCCESSES = _store_results_sql(_SET_SUCCESS, SUCCESS_COLUMNS)
"""Parameters: column arrays, ids, row count.

Returns the stored ids, or null if all were stored.
"""

ADD_TO_COUNTERS = f"""
    INSERT INTO counters (shard, name, value)
    SELECT %s, name, change FROM {unnest_sql(["text", "bigint"])} AS v (name, change)
    ON CONFLICT (shard, name) DO UPDATE SET value = counters.value + excluded.value"""  # noqa: S608
READ_MINUTE_COUNTS = """
    INSERT INTO tallies (minute, node, data) VALUES (%s, %s, '')
    ON CONFLICT (minute, node) DO UPDATE SET data = tallies.data RETURNING data"""
"""A no-op upsert that locks the row, creating it if needed."""
WRITE_MINUTE_COUNTS = "UPDATE tallies SET data = %s WHERE minute = %s AND node = %s"
APPEND_JOURNAL = "INSERT INTO reliability_journal VALUES (%s, %s, %s, %s) ON CONFLICT DO NOTHING"
ONE_OFF_JOBS = "SELECT id, spec FROM jobs WHERE id = ANY(%s::uuid[]) AND kind = 'at'"
SET_HEALTH = f"""
    INSERT INTO health (job_id, last_state, since, failures)
    SELECT * FROM {unnest_sql(["uuid", "text", "bigint", "integer"])}
    ON CONFLICT (job_id) DO UPDATE SET
        since = CASE health.last_state
            WHEN excluded.last_state THEN health.since ELSE excluded.since END,
        failures = CASE health.last_state
            WHEN excluded.last_state THEN health.failures ELSE 0 END + excluded.failures,
        last_state = excluded.last_state
    WHERE health.last_state <> excluded.last_state OR excluded.failures > 0"""  # noqa: S608

READ_JOBS = f"SELECT {READ_JOB_SQL} FROM jobs WHERE id = ANY (%s::uuid[])"  # noqa: S608
READ_SHORT_JOBS = f"{READ_JOBS} AND size <= {LARGE_SIZE}"
INSERT_JOBS = f"""
    INSERT INTO jobs ({", ".join(JOB_COLUMNS)})
    SELECT * FROM {unnest_sql(column_types(jobs, JOB_COLUMNS))}"""  # noqa: S608
REPLACE_JOB = f"UPDATE jobs SET {', '.join(f'{name} = %s' for name in JOB_COLUMNS)} WHERE id = %s"  # noqa: S608
INSERT_TAGS = f"""
    INSERT INTO job_tags (tag, job_id) SELECT * FROM {unnest_sql(["text", "uuid"])}
    ON CONFLICT DO NOTHING"""  # noqa: S608
INSERT_TIMERS = f"""
    INSERT INTO timers ({", ".join(timers.columns.keys())})
    SELECT * FROM {unnest_sql(column_types(timers))}"""  # noqa: S608

COPY_JOBS = f"COPY jobs ({', '.join(JOB_COLUMNS)}) FROM STDIN"
COPY_TAGS = "COPY job_tags (tag, job_id) FROM STDIN"
COPY_TIMERS = f"COPY timers ({', '.join(timers.columns.keys())}) FROM STDIN"

INSERT_AUDIT = f"INSERT INTO audit SELECT * FROM {unnest_sql(column_types(audit))}"  # noqa: S608
