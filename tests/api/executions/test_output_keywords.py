"""Keywords in the output of deferred work and of commands. ``test_deliver`` covers responses."""

import pytest

from tests.api.harness import JOB, JOBS, serving
from tests.api.runners.commands import CommandLab, quick
from tests.support.store.stores import STORES
from tocsin.domain.executions.keywords import Keywords, KeywordSearch
from tocsin.domain.executions.output import MAX_APPEND

__all__ = ["quick"]

KEYWORDS = {"success_keywords": ["done"], "failure_keywords": ["échec"]}
FAILED = ("failed", None, ["keyword"])


@pytest.mark.parametrize(
    ("output", "status", "outcome"),
    [
        ("all done", "succeeded", ("succeeded", None, [None])),
        ("échec, done", "succeeded", FAILED),
        (r'["\u00e9chec", "done"]', "succeeded", FAILED),
        ("", "succeeded", FAILED),
        ("done", "failed", ("pending", None, ["exception"])),
    ],
)
async def test_the_output_of_deferred_work_decides_a_success(quick, output, status, outcome):
    await quick.create({}, target=KEYWORDS)
    execution = await quick.trigger()
    for byte in output.encode():
        await quick.report("output", content=bytes([byte]))
    await quick.finish(status)
    assert await quick.outcome(execution) == outcome


async def test_a_retry_needs_retry_on_and_searches_only_its_own_output(quick):
    await quick.create({}, target=KEYWORDS, retry={"on": ["keyword"]})
    execution = await quick.trigger()
    await quick.report("output", content="échec".encode())
    await quick.finish("succeeded")
    await quick.retry()
    await quick.report("output", content=b"done")
    await quick.api.ask("PATCH", f"{JOBS}/export", json={"target": {"success_keywords": ["new"]}})
    await quick.finish("succeeded")
    assert await quick.outcome(execution) == ("succeeded", None, ["keyword", None])


@pytest.mark.parametrize("store", STORES, indirect=True)
async def test_a_keyword_counts_in_output_that_is_not_kept(store):
    async with serving(store) as api:
        lab = CommandLab(api)
        runner = await lab.runner("db-1")
        await lab.job(KEYWORDS)
        execution = await lab.trigger()
        run = await runner.start()
        for number in range(6):
            data = ("échec" if number == 1 else "done").encode().rjust(MAX_APPEND)
            await runner.output(run, number * MAX_APPEND, data)
        await runner.send(run, "result", exit_code=0)
        assert "échec" not in await lab.output(execution)
        assert await lab.outcome(execution) == FAILED
        assert await lab.troubles() == [("failed", 'the output contains "échec"')]


async def test_each_runner_needs_its_own_success_keyword_which_its_name_is_not(quick):
    runners = {"done\n": await quick.runner("db-1"), "idle\n": await quick.runner("done")}
    await quick.job({"all_runners": True, **KEYWORDS})
    execution = await quick.trigger()
    for output, runner in runners.items():
        await runner.send(f"{execution}.1", "take")
        await runner.output(f"{execution}.1", 0, output.encode())
        await runner.send(f"{execution}.1", "result", exit_code=0)
    error = "failed on 1 of 2 runners (done: the output contains no success keyword)"
    assert (await quick.get(execution))["error"] == error


@pytest.mark.parametrize(
    ("chunks", "found"),
    [
        ([(0, b"aab"), (3, b"aabc")], True),
        ([(0, b"aa"), (0, b"aa"), (1, b"abc")], True),
        ([(0, b"aa"), (3, b"bc")], False),
        ([(0, b"bcaa"), (0, b"bcaa")], False),
    ],
)
def test_a_keyword_spans_chunks_but_no_gap_or_repetition(chunks, found):
    keywords, search = Keywords(success=("aabc",)), KeywordSearch()
    for offset, data in chunks:
        search = keywords.search(search, data, offset)
    assert search.success is found


@pytest.mark.parametrize(
    ("target", "field"),
    [
        ({"log": "x", "success_keywords": ["done"]}, "target.success_keywords"),
        (JOB["target"] | {"failure_keywords": [""]}, "target.failure_keywords.0"),
        (JOB["target"] | {"failure_keywords": "error"}, "target.failure_keywords"),
        (JOB["target"] | {"method": "HEAD", **KEYWORDS}, "target.method"),
    ],
)
async def test_keywords_that_cannot_work_are_rejected(api, target, field):
    problems = await api.problems("POST", JOBS, json=JOB | {"target": target})
    assert [name for name, _ in problems] == [field]
