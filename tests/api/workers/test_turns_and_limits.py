"""Heavy requests run in workers, which take turns and have limits."""

import asyncio
import gc
import threading
from functools import partial

import orjson
import pytest

from tests.api.harness import JOBS, serving
from tests.api.resources.plans import API, job, send
from tests.support.processes.workers import AMPLE
from tocsin.domain.access.audit import Actor
from tocsin.domain.errors import CapacityExceeded
from tocsin.node.doctor.workers import check_worker
from tocsin.node.options import worker_limits
from tocsin.node.settings import Settings
from tocsin.pacing import run_aside
from tocsin.services.common.scope import CallerScope
from tocsin.services.resources.configuration_handlers import PoolHandler
from tocsin.services.workers import pool
from tocsin.services.workers.pool import MIB, WorkerLimits, WorkerPool
from tocsin.services.workers.process import WorkerProcess

MANY = {"jobs": [job(f"a{number}") for number in range(1_000)]}
FILE = orjson.dumps({"resources": {"jobs": [job("a")]}})


class Upload:
    """A request whose body is held back after some spaces."""

    def __init__(self, client, headers, size):
        self._size = size
        self.has_begun, self._finish = asyncio.Event(), asyncio.Event()
        self.response = asyncio.create_task(
            client.post(f"{API}/apply", content=self._body(), headers=headers)
        )

    async def _body(self):
        yield b" " * self._size
        self.has_begun.set()
        await self._finish.wait()
        yield FILE

    async def finish(self):
        self._finish.set()
        return await self.response


def namespace(name):
    return {"Tocsin-Namespace": name}


@pytest.fixture
def no_python(cold_start, monkeypatch):
    monkeypatch.setattr("tocsin.services.workers.process._find_python", lambda: "/missing/python")


@pytest.fixture
def only_processes(monkeypatch):
    monkeypatch.setattr(pool, "SMALL_INPUT", -1)


async def test_small_requests_need_neither_a_process_nor_spare_memory(store, no_python):
    workers = WorkerPool(WorkerLimits(memory=1, timeout=AMPLE.timeout))
    async with serving(store, workers=workers) as api:
        for route in ("plan", "apply"):
            await send(api.client, route, owner="shop", jobs=[job("a")])
        for route in ("compare", "rehearse"):
            await api.ask("POST", f"{JOBS}:{route}", json={"jobs": [job("a")]})
        await api.get(f"{API}/timeline/year")
        await api.ask("POST", "/api/v1/jobs:convert", json={"command": "curl https://example.com"})
        assert '"name":"a"' in (await api.ask("GET", f"{API}/export")).text


async def test_the_plans_of_a_hundred_jobs_start_no_process(store, no_python):
    call = {"url": "https://example.com/hook", "body": {"text": "x" * 300}}
    async with serving(store, workers=WorkerPool(AMPLE)) as api:
        for route, tag in (("plan", "new"), ("apply", "new"), ("plan", "changed")):
            jobs = [job(f"a{number}", target=call, tags=[tag]) for number in range(100)]
            assert (await send(api.client, route, owner="shop", jobs=jobs))["changes"]


async def test_a_small_request_that_reads_much_starts_again_in_a_process(api, monkeypatch):
    await api.create(name="a", target={"url": "https://example.com/", "body": "x" * 200_000})
    monkeypatch.setattr(pool, "SMALL_WORK", 150_000)
    with monkeypatch.context() as full:
        full.setattr(api.context.services.workers, "_has_room", lambda *_: False)
        await send(api.client, "plan", jobs=[job("b")])
        await send(api.client, "apply", status=507, jobs=[job("a")])
    assert (await send(api.client, "apply", jobs=[job("a")]))["steps"][0]["result"] == "updated"


async def test_an_apply_that_has_saved_something_does_not_start_again(api, monkeypatch):
    save = PoolHandler.save

    async def save_then_outgrow(*arguments):
        await save(*arguments)
        if threading.current_thread() is threading.main_thread():  # Not in the draft.
            monkeypatch.setattr(pool, "SMALL_WORK", 0)

    monkeypatch.setattr(PoolHandler, "save", save_then_outgrow)
    done = await send(api.client, "apply", pools=[{"name": "a", "concurrency": 1}], jobs=[job("a")])
    assert ([step["result"] for step in done["steps"]], pool.SMALL_WORK) == (["created"] * 2, 0)


@pytest.mark.needs("linux")
async def test_the_doctor_reports_a_worker_without_memory():
    (finding,) = (await check_worker(WorkerLimits(memory=MIB, timeout=AMPLE.timeout))).findings
    assert "a worker process needs more memory" in finding.problem
    assert "TOCSIN_MEMORY_LIMIT" in finding.remedy


async def test_the_doctor_reports_a_worker_that_does_not_start(no_python):
    (finding,) = (await check_worker(AMPLE)).findings
    assert "could not be started" in finding.problem


@pytest.mark.slow(except_for=["POST-apply-body2", "POST-checks/-body9"])
@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("POST", "plan", {"resources": MANY}),
        ("POST", "apply", {"resources": MANY}),
        ("POST", "apply", {"resources": {"calendars": [{"name": "a", "country": "DE"}]}}),
        ("POST", "jobs:compare", MANY),
        ("POST", "jobs:rehearse", MANY),
        ("POST", "import:preview", {"text": "0 1 * * * true"}),
        ("POST", "calendars/a/rehearse", {"country": "DE"}),
        ("PUT", "calendars/a", {"import_text": "2027-01-04"}),
        ("POST", "calendars", {"name": "a", "country": "DE"}),
        ("POST", "checks/", {"unknown": [[]] * 50_000}),
    ],
)
async def test_heavy_work_needs_a_process(store, no_python, method, path, body):
    async with serving(store, workers=WorkerPool(AMPLE)) as api:
        response = await api.ask(method, f"{API}/{path}", json=body, status=503)
        assert "worker process could not be started" in response.json()["detail"]
        await api.ask("PUT", f"{API}/calendars/b", json={"closed": ["2027-01-04"]}, status=201)


@pytest.mark.slow
@pytest.mark.parametrize("size", [1, 2 * MIB])
async def test_stalled_uploads_hold_no_worker(api, only_processes, size):
    uploads = [Upload(api.client, namespace(name), size) for name in "abc"]
    async with asyncio.timeout(60):
        for upload in uploads:
            await upload.has_begun.wait()
        for name in "ad":
            await api.ask("GET", f"{API}/export", headers=namespace(name))
    assert [(await upload.finish()).status_code for upload in uploads] == [200] * 3


@pytest.mark.slow
async def test_a_namespace_uploads_one_large_body_at_a_time_and_delays_no_other(api):
    uploads = [Upload(api.client, namespace("busy"), 2 * MIB) for _ in range(3)]
    await uploads[0].has_begun.wait()
    assert (await Upload(api.client, namespace("other"), 2 * MIB).finish()).status_code == 200
    assert [upload.has_begun.is_set() for upload in uploads] == [True, False, False]
    assert [(await upload.finish()).status_code for upload in uploads] == [200] * 3


async def test_a_large_upload_is_refused_before_its_end_if_memory_is_short(api, monkeypatch):
    monkeypatch.setattr(pool, "used_memory", lambda _: AMPLE.memory)
    response = await asyncio.wait_for(Upload(api.client, {}, 2 * MIB).response, 60)
    assert response.status_code == 507


@pytest.mark.parametrize(("jobs", "status"), [([job("a")], 201), ([], 422)])
async def test_a_slow_upload_of_a_batch_does_not_pause_garbage_collection(api, jobs, status):
    collects = []

    async def body():
        for _ in range(4):
            yield b" " * MIB
            collects.append(gc.isenabled())
        yield orjson.dumps({"jobs": jobs})

    headers = {"Content-Type": "application/json"}
    await api.ask("POST", f"{JOBS}:batch", content=body(), headers=headers, status=status)
    assert [*collects, gc.isenabled()] == [True] * 5


async def test_a_namespace_runs_one_slow_stage_at_a_time_beside_other_namespaces():
    release, started = threading.Event(), []

    def stage(name):
        started.append(name)
        assert name == "other" or release.wait(30)

    busy = [asyncio.create_task(run_aside("busy", partial(stage, "busy"))) for _ in range(50)]
    await run_aside("other", partial(stage, "other"))
    waiting = started.count("busy")
    release.set()
    await asyncio.gather(*busy)
    assert waiting <= 1


async def test_namespaces_and_their_callers_take_turns(monkeypatch):
    monkeypatch.setattr(pool, "MAX_WORKERS", 1)
    workers, order = WorkerPool(AMPLE), []

    async def work(caller):
        actor = Actor(type="key", id=caller, name=caller)
        async with workers.turn(CallerScope(namespace=caller[0], actor=actor)):
            order.append(caller)
            await asyncio.sleep(0)

    await asyncio.gather(*map(work, ["a1", "a1", "a1", "a2", "b1", "b1", "c1"]))
    workers.close()
    assert order == ["a1", "b1", "c1", "a2", "b1", "a1", "a1"]


async def test_endless_work_is_stopped_at_the_time_limit():
    workers = WorkerPool(WorkerLimits(memory=AMPLE.memory, timeout=50))
    with pytest.raises(CapacityExceeded, match=r"longer than 50ms.*TOCSIN_HEAVY_REQUEST_TIMEOUT"):
        async with workers.turn(CallerScope()) as turn:
            await turn.call(sum, range(10**18))
    assert turn.process.has_ended


def test_the_memory_limit_is_the_containers_unless_it_is_set(monkeypatch):
    monkeypatch.setattr("tocsin.node.options.memory_limit", lambda: 1_024 * MIB)
    assert worker_limits(Settings()).memory == 1_024 * MIB
    shared = Settings(memory_limit="2GiB", processes=4, database="postgresql://db/tocsin")
    assert worker_limits(shared).memory == 512 * MIB


async def test_only_the_larger_worker_is_stopped_when_memory_is_short(monkeypatch):
    monkeypatch.setattr(pool, "used_memory", lambda _: 100 * MIB)
    monkeypatch.setattr(WorkerProcess, "memory", 0)
    workers = WorkerPool(WorkerLimits(memory=1_000 * MIB, timeout=AMPLE.timeout))
    async with (
        workers.turn(CallerScope(namespace="a")) as small,
        workers.turn(CallerScope(namespace="b")) as large,
    ):
        small.process.memory, large.process.memory = 101 * MIB, 600 * MIB
        await asyncio.sleep(0)
        assert (small.failure, large.failure.limit) == (None, "memory")
    workers.close()


@pytest.mark.slow
async def test_a_killed_worker_fails_its_request_only(api, monkeypatch, only_processes):
    async def kill(*_):
        api.context.services.workers._turns[0].process._process.kill()
        return {}

    with monkeypatch.context() as patch:
        patch.setattr(api.store, "find_jobs", kill)
        response = await api.client.post(f"{API}/apply", content=FILE)
    assert (response.status_code, response.json()["code"]) == (503, "worker_failed")
    assert response.json()["detail"] == (
        "the node's worker process was ended by signal 9; try again (nothing was changed)"
    )
    assert [
        step["result"] for step in (await send(api.client, "apply", jobs=[job("a")]))["steps"]
    ] == ["created"]


async def test_an_apply_that_is_cut_off_says_so_and_can_be_repeated(
    api, monkeypatch, only_processes
):
    save = PoolHandler.save

    async def save_then_kill(*arguments):
        await save(*arguments)
        api.context.services.workers._turns[0].process._process.kill()

    file = {"pools": [{"name": "a", "concurrency": 1}], "jobs": [job("a")]}
    with monkeypatch.context() as patch:
        patch.setattr(PoolHandler, "save", save_then_kill)
        assert (
            "a part was applied" in (await send(api.client, "apply", status=503, **file))["detail"]
        )
    done = await send(api.client, "apply", **file)
    assert [step["action"] for step in done["steps"]] == ["keep", "create"]


@pytest.mark.slow
async def test_a_plan_lists_a_thousand_errors_and_counts_the_others(api):
    unknown = {f"field{number}": 1 for number in range(3)}
    jobs = [job(f"bad-{number}", **unknown) for number in range(1_200)]
    plan = await send(api.client, "plan", jobs=[*jobs, job("good")])
    *refused, good = plan["steps"]
    assert (len(refused), good["action"], plan["omitted"]) == (1_000, "create", 200)
    assert "200 more steps have errors, and are not listed" in plan["warnings"]
    assert sum(len(step["error"]["errors"]) for step in refused) < 2_000


@pytest.mark.slow(except_for=["PUT-batch"])
@pytest.mark.parametrize(("method", "route"), [("PUT", "batch"), ("POST", "compare")])
async def test_a_batch_lists_only_the_first_error_of_later_jobs(api, method, route):
    unknown = {f"field{number}": 1 for number in range(50)}
    jobs = [job(f"bad-{number}", **unknown) for number in range(22)]
    items = (await api.ask(method, f"{JOBS}:{route}", json={"jobs": jobs})).json()["items"]
    assert [len(item["problem"]["errors"]) for item in items] == [50] * 20 + [1] * 2


async def test_values_that_a_newer_version_stored_reach_a_worker(api, only_processes):
    await api.create(name="newer", schedule={"every": "1h"})
    await api.ask("POST", f"{JOBS}/newer/trigger", status=202)
    await api.run(ok=False)
    for change in (
        "UPDATE executions SET attempts = json_set(attempts, '$[0].error_kind', 'paper_jam')",
        "UPDATE jobs SET version = 2, spec = json_set(spec, '$.target', json_object('printer', 1))",
    ):
        await api.store._db.write(lambda conn, change=change: conn.exec_driver_sql(change))
    changed = job("newer", schedule={"every": "2h"})
    await api.ask("POST", f"{JOBS}:rehearse", json={"jobs": [changed]})
    assert [
        step["action"] for step in (await send(api.client, "plan", jobs=[changed]))["steps"]
    ] == ["update"]


async def test_the_waits_of_urgent_work_for_a_worker_do_not_add_up(monkeypatch):
    monkeypatch.setattr(pool, "MAX_WORKERS", 0)
    monkeypatch.setattr(pool, "URGENT_WAIT", 0.05)
    workers, scope = WorkerPool(AMPLE), CallerScope()
    waiting = [asyncio.create_task(workers.offload_urgent(scope, int)) for _ in range(3)]
    await asyncio.sleep(0)
    monkeypatch.setattr(pool, "URGENT_WAIT", 3_600)  # For any wait that begins later.
    assert await asyncio.wait_for(asyncio.gather(*waiting), 30) == [0, 0, 0]
