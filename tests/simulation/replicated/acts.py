"""Short words for scenarios."""

import asyncio
from typing import Any

from sqlalchemy import Connection

from tests.simulation.replicated.node import Node
from tests.support.store.copies import Rows
from tocsin.store.sqlite.statements import raw_connection


def write(node: Node, *statements: str) -> asyncio.Task[list[Any]]:
    """Begin a transaction on a node; it gives the rows of its last statement."""

    def work(conn: Connection) -> list[Any]:
        return [raw_connection(conn).execute(one).fetchall() for one in statements][-1]

    return node.spawn(node.replica.write(work))


def fact(name: str, value: str = "") -> str:
    """The statement that sets a fact."""
    return f"REPLACE INTO facts VALUES ('{name}', '{value}')"


def facts(rows: Rows) -> set[str]:
    """Their names."""
    return {name for name, _ in rows["facts"]}
