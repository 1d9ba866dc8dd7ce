"""One cache of compiled SQL for all stores of a test process.

SQLAlchemy keeps 500 statements for each engine. The tests use thousands, and many engines.
"""

from functools import partial

from sqlalchemy import create_engine
from sqlalchemy.util import LRUCache

from tocsin.store.postgres import database
from tocsin.store.sqlite import engine

CAPACITY = 4_000


class _ForAllEngines(LRUCache):
    """Ignores the first part of a key, which is the engine's own instance of the dialect."""

    def get(self, key, default=None):
        return super().get(key[1:], default)

    def __setitem__(self, key, value):
        super().__setitem__(key[1:], value)


def share_compiled_statements():
    """Call this before the first connection."""
    engine.create_engine = partial(create_engine, query_cache_size=CAPACITY)
    shared = {"compiled_cache": _ForAllEngines(CAPACITY)}
    database.create_engine = partial(create_engine, execution_options=shared)
