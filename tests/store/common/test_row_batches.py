"""Batches of rows are written as if one by one."""

import pytest
from sqlalchemy import BigInteger, Boolean, Column, LargeBinary, MetaData, Table, Text, select
from sqlalchemy.exc import IntegrityError

from tests.support.postgres.postgres import new_database
from tocsin.store.postgres import database
from tocsin.store.sql.common.columns import Id
from tocsin.store.sql.common.row_batches import insert_rows, update_rows
from tocsin.store.sqlite import engine, migrate

SAMPLE = Table(
    "sample",
    MetaData(),
    Column("id", Id, primary_key=True),
    Column("order", BigInteger),
    Column("flag", Boolean),
    Column("text", Text),
    Column("data", LargeBinary),
)
TEXTS = ["", "NULL", None, '{"a": "b\\"c"}', "a,b", "{}", " Zürich 東京 ", "line\nbreak", "%s ?"]


@pytest.fixture(params=["sqlite", "postgres"])
def conn(request, tmp_path):
    if request.param == "sqlite":
        migrate(str(tmp_path / "tocsin.db"))
        opened = engine.connect(str(tmp_path / "tocsin.db"), "rw")
    else:
        opened = database.make_engine(new_database()).connect()
    with opened:
        SAMPLE.create(opened)
        yield opened


def row(number, variant=0):
    at = number + variant
    return {
        "id": f"00000000-0000-7000-8000-{number:012x}",
        "order": [None, -at, 2**63 - 1][at % 3],
        "flag": [True, False, None, True][at % 4],
        "text": TEXTS[at % len(TEXTS)],
        "data": [None, b"", b'\0\xff"\\', b"x"][at % 4],
    }


def stored(conn):
    return [dict(one) for one in conn.execute(select(SAMPLE).order_by(SAMPLE.c.id)).mappings()]


@pytest.mark.slow(except_for=["postgres-1"])
@pytest.mark.parametrize("count", [0, 1, 2, 450])
def test_rows_are_read_as_they_were_inserted_and_updated(conn, count):
    insert_rows(conn, SAMPLE, [row(number) for number in range(count)])
    assert stored(conn) == [row(number) for number in range(count)]
    update_rows(conn, SAMPLE, [row(number, 1) for number in range(count)])
    assert stored(conn) == [row(number, 1) for number in range(count)]


def test_an_update_changes_only_the_given_rows_and_columns(conn):
    insert_rows(conn, SAMPLE, [row(1), row(2)])
    first, missing = row(1)["id"], row(3)["id"]
    changes = [(first, "earlier"), (missing, "ignored"), (first, "later")]
    update_rows(conn, SAMPLE, [{"id": key, "text": text} for key, text in changes])
    assert stored(conn) == [row(1) | {"text": "later"}, row(2)]


def test_an_update_must_begin_with_the_key(conn):
    with pytest.raises(ValueError, match="begin with id"):
        update_rows(conn, SAMPLE, [{"text": "a", "id": row(1)["id"]}])


@pytest.mark.parametrize(
    ("on_conflict", "expected"),
    [("skip", [row(1), row(2, 1)]), ("replace", [row(1, 1), row(2, 2)])],
)
def test_a_key_that_exists_or_repeats(conn, on_conflict, expected):
    insert_rows(conn, SAMPLE, [row(1)])
    insert_rows(conn, SAMPLE, [row(2, 1), row(1, 1), row(2, 2)], on_conflict)
    assert stored(conn) == expected


def test_a_conflict_fails_by_default(conn):
    insert_rows(conn, SAMPLE, [row(1)])
    with pytest.raises((IntegrityError, conn.dialect.dbapi.IntegrityError)):
        insert_rows(conn, SAMPLE, [row(2), row(1)])
    assert stored(conn) == [row(1)]
