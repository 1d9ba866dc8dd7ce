"""``expect`` and ``usual`` in definitions, in pings, and in the output of commands and workers."""

import pytest

from tests.api.harness import JOB, JOBS, serving
from tests.api.runners.commands import CommandLab, quick
from tests.support.store.stores import STORES
from tocsin.domain.executions.output import MAX_APPEND

__all__ = ["quick"]

MONITORS = "/api/v1/monitors"
RULES = {"expect": ["rows>=100"], "usual": ["duration"]}
MANY = b'{"rows": 500},' * 12_000
BROKEN = ("failed", None, ["expect"])


@pytest.mark.parametrize(
    ("fields", "field", "message"),
    [
        ({"expect": ["bytes"]}, "expect.0", "such as 'bytes>=1000000'"),
        ({"expect": ["a>=1", "rows=>0"]}, "expect.1", "such as 'bytes>=1000000'"),
        ({"expect": ["rows>=1,000"]}, "expect.0", "such as 'rows>=1000000'"),
        ({"expect": ["rows<=1M"]}, "expect.0", "without separators or units"),
        ({"expect": ["rows>=nan"]}, "expect.0", "must end in a number"),
        ({"expect": ["duration<=soon"]}, "expect.0", "such as 'duration<=10m'"),
        ({"expect": ["rows<=1", "rows>=2"]}, "expect.1", "no run could succeed"),
        ({"usual": ["rows>=1"]}, "usual.0", "such as bytes or duration"),
        ({"expect": ["z>=1"], "usual": list("abcde")}, "usual", "at most 5"),
    ],
)
async def test_a_rule_that_cannot_work_is_refused_with_an_example(api, fields, field, message):
    for path, body in ((JOBS, JOB), (MONITORS, {"name": "backup"})):
        (error,) = (await api.ask("POST", path, status=422, json=body | fields)).json()["errors"]
        assert error["field"] == field
        assert message in error["message"]


async def test_a_target_without_output_is_refused_also_in_an_edit(api):
    await api.create(name="pay", **RULES)
    change = {"target": {"log": "x"}}
    problems = await api.problems("PATCH", f"{JOBS}/pay", json=change)
    assert problems == [("expect", "conflict"), ("usual", "conflict")]
    await api.ask("PATCH", f"{JOBS}/pay", json=change | {"expect": [], "usual": None})


@pytest.mark.slow(except_for=["15", "8", "4"])
@pytest.mark.parametrize(
    ("body", "error"),
    [
        (b"rows=100", None),
        (b"rows=99", "rows is 99, expected at least 100"),
        (b"rows=1,204", 'rows is "1,204", which is ambiguous'),
        (b"bad_rows=500", "rows is missing"),
        (b"", "the report had no output"),
        (b"rows=500\n" + b"." * 200_000 + b"\nrows=5\n" + b"." * 200_000, "rows is 5,"),
        (b"." * 200_000 + b"\nrows=500\n" + b"." * 200_000, None),
        (b"\nrows=500".rjust(100_001) + b"\n" * 200_000, None),
        (b"\nrows=1000".rjust(100_000) + b",5" + b"\n" * 200_000, 'rows is "1000,5'),
        (b'{"orders": {"rows": 7}, "refunds": {"rows": 500}}', "rows is 7, expected at least 100"),
        (b'[{"rows": 7}, {"rows": 500}]', "rows is 7,"),
        (b'{"a": {"rows": null}, "b": {"rows": 500}}', "rows is not a number"),
        (b'{"rows": 500, "parts": [{"rows": 7}, {"rows": 493}]}', None),
        (b'{"rows": 7}\n{"rows": 500}', None),
        (b"[" + MANY + b'{"rows": 7},' + MANY + b'{"rows": 500}]', "rows is 7,"),
        (b"[" + MANY + b'{"rows": null},' + MANY + b'{"rows": 500}]', "rows is not a number"),
        (b'{"a": [' + MANY + b'{"rows": 7}], "rows": 500, "b": [' + MANY + b'{"rows": 7}]}', None),
        (b"Done.\r\nrows: 1204\r\n", None),
        (b"." * 200_000 + b"\nrows: 500\n" + b"." * 200_000, None),
        (b"rows=5\nrows: 500", "rows is 5,"),
    ],
    ids=range(20),
)
async def test_a_ping_of_any_length_is_judged_by_the_numbers_that_count(api, body, error):
    made = await api.ask("PUT", f"{MONITORS}/load", status=201, json={"expect": ["rows>=100"]})
    await api.client.post(made.json()["ping_url"], content=body)
    monitor = await api.get(f"{MONITORS}/load")
    assert monitor["health"] == ("down" if error else "up")
    assert (error or "") in (monitor["error"] or "")


@pytest.mark.parametrize("store", STORES, indirect=True)
async def test_a_monitor_suggests_numbers_charts_them_and_takes_them_along_when_deleted(store):
    async def report(status, message):
        api.clock.now += 60_000
        body = {"status": status, "message": message}
        await api.ask("POST", f"{MONITORS}/load/reports", status=202, json=body)

    async with serving(store) as api:
        made = await api.ask("PUT", f"{MONITORS}/load", status=201, json={})
        await report("succeeded", 'rows=120 user=ann size=4M {"bad": 0}')
        found = await api.get(f"{MONITORS}/load/numbers", suggest="true")
        assert found == {"items": [], "suggestions": {"rows": 120, "bad": 0}}

        await api.ask("PATCH", f"{MONITORS}/load", json={"expect": ["rows>=100"]})
        await report("succeeded", "rows=130\n" + "." * 150_000)
        await report("failed", "rows=0")
        await report("succeeded", "rows=7")
        (rows,) = (await api.get(f"{MONITORS}/load/numbers"))["items"]
        points = [(point["value"], point["status"]) for point in rows["points"]]
        assert (points, rows["minimum"]) == ([(130, "ok"), (7, "failed")], 100)

        await api.client.delete(f"{MONITORS}/load")
        assert await store.get_number_history(made.json()["id"]) is None


@pytest.mark.slow(except_for=["rows: 1204-outcome1"])
@pytest.mark.parametrize(
    ("output", "outcome"),
    [
        ("rows=1204\n", ("succeeded", None, [None])),
        ("rows: 1204", ("succeeded", None, [None])),
        ("rows=1204,5", BROKEN),
        ('[{"rows":7},{"rows":500}]', BROKEN),
    ],
)
async def test_the_output_of_deferred_work_is_read_across_chunks(quick, output, outcome):
    await quick.create({}, **RULES)
    execution = await quick.trigger()
    for byte in output.encode():
        await quick.report("output", content=bytes([byte]))
    await quick.finish("succeeded")
    assert await quick.outcome(execution) == outcome


async def test_a_late_result_that_breaks_a_bound_cancels_the_retry(quick):
    await quick.create(
        {"deadline": "2h", "heartbeat_timeout": "1m", "on_silence": "retry"}, **RULES
    )
    execution = await quick.trigger()
    await quick.report("output", content=b"rows=1\n")
    await quick.advance(61_000)
    assert (await quick.outcome(execution))[0] == "pending"
    await quick.finish("succeeded")
    assert await quick.outcome(execution) == BROKEN


@pytest.mark.parametrize("store", STORES, indirect=True)
async def test_a_command_fails_by_a_number_in_output_that_is_not_kept(store):
    async with serving(store) as api:
        lab = CommandLab(api)
        runner = await lab.runner("db-1")
        await lab.job(retry={"on": ["exit", "keyword"]}, **RULES)
        execution = await lab.trigger()
        run = await runner.start()
        for number, end in enumerate([b"rows=500", b"rows=2", b"", b"", b"", b"done=1"]):
            await runner.output(run, number * MAX_APPEND, end.rjust(MAX_APPEND))
        await runner.send(run, "result", exit_code=0)
        assert await lab.outcome(execution) == BROKEN
        assert await lab.troubles() == [("failed", "rows is 2, expected at least 100")]
        found = await api.get(f"{JOBS}/export/numbers", suggest="true")
        assert [number["points"][0]["value"] for number in found["items"]] == [2, 0]
        assert found["suggestions"] == {"done": 1}


async def test_no_runner_repeats_its_work_if_one_broke_a_bound(quick):
    results = {
        await quick.runner("db-1"): (b"", 1),
        await quick.runner("db-2"): (b"rows=5\n", 0),
        await quick.runner("db-3"): (b"rows=500\n", 0),
    }
    await quick.job({"all_runners": True}, retry={"on": ["exit"]}, **RULES)
    execution = await quick.trigger()
    for runner, (output, code) in results.items():
        await runner.send(f"{execution}.1", "take")
        await runner.output(f"{execution}.1", 0, output)
        await runner.send(f"{execution}.1", "result", exit_code=code)
    assert await quick.outcome(execution) == BROKEN
    assert "db-2: rows is 5, expected at least 100" in (await quick.get(execution))["error"]
    assert (await quick.api.get(f"{JOBS}/export/numbers"))["items"][0]["summary"] == "5"
