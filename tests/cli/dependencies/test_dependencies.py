"""Dependencies in the CLI, in files, in rehearsals and in the client library."""

import json
from datetime import timedelta

import pytest

from tests.support.processes.process import KEY, wait_until
from tocsin.client import Client, Conflict

FILE = """\
owner: shop
jobs:
  - name: backup
    after: [{monitor: nightly, on: missed}]
    target: {log: hi}
  - {name: mail, after: [backup], wait: 2h, target: {log: hi}}
monitors:
  - {name: nightly, schedule: {cron: "0 2 29 2 *"}}
"""


def words(text):
    return " ".join(text.split())


@pytest.mark.slow
def test_a_file_with_the_key_on_is_applied_exported_and_shown(shell):
    shell.write(FILE)
    assert shell.apply().endswith("3 created\n")
    shell.write(shell.run("export", "--owner", "shop"))
    assert shell.apply("--check").endswith("Plan: 3 unchanged\n")
    shown = words(shell.run("jobs", "show", "backup"))
    assert "After the monitor nightly misses a run Parent of mail" in shown
    assert "Standby for nightly" in shown
    assert "0 2 29 2 *" in shown
    listed = words(shell.run("jobs", "list"))
    assert "backup active standby for nightly" in listed
    assert "mail active after backup" in listed
    assert "a parent of backup" in shell.run("monitors", "delete", "nightly", status=5)


def test_options_set_and_remove_parents_and_a_run_says_what_it_waits_for(shell):
    shell.run("monitors", "create", "feed")
    shell.run("jobs", "create", "load", "--cron", "0 2 29 2 *", "--log", "hi")
    create = ("jobs", "create", "report", "--log", "hi", "--wait", "1h", "--after")
    assert "--after" in shell.run(*create, "lod", status=2)
    assert "monitor:NAME" in shell.run(*create, "check:feed", status=2)
    shell.run(*create, "load,monitor:feed", "--at", "in 1s")

    def newest():
        return json.loads(shell.run("jobs", "show", "report", "--json"))["last_execution"]

    run = wait_until(newest, "it waits")
    shown = words(shell.run("runs", "show", run["id"]))
    assert "waiting for parents" in shown
    assert "Parents load for 20" in shown
    assert "the monitor feed since 20" in shown
    shell.run("jobs", "update", "report", "--after", "")
    wait_until(lambda: newest()["state"] == "succeeded", "it runs")


def test_a_rehearsal_warns_of_a_clock_change_that_pairs_other_runs(shell):
    """18:00 in New York is midnight in Berlin, but 23:00 for some weeks of the year."""
    load = ("load", "--cron", "0 18 * * *", "--timezone", "America/New_York", "--log", "hi")
    shell.run("jobs", "create", *load)
    job = "- name: r\n  schedule: {cron: '30 %d * * *', timezone: Europe/Berlin}\n"
    job += "  after: [load]\n  target: {log: hi}\n"
    shell.write("jobs:\n" + job % 23)
    found = words(shell.run("rehearse", str(shell.path)))
    assert "r waits for the run of load 30 minutes earlier instead of that 23 hours" in found
    shell.write("jobs:\n" + job % 8)
    assert "waits for" not in shell.run("rehearse", str(shell.path))


def test_the_client_saves_and_reads_parents(shell, server):
    with Client(f"http://127.0.0.1:{server.port}", key=KEY) as client:
        client.jobs.put("extract", log="hi")
        job = client.jobs.put("publish", after=["extract"], wait=timedelta(hours=1), log="hi")
        assert job.after == ("extract",)
        client.jobs.trigger("extract")
        run = wait_until(lambda: client.jobs.get("publish").last_execution, "the child runs")
        assert [(one["name"], one["met"]) for one in run.parents] == [("extract", True)]
        with pytest.raises(Conflict):
            client.jobs.delete("extract")
