"""The command line alone, from a first channel to an acknowledged incident, with a real server."""

import json
import os
import re
import shlex
from typing import get_type_hints

import pytest

from tests.support.processes.process import wait_until
from tests.unit.cli.fake_api import serving_fake
from tocsin.channels.registry import all_kinds
from tocsin.cli.remote import short_ids
from tocsin.services.alerts.schemas import ChannelIn, RuleIn, SilenceIn
from tocsin.services.credentials.schemas import CredentialIn
from tocsin.services.reliability.digests import DigestIn


@pytest.fixture
def receiver():
    """A server that accepts ``POST /alerts`` and responds to anything else with 404."""
    with serving_fake() as fake:
        fake.on("POST", "/alerts", {})
        yield fake


@pytest.fixture
def complete(shell, monkeypatch):
    def offered(typed):
        with monkeypatch.context() as patch:
            patch.setenv("_TOCSIN_COMPLETE", "complete_bash")
            patch.setenv("COMP_WORDS", f"tocsin {typed}")
            patch.setenv("COMP_CWORD", str(typed.count(" ") + 1))
            with pytest.raises(SystemExit):
                shell.run()
        out, err = shell.capfd.readouterr()
        assert err == ""
        return out.split()

    return offered


def listed(shell, *command):
    return [json.loads(line) for line in shell.run(*command, "--json").splitlines()]


def test_first_alert(shell, receiver, complete):
    assert "channels create --help" in shell.run("channels", "list")
    create = ("channels", "create", "ops", "--url", f"{receiver.url}/alerts")
    assert "created the webhook channel ops" in shell.run(*create, "--set", 'headers={"X-A": "b"}')
    shell.run(*create, status=5)
    shell.run("jobs", "create", "sync", "--every", "30d", "--url", f"{receiver.url}/missing")
    assert "has not run yet" in shell.run("runs", "logs", "sync", status=4)
    shell.run("jobs", "trigger", "sync")
    (incident,) = wait_until(lambda: listed(shell, "incidents", "list"), "an incident opens")
    (alert,) = wait_until(lambda: [a for a in receiver.asked if a.path == "/alerts"], "an alert")
    assert alert.headers["x-a"] == "b"

    (number,) = complete("incidents ack ")
    assert f"acknowledged incident {incident['number']}" in shell.run("incidents", "ack", number)
    (execution,) = listed(shell, "runs", "list")
    assert f"run {execution['id']}" in shell.run("runs", "logs", "sync")
    assert "Did you mean 'sync'?" in shell.run("runs", "logs", "synk", status=4)

    assert re.search(r"test-first-alert +1 +\d +0 +1 +1\n", shell.run("namespaces"))
    assert "test-first-alert" in [one["name"] for one in listed(shell, "namespaces", "list")]
    assert complete("jobs list --namespace test-first") == ["test-first-alert"]
    assert complete("--namespace test-first") == ["test-first-alert"]
    assert complete("jobs show --namespace default sy") == []
    assert complete("jobs create x --timezone Europe/Berl") == ["Europe/Berlin"]

    assert re.search(r"Z +test-first-alert +\S+ +channel.create +ops\n", shell.run("audit"))
    (entry,) = listed(
        shell, "audit", "--action", "job.create", "--subject", "sync", "--since", "1h"
    )
    assert entry["after"]["schedule"]["every"] == "30d"
    assert listed(shell, "audit", "--until", "1h") == listed(shell, "audit", "--actor", "x") == []


def test_runners_are_completed_and_suggested(shell, complete):
    shell.run("runners", "add", "db-1", "--label", "db")
    assert complete("jobs create x --runner d") == ["db-1", "db"]
    assert complete("runners drain d") == ["db-1"]
    misspelt = ("jobs", "create", "x", "--every", "30d", "--command", "x", "--runner", "db1")
    assert "did you mean db-1?" in shell.run(*misspelt)


def test_the_suggested_test_names_the_namespace(shell, receiver):
    shown = shell.run("channels", "create", "ops", "--url", receiver.url, "--namespace", "payments")
    assert "tocsin channels test ops --namespace payments" in shown


def test_a_channel_that_nothing_selects_is_flagged(shell, receiver):
    flag, url = "real receives no alerts: it is not a default channel", f"{receiver.url}/alerts"
    assert "no alerts" not in shell.run("channels", "create", "demo", "--url", url)
    assert flag in shell.run("channels", "create", "real", "--url", url)
    for command in (["list"], ["show", "real"], ["test", "real"]):
        assert flag in shell.run("channels", *command)
    assert "no alerts" not in shell.run("channels", "test", "demo")


def test_settings_get_their_types(shell):
    create = ("channels", "create", "mail", "--kind", "email")
    assert "settings.host" in shell.run(*create, status=2)
    assert "hunter2" not in shell.run(*create, "--set", "hunter2", status=2)
    assert "given twice" in shell.run(*create, "--set", "user=a", "--set", "user=b", status=2)
    assert "slack_webhook" in shell.run("channels", "create", "x", "--kind", "mail", status=2)
    values = ["host=127.0.0.1", f"port={shell.port}", "from=t@example.com", "to=a@example.com"]
    values += ['to=["b@example.com"]', "user=123", "password=a=b"]
    (channel,) = listed(shell, *create, *(f"--set={one}" for one in values), "--no-default")
    settings = channel["settings"]
    assert (settings["port"], settings["user"], channel["default"]) == (shell.port, "123", False)
    assert settings["to"] == ["a@example.com", "b@example.com"]


FILES = {
    "channels": ChannelIn,
    "rules": RuleIn,
    "silences": SilenceIn,
    "digests": DigestIn,
    "credentials": CredentialIn,
}


@pytest.mark.parametrize("group", FILES)
def test_file_help(shell, monkeypatch, group):
    if group == "digests":
        shell.run("channels", "create", "ops", "--url", "https://example.com/alerts")
    if group == "credentials":
        shell.write("made-up")
        shell.run("secrets", "set", "CLIENT_SECRET", "--file", str(shell.path))
    monkeypatch.setenv("COLUMNS", "80")
    assert shell.run("help", group, "set") == shell.run(group, "set", "--help")
    shown = shell.run(group, "set", "--help-all")
    assert max(map(len, shown.splitlines())) <= 80
    for field in get_type_hints(FILES[group]).keys() - {"name"}:
        assert re.search(rf"^  {field}\*? +\S", shown, re.MULTILINE), field
    shell.write(shown.partition("<<'EOF'\n")[2].partition("EOF")[0])
    shell.run(group, "set", "example", str(shell.path))


def test_channel_help(shell):
    shown = shell.run("channels", "create", "--help-all")
    for kind in all_kinds(apprise=True).values():
        section = shown.partition(f"\n{kind.name}: ")[2].partition("\n\n")[0]
        assert section in shell.run("channels", "set", "--help-all")
        for one in kind.settings:
            assert f"\n  {one.name}{'*' * one.required} " in section
    shell.write("xoxb-1")
    shell.run("secrets", "set", "slack-token", "--file", str(shell.path))
    examples = re.findall(r"  tocsin (channels create .*)", shown.replace("\\\n", ""))
    assert len(examples) == 3
    for example in examples:  # Nothing is sent: the namespace has no jobs.
        shell.run(*shlex.split(example))


def test_help_runs_nothing(shell):
    assert shell.run("help") == shell.run("--help")
    assert "Usage: tocsin exec" in shell.run("help", "exec", "--", "--monitor", "x", "false")
    assert "Did you mean 'jobs'" in shell.run("help", "jbs", "list", status=2)


def test_shortened_ids(shell, monkeypatch):
    (job,) = listed(shell, "jobs", "create", "a", "--every", "30d", "--log", "hi")
    first, second = (listed(shell, "jobs", "trigger", "a", "--wait")[0]["id"] for _ in range(2))
    assert listed(shell, "runs", "show", first[:23].upper())[0]["id"] == first
    assert listed(shell, "jobs", "show", job["id"][:8])[0]["name"] == "a"
    assert len(listed(shell, "runs", "list", job["id"][:13])) == 2
    assert "no output" in shell.run("runs", "logs", second[:23])
    for unknown in ("00000000", "ffffffff", first[:7]):
        assert "there is no run" in shell.run("runs", "show", unknown, status=4)
    monkeypatch.setattr(short_ids, "MAX_SEARCHED", 0)
    assert "Give the whole id" in shell.run("jobs", "delete", job["id"][:8], status=2)


def test_an_ambiguous_id_changes_nothing(shell, receiver):
    ids = [f"01a28785-86f5-8bb9-86b1-00000000000{digit}" for digit in "12"]
    receiver.on("GET", "/executions", {"items": [{"id": one, "job_name": "a"} for one in ids]})
    shown = shell.run("runs", "cancel", "01a28785", "--server", receiver.url, status=5)
    assert all(f"{one}  a\n" in shown for one in ids)
    assert [call for call in receiver.calls() if "GET" not in call] == [
        "POST /executions/01a28785/cancel"
    ]


@pytest.mark.slow
def test_status_counts_what_is_down_without_an_incident(shell):
    shell.run("monitors", "create", "closed", "--every", "1d")
    shell.run("monitors", "trigger", "closed", "--status", "failed")
    for incident in listed(shell, "incidents", "list"):
        shell.run("incidents", "close", str(incident["number"]))
    assert "closed is down" in shell.run("status")
    assert "closed" in shell.run("monitors", "list", "--health", "down")
    row = rf"\n{os.environ['TOCSIN_NAMESPACE']} +0 +0 +1 +1 +0\n"
    assert re.search(row, shell.run("namespaces"))
