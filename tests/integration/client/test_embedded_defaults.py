"""Defaults for a program's jobs, single runs with arguments, and edits that a start would undo."""

import asyncio
import sys
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import TYPE_CHECKING

import pytest
from fastapi import Request

from tocsin import APSCHEDULER_DEFAULTS, Conflict, Node, run_later, scheduled
from tocsin.node.embedded.defaults import apply_defaults, read_defaults

if TYPE_CHECKING:
    from tocsin.client import Received


async def test_with_apschedulers_defaults_a_function_neither_repeats_nor_overlaps(
    database, monkeypatch
):
    django = SimpleNamespace(configured=True, TIME_ZONE="America/Chicago")
    monkeypatch.setitem(sys.modules, "django.conf", SimpleNamespace(settings=django))
    monkeypatch.delitem(sys.modules, "django.db", raising=False)
    started, release = asyncio.Event(), asyncio.Event()

    @scheduled(cron="0 9 29 2 *")
    async def mail():
        started.set()
        await release.wait()
        raise RuntimeError("halfway")

    async with Node(database=database, defaults=APSCHEDULER_DEFAULTS) as node:
        jobs, executions = node.client.jobs, node.client.executions
        first = await jobs.trigger("mail")
        await asyncio.wait_for(started.wait(), 60)
        second = await executions.wait((await jobs.trigger("mail", repeat=True)).id, timeout=60)
        release.set()
        first = await executions.wait(first.id, timeout=60)
        assert (first.state, len(first.attempts), second.state) == ("failed", 1, "skipped")
        job = (await jobs.get("mail")).data
        assert (job["schedule"]["timezone"], job["target"]["timeout"]) == ("America/Chicago", "1h")


def test_a_declaration_overrides_single_fields_of_the_defaults():
    defaults = read_defaults({"retry": {"max_attempts": 5, "max": "1m"}, "timezone": "Asia/Tokyo"})
    child = {"after": ["load"], "retry": {"max": "9m"}}
    assert apply_defaults(child, defaults) == child | {"retry": {"max_attempts": 5, "max": "9m"}}
    own = {"cron": "@daily", "timezone": "UTC"}
    assert apply_defaults({"schedule": own}, defaults)["schedule"] == own
    with pytest.raises(TypeError, match="cron cannot be a default"):
        Node(defaults={"cron": "@daily"})


async def test_a_later_run_gets_its_arguments_with_their_types(database):
    calls = asyncio.Queue()
    extra = {"urgent": False, "note": None, "items": [1.0, "2", {"a": "{{ secret.X }}"}]}

    @scheduled(on_demand=True, tags=["mail"], track="latest")
    async def remind(call, user_id, **more):
        calls.put_nowait((call.job, user_id, more))

    async with Node(database=database, defaults=APSCHEDULER_DEFAULTS):
        job = run_later(remind, timedelta(), args=[6], kwargs=extra)
        assert repr(await asyncio.wait_for(calls.get(), 60)) == repr((job.name, 6, extra))
        assert (job.data["delivery"], job.data["tags"]) == ("at_most_once", ["mail"])
        assert job.data["track"] == "latest"
        run_later(remind, datetime(2100, 1, 1, tzinfo=UTC), args=[7], name="remind-7")
        with pytest.raises(Conflict):
            run_later(remind, timedelta(), args=[7], name="remind-7")
    async with Node(database=database) as node:
        await node.client.jobs.trigger("remind-7")
        assert await asyncio.wait_for(calls.get(), 60) == ("remind-7", 7, {})


async def test_a_later_run_can_replace_its_name_before_and_after_it_has_run(database):
    calls = asyncio.Queue()

    @scheduled(on_demand=True)
    async def remind(user_id):
        calls.put_nowait(user_id)

    async with Node(database=database):
        first = run_later(remind, timedelta(days=1), args=[5], name="reminder", replace=True)
        for user_id in (6, 7):
            job = run_later(remind, timedelta(), args=[user_id], name="reminder", replace=True)
            assert (job.id, await asyncio.wait_for(calls.get(), 60)) == (first.id, user_id)
        with pytest.raises(ValueError, match="declared"):
            run_later(remind, timedelta(), args=[8], name="remind", replace=True)


async def test_a_recurring_job_calls_a_function_with_its_arguments(database):
    calls = asyncio.Queue()

    @scheduled(on_demand=True)
    async def report(customer):
        calls.put_nowait(customer)

    async with Node(database=database) as node:
        await node.client.jobs.put(
            "report-6", every="1s", function="program/report", arguments={"customer": 6}
        )
        assert [await asyncio.wait_for(calls.get(), 60) for _ in range(2)] == [6, 6]


def test_a_later_run_that_could_not_work_is_refused_at_once(database):
    def remind(user_id): ...

    with pytest.raises(TypeError, match="on_demand=True"):
        run_later(remind, timedelta(), args=[6])
    scheduled(on_demand=True)(remind)
    for args in ([], [datetime.now(UTC)], [{1: 2}], [(1, 2)], [float("nan")], [2**70]):
        with pytest.raises(TypeError, match="user_id"):
            run_later(remind, timedelta(), args=args)


async def test_an_edit_of_a_declared_job_warns_that_a_start_undoes_it(database, caplog):
    scheduled("nightly", cron="0 3 29 2 *")(lambda: None)
    async with Node(database=database, program="shop") as node:
        await node.client.jobs.create("extra", on_demand=True, function="shop/nightly")
    async with Node(database=database, program="shop") as node:
        await node.client.jobs.update("extra", description="Not declared")
        assert "declares this job" not in caplog.text
        await node.client.jobs.update("nightly", cron="30 5 29 2 *")
        assert "the program 'shop' declares this job" in caplog.text


async def test_a_parameters_type_need_not_exist_when_the_program_runs(database):
    calls = asyncio.Queue()

    @scheduled(on_demand=True)
    async def greet(call: Received, user_id: int):
        calls.put_nowait((call.job, user_id))

    async with Node(database=database):
        job = run_later(greet, timedelta(), args=[6])
        assert await asyncio.wait_for(calls.get(), 60) == (job.name, 6)


def test_a_routes_request_is_still_recognized_beside_a_type_that_does_not_exist(database):
    @scheduled(on_demand=True)
    def route(call: Received, request: Request): ...

    with pytest.raises(TypeError, match="needs the argument request"), Node(database=database):
        pass
