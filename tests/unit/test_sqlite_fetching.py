"""A claim fetches its rows in a few steps, because each step waits for the GIL."""

from contextlib import closing

import pytest
from tests.support.build import NO_LIMITS, NOW, claim_request, job, new_job, node
from tests.support.one_connection import Within

from tocsin.domain.job import Overlap
from tocsin.domain.planning import plan_fires
from tocsin.store.sqlite import migrate
from tocsin.store.sqlite.batches import MAX_DOCUMENT, fetch_all
from tocsin.store.sqlite.engine import connect, transaction
from tocsin.store.sqlite.statements import SqliteStatements, raw_connection


@pytest.fixture
def conn(tmp_path):
    migrate(path := str(tmp_path / "tocsin.db"))
    with closing(connect(path, "rw")) as opened, transaction(opened, "BEGIN IMMEDIATE"):
        yield opened


@pytest.mark.parametrize("overlap", Overlap)
def test_claiming_uncached_jobs_takes_few_steps(conn, overlap):
    def store():
        return Within(conn, SqliteStatements())

    store().create_jobs([new_job(job(overlap=overlap)) for _ in range(200)], limits=NO_LIMITS)
    store().register(node())
    steps = []
    raw_connection(conn).row_factory = lambda _, row: steps.append(row) or row
    for source in ("timers", "pending executions"):
        steps.clear()
        claims = store().claim(claim_request(), plan_fires).claims
        assert len(claims) == 200
        assert 0 < len(steps) < 30, source
        store().release_claims("inc-a", [one.execution.id for one in claims], now=NOW)


@pytest.mark.parametrize(
    "value",
    [None, "", '{"a":"\\ud800"}', "a\0b\n€😀", 2**63 - 1, b"\xff\xfe", "x" * (MAX_DOCUMENT + 1)],
    ids=lambda value: repr(value)[:20],
)
def test_values_and_order_are_those_of_the_query(conn, value):
    driver, rows = raw_connection(conn), [(1, "{}"), (2, value), (3, "[]")]
    driver.execute("CREATE TABLE sample (id, spec)")
    driver.executemany("INSERT INTO sample VALUES (?, ?)", rows)
    query = "SELECT id, spec FROM sample ORDER BY id DESC LIMIT ?"
    assert fetch_all(driver, query, (9,), ("id", "spec")) == rows[::-1]
    assert fetch_all(driver, query, (0,), ("id", "spec")) == []
