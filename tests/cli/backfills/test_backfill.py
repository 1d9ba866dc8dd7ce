"""Backfills through the command line and the library, and who may see them."""

import json
from datetime import UTC, date, datetime

import pytest

from tests.support.processes.process import KEY
from tocsin.client import Client, Conflict, Forbidden, NotFound

RANGE = ("--from", "2024-03-30", "--to", "2024-03-31")
JOB = {"cron": "0 3 * 3 *", "log": "hi"}


def test_preview_run_and_cancel(shell):
    shell.run(
        "jobs", "create", "load", "--cron", JOB["cron"], "--tz", "Europe/Berlin", "--log", "x"
    )
    assert shell.run("jobs", "backfill", "load", *RANGE, "--dry-run") == (
        "Sat 2024-03-30 03:00:00 CET\nSun 2024-03-31 03:00:00 CEST\nwould run 2 of 2 periods\n"
    )
    assert "2 of 2 periods succeeded" in shell.run("jobs", "backfill", "load", *RANGE, "--wait")
    again = shell.run("jobs", "backfill", "load", *RANGE, "--dry-run")
    assert again == "would run 0 of 2 periods; left out: 2 done or skipped\n"
    shell.run("jobs", "backfill", "load", "--cancel", status=5)
    shell.run("jobs", "backfill", "load", "--all", status=2)

    shell.run("pools", "set", "db", "--concurrency", "0")
    shell.run("jobs", "update", "load", "--pool", "db")
    assert "0 of 2 periods" in shell.run("jobs", "backfill", "load", *RANGE, "--all")
    assert "cancelled" in shell.run("jobs", "backfill", "load", "--cancel", "--note", "no")
    shell.run("jobs", "backfill", "load", "--wait", status=1)


def test_the_library_and_the_scope_of_keys(server):
    address, days = f"127.0.0.1:{server.port}", (date(2024, 3, 1), date(2024, 3, 2))

    def limited(**grant):
        body = {"name": "-".join(map(str, grant)), "role": "operator", "namespace": "past"} | grant
        return Client(address, key=server.post("/keys", body)["key"])

    with Client(address, key=KEY, namespace="past") as client:
        client.jobs.create("load", tags=["billing"], **JOB)
        preview = client.backfills.preview("load", *days)
        assert preview.periods == tuple(datetime(2024, 3, day, 3, tzinfo=UTC) for day in (1, 2))
        for outsider in (limited(tags=["reports"]), limited(namespace="other")):
            with outsider:
                for act in (outsider.backfills.list, outsider.backfills.cancel):
                    with pytest.raises(NotFound):
                        act("load")
                for act in (outsider.backfills.preview, outsider.backfills.start):
                    with pytest.raises(NotFound):
                        act("load", *days)
        with limited(actions=["read", "trigger"]) as trigger_only, pytest.raises(Forbidden):
            trigger_only.backfills.start("load", *days)

        done = client.backfills.wait(client.backfills.start("load", *days), timeout=60)
        assert (done.state, done.succeeded) == ("succeeded", 2)
        with pytest.raises(Conflict):
            client.backfills.cancel("load")
        (entry,) = client.request("GET", "/audit", action="job.backfill")["items"]
        assert (entry["subject"]["name"], entry["after"]["periods"]) == ("load", 2)


def test_a_repeated_request_starts_one_backfill(server):
    server.post(
        "/jobs", {"name": "once", "schedule": {"cron": JOB["cron"]}, "target": {"log": "x"}}
    )
    request = {
        "json": {"from": "2024-03-01", "to": "2024-03-01", "all": True},
        "headers": {"Idempotency-Key": "march"},
    }
    first, second = (server.client.post("/api/v1/jobs/once/backfills", **request) for _ in "12")
    assert first.json()["id"] == second.json()["id"]
    assert len(server.get("/jobs/once/backfills")["items"]) == 1


@pytest.mark.slow
def test_parameters_and_downstream_jobs(shell):
    cron = ("--cron", JOB["cron"])
    shell.run("jobs", "create", "feed", *cron, "--param", "who=all", "--log", "{{ param.who }}")
    shell.run("jobs", "create", "digest", "--after", "feed", "--log", "x")
    command = ("jobs", "backfill", "feed", *RANGE, "--downstream", "--param")
    assert "--param" in shell.run(*command, "whom=a", status=2)
    assert "and then 2 periods of digest" in shell.run(*command, "who=a=b", "--dry-run")
    done = shell.run(*command, "who=a=b", "--wait")
    assert "who=a=b" in done
    assert "digest: 2 of 2 periods succeeded" in done
    runs = map(json.loads, shell.run("runs", "list", "--job", "feed", "--json").splitlines())
    assert [one["params"] for one in runs] == [{"who": "a=b"}] * 2
