"""One request pauses, resumes, updates or deletes a list, and overrides nothing unless forced."""

import pytest

from tests.api.access.callers import guarded
from tests.api.resources.plans import API, job, send
from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest
from tocsin.domain.instant import DAY, SECOND
from tocsin.node.tasks import pause_for_alert_rule

BILL = {"schedule": None, "track": "every", "retry": {"max_attempts": 1}}


async def change(api, action, *refs, section="jobs", dry_run=False, status=200, **fields):
    """Return for each name whether it has changed, or else the code of its refusal."""
    options = {"params": {"dry_run": True}} if dry_run else {}
    body = {section: refs, **fields}
    response = await api.ask(
        "POST", f"{API}/{section}:{action}", json=body, status=status, **options
    )
    return {
        item["ref"]: item["problem"]["code"] if "problem" in item else item["changed"]
        for item in response.json().get("items", ())
    }


async def statuses(api, section="jobs"):
    return {item["name"]: item["status"] for item in (await api.get(f"{API}/{section}"))["items"]}


async def play(api, section, act):
    path = f"{API}/{section}/a"
    item = job("a") if section == "jobs" else {"name": "a"}
    api.clock.now += SECOND
    match act:
        case "create" | "import":
            item |= {"status": "paused"} if act == "import" else {}
            await send(api.client, "apply", **{section: [item]})
        case "file" | "file-line":
            item |= {"status": "paused"} if act == "file-line" else {}
            await send(api.client, "apply", owner="shop", **{section: [item]})
        case "rule":
            job_id = (await api.get(path))["id"]
            request = JobPauseRequest(namespace="default", job_id=job_id, rule="give-up")
            await pause_for_alert_rule(api.context.services.jobs, request)
        case "pause":
            await change(api, "pause", "a", section=section)
        case _:
            await api.ask("POST", f"{path}/{act}")


RESUMED = {
    "a person's pause ends": ("create pause", True),
    "an active one has nothing to end": ("create", False),
    "the old scheduler may still run an import": ("import", "needs_force"),
    "but not once somebody has started it": ("import resume pause", True),
    "a file's line stays in charge": ("file file-line", "needs_force"),
    "unless the pause is a later one": ("file file-line resume pause", True),
    "a rule has stopped a job that fails": ("create rule", "needs_force"),
    "which says nothing about the next pause": ("create rule resume pause", True),
}


@pytest.mark.parametrize(
    ("section", "story"),
    [
        (section, story)
        for section in ("jobs", "monitors")
        for story, (acts, _) in RESUMED.items()
        if section == "jobs" or "rule" not in acts
    ],
)
async def test_a_list_resumes_only_what_a_person_has_paused(api, section, story):
    acts, expected = RESUMED[story]
    for act in acts.split():
        await play(api, section, act)
    before = await statuses(api, section)
    assert await change(api, "resume", "a", section=section, dry_run=True) == {"a": expected}
    assert await statuses(api, section) == before
    assert await change(api, "resume", "a", section=section) == {"a": expected}
    is_kept = expected == "needs_force"
    assert await statuses(api, section) == {"a": "paused" if is_kept else "active"}
    assert await change(api, "resume", "a", section=section, force=True) == {"a": is_kept}
    assert await statuses(api, section) == {"a": "active"}


@pytest.mark.parametrize("section", ["jobs", "monitors"])
async def test_a_list_leaves_a_pause_its_end_and_audits_each_change(api, section):
    items = [job(name) if section == "jobs" else {"name": name} for name in "abc"]
    await send(api.client, "apply", **{section: items})
    await api.ask("POST", f"{API}/{section}/a/pause", json={"until": "2099-01-01T00:00:00Z"})
    done = await change(api, "pause", "a", "b", "nope", "c", "b", section=section, note="move")
    assert list(done.items()) == [("a", False), ("b", True), ("nope", "not_found"), ("c", True)]
    assert (await api.get(f"{API}/{section}/a"))["paused_until"] == "2099-01-01T00:00:00Z"
    for name, note in {"a": None, "b": "move", "c": "move"}.items():
        assert (await api.get(f"{API}/{section}/{name}/pause"))["pause"]["note"] == note

    body = {section: ["a"], "force": True}
    (forced,) = (await api.ask("POST", f"{API}/{section}:pause", json=body)).json()["items"]
    assert "now stays paused" in forced["warnings"][0]
    assert not forced[section[:-1]].get("paused_until")

    assert await change(api, "delete", "a", "b", section=section) == {"a": True, "b": True}
    assert await statuses(api, section) == {"c": "paused"}
    entries = (await api.get(f"{API}/audit", action=f"{section[:-1]}.delete"))["items"]
    assert sorted(entry["subject"]["name"] for entry in entries) == ["a", "b"]


@pytest.mark.parametrize(
    ("fields", "owes"),
    [
        pytest.param({}, True, id="by default its times are owed"),
        pytest.param({"times": "skipped"}, False, id="unless they are skipped"),
        pytest.param({"until": "1s"}, False, id="or the pause ends before the next one"),
    ],
)
async def test_a_pause_says_which_jobs_owe_their_times(api, fields, owes):
    daily = {"schedule": {"cron": "0 6 * * *"}}
    await api.create(name="bill", track="every", **daily)
    await api.create(name="poll", track="latest", **daily)
    body = {"jobs": ["bill", "poll"], **fields}
    items = (await api.ask("POST", f"{API}/jobs:pause", json=body)).json()["items"]
    assert [item.get("owes_times", False) for item in items] == [owes, False]
    if "until" not in fields:
        api.clock.now += 2 * DAY
        await api.store.reconcile_alerts(api.clock.now, full=True)
        await change(api, "resume", "bill")
        assert bool((await api.get(f"{API}/undone"))["total"]) is owes


async def test_an_owed_time_keeps_a_job_as_soon_as_it_has_passed(api):
    await api.create(name="bill", track="every", schedule={"cron": "0 6 * * *"})
    await change(api, "pause", "bill")
    assert await change(api, "delete", "bill", dry_run=True) == {"bill": True}
    api.clock.now += DAY
    assert await change(api, "delete", "bill") == {"bill": "needs_force"}


async def test_a_chain_is_deleted_in_any_order_but_undone_work_keeps_what_it_needs(api):
    jobs = [
        job("handler", schedule=None),
        job("first", schedule=None),
        job("second", schedule=None, after=["first"], on_failure="handler"),
        job("spare", schedule=None),
        job("source", schedule=None),
        job("bill", **BILL, after=["source"], on_failure="spare"),
    ]
    await send(api.client, "apply", jobs=jobs)
    await api.ask("POST", f"{API}/jobs/bill/trigger", status=202)
    await api.run(ok=False)
    names = [item["name"] for item in jobs]
    expected = dict.fromkeys(names, True) | {
        "bill": "needs_force",
        "source": "in_use",
        "spare": "in_use",
    }
    assert await change(api, "delete", *names, dry_run=True) == expected
    assert len(await statuses(api)) == len(names)
    assert await change(api, "delete", *names) == expected
    assert sorted(await statuses(api)) == ["bill", "source", "spare"]
    assert all((await change(api, "delete", "source", "spare", "bill", force=True)).values())
    assert await statuses(api) == {}


async def test_an_update_checks_each_job(api):
    await api.create(name="call", target={"url": "https://example.com/a"})
    await api.create(name="same", target={"url": "https://example.com/a", "timeout": "2m"})
    await api.create(name="note", target={"log": "x"})
    patch = {"target": {"timeout": "2m"}}
    done = await change(api, "update", "call", "same", "note", patch=patch)
    assert done == {"call": True, "same": False, "note": "invalid_input"}
    assert (await api.get(f"{API}/jobs/call"))["target"]["timeout"] == "2m"
    await change(api, "update", "call", patch={"name": "other"}, status=422)

    body = {
        "jobs": ["call", "same"],
        "patch": {"target": {"command": "#!/bin/sh\nfalse\necho done", "runner": ["db"]}},
    }
    items = (await api.ask("POST", f"{API}/jobs:update", json=body)).json()["items"]
    alone = await api.ask("PATCH", f"{API}/jobs/call", json=body["patch"])
    assert [item["warnings"] for item in items] == [[alone.headers["Tocsin-Warning"]]] * 2


@pytest.mark.parametrize("section", ["jobs", "monitors"])
@pytest.mark.parametrize("action", ["pause", "resume", "delete"])
async def test_a_key_with_tags_reaches_nothing_else(store, section, action):
    async with guarded(store) as gate:
        tags = {"mine": ["support"], "theirs": []}
        items = [
            (job(name) if section == "jobs" else {"name": name}) | {"tags": own}
            for name, own in tags.items()
        ]
        await send(gate.api.client, "apply", **{section: items})
        if action == "resume":
            gate.api.clock.now += SECOND
            await change(gate.api, "pause", *tags, section=section)
        before = (await statuses(gate.api, section))["theirs"]
        client = await gate.of(role="editor", tags=["support"])
        response = await client.post(f"{API}/{section}:{action}", json={section: list(tags)})
        assert [item["status"] for item in response.json()["items"]] == [200, 404]
        assert (await statuses(gate.api, section))["theirs"] == before


async def test_a_large_incident_is_reviewed_once_for_many_pauses(api):
    names = [f"job-{number}" for number in range(200)]
    await send(api.client, "apply", jobs=[job(name, **BILL) for name in names])
    for name in names:
        await api.ask("POST", f"{API}/jobs/{name}/trigger", status=202)
    while await api.run(ok=False):
        pass
    await api.store.process_alerts(now=api.clock.now)
    (incident,) = (await api.get(f"{API}/incidents", open=True))["items"]
    for name in names[:3]:
        await change(api, "pause", name)
        assert api.clock.now < await api.store.next_alert_due(api.clock.now) <= api.clock.now + 100
    await change(api, "pause", *names)
    assert (await api.get(f"{API}/incidents/{incident['id']}"))["closed_at"]
