"""A claim fetches its rows in a few steps, because each step waits for the GIL."""

import sqlite3
from contextlib import closing
from math import inf

import pytest

from tests.support.build import NO_LIMITS, NOW, claim_request, job, new_job, node
from tests.support.store.one_connection import Within
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.jobs.model import Overlap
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
    [None, "", '{"a":"\\ud800"}', "a\0b\n€😀", 2**63 - 1, b"\xff\xfe", b"\x13A", b"\0", inf],
    ids=ascii,
)
def test_values_and_order_are_those_of_the_query(conn, value):
    driver, rows = raw_connection(conn), [(1, "{}"), (2, value), (3, "[]")]
    driver.execute("CREATE TABLE sample (id, spec)")
    driver.executemany("INSERT INTO sample VALUES (?, ?)", rows)
    query = "SELECT id, spec FROM sample ORDER BY id DESC LIMIT ?"
    assert fetch_all(driver, query, (9,), ("id", "spec")) == rows[::-1]
    assert fetch_all(driver, query, (0,), ("id", "spec")) == []


@pytest.mark.parametrize("column", ["spec", "attempts", "input", "context"])
def test_a_large_document_is_fetched_without_copies(conn, column):
    driver, row, steps = raw_connection(conn), ("x" * (MAX_DOCUMENT + 1),), []
    driver.row_factory = lambda _, row: steps.append(row) or row
    assert fetch_all(driver, "SELECT ?", row, (column,)) == [row]
    assert steps == [("[]", 1), row]


def test_a_blob_in_another_column_is_returned(conn):
    assert fetch_all(raw_connection(conn), "SELECT x'17ff'", (), ("name",)) == [(b"\x17\xff",)]


def test_an_interrupted_query_is_not_repeated(conn):
    driver, interrupts = raw_connection(conn), iter([True])
    driver.set_progress_handler(lambda: next(interrupts, False), 1)
    with pytest.raises(sqlite3.OperationalError, match="interrupted"):
        fetch_all(driver, "SELECT id FROM jobs", (), ("id",))
