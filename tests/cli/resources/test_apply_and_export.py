"""``tocsin apply`` and ``tocsin export`` with a real server."""

import json
import os
from typing import Any

import pytest

from tests.cli.shell import Shell
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import now_ms, rfc3339, wait_until


@pytest.mark.slow
def test_a_plan_comes_first_and_drift_has_an_exit_code(shell: Shell) -> None:
    plan = shell.apply("--plan")
    assert "create  rule     loud\n" in plan
    assert plan.endswith("Plan: 6 to create\n")
    assert shell.apply("--check", status=7) == plan
    assert shell.apply().endswith("Plan: 6 to create\n6 created\n")
    assert shell.apply("--check") == "Plan: 6 unchanged\n"
    shell.edit("0 0 1 1 *", "0 0 2 1 *")
    shell.edit("failures: 2", "failures: 3")
    plan = shell.apply("--check", status=7)
    assert "update  job      yearly\n" in plan
    assert 'schedule.cron  "0 0 1 1 *" → "0 0 2 1 *"\n' in plan
    assert "failures  2 → 3\n" in plan
    assert shell.apply().endswith("2 updated, 4 unchanged\n")


@pytest.mark.slow
def test_a_paused_definition_is_created_paused_and_can_be_resumed(shell: Shell) -> None:
    shell.apply()
    job = json.loads(shell.run("jobs", "show", "resting", "--json"))
    assert (job["status"], job["schedule"]["every"]) == ("paused", "1s")
    assert job["last_execution"] is None
    shell.edit("every: 1s", "every: 52w")
    shell.apply()
    shell.run("jobs", "resume", "resting")
    assert shell.apply("--check").endswith("'tocsin jobs pause'\nPlan: 6 unchanged\n")


@pytest.mark.slow
def test_only_what_the_files_of_an_owner_defined_is_pruned(shell: Shell) -> None:
    shell.apply()
    shell.run("jobs", "create", "by-hand", "--cron", "0 0 1 1 *", "--log", "x")
    shell.run("jobs", "update", "yearly", "--tag", "edited")  # the mark survives that
    shell.run("monitors", "delete", "import")
    shell.run("monitors", "create", "import", "--every", "30d")  # and is not on what came later
    shell.write("owner: shop\njobs: []\n")
    assert "no longer in the files of shop: 5 resources; see --prune\n" in shell.apply()
    plan = shell.apply("--prune")
    assert "delete  job      yearly\n" in plan
    assert plan.endswith("Plan: 5 to delete\n5 deleted\n")
    assert [one["name"] for one in _listed(shell, "jobs")] == ["by-hand"]
    assert [one["name"] for one in _listed(shell, "monitors")] == ["import"]
    assert shell.apply("--prune").endswith("Plan: nothing\n\n")


@pytest.mark.slow
def test_a_mistake_in_the_file_prunes_nothing(shell: Shell) -> None:
    shell.apply()
    shell.edit("monitors:", "monitor:")
    assert "did you mean `monitors`?" in shell.apply("--prune", status=2)
    shell.edit("monitor:", "monitors:")
    shell.edit("name: yearly", "name: annual")
    shell.edit("0 0 1 1 *", "0 0 1 13 *")
    assert "nothing is deleted while" in shell.apply("--prune", status=2)
    shell.edit("0 0 1 13 *", "0 0 1 1 *")
    assert "1 deleted" in shell.apply("--prune")


@pytest.mark.slow
def test_a_rehearsal_simulates_the_changes_of_apply(shell: Shell) -> None:
    rehearse = ("rehearse", str(shell.path), "--fail-on", "removed")
    assert json.loads(shell.run(*rehearse, "--format", "json"))["fires"]["after"] == 1
    shell.apply()
    shell.write("owner: shop\njobs: []\n")
    shell.run(*rehearse)
    assert "yearly is removed" in shell.run(*rehearse, "--prune", status=1)


def test_a_schedule_for_a_tag_wakes_no_cancelled_job(shell: Shell) -> None:
    shell.apply()
    shell.run("jobs", "create", "over", "--every", "30d", "--log", "x", "--tag", "old")
    shell.run("jobs", "cancel", "over")
    assert "left out: 1" in shell.run("jobs", "update", "--tag", "old", "--every", "40d", "--yes")
    assert json.loads(shell.run("jobs", "show", "over", "--json"))["status"] == "cancelled"


@pytest.mark.slow
def test_an_export_recreates_the_resources_elsewhere(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    shell.apply()
    text = shell.run("export")
    shell.write(text)
    assert shell.apply("--check") == "Plan: 6 unchanged\n"
    monkeypatch.setenv("TOCSIN_NAMESPACE", "elsewhere")
    shell.apply()
    assert shell.run("export") == text


def test_a_rejected_resource_does_not_stop_the_others(shell: Shell) -> None:
    shell.edit("failures: 2", "failures: 0")
    shell.edit('cron: "0 0 1 1 *"', 'cron: "0 0 1 *"')
    shown = shell.apply(status=2)
    assert "refuse  rule     loud\n          failures: " in shown
    assert "refuse  job      yearly\n          schedule.cron: " in shown
    assert shown.endswith("4 created, 2 failed\n")


def test_machine_readable_output_has_the_result_of_each_step(shell: Shell) -> None:
    shell.apply()
    shell.edit("failures: 2", "failures: 3")
    steps = [json.loads(line) for line in shell.apply("--json").splitlines()]
    assert {"kind": "job", "name": "yearly", "action": "keep"} in steps
    assert {
        "kind": "rule",
        "name": "loud",
        "action": "update",
        "differences": [{"field": "failures", "before": "2", "after": "3"}],
        "result": "updated",
    } in steps


def test_an_old_credential_in_a_plan_is_hidden(shell: Shell) -> None:
    address = f"http://127.0.0.1:{shell.port}/"
    shell.edit("target: {log: hi}", f"target: {{url: '{address}', headers: {{X-Key: hush}}}}")
    shell.apply()
    shell.edit("hush", "quiet")
    plan = shell.apply("--plan")
    assert "target.headers.X-Key  *** → ***\n" in plan
    assert "hush" not in plan


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        ("jobs: []", ["--prune"], "--prune needs to know whose files these are"),
        ("owner: [a]\njobs: []", [], "`owner` of "),
        ("owner: My Shop\njobs: []", [], "'My Shop' cannot name a file set"),
        ("jobs: []", ["--take-over"], "--take-over needs to know whose"),
        ("{}", [], "job 1 of "),
        (
            "channels: [{name: a, kind: slack, settings: {token: '***'}}]",
            [],
            "enter the value",
        ),
    ],
)
def test_an_invalid_file_is_reported(
    shell: Shell, text: str, options: list[str], message: str
) -> None:
    shell.write(text)
    assert message in shell.apply(*options, status=2)


def _listed(shell: Shell, kind: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in shell.run(kind, "list", "--json").splitlines()]


def test_an_update_by_tag_changes_all_matching_jobs(shell: Shell) -> None:
    for name, tag in (("a", "reports"), ("b", "reports"), ("c", "other")):
        shell.run("jobs", "create", name, "--cron", "0 0 1 1 *", "--log", "x", "--tag", tag)
    which = "2 jobs have reports: a, b"
    change = ("jobs", "update", "--tag", "reports", "--max-attempts", "7", "--yes")
    assert shell.run(*change, "--dry-run").startswith(f"{which} (nothing was changed")
    shown = shell.run(*change)
    assert which in shown
    assert "2 updated\n" in shown
    assert "2 unchanged\n" in shell.run(*change)
    found = {one["name"]: one for one in _listed(shell, "jobs")}
    assert [one["retry"]["max_attempts"] == 7 for one in found.values()] == [True, True, False]
    assert found["a"]["tags"] == ["reports"]
    assert "no job has the tag nonsense" in shell.run(
        "jobs", "update", "--tag", "nonsense", "--every", "1h", status=4
    )
    assert "missing job" in shell.run("jobs", "update", "--every", "1h", status=2)
    assert "say what to change" in shell.run("jobs", "update", "--tag", "reports", status=2)


def _channels(*names, owner="shop", **fields):
    settings = {"url": f"http://127.0.0.1:{REFUSED}/"}
    channels = [{"name": name, "kind": "webhook", "settings": settings, **fields} for name in names]
    return json.dumps({"owner": owner, "channels": channels})


def _defaults(shell):
    return [one["name"] for one in _listed(shell, "channels") if one["default"]]


def _api(shell, method, path, body=None):
    headers = {"Tocsin-Namespace": os.environ["TOCSIN_NAMESPACE"]}
    response = shell.server.client.request(method, f"/api/v1{path}", json=body, headers=headers)
    return response.raise_for_status().json()


@pytest.mark.slow
def test_the_first_channel_of_a_file_is_the_default(shell):
    for name in ("ops", "on-call"):
        shell.write(_channels(name))
        assert "warning" not in shell.apply("--prune")
        assert _defaults(shell) == [name]
    shell.write(_channels("Not a name", "on-call"))
    shell.apply(status=2)
    assert _defaults(shell) == ["on-call"]
    shell.write(_channels("chat", "on-call"))
    assert "write `default: true` to keep it" in shell.apply()
    assert _defaults(shell) == ["chat"]


@pytest.mark.slow
def test_channels_of_other_owners_do_not_move_the_default(shell):
    for text, defaults in (
        (_channels("ops"), ["ops"]),
        (_channels("blog", owner="blog"), ["ops"]),
        (_channels("blog", owner="blog", default=True), ["blog", "ops"]),
        (_channels("on-call"), ["blog", "on-call"]),
    ):
        shell.write(text)
        shell.apply("--prune")
        shell.apply("--check")
        assert _defaults(shell) == defaults


@pytest.mark.slow
def test_a_plan_warns_if_alerts_would_reach_nobody(shell):
    shell.write(_channels("ops"))
    shell.apply()
    shell.write(_channels())
    assert "reach nobody" not in shell.apply("--plan")
    assert "reach nobody: there is no channel" in shell.apply("--plan", "--prune")
    shell.write(_channels("ops", enabled=False))
    assert "reach nobody: every channel is disabled" in shell.apply("--plan")
    _api(shell, "POST", "/monitors", {"name": "backup"})
    _api(shell, "POST", "/monitors/backup/reports", {"status": "failed"})
    shell.write(_channels("ops"))
    wait_until(lambda: "channel is failing" in shell.apply("--plan"), "the warning", poll=0.5)
    shell.edit(str(REFUSED), str(shell.port))
    assert "reach nobody" not in shell.apply("--plan")


@pytest.mark.slow
def test_a_takeover_must_be_explicit(shell):
    shell.apply()
    shell.write('jobs: [{name: yearly, schedule: {cron: "0 0 1 1 *"}, target: {log: blog}}]')
    assert "belongs to the file set shop, whose next apply undoes" in shell.apply("--plan")
    assert "belongs to the file set shop; rename" in shell.apply("--owner", "blog", status=5)
    assert "belongs to the file set shop" in shell.run(
        "rehearse", str(shell.path), "--owner", "blog"
    )
    assert "(owner)  shop → blog" in shell.apply("--owner", "blog", "--take-over")
    assert "belongs to the file set blog" in shell.apply("--owner", "shop", status=5)


@pytest.mark.slow
def test_a_job_with_two_owners_cannot_change_until_one_releases_it(shell):
    job = 'jobs: [{name: yearly, schedule: {cron: "0 0 1 1 *"}, target: {log: one}}]'
    shell.write(job)
    shell.apply("--owner", "shop")
    _api(shell, "PUT", "/owners/blog", {"owns": _api(shell, "GET", "/owners/shop")["owns"]})
    assert "also belongs to the file set blog" in shell.apply("--owner", "shop")
    shell.edit("one", "two")
    shell.apply("--owner", "shop", status=5)
    shell.write("jobs: []")
    shell.apply("--owner", "blog", "--prune")
    shell.write(job.replace("one", "two"))
    assert shell.apply("--owner", "shop").endswith("1 updated\n")


def test_a_renamed_monitor_keeps_the_ping_id_of_the_file(shell):
    ping_id = "5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278"
    for name in ("backup", "dump"):
        shell.write(f"owner: shop\nmonitors: [{{name: {name}, slug: db, ping_id: {ping_id}}}]")
        shell.apply("--prune")
        (monitor,) = _listed(shell, "monitors")
        assert (monitor["name"], monitor["ping_url"][-36:]) == (name, ping_id)


@pytest.mark.slow
def test_export_names_the_owner_of_everything_in_it(shell):
    shell.apply()
    text = shell.run("export")
    assert "\nowner: shop\n" in text
    shell.run("jobs", "create", "by-hand", "--every", "30d", "--log", "x")
    mixed = shell.run("export")
    assert "\nowner:" not in mixed
    assert "#   tocsin export --owner shop\n" in mixed
    assert shell.run("export", "--owner", "shop") == text
    shell.run("export", "--owner", "shpo", status=4)


def test_export_leaves_out_a_paused_job_that_has_expired(shell):
    shell.edit("{every: 1s}", f"{{at: '{rfc3339(now_ms() - 5_000)}'}}\n    misfire: {{grace: 1h}}")
    shell.apply()
    text = shell.run("export")
    assert "# resting is left out: its only scheduled time has passed" in text
    assert "name: resting" not in text


@pytest.mark.slow(except_for=["jobs-1"])
@pytest.mark.parametrize(("kind", "count"), [("jobs", 1), ("monitors", 1), ("jobs", 21)])
def test_a_manually_renamed_resource_is_a_conflict_until_the_file_follows(shell, kind, count):
    fields = {"schedule": {"every": "30d"}} | ({"target": {"log": "a"}} if kind == "jobs" else {})
    definitions = [{"name": f"old-{number}", **fields} for number in range(count)]
    shell.write(json.dumps({"owner": "shop", kind: definitions}))
    shell.apply()
    for number in range(count):
        _api(shell, "PATCH", f"/{kind}/old-{number}", {"name": f"new-{number}"})
    assert shell.apply("--prune", status=5).count("was renamed to new-") == count
    assert len(_listed(shell, kind)) == count
    shell.edit("old-", "new-")
    assert shell.apply("--prune").endswith(f"\n{count} unchanged\n")


@pytest.mark.slow
def test_the_plan_warns_about_a_status_that_it_keeps(shell):
    shell.apply()
    shell.run("jobs", "pause", "yearly")
    assert "yearly\n          warning: stays paused" in shell.apply("--check")
    _api(shell, "POST", "/jobs/yearly/cancel")
    assert "yearly\n          warning: stays cancelled" in shell.apply("--check")


def test_jobs_apply_warns_that_it_ignores_the_owner(shell):
    shell.write("owner: shop\njobs: [{name: a, schedule: {every: 30d}, target: {log: a}}]")
    assert "`owner` is ignored" in shell.run("jobs", "apply", "-f", str(shell.path))


@pytest.mark.slow
def test_listed_monitors_can_be_applied_again(shell):
    shell.apply()
    shell.write(shell.run("monitors", "list", "--json"))
    apply = ("monitors", "apply", "-f", str(shell.path))
    assert shell.run(*apply).endswith("1 unchanged\n")
    shell.edit("30d", "31d")
    assert "updated    import  schedule.every\n" in shell.run(*apply, "--dry-run")
    assert shell.run(*apply).endswith("1 updated\n")


@pytest.mark.slow
def test_a_viewer_checks_a_file_and_cannot_apply_it(shell):
    shell.apply()
    viewer = ("--key", _api(shell, "POST", "/keys", {"name": "ci", "role": "viewer"})["key"])
    assert "Plan: 6 unchanged" in shell.run(*viewer, "apply", str(shell.path), "--check")
    shell.edit("failures: 2", "failures: 3")
    assert "failures  2 → 3" in shell.run(*viewer, "apply", str(shell.path), "--check", status=7)
    shell.run(*viewer, "apply", str(shell.path), status=6)
