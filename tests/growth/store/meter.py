"""What the database does for each transaction, by its own counters."""

from dataclasses import dataclass

_ROWS = """
    SELECT sum(pg_stat_get_xact_tuples_returned(oid))::bigint FROM pg_class
    WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'i')"""
_LOCKS = """
    SELECT count(DISTINCT relation) FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
    WHERE pid = pg_backend_pid() AND relnamespace = 'public'::regnamespace AND relkind = 'r'"""
_STEPS_PER_ROW = 10


@dataclass
class Cost:
    rows: int = 0
    """Rows and index entries read; on SQLite, steps of its virtual machine in tens."""
    locks: int = 0
    """The most tables and partitions that one transaction has locked."""
    fetched: int = 0
    """On SQLite, the rows returned to Python. Each waits for the GIL."""
    transactions: int = 0
    statements: int = 0
    """Counted on SQLite only."""


class Meter:
    """Counts the transactions of a store."""

    def __init__(self, store):
        self._cost = None
        database = store._db
        for name in ("read", "write"):
            setattr(database, name, self._counting(getattr(database, name)))

    async def cost_of(self, awaitable):
        """Return the result and its cost."""
        self._cost = cost = Cost()
        try:
            return await awaitable, cost
        finally:
            self._cost = None

    def _counting(self, run):
        return lambda work, *kind: run(lambda conn: self._measure(conn, work), *kind)

    def _measure(self, conn, work):
        cost, driver = self._cost, conn.connection.driver_connection
        if cost is None:
            return work(conn)
        cost.transactions += 1
        if conn.dialect.name == "postgresql":
            (before,) = driver.execute(_ROWS).fetchone()
            result = work(conn)
            after, locks = driver.execute(f"SELECT ({_ROWS}), ({_LOCKS})").fetchone()
            cost.rows += after - before
            cost.locks = max(cost.locks, locks)
            return result

        def count():
            cost.rows += 1

        def fetch(_cursor, row):
            cost.fetched += 1
            return row

        def trace(_statement):
            cost.statements += 1

        driver.row_factory = fetch
        driver.set_trace_callback(trace)
        driver.set_progress_handler(count, _STEPS_PER_ROW)
        try:
            return work(conn)
        finally:
            driver.row_factory = None
            driver.set_trace_callback(None)
            driver.set_progress_handler(None, 0)
