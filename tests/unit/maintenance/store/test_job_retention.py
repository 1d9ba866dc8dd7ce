"""What the retention of single jobs spares, and what it deletes with them."""

from tests.store.rows import ended, history
from tests.support.build import DAY, HOUR, NOW, at, fail, succeed
from tests.support.store.drive import add, change, rewind_all
from tests.unit.store.scenarios import add_runs, finish, hourly, result, start
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.executions.retention import NEWEST_KEPT, Retention
from tocsin.domain.jobs.model import JobStatus, Track
from tocsin.store.sql.common.ids import CHUNK

LATER = NOW + 9 * DAY
JOB = hourly("a", success_retention=DAY)


async def trim(store, now=LATER):
    """Return the hours of the runs that are left."""
    await store.trim_job_histories(
        now=now, default=Retention(executions=30 * DAY), start=None, limit=100
    )
    return sorted((run.fire_time - NOW) // HOUR for run in store.executions.values())


async def test_the_newest_runs_are_spared_and_backfills_do_not_count(store):
    await history(
        store,
        JOB,
        *(result(JOB, hour) for hour in range(NEWEST_KEPT + 2)),
        result(JOB, 99, trigger=TriggerKind.BACKFILL),
    )

    assert (await trim(store))[0] == 2


async def test_the_last_regular_success_stays_behind_any_number_of_failures(store):
    failures = (result(JOB, 3 + hour, State.FAILED) for hour in range(NEWEST_KEPT))
    await history(
        store,
        JOB,
        result(JOB, 0),
        result(JOB, 1),
        result(JOB, 2, original_fire_time=NOW),
        *failures,
    )

    assert (await trim(store))[:2] == [1, 3]


async def test_a_success_that_ended_late_is_deleted_by_a_later_pass(store):
    await add(store, JOB)
    await change(
        store,
        JOB,
        status=JobStatus.DELETED,
        closing=[result(JOB, 0, finished_at=LATER), result(JOB, 1)],
    )

    assert 0 in await trim(store)
    assert await trim(store, LATER + DAY) == []
    assert store.rows["jobs"] == store.rows["health"] == store.rows["history_marks"] == 0


async def test_each_repair_stays_with_its_own_skipped_range(store):
    ranges = (
        result(
            JOB,
            hour,
            State.SKIPPED,
            reason=Reason.MISFIRE,
            skipped_count=2,
            skipped_until=NOW + (hour + 1) * HOUR,
        )
        for hour in (0, 3)
    )
    reruns = (result(JOB, 10 + hour, original_fire_time=NOW + hour * HOUR) for hour in (1, 2, 4))
    await add(store, JOB)
    await change(store, JOB, status=JobStatus.DELETED, closing=[*ranges, *reruns])

    assert await trim(store) == [0, 3, 11, 14]


async def test_a_success_stays_while_a_childs_undone_period_needs_it(store):
    await start(store, JOB, hourly("child", "a", track=Track.EVERY))
    await finish(store, a=succeed)
    await finish(store, child=fail)
    await add_runs(store, JOB, *(result(JOB, hour) for hour in range(1, NEWEST_KEPT + 2)))

    assert (await trim(store))[:3] == [0, 0, 2]


async def test_the_servers_retention_passes_over_only_the_jobs_with_their_own(store):
    own = hourly("own", retention=99 * DAY)
    for of in (JOB, own):
        await history(store, of, result(of, 0))

    await store.delete_history(before=LATER, limit=9)

    assert [run.job_name for run in store.executions.values()] == ["own"]
    assert (await store.find_deleted_successes([JOB.id, own.id], NOW)).keys() == {JOB.id}


async def test_runs_stay_until_the_output_of_every_chunk_is_deleted(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.maintenance.retention.OUTPUT_BATCH", 1)
    runs = [ended(JOB, NOW - early) for early in range(CHUNK + 1)]
    await history(store, JOB, *runs)
    for offset in (0, 1):
        store.put(
            "output_chunks",
            execution_id=runs[0].id,
            start_offset=offset,
            end_offset=offset + 1,
            attempt=1,
            data=b"x",
        )

    for left in [(len(runs), 1), (0, 0)]:
        await store.delete_history(before=LATER, limit=2 * CHUNK)
        assert (store.rows["executions"], store.rows["output_chunks"]) == left


async def test_retention_by_a_clock_that_was_ahead_does_not_pass_over_new_runs(store):
    await add(store, JOB)
    await store.delete_history(before=LATER, limit=9)
    await rewind_all(store, NOW)
    await add_runs(store, JOB, result(JOB, 1))

    assert await store.delete_history(before=LATER, limit=9) == 1


async def test_a_one_off_job_does_not_expire_while_its_incident_is_open(store):
    await start(store, *(hourly(name, schedule=at(NOW)) for name in "ab"))
    await finish(store, a=fail, b=succeed)

    found, _ = await store.find_finished_jobs(before=LATER, after=None, limit=9)

    assert [of.name for of in found] == ["b"]
