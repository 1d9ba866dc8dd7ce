"""Adding ``status: paused`` pauses, removing it resumes, and people's decisions stay."""

import pytest

from tests.api.access.callers import guarded
from tests.api.resources.plans import API, errors, job, send

STORIES = {
    "adding the line pauses": ("plain line", "paused", None),
    "removing it resumes": ("plain line plain", "active", None),
    "also if it was created paused": ("line plain", "active", None),
    "also after an edit": ("line edited-line plain", "active", None),
    "a person's resumption stays": ("plain line resume line", "active", "was resumed"),
    "until the line is added again": ("line resume plain line", "paused", None),
    "a person's pause stays": ("plain pause plain", "paused", "stays paused"),
    "also one that began after the file's": ("line resume pause plain", "paused", "stays paused"),
    "and one that gave it an end": ("line pause-until plain", "paused", "stays paused"),
    "the line takes over an earlier pause": ("plain pause line plain", "active", None),
    "but leaves it its end": ("plain pause-until line", "paused", "only until"),
    "no record: the line pauses": ("plain forget line", "paused", None),
    "no record: a resumed one runs on": ("line resume forget line", "active", "was resumed"),
    "and goes on running": ("line resume forget line line", "active", "was resumed"),
    "no record: a pause stays": ("line forget plain", "paused", "stays paused"),
    "no record: the line is recorded": ("line forget line plain", "active", None),
    "a refused step changes nothing": ("plain broken-line", "active", None),
    "and loses no line": ("plain broken-line line", "paused", None),
    "nor invents one": ("line resume forget broken-line line", "active", "was resumed"),
    "without an owner it acts on creation": ("unowned-line", "paused", None),
    "and only then": ("unowned-plain unowned-line", "active", "only on creation"),
    "nor does it resume": ("line unowned-plain", "paused", "stays paused"),
    "a new member that was resumed": ("unowned-line resume line", "active", "was resumed"),
}


async def play(api, section, act):
    """Return the warning of an act, if that applies a file."""
    path = f"{API}/{section}/a"
    api.clock.now += 1_000
    if act == "forget":  # As 0.9.0 has written the record.
        owns = (await api.get(f"{API}/owners/shop"))["owns"]
        await api.ask("PUT", f"{API}/owners/shop", json={"owns": owns})
    elif act in {"pause", "resume"}:
        await api.ask("POST", f"{path}/{act}")
    elif act == "pause-until":
        await api.ask("POST", f"{path}/pause", json={"until": "2099-01-01T00:00:00Z"})
    else:
        item = job("a", track="latest") if section == "jobs" else {"name": "a"}
        item |= {"status": "paused"} if act.endswith("line") else {}
        item |= {"tags": {"broken-line": 7, "edited-line": ["new"]}.get(act, [])}
        request = {"owner": None if act.startswith("unowned") else "shop", section: [item]}
        plan = await send(api.client, "plan", **request)
        done = await send(api.client, "apply", **request)
        assert bool(errors(done)) is act.startswith("broken")
        assert plan["steps"][0].get("differences") == done["steps"][0].get("differences")
        assert errors(done) or not (await send(api.client, "plan", **request))["changes"]
        return plan["steps"][0].get("warning")
    return None


@pytest.mark.parametrize("section", ["jobs", "monitors"])
@pytest.mark.parametrize("story", STORIES)
async def test_what_a_line_does(api, section, story):
    acts, status, expected = STORIES[story]
    warning = [await play(api, section, act) for act in acts.split()][-1]
    stored = await api.get(f"{API}/{section}/a")
    assert stored["status"] == status
    if expected is None or (expected == "stays paused" and section == "monitors"):
        assert warning is None
    else:
        assert expected in warning
    assert story != "but leaves it its end" or stored["paused_until"]


async def test_the_plan_shows_the_pause_and_that_a_tracked_job_owes_its_times(api):
    jobs = [job("a", track="every"), job("b", track="latest")]
    await send(api.client, "apply", owner="shop", jobs=jobs)
    paused = [own | {"status": "Paused"} for own in jobs]
    steps = (await send(api.client, "apply", owner="shop", jobs=paused))["steps"]
    assert steps[0]["differences"] == [{"field": "status", "before": "active", "after": "paused"}]
    assert ["undone work" in step.get("warning", "") for step in steps] == [True, False]
    assert "file set shop" in str(await api.get(f"{API}/jobs/a/pause"))


async def test_a_misspelt_status_is_refused(api):
    plan = await send(api.client, "apply", jobs=[job("a", status="pause")])
    assert "must be paused or active" in errors(plan)["job/a"]


async def test_the_line_of_an_ended_job_pauses_it_when_it_would_run_again(api):
    await send(api.client, "apply", owner="shop", jobs=[job("a")])
    await api.ask("POST", f"{API}/jobs/a/cancel")
    done = await send(api.client, "apply", owner="shop", jobs=[job("a", status="paused")])
    assert "stays cancelled" in done["steps"][0]["warning"]
    woken = job("a", status="paused", schedule={"every": "1d"})
    await send(api.client, "apply", owner="shop", jobs=[woken])
    assert (await api.get(f"{API}/jobs/a"))["status"] == "paused"


async def test_a_key_needs_the_permission_to_pause(store):
    async with guarded(store) as server:
        client = await server.of(role="editor", actions=["read", "define"])
        await send(client, "apply", owner="shop", jobs=[job("a"), job("b", status="paused")])
        edited = job("a", status="paused", tags=["new"])
        done = await send(client, "apply", owner="shop", jobs=[edited, job("b")])
        assert ["permission pause" in error for error in errors(done).values()] == [True, True]
        assert (await server.api.get(f"{API}/jobs/a"))["version"] == 1


async def test_without_a_record_a_monitor_that_a_report_has_resumed_stays_up(api):
    monitors = [{"name": "a", "status": "paused", "resume_on_report": True}]
    await send(api.client, "apply", monitors=monitors)
    await api.ask("POST", f"{API}/monitors/a/reports", status=202, json={"status": "succeeded"})
    await send(api.client, "apply", owner="shop", monitors=monitors)
    assert (await api.get(f"{API}/monitors/a"))["health"] == "up"
