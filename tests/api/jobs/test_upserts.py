"""Batch PUT compares and stores each job independently."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.api.access.callers import Guarded, guarded, log
from tests.api.harness import JOB, JOBS, Api
from tests.api.jobs.upserts import BATCH, COMPARE, compare, named, put, results
from tests.support.build import HOUR
from tocsin.store.port import Store


@pytest.fixture
async def keys(store: Store) -> AsyncIterator[Guarded]:
    async with guarded(store) as made:
        yield made


async def test_each_job_is_created_replaced_left_alone_or_refused_independently(api: Api) -> None:
    old = await api.create(name="old")
    await api.create(name="same")
    sent = [
        named("new"),
        named("old", tags=["x"], schedule={"every": "1h"}),
        named("bad", schedule={"cron": "never"}),
        named("same"),
        named("new"),
        {**JOB},
        7,
    ]
    expected = [(201, "created"), (200, "updated"), (422, "invalid_input"), (200, "unchanged")]
    told = await compare(api, *sent)
    assert results(told) == [*expected, *[(422, "invalid_input")] * 3]
    assert api.changes() == ["created", "created"]
    answered = await put(api, *sent)
    assert results(answered) == results(told)
    assert answered[1] == {
        "name": "old",
        "status": 200,
        "result": "updated",
        "id": old["id"],
        "version": 2,
        "changes": ["overlap", "schedule.every", "tags"],
    }
    assert answered[2]["problem"]["errors"][0]["field"] == "schedule.cron"
    assert sorted(api.changes()) == ["created", "created", "created", "updated"]
    assert (await api.get(f"{JOBS}/new"))["id"] == answered[0]["id"]
    assert (await api.get(f"{JOBS}/old"))["tags"] == ["x"]


async def test_an_equivalent_definition_counts_as_unchanged(api: Api) -> None:
    await api.ask("PUT", "/api/v1/secrets/TOKEN", status=201, json={"value": "correct horse"})
    first = named(
        "a",
        schedule={"every": "60s"},
        target={
            "url": "https://example.com/x",
            "timeout": "PT1M",
            "headers": {"X-Key": "{{ secret.TOKEN }}"},
            "body": {"a": 1, "b": 2},
        },
    )
    await put(api, first)
    api.clock.now += HOUR
    second = named(
        "a",
        description="",
        schedule={"every": "1m"},
        target={
            "url": "https://example.com/x",
            "method": "POST",
            "timeout": 60,
            "headers": {"X-Key": "{{ secret.TOKEN }}"},
            "body": {"b": 2, "a": 1},
        },
        retry=None,
        tags=[],
    )
    shown = await api.get(f"{JOBS}/a")
    read_only = ("id", "status", "version", "created_at", "updated_at", "next_fire_at")
    results_of_it = ("last_execution", "failing_since", "failures_in_a_row")
    third = {k: v for k, v in shown.items() if k not in (*read_only, *results_of_it)}
    for same in (first, second, third):
        assert results(await compare(api, same)) == [(200, "unchanged")]
        assert results(await put(api, same)) == [(200, "unchanged")]
    assert (await api.get(f"{JOBS}/a"))["version"] == 1


@pytest.mark.parametrize(("old", "new"), [(1, True), (1, 1.0), ([0], [False])])
async def test_values_that_only_python_takes_for_equal_are_a_change(
    api: Api, old: Any, new: Any
) -> None:
    def job(value: Any) -> dict[str, Any]:
        target = {"url": "https://example.com/x", "body": {"n": value}}
        return named("a", target=target, metadata={"n": value})

    await put(api, job(old))
    (told,) = await put(api, job(new))
    assert (told["result"], told["changes"]) == ("updated", ["metadata", "target.body"])
    await api.ask("PUT", f"{JOBS}/a", json=job(old))
    assert (await api.get(f"{JOBS}/a"))["version"] == 3


async def test_a_job_can_be_put_only_at_a_version_or_only_where_there_is_none(api: Api) -> None:
    await api.create(name="a")
    for version, expected in ((2, 412), (0, 412), (1, 200)):
        (told,) = await put(api, named("a", description="new", if_version=version))
        assert told["status"] == expected, version
    for version, expected in ((1, 412), (0, 201)):
        (told,) = await put(api, named("b", if_version=version))
        assert told["status"] == expected, version
    (told,) = await put(api, named("a", if_version="1"))
    assert told["problem"]["errors"][0]["field"] == "if_version"


async def test_a_job_without_a_name_is_found_by_its_id(api: Api) -> None:
    job = await api.create()
    unknown = "019b5144-0000-7abc-8def-0123456789ab"
    sent = [named(job["id"]), named(unknown)]
    expected = [(200, "unchanged"), (404, "not_found")]
    assert results(await compare(api, *sent)) == expected
    assert results(await put(api, *sent)) == expected


@pytest.mark.parametrize("body", [{}, {"jobs": []}, {"jobs": [JOB], "x": 1}, []])
async def test_a_malformed_batch_is_refused_whole(api: Api, body: Any) -> None:
    await api.ask("PUT", BATCH, status=422, json=body)
    await api.ask("POST", COMPARE, status=422, json=body)


async def test_jobs_that_a_key_does_not_see_are_neither_compared_nor_replaced(
    keys: Guarded,
) -> None:
    client = await keys.of(role="editor", tags=["mine"])
    await keys.api.create(name="hidden", tags=["theirs"])
    await keys.api.create(name="seen", tags=["mine"])
    jobs = [
        named("hidden", tags=["mine"]),
        named("seen", tags=["mine"], description="new"),
        named("seen-2", tags=["theirs"]),
    ]
    expected = [(409, "name_taken"), (200, "updated"), (403, "forbidden")]
    told = await client.post(COMPARE, json={"jobs": jobs})
    assert results(told.json()["items"]) == expected
    answer = await client.put(BATCH, json={"jobs": jobs})
    assert results(answer.json()["items"]) == expected
    elsewhere = await keys.api.ask("PUT", f"{BATCH}?namespace=ops", json={"jobs": [named("seen")]})
    assert results(elsewhere.json()["items"]) == [(201, "created")]


async def test_a_viewer_may_compare_and_the_audit_log_records_who_put(keys: Guarded) -> None:
    viewer, editor = await keys.of(), await keys.of(role="editor", name="ci")
    body = {"jobs": [named("a"), named("b")]}
    assert (await viewer.post(COMPARE, json=body)).status_code == 200
    assert (await viewer.put(BATCH, json=body)).status_code == 403
    await editor.put(BATCH, json=body)
    await editor.put(BATCH, json={"jobs": [named("a"), named("b", tags=["x"])]})
    entries = await log(keys)
    assert [(one["action"], one["actor"]["name"]) for one in entries] == [
        ("jobs.create", "ci"),
        ("job.update", "ci"),
    ]
    assert entries[0]["after"]["count"] == 2
    assert entries[1]["after"] == {"tags": ["x"]}


async def test_a_name_must_be_text_and_a_version_null_or_not_negative(api):
    fields = [{"name": 7}, {"name": "a", "if_version": -1}, {"name": "b", "if_version": None}]
    response = await api.ask("PUT", f"{JOBS}:batch", json={"jobs": [JOB | own for own in fields]})
    *refused, created = response.json()["items"]
    assert [item["problem"]["errors"][0]["field"] for item in refused] == ["name", "if_version"]
    assert created["result"] == "created"
