"""Outputs that are empty, have several lines, look like credentials, or meet an old runner."""

import pytest

from tests.api.access.callers import guarded
from tests.api.dependencies.fleet import FILE, NIGHTLY, ON_DEMAND, fleet
from tests.api.executions.deferred import Lab
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import CommandLab, quick
from tests.support import build
from tocsin.domain.executions.model import ResponseExcerpt
from tocsin.node.doctor.outputs import check_outputs

__all__ = ["fleet", "quick"]

TOKEN = "f3k2m9x1q7w5f3k2m9x1"
OLD = {"version": "0.10.0"}


def takes(**fields):
    return {"file": {"inherit": True, **fields}}


@pytest.mark.parametrize(
    ("params", "expected"),
    [
        pytest.param(takes(), [], id="without a default, the child fails"),
        pytest.param(takes(default="all"), [], id="it never takes another default"),
        pytest.param(takes(default=""), [""], id="an empty default lets it pass"),
        pytest.param(takes(default="", pattern="/.+"), [""], id="also beside a pattern"),
    ],
)
async def test_an_empty_output(fleet, params, expected):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await fleet.add("upload", after=["dump"], params=params)
    fleet.scripts["dump"] = lambda _: "file="
    await fleet.go("12T01:00")
    assert ((await fleet.last("dump"))["state"], fleet.got("upload")) == ("succeeded", expected)
    assert len(await fleet.troubles()) == (0 if expected else 1)


async def test_an_empty_output_stays_one_beyond_the_job_that_lets_it_pass(fleet):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await fleet.add("count", after=["dump"], params=takes(default=""))
    await fleet.add("prune", after=["count"], params=FILE)
    fleet.scripts["dump"] = lambda _: "file="
    await fleet.go("12T01:00")
    assert (fleet.got("count"), fleet.got("prune")) == ([""], [])


async def test_a_parameter_that_somebody_has_left_empty_passes_down_a_chain(fleet):
    await fleet.add("dump", NIGHTLY, params={"file": {"default": ""}})
    await fleet.add("count", after=["dump"], params=FILE)
    await fleet.add("prune", after=["count"], params=FILE)
    await fleet.go("12T01:00")
    assert (fleet.got("count"), fleet.got("prune")) == ([""], [""])


async def test_the_advice_for_several_lines_mends_the_night(fleet):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await fleet.add("upload", after=["dump"], params=takes(default="all"))
    fleet.scripts["dump"] = lambda _: "file=a\nfile=b\nfile=c\n"
    await fleet.go("12T01:00")
    parent, error = await fleet.last("dump"), (await fleet.last("upload"))["error"]
    assert parent["outputs"] == {"file": "a\nb\nc"}
    assert f"gave 3; correct that job, run `tocsin runs retry {parent['id']}`, and" in error
    fleet.scripts["dump"] = lambda _: "file=abc\n"
    await fleet.retry_last("dump")
    await fleet.settle()
    await fleet.retry_last("upload")
    await fleet.settle()
    assert (fleet.got("upload"), await fleet.undone()) == (["abc"], [])


async def test_a_mark_saves_the_night_of_a_script_that_prints_its_value(fleet):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await fleet.add("upload", after=["dump"], params=FILE)
    fleet.scripts["dump"] = lambda _: ""
    await fleet.go("12T01:00")
    command = "`tocsin jobs mark dump done 2027-01-12T01:00:00+00:00 --output file=VALUE`"
    assert command in (await fleet.last("dump"))["error"]
    plan = (await fleet.post("jobs/dump/repairs:preview", {}, 200)).text
    assert ("--output file=VALUE" in plan, "jobs trigger upload" in plan) == (True, False)
    mark = {"status": "done", "periods": ["2027-01-12T01:00:00+00:00"], "outputs": {"file": "/x"}}
    await fleet.post("jobs/dump/marks", mark, 200)
    await fleet.settle()
    assert (fleet.got("upload"), await fleet.undone()) == (["/x"], [])


@pytest.mark.parametrize(("declared", "starts"), [({}, False), ({"failed_outcome": {}}, True)])
async def test_no_handler_undoes_work_that_only_lacks_its_output(fleet, declared, starts):
    await fleet.add("clean", ON_DEMAND, params=takes(default="none") | declared)
    await fleet.add("dump", NIGHTLY, outputs=["file"], on_failure="clean")
    fleet.scripts["dump"] = lambda _: ""
    await fleet.go("12T01:00")
    assert bool(fleet.got("clean")) is starts
    assert (("clean", "check") in await fleet.undone()) is not starts


@pytest.mark.parametrize(("text", "count"), [("done\nfile=a\n", 1), ("file=a\n", 0)])
async def test_doctor_names_a_url_that_last_gave_its_output_amid_other_text(api, text, count):
    await api.create(name="export", outputs=["file"])
    await api.ask("POST", f"{JOBS}/export/trigger", status=202)
    (claim,) = await api.claim()
    response, details = ResponseExcerpt(excerpt=text, truncated=False), {"outputs": {"file": "a"}}
    await api.record(build.succeed(claim, api.clock.now, response=response, details=details))
    assert len((await check_outputs(api.store)).findings) == count


async def test_an_output_that_is_added_during_a_run_is_not_asked_of_it(quick):
    runner = await quick.runner("db-1")
    await quick.job()
    execution = await quick.trigger()
    run = await runner.start()
    await quick.api.ask("PATCH", f"{JOBS}/export", status=200, json={"outputs": ["file"]})
    await runner.send(run, "result", exit_code=0)
    assert (await quick.outcome(execution))[0] == "succeeded"


async def test_an_old_runner_gets_a_run_with_outputs_only_while_no_newer_one_is_online(quick):
    old, new = await quick.runner("old", **OLD), await quick.runner("new", version="0.11.0")
    await quick.job({"start_timeout": "1h"}, outputs=["file"])
    await quick.trigger()
    assert await old.poll() == []
    await new.send(await new.start(), "result", exit_code=0, outputs={"file": {"text": "x"}})

    await quick.advance(120_000)
    execution = await quick.trigger()
    await old.send(await old.start(), "result", exit_code=0)
    error = (await quick.get(execution))["error"]
    assert "upgrade the runner old" in error
    assert "--output file=VALUE" in error


@pytest.mark.parametrize(
    ("script", "is_listed"),
    [
        pytest.param('echo "file=$x"', True, id="it prints the value"),
        pytest.param('echo file=x; echo x >"$TOCSIN_OUTPUT_FILE"', False, id="both"),
        pytest.param("/srv/bin/dump --file=/x", False, id="its program may write it"),
    ],
)  # fmt: skip
async def test_saving_and_doctor_name_a_script_that_prints_its_output(fleet, script, is_listed):
    target = {"command": script, "shell": "/bin/sh"}
    saved = await fleet.add("dump", ON_DEMAND, outputs=["file"], target=target)
    assert ("the log is not read" in saved.headers.get("tocsin-warning", "")) is is_listed
    result = await check_outputs(fleet.api.store)
    assert ["dump [default]" in str(finding) for finding in result.findings] == [True] * is_listed
    assert ("dump [default]" in result.detail) is script.startswith("/srv")


async def test_doctor_names_the_old_runners_that_a_job_with_outputs_selects(quick):
    await quick.runner("old", **OLD)
    await quick.runner("other", ["web"], **OLD)
    await quick.runner("new", version="0.11.0")
    await quick.job(outputs=["file"])
    (finding,) = (await check_outputs(quick.api.store)).findings
    assert finding.problem.endswith("cannot give outputs: old [default]")


async def test_outputs_of_a_command_must_differ_in_more_than_case(fleet):
    refused = await fleet.add("dump", NIGHTLY, outputs=["file", "File"], status=422)
    assert "letter case" in refused.text


@pytest.fixture
async def server(store):
    async with guarded(store) as made:
        yield made


async def read_everything(server, client):
    runs = (await server.api.get(EXECUTIONS))["items"]
    paths = [
        f"{EXECUTIONS}/{run['id']}{end}" for run in runs for end in ("", "/output", "/request")
    ]
    paths += [EXECUTIONS, JOBS, "/api/v1/incidents", "/api/v1/incidents/1", "/api/v1/undone"]
    return "".join([(await client.get(path)).text for path in paths])


@pytest.mark.parametrize(
    ("name", "value"),
    [
        pytest.param("access_token", TOKEN, id="by its name"),
        pytest.param("database", f"postgres://app:{TOKEN}@db/shop", id="a URL with a password"),
        pytest.param("link", f"https://example.com/a?X-Amz-Signature={TOKEN}", id="a signed URL"),
    ],
)
async def test_a_credential_passes_unchanged_but_viewers_and_alerts_do_not_get_it(
    server, name, value
):
    api, lab = server.api, CommandLab(server.api)
    runner = await lab.runner("db-1")
    await lab.job(outputs=[name], schedule=ON_DEMAND)
    target = {"url": "https://example.com", "body": {"with": f"{{{{ param.{name} }}}}"}}
    child = {"after": ["export"], "params": {name: {"inherit": True}}, "retry": {"max_attempts": 1}}
    await api.create(name="use", target=target, schedule=None, **child)
    execution, run = await lab.trigger(), await runner.start()
    await runner.output(run, 0, f"+ echo {value}\n".encode())
    await runner.send(run, "result", exit_code=0, outputs={name: {"text": f"{value}\n"}})
    await api.store.check_dependencies(now=api.clock.now)
    (claim,) = await api.claim()
    assert claim.execution.context.inherited == {name: value}
    response = ResponseExcerpt(excerpt=f"{value} has expired", truncated=False)
    await api.record(build.fail(claim, api.clock.now, response=response))

    assert (await lab.get(execution))["outputs"] == {name: value}
    incident = str(await api.get("/api/v1/incidents/1"))
    assert ("*** has expired" in incident, TOKEN in incident) == (True, False)
    for role in ("viewer", "operator"):
        seen = await read_everything(server, await server.of(role=role))
        assert TOKEN not in seen
        assert all(part in seen for part in (f'"{name}":"***"', "+ echo ***"))


async def test_a_viewer_does_not_get_a_credential_from_a_deferred_result(server):
    lab = Lab(server.api)
    await lab.create({}, outputs=["access_token", "file"])
    await lab.trigger()
    await lab.finish("succeeded", details={"access_token": TOKEN, "file": "a.csv"})
    seen = await read_everything(server, await server.of(role="viewer"))
    assert (TOKEN in seen, '"file":"a.csv"' in seen) == (False, True)
