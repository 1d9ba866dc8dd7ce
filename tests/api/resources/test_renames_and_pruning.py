"""What a file renames, replaces and deletes."""

import pytest

from tests.api.resources.plans import API, WEBHOOK, YEARLY, errors, job, send
from tests.support.tables import table

PRUNE = {"owner": "shop", "prune": True}


def actions(plan):
    return {step["name"]: step["action"] for step in plan["steps"]}


@pytest.mark.parametrize(("section", "define"), [("jobs", job), ("monitors", dict)])
async def test_a_renamed_resource_keeps_its_id_and_is_not_pruned(api, section, define):
    await send(api.client, "apply", **PRUNE, **{section: [define(name="old")]})
    old = await api.get(f"{API}/{section}/old")
    file = {section: [define(name="new", renamed_from="old")]}
    assert actions(await send(api.client, "apply", **PRUNE, **file)) == {"new": "update"}
    assert (await api.get(f"{API}/{section}/new"))["id"] == old["id"]


async def test_a_former_name_serves_one_entry_and_only_while_the_new_name_is_free(api):
    for name in ("old", "kept", "reused", "present"):
        await api.create(**job(name))
    renames = {"first": "old", "second": "old", "kept": None, "third": "kept", "present": "reused"}
    jobs = [job(name, renamed_from=former) for name, former in renames.items()]
    plan = await send(api.client, "plan", jobs=jobs)
    assert list(actions(plan).values()) == ["update", "refuse", "keep", "refuse", "keep"]
    assert all("another entry also uses" in error for error in errors(plan).values())


async def test_a_rename_is_suggested_for_a_new_job_with_the_target_of_a_pruned_one(api):
    other = {"target": {"log": "other"}}
    kept = [job("copy"), job("kept", **other)]
    await send(api.client, "apply", **PRUNE, jobs=[*kept, job("old")])
    plan = await send(api.client, "plan", **PRUNE, jobs=[*kept, job("added", **other), job("new")])
    (warning,) = [text for text in plan["warnings"] if "starts without" in text]
    assert warning.startswith("new starts without")
    assert "renamed_from: old" in warning


@pytest.mark.parametrize("others", [0, 30])
@table(
    ("schedule", "change", "options", "is_twin"),
    {
        "the same calls would be made twice": ({"cron": "0 6 20 * *"}, {}, {}, True),
        "jitter and tags do not change the work": (
            {"cron": "0 6 20 * *", "jitter": "1h"},
            {"tags": ["billing"]},
            {},
            True,
        ),
        "an interval can be doubled too": ({"every": "30d"}, {}, {}, True),
        "a one-off call can be doubled too": ({"at": "2030-01-01T00:00:00Z"}, {}, {}, True),
        "pruning removes the old job": ({"cron": "0 6 20 * *"}, {}, PRUNE, False),
        "a rename leaves one job": ({"cron": "0 6 20 * *"}, {"renamed_from": "old"}, {}, False),
        "another day is other work": (
            {"cron": "0 6 20 * *"},
            {"schedule": {"cron": "0 6 21 * *"}},
            {},
            False,
        ),
        "another target is other work": (
            {"cron": "0 6 20 * *"},
            {"target": {"log": "x2"}},
            {},
            False,
        ),
        "without a schedule nothing runs twice": (None, {}, {}, False),
    },
)
async def test_a_plan_warns_of_a_new_job_beside_one_with_the_same_calls(
    api, schedule, change, options, is_twin, others
):
    await send(api.client, "apply", **options, jobs=[job("old", schedule=schedule)])
    jobs = [job(f"other-{n}", target={"log": str(n)}) for n in range(others)]
    jobs.append(job("new", schedule=schedule) | change)
    for route in ("plan", "apply"):
        warnings = (await send(api.client, route, **options, jobs=jobs))["warnings"]
        twins = [text for text in warnings if "done twice" in text]
        assert [text.split(",")[0] for text in twins] == (
            ["new has the same schedule and target as old"] if is_twin else []
        )


@pytest.mark.parametrize("prune", [False, True])
@pytest.mark.parametrize(("section", "define"), [("jobs", job), ("monitors", dict)])
async def test_a_revert_of_renames_is_a_rename(api, section, define, prune):
    files = [
        define(name="a"),
        define(name="b", renamed_from="a"),
        define(name="c", renamed_from="b"),
    ]
    ids = set()
    for item in (*files, define(name="c"), define(name="a"), files[1], define(name="c")):
        done = await send(api.client, "apply", owner="shop", prune=prune, **{section: [item]})
        assert not errors(done)
        (stored,) = (await api.get(f"{API}/{section}"))["items"]
        assert stored["name"] == item["name"]
        ids.add(stored["id"])
    assert len(ids) == 1


async def test_a_rename_on_the_server_and_then_in_the_file_is_remembered_too(api):
    await send(api.client, "apply", **PRUNE, jobs=[job("a")])
    await api.ask("PATCH", f"{API}/jobs/a", json={"name": "b"})
    await send(api.client, "apply", **PRUNE, jobs=[job("b")])
    assert actions(await send(api.client, "apply", **PRUNE, jobs=[job("a")])) == {"a": "update"}


async def test_a_former_name_beside_the_present_one_is_a_new_job(api):
    other = job("a", target={"log": "other"})
    for jobs in ([job("a")], [job("b", renamed_from="a")], [job("b"), other]):
        done = await send(api.client, "apply", **PRUNE, jobs=jobs)
    assert actions(done) == {"b": "keep", "a": "create"}
    done = await send(api.client, "apply", **PRUNE, jobs=[other])
    assert actions(done) == {"a": "keep", "b": "delete"}


@pytest.mark.parametrize(
    ("old", "new", "prune", "expected"),
    [
        pytest.param({}, {}, False, "refuse", id="the old one would run on"),
        pytest.param({}, {}, True, "create", id="it is pruned"),
        pytest.param({"status": "paused"}, {}, False, "create", id="it is paused"),
        pytest.param({}, {"target": {"log": "y"}}, False, "create", id="other work"),
        pytest.param({"schedule": None}, {"schedule": None}, False, "create", id="on demand"),
    ],
)
async def test_a_job_that_would_double_one_that_has_left_the_files(api, old, new, prune, expected):
    await send(api.client, "apply", owner="shop", jobs=[job("old", **old)])
    done = await send(api.client, "apply", owner="shop", prune=prune, jobs=[job("new", **new)])
    assert actions(done)["new"] == expected
    assert expected == "create" or "`renamed_from: old`" in errors(done)["job/new"]


async def test_nothing_is_pruned_that_a_job_or_monitor_outside_the_file_uses(api):
    await send(
        api.client,
        "apply",
        **PRUNE,
        pools=[{"name": "db", "concurrency": 1}],
        calendars=[{"name": "office"}],
        channels=[{"name": name, **WEBHOOK} for name in "ab"],
    )
    schedule = YEARLY | {"calendar": "office", "when_closed": "skip"}
    await api.create(name="load", schedule=schedule, pool="db")
    monitor = {"name": "backup", "schedule": schedule, "channels": ["a", "b"]}
    await api.ask("POST", f"{API}/monitors", status=201, json=monitor)
    refused = errors(await send(api.client, "plan", **PRUNE))
    assert {key for key in refused if "job load" in refused[key]} == {"pool/db", "calendar/office"}
    assert {key for key in refused if "monitor backup" in refused[key]} == {
        "calendar/office",
        "channel/a",
        "channel/b",
    }


async def test_a_pool_is_pruned_in_the_apply_in_which_its_job_leaves_it(api):
    pools = [{"name": "db", "concurrency": 1}]
    await send(api.client, "apply", **PRUNE, pools=pools, jobs=[job("load", pool="db")])
    done = await send(api.client, "apply", **PRUNE, jobs=[job("load")])
    assert (actions(done), errors(done)) == ({"load": "update", "db": "delete"}, {})


async def test_an_imported_monitor_is_replaced_from_another_file_only_by_a_takeover(api):
    await api.context.services.monitors.put("backup", {"metadata": {"imported_from": "host-a"}})
    file = {
        "owner": "shop",
        "monitors": [{"name": "backup", "metadata": {"imported_from": "host-b"}}],
    }
    for take_over, action in ((False, "refuse"), (True, "update")):
        plan = await send(api.client, "plan", options={"take_over": take_over}, **file)
        assert actions(plan) == {"backup": action}
