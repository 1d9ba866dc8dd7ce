"""Listing of APScheduler's job stores, which changes nothing in them.

A persistent store's own ``get_all_jobs`` and ``lookup_job`` import each job's function, and the
former deletes the jobs for which that fails. This module reads the stored bytes instead, through
the store's connection. It is called from the adapter's thread.
"""

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import nullcontext, suppress
from typing import Any

from apscheduler.jobstores.memory import MemoryJobStore

from .apscheduler_entries import is_one_off
from .apscheduler_pickles import read_job
from .runs import errors_logged

PAGE = 200
"""Jobs per query. SQLite cannot commit the scheduler's writes while a query is being read."""

Rows = Iterable[tuple[Any, bytes]]
"""The ids of stored jobs, each with its pickle."""


class StoreReader:
    """Lists the recurring jobs of one store."""

    def __init__(self, store: Any, alias: str) -> None:
        self._store, self._alias = store, alias
        self._one_off_hashes: set[int] = set()
        """The pickles of one-off jobs, which may be many, are decoded only once."""
        self._observed: dict[str, Any] = {}
        """The jobs that this process has written. The scheduler writes a job after each run."""
        self._read_rows = _find_reader(store)
        if not isinstance(store, MemoryJobStore):
            self._observe("add_job", self._remember)
            self._observe("update_job", self._remember)
            self._observe("remove_job", lambda job_id: self._observed.pop(job_id, None))
            self._observe("remove_all_jobs", self._observed.clear)

    def list_jobs(self) -> tuple[list[Any], str | None]:
        """Return the jobs, and why some may be missing. Raises the errors of the connection."""
        if isinstance(self._store, MemoryJobStore):
            # Unlike the store's sorted list, its index never lacks a job that is being updated.
            jobs = [job for job, _ in self._store._jobs_index.copy().values()]
            return [job for job in jobs if not is_one_off(job)], None
        found: dict[str, Any] = {}
        fault = "cannot be listed"
        if self._read_rows is not None:
            found, unreadable = self._decode(self._read_rows(self._store))
            if not unreadable:
                return list(found.values()), None
            fault = f"has jobs that cannot be read, such as {min(unreadable)}"
        trouble = (
            f"the job store {self._alias} ({type(self._store).__name__}) {fault}, so such jobs "
            "are monitored only once this process has added or run them"
        )
        return list((self._observed | found).values()), trouble

    def _decode(self, rows: Rows) -> tuple[dict[str, Any], list[str]]:
        """Return the recurring jobs by id, and the ids of unreadable jobs."""
        jobs, unreadable, one_off_hashes = {}, [], set()
        for number, (job_id, stored) in enumerate(rows):
            if number % PAGE == 0:
                time.sleep(0.001)  # Under gevent, nothing else would run until this loop ends.
            try:
                pickled = bytes(stored)
                if hash(pickled) in self._one_off_hashes or is_one_off(job := read_job(pickled)):
                    one_off_hashes.add(hash(pickled))
                else:
                    jobs[job.id] = job
            except Exception:  # noqa: BLE001  # one job must not hide the others
                unreadable.append(repr(job_id).removeprefix("b"))
        self._one_off_hashes = one_off_hashes
        return jobs, unreadable

    def _observe(self, method: str, hook: Callable[..., object]) -> None:
        original = getattr(self._store, method)

        def call_and_observe(*args: Any, **kwargs: Any) -> Any:
            result = original(*args, **kwargs)
            with errors_logged():
                hook(*args, **kwargs)
            return result

        setattr(self._store, method, call_and_observe)

    def _remember(self, job: Any) -> None:
        if is_one_off(job):
            self._observed.pop(job.id, None)
        else:
            self._observed[job.id] = job


def _read_pages(read_after: Callable[[str | None], Rows]) -> Rows:
    last_id = None
    while page := list(read_after(last_id)):
        yield from page
        last_id = page[-1][0]


def _has_pool(store: Any, name: str) -> bool:
    return type(getattr(getattr(store, "engine", None), "pool", None)).__name__ == name


def _read_sqlalchemy(store: Any) -> Rows:
    table = store.jobs_t
    first_page = table.select().order_by(table.c.id).limit(PAGE)
    # All threads share this pool's connection, so the end of a read would roll back a write.
    lock = store._scheduler._jobstores_lock if _has_pool(store, "StaticPool") else nullcontext()

    def read_after(job_id: str | None) -> Rows:
        query = first_page if job_id is None else first_page.where(table.c.id > job_id)
        with lock, store.engine.connect() as connection:
            return [(row.id, row.job_state) for row in connection.execute(query)]

    return _read_pages(read_after)


def _read_django(_store: Any) -> Rows:
    from django.db import connections  # type: ignore[import-untyped]
    from django_apscheduler.jobstores import DjangoJob  # type: ignore[import-not-found]

    rows = DjangoJob.objects.order_by("id").values_list("id", "job_state")
    try:
        yield from _read_pages(
            lambda job_id: (rows if job_id is None else rows.filter(id__gt=job_id))[:PAGE]
        )
    finally:
        connections.close_all()  # These are the connections of this thread only.


def _read_redis(store: Any) -> Rows:
    yield from store.redis.hscan_iter(store.jobs_key, count=PAGE)


def _read_mongodb(store: Any) -> Rows:
    return ((row["_id"], row["job_state"]) for row in store.collection.find({}, ["job_state"]))


def _read_rethinkdb(store: Any) -> Rows:
    def read_after(job_id: str | None) -> Rows:
        start = store.r.minval if job_id is None else job_id
        query = store.table.between(start, store.r.maxval, left_bound="open").order_by(index="id")
        with store._scheduler._jobstores_lock:  # The connection is not safe for several threads.
            return [(row["id"], row["job_state"]) for row in query.limit(PAGE).run(store.conn)]

    return _read_pages(read_after)


def _read_etcd(store: Any) -> Rows:
    return ((about.key, value) for value, about in store.client.get_prefix(store.path))


def _read_zookeeper(store: Any) -> Iterator[tuple[str, bytes]]:
    from apscheduler.jobstores.zookeeper import NoNodeError

    # The store creates its path on first use, and a job can be removed at any time.
    for name in store.client.get_children(store.path) if store.client.exists(store.path) else ():
        with suppress(NoNodeError):
            yield name, store.client.get(f"{store.path}/{name}")[0]


_READERS: dict[str, Callable[[Any], Rows]] = {
    "apscheduler.jobstores.sqlalchemy.SQLAlchemyJobStore": _read_sqlalchemy,
    "apscheduler.jobstores.redis.RedisJobStore": _read_redis,
    "apscheduler.jobstores.mongodb.MongoDBJobStore": _read_mongodb,
    "apscheduler.jobstores.rethinkdb.RethinkDBJobStore": _read_rethinkdb,
    "apscheduler.jobstores.etcd.EtcdJobStore": _read_etcd,
    "apscheduler.jobstores.zookeeper.ZooKeeperJobStore": _read_zookeeper,
    "django_apscheduler.jobstores.DjangoJobStore": _read_django,
}


def _find_reader(store: Any) -> Callable[[Any], Rows] | None:
    """Return what reads a known store. A subclass is read as its base, even if it hides jobs."""
    if _has_pool(store, "SingletonThreadPool"):  # Each thread has its own SQLite in memory.
        return None
    bases = (f"{base.__module__}.{base.__name__}" for base in type(store).__mro__)
    return next((_READERS[base] for base in bases if base in _READERS), None)
