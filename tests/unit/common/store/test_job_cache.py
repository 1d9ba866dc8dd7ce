"""The cache of decoded jobs keeps those in use, within its limit."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from tests.support.build import job
from tocsin.domain.instant import MINUTE
from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import At, Cron, Every, OnCalendar
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import Row
from tocsin.store.sql.jobs.columns import PAUSE_COLUMNS

NO_CONNECTION: Any = None


class Jobs:
    """A table of jobs that notes which were read."""

    def __init__(self, *stored: Job) -> None:
        self.stored = {one.id: one for one in stored}
        self.read: list[str] = []

    def load_short_jobs(self, _conn: object, ids: Sequence[str]) -> Sequence[Row]:
        self.read += ids
        return [row_of(self.stored[one]) for one in ids]


def row_of(one: Job) -> Row:
    return (
        one.id, one.namespace, one.name, one.status.value, one.version, one.created_at,
        one.updated_at, spec_text(one.spec), *(None for _ in PAUSE_COLUMNS),
    )  # fmt: skip


def load(cache: JobCache, table: Jobs, some: Sequence[Job]) -> list[str]:
    """Ask for jobs and check the answer; the ids that had to be read."""
    table.read = []
    statements: Any = table
    found = cache.load(NO_CONNECTION, statements, [(one.id, one.version) for one in some])
    assert found == {one.id: table.stored[one.id] for one in some}
    return table.read


def test_jobs_that_fit_stay_cached_in_any_order_of_use() -> None:
    some = [job(f"job-{number}") for number in range(10)]
    table, cache = Jobs(*some), JobCache(10)
    cache.put(some)
    for order in (some, some[::-1], some[5:] + some[:5], some[::2]):
        assert load(cache, table, order) == []


def test_unused_jobs_are_evicted_for_new_ones() -> None:
    gone, some = ([job(f"{word}-{n}") for n in range(10)] for word in ("gone", "new"))
    table, cache = Jobs(*gone, *some), JobCache(10)
    cache.put(gone)
    cache.put(some)
    assert load(cache, table, some) == []
    assert load(cache, table, gone[:3]) == [one.id for one in gone[:3]]


def test_recently_used_jobs_are_evicted_last() -> None:
    some = [job(f"job-{number}") for number in range(10)]
    late = [job(f"late-{number}") for number in range(4)]
    table, cache = Jobs(*some, *late), JobCache(10)
    cache.put(some)
    cache.put(late[:1])  # All before it are old now, and the first is forgotten.
    assert load(cache, table, some[1:7]) == []
    cache.put(late[1:])
    assert load(cache, table, [*some[1:7], *late]) == []


def test_the_jobs_that_were_claimed_last_stay_until_their_results_are_stored() -> None:
    some = [job(f"job-{number}") for number in range(35)]
    table, cache = Jobs(*some), JobCache(10)
    for number, one in enumerate(some):
        load(cache, table, [one])
        assert all(cache.peek(recent.id) for recent in some[max(0, number - 8) : number])


def test_the_cache_stays_within_its_limit() -> None:
    some = [job(f"job-{number}") for number in range(100)]
    table, cache = Jobs(*some), JobCache(10)
    for one in some:
        load(cache, table, [one, some[0]])
        assert len(cache._young) + len(cache._old) <= 10
    assert load(cache, table, some[:1]) == []


def test_another_version_is_read_and_replaces_the_one_before() -> None:
    old = job("report")
    new = replace(old, version=2, name="other")
    table, cache = Jobs(new), JobCache(10)
    cache.put([old])
    assert load(cache, table, [new]) == [new.id]
    assert load(cache, table, [new]) == []


def test_the_status_is_that_of_the_row() -> None:
    active = job("once")
    completed = replace(active, status=JobStatus.COMPLETED)
    cache = JobCache(10)
    cache.put([active])
    assert cache.decode_row(row_of(completed)) == completed
    assert cache.decode_row(row_of(active)) is active


@pytest.mark.parametrize(
    ("kind", "kept"),
    [
        (Every(interval=MINUTE, anchor=0), 30),
        (Cron(expression="* 9-17 * * *"), 30),
        (Cron(expression="*/10 * * * * *"), 30),
        (OnCalendar(expression="*:*:00"), 30),
        (Every(interval=2 * MINUTE, anchor=0), 10),
        (Cron(expression="*/5 * * * *"), 10),
        (Cron(expression="unreadable"), 10),
        (OnCalendar(expression="unreadable"), 10),
        (At(instant=0), 10),
    ],
    ids=str,
)
def test_only_frequent_jobs_enlarge_the_cache(kind, kept) -> None:
    some = [job(f"job-{number}", Schedule(kind=kind)) for number in range(50)]
    cache = JobCache(10, 30)
    cache.put(some)
    assert [one for one in some if cache.peek(one.id)] == some[-kept:]


def test_frequent_jobs_stay_while_rare_ones_pass_through() -> None:
    frequent = [job(f"frequent-{number}") for number in range(20)]
    rare = [job(f"rare-{number}", Schedule(kind=At(instant=0))) for number in range(100)]
    table, cache = Jobs(*frequent, *rare), JobCache(10, 50)
    misses = []
    for start in range(0, 100, 5):
        load(cache, table, rare[start : start + 5])
        misses.append(len(load(cache, table, frequent)))
    assert sum(misses[10:]) == 0
