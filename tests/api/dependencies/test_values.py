"""A job's outputs and parameters pass to the jobs that inherit them, for the same period."""

import pytest

from tests.api.dependencies.fleet import FILE, NIGHTLY, ON_DEMAND, fleet, on_each_store
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.resources.plans import send
from tests.api.runners.commands import quick

__all__ = ["fleet", "on_each_store", "quick"]

TWELFTH, WITH_DEFAULT = "/dumps/12.sql", {"file": {"inherit": True, "default": "none"}}


async def chain(fleet, taken=FILE, schedule=NIGHTLY, **parent):
    await fleet.add("dump", schedule, outputs=["file"], **parent)
    await fleet.add("upload", after=["dump"], params=taken)


async def miss_the_twelfth(fleet):
    """The upload of the 12th fails, and three more nights succeed."""
    fleet.fail("upload")
    await fleet.go("12T01:00")
    failed = await fleet.last("upload")
    del fleet.scripts["upload"]
    for day in (13, 14, 15):
        await fleet.go(f"{day}T01:00")
    fleet.started.clear()
    return failed


async def refusal(response):
    (error,) = (await response).json()["errors"]
    return error["field"], error["code"]


async def test_a_value_passes_down_a_chain_and_each_run_shows_what_it_gave_and_got(on_each_store):
    fleet = on_each_store
    await chain(fleet)
    await fleet.add("prune", after=["upload"], params=FILE)
    await fleet.go("12T01:00")
    assert fleet.got("upload") == fleet.got("prune") == [TWELFTH]
    assert (await fleet.last("dump"))["outputs"] == {"file": TWELFTH}
    assert (await fleet.last("upload"))["inherited"] == {"file": TWELFTH}
    assert await fleet.undone() == []


@pytest.mark.parametrize(
    ("text", "why"),
    [
        pytest.param("done\n", "no value for the output file", id="missing"),
        pytest.param(f"file={'x' * 1_001}\n", "at most 1,000 are allowed", id="too long"),
        pytest.param("file=a\tb\n", "U+0009", id="invalid"),
        pytest.param("file=s3://u:correct-horse@h/x\n", "contains the secret KEY", id="a secret"),
    ],
)
async def test_a_success_with_an_unusable_output_fails_for_a_check_without_a_retry(
    fleet, text, why
):
    await fleet.api.ask("PUT", "/api/v1/secrets/KEY", status=201, json={"value": "correct-horse"})
    retry = {"max_attempts": 3, "on": ["exit"], "initial": "1s"}
    await chain(fleet, retry=retry, target={"env": {"KEY": "{{ secret.KEY }}"}})
    fleet.scripts["dump"] = lambda _: text
    assert await fleet.go("12T01:00") + await fleet.wait(1) == ["dump@a"]
    run = await fleet.last("dump")
    assert (run["state"], run["error_kind"], why in run["error"]) == ("failed", "output", True)
    assert "outputs" not in run
    assert "correct-horse" not in str(run)
    assert ("dump", "check") in await fleet.undone()


async def test_a_value_that_breaks_the_childs_pattern_fails_it_without_a_call(on_each_store):
    fleet = on_each_store
    await chain(fleet, {"file": {"inherit": True, "pattern": "[a-z]+", "default": "none"}})
    assert await fleet.go("12T01:00") == ["dump@a"]
    assert "must match the pattern [a-z]+" in (await fleet.last("upload"))["error"]
    assert await fleet.undone() == [("upload", "not_done")]
    assert [trouble for trouble, _ in await fleet.troubles()] == ["failed"]


@pytest.mark.parametrize(("other", "expected"), [(TWELFTH, [TWELFTH]), ("/other", [])])
async def test_two_parents_must_agree(fleet, other, expected):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await fleet.add("logs", NIGHTLY, outputs=["file"])
    await fleet.add("upload", after=["dump", "logs"], params=WITH_DEFAULT)
    fleet.scripts["logs"] = lambda _: f"file={other}"
    await fleet.go("12T01:00")
    assert fleet.got("upload") == expected
    assert bool(expected) or "different values" in (await fleet.last("upload"))["error"]


@pytest.mark.parametrize("way", ["repair", "retry", "bulk retry", "backfill", "trigger for a date"])
async def test_every_way_to_run_a_period_again_gets_that_nights_value(on_each_store, way):
    fleet = on_each_store
    await chain(fleet, WITH_DEFAULT)
    failed = await miss_the_twelfth(fleet)
    path, body, status = {
        "repair": ("jobs/upload/repairs", {}, 202),
        "retry": (f"executions/{failed['id']}/retry", None, 202),
        "bulk retry": ("executions:retry", {"since": "2027-01-01T00:00:00Z"}, 200),
        "backfill": ("jobs/upload/backfills", {"from": "2027-01-12", "to": "2027-01-12"}, 202),
        "trigger for a date": ("jobs/upload/trigger", {"fire_time": "2027-01-12"}, 202),
    }[way]
    await fleet.post(path, body, status)
    await fleet.settle()
    assert (fleet.got("upload"), await fleet.undone()) == ([TWELFTH], [])


async def test_after_a_rerun_of_the_parent_new_runs_get_the_new_value_and_done_ones_stay(fleet):
    await chain(fleet)
    await fleet.go("12T01:00")
    fleet.scripts["dump"] = lambda _: "file=/again"
    await fleet.post("jobs/dump/trigger", {"fire_time": "2027-01-12"})
    assert await fleet.settle() == ["dump@a"]
    await fleet.retry_last("upload")
    await fleet.settle()
    assert fleet.got("upload") == [TWELFTH, "/again"]


async def test_the_attempts_of_one_run_keep_its_value(fleet):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    retry = {"max_attempts": 2, "on": ["exit"], "initial": "1m"}
    await fleet.add("upload", after=["dump"], params=FILE, retry=retry)
    fleet.fail("upload")
    await fleet.go("12T01:00")
    fleet.scripts["dump"] = lambda _: "file=/again"
    await fleet.post("jobs/dump/trigger", {"fire_time": "2027-01-12"})
    await fleet.settle()
    await fleet.wait(2)
    assert fleet.got("upload") == [TWELFTH, TWELFTH]


async def test_a_mark_passes_the_parents_parameters_and_the_outputs_that_it_gives(on_each_store):
    fleet = on_each_store
    await chain(fleet, FILE | {"db": {"inherit": True}}, params={"db": {"default": "shop"}})
    fleet.fail("dump", text="file=/half-written")
    await fleet.go("12T01:00")
    mark = {"status": "done", "periods": ["2027-01-12"]}
    warned = await fleet.post("jobs/dump/marks", mark, 200)
    assert "--output file=VALUE" in warned.headers["tocsin-warning"]
    assert await fleet.settle() == []
    assert "gave none" in (await fleet.last("upload"))["error"]
    marked = await fleet.post("jobs/dump/marks", mark | {"outputs": {"file": "/by-hand"}}, 200)
    assert "tocsin-warning" not in marked.headers
    await fleet.post("jobs/upload/repairs", {})
    await fleet.settle()
    assert [run.env for run in fleet.started[1:]] == [{"FILE": "/by-hand", "DB": "shop"}]


@pytest.mark.parametrize(
    ("changes", "status"),
    [
        pytest.param({"outputs": {"size": "1"}}, 422, id="an undeclared name"),
        pytest.param({"outputs": {"file": "a\tb"}}, 422, id="an invalid value"),
        pytest.param({"status": "skipped"}, 422, id="work that was not done"),
        pytest.param({"periods": ["2027-01-12", "2027-01-13"]}, 422, id="several nights"),
        pytest.param({"periods": ["2027-01-14"]}, 409, id="a night that succeeded"),
    ],
)
async def test_a_mark_refuses_outputs_that_it_cannot_keep(fleet, changes, status):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    fleet.scripts["dump"] = lambda run: (int(run.day < 14), "file=/x")
    for day in (12, 13, 14):
        await fleet.go(f"{day}T01:00")
    mark = {"status": "done", "periods": ["2027-01-12"], "outputs": {"file": "/by-hand"}}
    await fleet.post("jobs/dump/marks", mark | changes, status)
    assert len(await fleet.undone()) == 2


@pytest.mark.slow
@pytest.mark.parametrize(("has_run", "expected"), [(True, [TWELFTH]), (False, [])])
async def test_after_the_parents_run_has_expired_only_the_childs_earlier_run_has_its_value(
    fleet, has_run, expected
):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    if has_run:
        await fleet.add("upload", after=["dump"], params=WITH_DEFAULT)
    await fleet.go("12T01:00")
    await fleet.expire_history("dump")
    if not has_run:
        await fleet.add("upload", after=["dump"], params=WITH_DEFAULT)
    await fleet.settle()
    fleet.started.clear()
    await fleet.post("jobs/upload/trigger", {"fire_time": "2027-01-12"})
    await fleet.settle()
    assert fleet.got("upload") == expected
    assert has_run or "has expired" in (await fleet.last("upload"))["error"]


async def test_a_date_that_the_parent_has_not_done_has_no_value_and_no_default(fleet):
    await chain(fleet, WITH_DEFAULT)
    fleet.fail("dump", text="file=/half-written")
    await fleet.go("12T01:00")
    await fleet.post("jobs/upload/trigger", {"fire_time": "2027-01-12"})
    assert await fleet.settle() == []
    assert "its parent has not done it" in (await fleet.last("upload"))["error"]


async def test_a_scheduled_child_takes_an_unscheduled_parents_newest_success_and_keeps_it(fleet):
    async def dump(name):
        fleet.scripts["dump"] = lambda _: f"file={name}"
        await fleet.post("jobs/dump/trigger")
        await fleet.settle()

    await fleet.add("dump", ON_DEMAND, outputs=["file"])
    await fleet.add("upload", NIGHTLY, after=["dump"], params=FILE)
    await dump("older")
    await dump("newest")
    fleet.fail("upload")
    await fleet.go("12T01:00")
    await dump("later")
    await fleet.retry_last("upload")
    await fleet.settle()
    assert fleet.got("upload") == ["newest", "newest"]


async def test_each_trigger_passes_its_own_parameters_to_the_children(on_each_store):
    fleet = on_each_store
    await fleet.add("order", ON_DEMAND, params={"id": {}})
    await fleet.add("ship", after=["order"], params={"id": {"inherit": True}})
    await fleet.add("count", after=["order"], params={"id": {"inherit": False, "default": "0"}})
    for number in (41, 42):
        await fleet.post("jobs/order/trigger", {"params": {"id": number}})
    await fleet.settle()
    assert (fleet.got("ship", "ID"), fleet.got("count", "ID")) == (["41", "42"], ["0", "0"])


@pytest.mark.parametrize(
    ("text", "params", "expected"),
    [
        pytest.param("file=/tmp/x\n", FILE, ["/tmp/x"], id="written before the failure"),
        pytest.param("file=/tmp/x", WITH_DEFAULT, ["none"], id="a line that may be cut off"),
        pytest.param("", WITH_DEFAULT, ["none"], id="nothing written, so the default"),
        pytest.param("file=\n", WITH_DEFAULT, ["none"], id="an empty file offers nothing"),
        pytest.param("file=a\nfile=b\n", WITH_DEFAULT, [], id="several lines"),
        pytest.param("", FILE, [], id="nothing written, and no default"),
    ],
)
async def test_what_a_handler_inherits_from_the_failed_run(fleet, text, params, expected):
    await fleet.add("clean", ON_DEMAND, params=params)
    await fleet.add("dump", NIGHTLY, outputs=["file"], on_failure="clean")
    fleet.fail("dump", text=text)
    await fleet.go("12T01:00")
    assert fleet.got("clean") == expected
    assert len(await fleet.troubles()) == (1 if expected else 2)


async def test_the_retry_of_a_handler_keeps_the_failed_runs_value(fleet):
    await fleet.add("clean", ON_DEMAND, params=FILE)
    await fleet.add("dump", NIGHTLY, outputs=["file"], on_failure="clean")
    fleet.scripts["dump"] = lambda run: (1, f"file=/tmp/{run.day}\n")
    fleet.scripts["clean"] = lambda run: (int(run.env["FILE"] == "/tmp/12"), "")
    await fleet.go("12T01:00")
    await fleet.go("13T01:00")
    assert ("clean", "not_done") in await fleet.undone()
    await fleet.post("jobs/clean/repairs", {})
    await fleet.settle()
    assert fleet.got("clean") == ["/tmp/12", "/tmp/13", "/tmp/12"]


async def test_a_trigger_of_the_child_without_a_date_must_give_the_value(fleet):
    await chain(fleet)
    await fleet.go("12T01:00")
    assert await refusal(fleet.post("jobs/upload/trigger", None, 422)) == (
        "params.file",
        "required",
    )
    await fleet.post("jobs/upload/trigger", {"params": {"file": "/mine"}})
    await fleet.settle()
    assert fleet.got("upload") == [TWELFTH, "/mine"]


async def test_a_retry_after_adding_inherit_takes_the_value_instead_of_the_old_default(fleet):
    await chain(fleet, {"file": {"default": "none"}})
    await fleet.go("12T01:00")
    await fleet.patch("upload", params=FILE)
    await fleet.retry_last("upload")
    await fleet.settle()
    assert fleet.got("upload") == ["none", TWELFTH]


async def test_a_scheduled_jobs_trigger_with_parameters_starts_only_its_handler(fleet):
    inherits = {"db": {"inherit": True}}
    await fleet.add("clean", ON_DEMAND, params=inherits)
    await fleet.add("dump", NIGHTLY, params={"db": {"default": "shop"}}, on_failure="clean")
    await fleet.add("upload", after=["dump"], params=inherits)
    fleet.scripts["dump"] = lambda run: (int(run.env["DB"] == "bad"), "")
    for name in ("good", "bad"):
        await fleet.post("jobs/dump/trigger", {"params": {"db": name}})
    await fleet.settle()
    assert (fleet.got("upload", "DB"), fleet.got("clean", "DB")) == ([], ["bad"])


@pytest.mark.parametrize(
    "after",
    [
        pytest.param(["verify"], id="only a grandparent has it"),
        pytest.param([{"monitor": "feed"}], id="only a monitor"),
    ],
)
async def test_saving_refuses_a_name_that_no_parent_offers(fleet, after):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    await fleet.add("verify", after=["dump"])
    await fleet.post("monitors", {"name": "feed", "schedule": NIGHTLY}, 201)
    saved = fleet.add("upload", after=after, params=FILE, status=422)
    assert await refusal(saved) == ("params.file.inherit", "not_found")
    await fleet.add("upload", after=[*after, "dump"], params=FILE)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        pytest.param({"target": {"all_runners": True}}, ("outputs", "conflict"), id="all runners"),
        pytest.param({"outputs": ["a b"]}, ("outputs.0", "pattern"), id="no name"),
        pytest.param({"params": FILE}, ("params.file.default", "required"), id="no parent"),
    ],
)
async def test_definitions_that_are_refused(fleet, fields, expected):
    saved = fleet.add("dump", NIGHTLY, status=422, **{"outputs": ["file"], **fields})
    assert await refusal(saved) == expected


async def test_a_target_without_output_has_no_outputs(fleet):
    job = {"target": {"log": "hello"}, "outputs": ["file"]}
    assert await fleet.api.problems("POST", JOBS, json=job) == [("outputs", "conflict")]


async def test_a_scheduled_parents_name_without_inherit_warns_and_passes_nothing(fleet):
    await fleet.add("dump", NIGHTLY, outputs=["file"])
    saved = await fleet.add("upload", after=["dump"], params={"file": {"default": "none"}})
    assert "its parameter file does not get the value" in saved.headers["tocsin-warning"]
    await fleet.go("12T01:00")
    assert fleet.got("upload") == ["none"]


async def test_a_child_of_an_on_demand_job_must_decide_when_it_is_new_or_changed(fleet):
    undecided = {"id": {"default": "none"}}
    await fleet.add("order", ON_DEMAND)
    await fleet.add("older", after=["order"], params=undecided)
    await fleet.patch("order", params={"id": {}})
    saved = fleet.add("ship", after=["order"], params=undecided, status=422)
    assert await refusal(saved) == ("params.id.inherit", "required")
    await fleet.add("older", after=["order"], params=undecided, tags=["shop"], status=200)
    await fleet.patch("older", 422, params={"id": {"default": "0"}})
    await fleet.patch("older", params={"id": {"default": "0", "inherit": False}})


async def test_a_handler_must_decide_in_either_order_of_saving(fleet):
    undecided = {"file": {"default": "none"}}
    await fleet.add("clean", ON_DEMAND, params=undecided)
    linked = fleet.add("dump", NIGHTLY, outputs=["file"], on_failure="clean", status=422)
    assert await refusal(linked) == ("on_failure", "conflict")
    await fleet.add("clean", ON_DEMAND, status=200)
    await fleet.add("dump", NIGHTLY, outputs=["file"], on_failure="clean")
    edited = fleet.add("clean", ON_DEMAND, params=undecided, status=422)
    assert await refusal(edited) == ("params.file.inherit", "required")


async def test_a_job_must_offer_what_its_handler_cannot_do_without(fleet):
    await fleet.add("clean", ON_DEMAND, params=FILE)
    linked = fleet.add("dump", NIGHTLY, on_failure="clean", status=422)
    assert await refusal(linked) == ("on_failure", "conflict")


@pytest.mark.parametrize(
    ("output", "details", "expected"),
    [
        pytest.param(b"file=a\n", "{}", None, id="its log is not read"),
        pytest.param(b"file=b\n", '{"file": "a"}', {"file": "a"}, id="in its result"),
        pytest.param(b"", '{"file": [1.10, "b"]}', {"file": "1.10\nb"}, id="an array, as written"),
    ],
)
async def test_deferred_work_gives_its_values(quick, output, details, expected):
    await quick.create({}, outputs=["file"])
    execution = await quick.trigger()
    await quick.report("output", content=output)
    await quick.report("result", content=f'{{"status": "succeeded", "details": {details}}}')
    run = await quick.api.get(f"{EXECUTIONS}/{execution}")
    assert (run.get("outputs"), run["state"]) == (expected, "succeeded" if expected else "failed")


async def test_an_edit_that_drops_a_value_names_the_jobs_that_inherit_it(fleet):
    await fleet.add("clean", params=FILE)
    await chain(fleet, on_failure="clean")
    warning = (await fleet.patch("dump", outputs=[])).headers["tocsin-warning"]
    assert ("upload inherits file" in warning, "clean inherits file" in warning) == (True, True)
    assert "tocsin-warning" not in (await fleet.patch("dump", outputs=["file"])).headers


@pytest.mark.parametrize("inherited", ["file", "path"])
async def test_a_plan_that_renames_an_output_warns_unless_the_child_follows(fleet, inherited):
    def define(output, name):
        target = {"command": "backup", "runner": ["db"]}
        return [
            {"name": "dump", "schedule": NIGHTLY, "outputs": [output], "target": target},
            {
                "name": "upload",
                "after": ["dump"],
                "params": {name: {"inherit": True}},
                "target": target,
            },
        ]

    await send(fleet.api.client, "apply", jobs=define("file", "file"))
    plan = await send(fleet.api.client, "plan", jobs=define("path", inherited))
    assert ("upload inherits file" in str(plan["steps"])) is (inherited == "file")
