"""SQL for the performance-critical and bulk statements on SQLite.

Indexes and join orders are explicit where they matter, because SQLite has no statistics to plan
with; ``tests/unit/sqlite/test_query_plans.py`` checks plans. Lists are passed as one JSON
parameter, so each statement has constant text and is prepared once.
"""

from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.jobs.sizes import LARGE_SIZE
from tocsin.store.sql.access.tables import audit
from tocsin.store.sql.claims.candidates import CLAIM_CONDITIONS
from tocsin.store.sql.common.rows import CLAIMED_COLUMNS, CLAIMED_VALUES
from tocsin.store.sql.executions.large_rows import LIGHT_COLUMNS_SQL
from tocsin.store.sql.executions.tables import (
    CLAIMED,
    EXECUTION_COLUMNS,
    LIVE,
    PAST_PARENTS,
    QUEUED,
    WAITING,
)
from tocsin.store.sql.jobs.columns import JOB_COLUMNS, READ_JOB_SQL
from tocsin.store.sql.jobs.tables import timers

LOOK_AHEAD = 1_000
"""Maximum timers in busy lanes to skip when searching for the next due timer."""

_COLUMNS = ", ".join(f'"{name}"' for name in EXECUTION_COLUMNS)
_E_COLUMNS = ", ".join(f'e."{name}"' for name in EXECUTION_COLUMNS)
_LIST = "(SELECT value FROM json_each(?))"


def _placeholders(count: int) -> str:
    return ", ".join("?" * count)


NODE_EXISTS = "SELECT 1 FROM nodes WHERE incarnation = ?"
BEGIN_CLAIM = f"SELECT {CLAIM_CONDITIONS} FROM nodes WHERE incarnation = ?"  # noqa: S608


def _claim_filter_sql(of: str, *, lanes: bool, jobs: bool, namespaces: bool) -> str:
    """Build the SQL condition that excludes work that a node cannot take.

    Bind parameters: busy lanes, busy jobs and namespaces (if enabled), then the capabilities.
    """
    sql = f"AND {of}.lane NOT IN {_LIST} " if lanes else ""
    sql += f"AND {of}.job_id NOT IN {_LIST} " if jobs else ""
    # A timer has no namespace, but is joined with its job.
    sql += f"AND {'j' if of == 't' else of}.namespace NOT IN {_LIST} " if namespaces else ""
    return f"""{sql} AND (
        SELECT c.capability IN {_LIST} FROM job_capabilities c
        WHERE c.job_id = {of}.job_id) IS NOT FALSE"""  # noqa: S608  # from constants


def due_timers_sql(*, lanes: bool, jobs: bool, namespaces: bool, newest: bool) -> str:
    """Build the query for the due timers of active jobs.

    Bind parameters: the ``exact`` column, latest due time, earliest due time (with ``namespaces``),
    those of ``_claim_filter_sql``, limit.
    """
    order = "DESC" if newest else "ASC"
    return f"""
        SELECT t.job_id, t.fire_at, t.due_at, t.lane, j.version
        FROM timers t CROSS JOIN jobs j ON j.id = t.job_id
        WHERE t.exact = ? AND t.due_at <= ? {"AND t.due_at >= ?" if namespaces else ""}
          {_claim_filter_sql("t", lanes=lanes, jobs=jobs, namespaces=namespaces)}
          AND j.status = 'active'
        ORDER BY t.due_at {order}, t.job_id {order} LIMIT ?"""  # noqa: S608  # put together from constants


def due_executions_sql(*, lanes: bool, jobs: bool, namespaces: bool, newest: bool) -> str:
    """Build the query for due pending executions.

    Bind parameters: those of ``due_timers_sql``.
    """
    order = "DESC" if newest else "ASC"
    return f"""
        SELECT {LIGHT_COLUMNS_SQL}, j.version
        FROM executions e INDEXED BY executions_waiting
        LEFT JOIN jobs j ON j.id = e.job_id
        WHERE e.{WAITING.replace("queued", "e.queued")} AND e.exact = ? AND e.available_at <= ?
          {"AND e.available_at >= ?" if namespaces else ""}
          {_claim_filter_sql("e", lanes=lanes, jobs=jobs, namespaces=namespaces)}
        ORDER BY e.available_at {order}, e.id {order} LIMIT ?"""  # noqa: S608  # from constants


def due_queued_sql(*, lanes: bool, jobs: bool, namespaces: bool) -> str:
    """Build the query for the first queued execution of each job that has none running.

    Bind parameters: current time, those of ``_claim_filter_sql``, limit. The query skips from job
    to job in the index, so its cost is independent of queue length.
    """
    return f"""
        WITH RECURSIVE waiting(job_id) AS (
            SELECT min(job_id) FROM executions INDEXED BY executions_queued WHERE {QUEUED}
            UNION ALL
            SELECT (SELECT min(q.job_id) FROM executions q INDEXED BY executions_queued
                    WHERE q.{QUEUED.replace("queued", "q.queued")} AND q.job_id > waiting.job_id)
            FROM waiting WHERE waiting.job_id IS NOT NULL
        )
        SELECT {LIGHT_COLUMNS_SQL}, j.version
        FROM waiting
        CROSS JOIN executions e ON e.id = (
            SELECT min(q.id) FROM executions q INDEXED BY executions_queued
            WHERE q.job_id = waiting.job_id AND q.{QUEUED.replace("queued", "q.queued")})
        LEFT JOIN jobs j ON j.id = e.job_id
        WHERE e.available_at <= ?
          AND NOT EXISTS (
            SELECT 1 FROM executions o INDEXED BY executions_live
            WHERE o.job_id = waiting.job_id AND o.{LIVE} AND NOT o.queued AND {PAST_PARENTS})
          {_claim_filter_sql("e", lanes=lanes, jobs=jobs, namespaces=namespaces)}
        ORDER BY e.available_at, e.id LIMIT ?"""  # noqa: S608  # put together from constants


_NEXT_TIMER = """
    SELECT t.due_at FROM timers t CROSS JOIN jobs j ON j.id = t.job_id
    WHERE t.exact = {exact} AND t.due_at > ?1 AND j.status = 'active' ORDER BY t.due_at LIMIT 1"""
_NEXT_WAITING = f"""
    SELECT available_at FROM executions INDEXED BY executions_waiting
    WHERE {WAITING} AND exact = {{exact}} AND available_at > ?1 ORDER BY available_at LIMIT 1"""  # noqa: S608
NEXT_DUE = "SELECT " + ", ".join(
    f"({part.format(exact=exact)})" for part in (_NEXT_TIMER, _NEXT_WAITING) for exact in (0, 1)
)
"""Parameter: after."""

_PAST_BUSY = """
    SELECT (SELECT {at} FROM {source} AND exact = {exact} AND {at} > ?1
                AND {at} < coalesce(horizon, 9e18)
                AND lane NOT IN (SELECT value FROM json_each(?2)) AND {counts}
            ORDER BY {at} LIMIT 1), horizon
    FROM (SELECT (SELECT {at} FROM {source} AND exact = {exact} AND {at} > ?1
                  ORDER BY {at} LIMIT 1 OFFSET {offset}) AS horizon)"""
NEXT_DUE_PAST_BUSY = tuple(
    _PAST_BUSY.format(at=at, source=source, exact=exact, counts=counts, offset=LOOK_AHEAD)
    for at, source, counts in (
        (
            "due_at",
            "timers WHERE true",
            "(SELECT status FROM jobs WHERE id = timers.job_id) = 'active'",
        ),
        ("available_at", f"executions INDEXED BY executions_waiting WHERE {WAITING}", "true"),
    )
    for exact in (0, 1)
)
"""Parameters: after, busy lanes. Returns the next due instant and the search horizon."""

LIVE_COUNTS = f"""
    SELECT job_id, sum(NOT queued), sum(queued),
           sum(queued AND trigger = '{TriggerKind.MANUAL.value}'),
           max(trigger = '{TriggerKind.BACKFILL.value}')
    FROM executions INDEXED BY executions_live
    WHERE job_id IN {_LIST} AND {LIVE} AND {PAST_PARENTS}
    GROUP BY job_id"""  # noqa: S608  # put together from constants

PLANNED_FIRES = f"""
    SELECT e.job_id, e.fire_time
    FROM json_each(?) CROSS JOIN executions e INDEXED BY executions_job
    WHERE e.job_id = json_each.key AND e.id >= json_each.value AND e.id < ?
      AND e.trigger = '{TriggerKind.SCHEDULE.value}'"""  # noqa: S608  # put together from constants
"""Parameters: the first id per job, the exclusive end id."""

INSERT_EXECUTION = (
    f"INSERT INTO executions ({_COLUMNS}) VALUES ({_placeholders(len(EXECUTION_COLUMNS))})"  # noqa: S608
    " ON CONFLICT (id) DO NOTHING"
)
INSERT_CLAIMED = (
    f"INSERT INTO executions ({', '.join((*CLAIMED_COLUMNS, *CLAIMED_VALUES))})"  # noqa: S608
    f" VALUES ({_placeholders(len(CLAIMED_COLUMNS))}, {', '.join(CLAIMED_VALUES.values())})"
    " ON CONFLICT (id) DO NOTHING"
)
NEWEST_EXECUTION = "SELECT coalesce(max(rowid), 0) FROM executions"
OLDER_EXECUTIONS = f"SELECT id FROM executions WHERE id IN {_LIST} AND rowid <= ?"  # noqa: S608
"""Selects the ids that existed before an insert, given the previous maximum rowid."""
MOVE_TIMERS = """
    UPDATE timers SET
        fire_at = v.column1, due_at = v.column2, lane = v.column3, exact = v.column4
    FROM (VALUES (?, ?, ?, ?, ?, ?)) AS v
    WHERE timers.job_id = v.column5 AND timers.fire_at = v.column6"""
END_TIMERS = "DELETE FROM timers WHERE job_id IN (VALUES (?))"
MARK_CLAIMED = f"""
    UPDATE executions SET state = '{State.CLAIMED.value}', owner = ?, queued = 0
    WHERE id IN {_LIST} AND state = '{State.PENDING.value}'"""  # noqa: S608
READ_EXECUTIONS = f"""
    SELECT {_E_COLUMNS}, (SELECT version FROM jobs WHERE id = e.job_id)
    FROM executions e WHERE e.id IN {_LIST}"""  # noqa: S608
MARK_DEFERRED = f"UPDATE executions SET owner = NULL WHERE id IN {_LIST}"  # noqa: S608
STORE_RESULTS = f"""
    UPDATE executions SET state = v.column1, finished_at = v.column2, queued = v.column3,
        owner = v.column4, available_at = v.column5, reason = v.column6,
        attempt_count = v.column7, error_kind = v.column8, attempts = v.column9
    FROM (VALUES ({_placeholders(13)})) AS v
    WHERE executions.id = v.column10 AND {CLAIMED} AND owner = v.column11
      AND attempt_count BETWEEN v.column12 AND v.column13"""  # noqa: S608
STORE_SUCCESSES = f"""
    UPDATE executions SET state = '{State.SUCCEEDED.value}', finished_at = v.column1,
        available_at = NULL, reason = NULL, attempt_count = v.column2, error_kind = NULL,
        attempts = v.column3
    FROM (VALUES ({_placeholders(7)})) AS v
    WHERE executions.id = v.column4 AND {CLAIMED} AND owner = v.column5
      AND attempt_count BETWEEN v.column6 AND v.column7"""  # noqa: S608
"""The fast path for successes; also setting ``queued`` and ``owner`` would add 25%."""

ADD_TO_COUNTER = """
    INSERT INTO counters (shard, name, value) VALUES (?, ?, ?)
    ON CONFLICT (shard, name) DO UPDATE SET value = value + excluded.value"""
READ_MINUTE_COUNTS = "SELECT data FROM tallies WHERE minute = ? AND node = ?"
WRITE_MINUTE_COUNTS = """
    INSERT INTO tallies (minute, node, data) VALUES (?, ?, ?)
    ON CONFLICT (minute, node) DO UPDATE SET data = excluded.data"""
APPEND_JOURNAL = "INSERT INTO reliability_journal VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING"
ONE_OFF_JOBS = f"SELECT id, spec FROM jobs WHERE id IN {_LIST} AND kind = 'at'"  # noqa: S608
SET_HEALTH = """
    INSERT INTO health (job_id, last_state, since, failures) VALUES (?, ?, ?, ?)
    ON CONFLICT (job_id) DO UPDATE SET
        since = CASE last_state WHEN excluded.last_state THEN since ELSE excluded.since END,
        failures = CASE last_state WHEN excluded.last_state THEN failures ELSE 0 END
            + excluded.failures,
        last_state = excluded.last_state
    WHERE last_state <> excluded.last_state OR excluded.failures > 0"""

READ_JOBS = f"SELECT {READ_JOB_SQL} FROM jobs WHERE id IN {_LIST}"  # noqa: S608
READ_SHORT_JOBS = f"{READ_JOBS} AND size <= {LARGE_SIZE}"
INSERT_JOB = (
    f"INSERT INTO jobs ({', '.join(JOB_COLUMNS)}) VALUES ({_placeholders(len(JOB_COLUMNS))})"  # noqa: S608
)
REPLACE_JOB = f"UPDATE jobs SET {', '.join(f'{name} = ?' for name in JOB_COLUMNS)} WHERE id = ?"  # noqa: S608
INSERT_TAG = "INSERT INTO job_tags (tag, job_id) VALUES (?, ?) ON CONFLICT DO NOTHING"
INSERT_TIMER = (
    f"INSERT INTO timers ({', '.join(timers.columns.keys())})"  # noqa: S608
    f" VALUES ({_placeholders(len(timers.columns))})"
)

INSERT_AUDIT = f"INSERT INTO audit VALUES ({_placeholders(len(audit.columns))})"  # noqa: S608
