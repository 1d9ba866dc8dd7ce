"""Defaults are the same on every interface, follow each save, and change no stored job unasked."""

import itertools
from contextlib import contextmanager, nullcontext
from functools import partial

import pytest

from tests.api.harness import JOBS, serving
from tests.api.resources.plans import API, errors
from tests.api.resources.plans import send as send_files
from tests.api.runners.commands import lab, quick
from tests.api.runners.schedules import BACKUP, allowed, send
from tests.support.build import NOW
from tests.support.store.stores import InMemory
from tocsin.domain.instant import MINUTE, format_instant
from tocsin.domain.jobs.model import JobSpec
from tocsin.services.jobs import batches
from tocsin.services.jobs.definitions import JobDefaults, read_definition
from tocsin.services.jobs.schemas import READ_ONLY

__all__ = ["lab", "quick"]

URL = {"url": "https://shop.example.com/work"}
NIGHTLY, MINUTELY = {"cron": "0 2 * * *"}, {"every": "1m"}
ONCE = {"at": format_instant(NOW + MINUTE)}

OF_NIGHTLY = "5m", 4, "10s", "queue"
OF_POLL = "48s", 4, "1s600ms", "skip"
OF_0_9_0 = "30s", 3, "1s", "allow"


def policies(job):
    retry = job["retry"]
    return job["target"].get("timeout"), retry["max_attempts"], retry["initial"], job["overlap"]


async def put(api, name="work", schedule=NIGHTLY, target=URL, **fields):
    body = {"schedule": schedule, "target": target, **fields}
    response = await api.client.put(f"{JOBS}/{name}", json=body)
    assert response.is_success, response.text
    return response.json()


async def patch(api, name="work", **fields):
    return (await api.ask("PATCH", f"{JOBS}/{name}", json=fields)).json()


@contextmanager
def like_0_9_0():
    """Store new jobs with the old defaults, and list no failure of a one-off job, as 0.9.0 did."""
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(batches, "read_definition", partial(read_definition, as_before=True))
        # A template would be cached, and give the old defaults to later jobs.
        patched.setattr(batches.BulkJobParser, "_job_from_template", lambda *_: None)
        patched.setattr(JobSpec, "tracks_own_runs", False)
        yield


async def test_a_batch_gives_each_job_what_it_would_get_alone(api):
    schedules = [ONCE, NIGHTLY, MINUTELY, {"every": "10s"}, {"cron": "* 9-17 * * *"}]
    schedules.append(MINUTELY | {"anchor": format_instant(NOW)})
    targets = [URL, URL | {"timeout": "7s"}, {"url": URL["url"] + "?from={{ since }}"}]
    others = [{}, {"preset": "latest"}, {"retry": {"max_attempts": 2}}]
    jobs = [
        {"name": f"job-{number}", "schedule": schedule, "target": target, **fields}
        for number, (schedule, target, fields) in enumerate(
            itertools.product(schedules, targets, others)
        )
    ]
    await api.ask("POST", f"{JOBS}:batch", status=201, json={"jobs": jobs})
    again = await api.ask("PUT", f"{JOBS}:batch", json={"jobs": jobs})
    assert {item["result"] for item in again.json()["items"]} == {"unchanged"}


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        pytest.param({"description": "Syncs"}, OF_POLL, id="no reason to change"),
        pytest.param({"schedule": NIGHTLY}, OF_NIGHTLY, id="a rarer schedule"),
        pytest.param({"track": "every"}, ("5m", 4, "1s600ms", "queue"), id="tracked"),
        pytest.param(
            {"target": {"url": URL["url"] + "?{{ since }}"}},
            ("5m", 4, "1s600ms", "queue"),
            id="windows",
        ),
        pytest.param({"retry": {"max_attempts": 9}}, ("48s", 9, "1s", "skip"), id="attempts"),
    ],
)
async def test_a_patch_works_the_defaults_out_again(api, change, expected):
    assert policies(await put(api, schedule=MINUTELY)) == OF_POLL
    assert policies(await patch(api, **change)) == expected


async def test_a_stated_value_stays_although_it_equalled_the_default(api):
    await put(api, overlap="queue", target=URL | {"timeout": "5m"})
    assert policies(await patch(api, schedule=MINUTELY)) == ("5m", 4, "1s600ms", "queue")
    assert policies(await patch(api, overlap=None, target={"timeout": None})) == OF_POLL


async def test_a_job_that_is_read_and_put_back_keeps_its_defaults(api):
    job = {name: value for name, value in (await put(api)).items() if name not in READ_ONLY}
    assert (await put(api, **job))["version"] == 1
    assert not (await send_files(api.client, "plan", jobs=[job]))["changes"]
    edited = await put(api, **job | {"schedule": MINUTELY, "overlap": "allow"})
    assert policies(edited) == ("48s", 4, "1s600ms", "allow")


async def test_an_export_has_only_what_was_stated(api):
    await put(api, retry={"jitter": 0})
    file = (await api.get(f"{API}/export"))["resources"]
    (job,) = file["jobs"]
    assert (job["retry"], "timeout" in job["target"]) == ({"jitter": 0}, False)
    assert not {"overlap", "defaults"} & job.keys()
    assert not (await send_files(api.client, "plan", **file))["changes"]


async def test_a_plan_shows_that_a_file_now_states_a_default(api):
    await put(api)
    job = {"name": "work", "schedule": NIGHTLY, "target": URL, "overlap": "queue"}
    (step,) = (await send_files(api.client, "plan", jobs=[job]))["steps"]
    assert [change["field"] for change in step["differences"]] == ["defaults"]


async def test_a_file_takes_a_preset(api):
    job = {"name": "pay", "schedule": NIGHTLY, "target": URL, "preset": "never-twice"}
    assert not errors(await send_files(api.client, "apply", jobs=[job]))
    assert (await api.get(f"{JOBS}/pay"))["delivery"] == "at_most_once"
    assert not (await send_files(api.client, "plan", jobs=[job]))["changes"]


async def test_children_follow_the_kind_of_their_parent(api):
    async def read():
        while await api.store.check_dependencies(now=api.clock.now):
            pass
        return {policies(await api.get(f"{JOBS}/{name}")) for name in ("child", "grandchild")}

    await put(api, schedule=MINUTELY)
    await put(api, "child", None, after=["work"])
    await put(api, "grandchild", None, after=["child"])
    assert await read() == {OF_POLL}
    await patch(api, track="every")
    assert await read() == {("5m", 4, "1s600ms", "queue")}
    await patch(api, schedule=NIGHTLY)
    assert await read() == {OF_NIGHTLY}


async def test_a_file_may_change_a_parent_and_its_child_at_once(api):
    def files(schedule, description):
        child = {"name": "child", "after": ["work"], "target": URL, "description": description}
        return [{"name": "work", "schedule": schedule, "target": URL}, child]

    await send_files(api.client, "apply", jobs=files(MINUTELY, "old"))
    assert not errors(await send_files(api.client, "apply", jobs=files(NIGHTLY, "new")))
    assert policies(await api.get(f"{JOBS}/child")) == OF_NIGHTLY


# --- cancelled jobs

REFUND = {"schedule": ONCE, "target": URL | {"body": {"order": 7}}}


@pytest.mark.parametrize(
    ("change", "status"),
    [
        pytest.param({"schedule": {"at": "2099-01-01T00:00:00Z"}}, "active", id="schedule"),
        pytest.param({"target": {"url": "https://b.example.com/"}}, "active", id="URL"),
        pytest.param({"target": URL | {"body": {"order": 8}}}, "active", id="body"),
        pytest.param({"target": {"function": "shop/refund"}}, "active", id="function"),
        pytest.param({"target": REFUND["target"] | {"timeout": "1m"}}, "cancelled", id="timeout"),
        pytest.param(
            {"target": REFUND["target"] | {"headers": {"X-Release": "2"}}}, "cancelled", id="header"
        ),
        pytest.param({"retry": {"max_attempts": 9}}, "cancelled", id="retry"),
        pytest.param({"preset": "never-twice"}, "cancelled", id="preset"),
        pytest.param({"tags": ["refunds"]}, "cancelled", id="tag"),
    ],
)
@pytest.mark.parametrize("route", ["put", "apply"])
async def test_what_wakes_a_cancelled_job(api, route, change, status):
    await put(api, **REFUND)
    await api.ask("POST", f"{JOBS}/work/cancel")
    if route == "put":
        await put(api, **REFUND | change)
    else:
        await send_files(api.client, "apply", jobs=[{"name": "work", **REFUND, **change}])
    assert (await api.get(f"{JOBS}/work"))["status"] == status


async def test_a_patch_that_repeats_the_schedule_beside_a_policy_wakes_nothing(api):
    await put(api, **REFUND)
    await api.ask("POST", f"{JOBS}/work/cancel")
    assert (await patch(api, schedule=ONCE, tags=["refunds"]))["status"] == "cancelled"
    assert (await patch(api, schedule=ONCE))["status"] == "active"


async def test_a_changed_setting_wakes_no_job_and_makes_no_call_again():
    store = InMemory()
    async with serving(store) as api:
        await put(api, "cancelled", **REFUND)
        await api.ask("POST", f"{JOBS}/cancelled/cancel")
        await put(api, "paid", **REFUND)
        api.clock.now += MINUTE
        assert len(await api.run()) == 1
    changed = JobDefaults(timeout=7_000, configured=frozenset({"target.timeout"}))
    async with serving(store, defaults=changed, clock=api.clock) as api:
        jobs = [await put(api, name, **REFUND) for name in ("cancelled", "paid")]
        assert [(job["status"], job["target"]["timeout"]) for job in jobs] == [
            ("cancelled", "7s"),
            ("completed", "7s"),
        ]
        assert await api.run() == []
    await store.close()


# --- jobs from 0.9.0


async def test_a_job_of_an_emulated_api_gets_what_0_9_0_gave_it(api):
    tags = ["task-scheduler"]
    plain, preset = await put(api, tags=tags), await put(api, "pay", tags=tags, preset="every")
    assert (policies(plain), policies(preset)) == (OF_0_9_0, ("30s", 4, "10s", "queue"))
    assert "timeout" not in preset["retry"]["on"]
    assert "defaults" not in plain | preset


async def test_a_stored_job_keeps_its_values_until_it_is_put_again(api):
    with like_0_9_0():
        await put(api)
    assert policies(await patch(api, schedule=MINUTELY)) == OF_0_9_0
    assert policies(await put(api, schedule=MINUTELY)) == OF_POLL


@pytest.mark.parametrize(
    ("way", "is_bound"), [("patch", False), ("put", True), ("apply", True), ("request", True)]
)
async def test_a_stored_child_follows_its_parents_host_once_it_is_put_again(api, way, is_bound):
    child = {"schedule": None, "after": ["dump"], "target": {"command": "upload", "runner": ["db"]}}
    with like_0_9_0():
        await put(api, "dump", target={"command": "dump", "runner": ["db"]})
        assert "same_runner" not in (await put(api, **child))["target"]
    if way == "apply":
        plan = await send_files(api.client, "apply", jobs=[{"name": "work", **child}])
        assert "target.same_runner" in str(plan["steps"])
    elif way == "put":
        await put(api, **child)
    else:
        await patch(api, **({"tags": ["a"]} if way == "patch" else {"use_defaults": True}))
    assert (await api.get(f"{JOBS}/work"))["target"].get("same_runner", False) is is_bound


@pytest.mark.parametrize(
    ("storing", "stated"),
    [
        pytest.param(like_0_9_0, False, id="a stored child stays on any host"),
        pytest.param(nullcontext, None, id="a new child keeps the default"),
    ],
)
async def test_an_export_describes_a_child_as_it_is_stored(api, storing, stated):
    with storing():
        await put(api, "dump", target={"command": "dump", "runner": ["db"]})
        await put(api, schedule=None, after=["dump"], target={"command": "up", "runner": ["db"]})
    jobs = (await api.get(f"{API}/export"))["resources"]["jobs"]
    assert [job["target"].get("same_runner") for job in jobs] == [None, stated]
    plan = await send_files(api.client, "plan", jobs=jobs)
    assert [step["action"] for step in plan["steps"]] == ["keep", "keep"]


@pytest.mark.parametrize(
    ("stated", "change", "expected"),
    [
        pytest.param({}, {"use_defaults": True}, OF_NIGHTLY, id="asked for"),
        pytest.param({}, {"preset": "latest"}, OF_NIGHTLY, id="a preset"),
        pytest.param(
            {"target": URL | {"timeout": "1h"}, "retry": {"initial": "1m"}, "overlap": "skip"},
            {"use_defaults": True},
            ("1h", 3, "1m", "skip"),
            id="other values were stated",
        ),
        pytest.param(
            {"target": URL | {"timeout": "1h"}, "retry": {"initial": "1m"}, "overlap": "skip"},
            {"preset": "latest"},
            ("1h", 4, "10s", "queue"),
            id="a preset replaces retries and overlap",
        ),
    ],
)
async def test_a_stored_job_gets_the_new_defaults_on_request(api, stated, change, expected):
    with like_0_9_0():
        assert "defaults" not in await put(api, **stated)
    job = await patch(api, **change)
    assert (policies(job), "timeout" in job["retry"]["on"]) == (expected, False)


async def test_the_request_leaves_a_new_job_what_it_states(api):
    await put(api, overlap="allow", target=URL | {"timeout": "30s"})
    assert (await patch(api, use_defaults=True))["version"] == 1


async def test_the_upgrade_lists_no_earlier_failure_but_tracks_waiting_calls(api):
    async def undone():
        return [item["job_name"] for item in (await api.get(f"{API}/undone"))["items"]]

    once = {"max_attempts": 1}
    with like_0_9_0():
        await put(api, "earlier", ONCE, retry=once)
        await put(api, "later", {"at": format_instant(NOW + 2 * MINUTE)}, retry=once)
        api.clock.now += MINUTE
        await api.run(ok=False)
    await put(api, "earlier", ONCE, retry=once)
    assert await undone() == []
    api.clock.now += MINUTE
    await api.run(ok=False)
    assert await undone() == ["later"]


async def test_a_runner_that_puts_its_jobs_again_changes_none(lab):
    runner, backup = await allowed(lab), {"schedule": NIGHTLY}
    with like_0_9_0():
        await send(runner, backup=backup)
    await send(runner, backup=backup | {"description": "Dumps"}, report=backup)
    jobs = [await lab.api.get(path) for path in (BACKUP, f"{JOBS}/db-1.report")]
    assert [job["overlap"] for job in jobs] == ["allow", "queue"]
    await send(runner, backup=backup | {"use_defaults": True})
    assert (await lab.api.get(BACKUP))["overlap"] == "queue"
