"""``tocsin incidents retry`` and ``silence``, and digests in files, with a real server."""

import json

import pytest

from tests.support.processes.process import wait_until
from tests.unit.cli.fake_api import serving_fake
from tocsin.cli.common.times import format_in_zone
from tocsin.domain.instant import HOUR, parse_instant

FAILING = """\
jobs:
  - name: sync
    schedule: {every: 30d}
    target: {url: "URL/missing"}
    retry: {max_attempts: 1}
"""

DIGEST = """\
owner: shop
channels:
  - {name: ops, kind: webhook, settings: {url: "http://127.0.0.1:PORT/alerts"}}
digests:
  - {name: monthly, channel: ops, every: month, title: Shop, tags: ["team:shop"]}
"""


@pytest.fixture
def target():
    """The URL of a server that responds with 404."""
    with serving_fake() as fake:
        yield fake.url


def listed(shell, *command):
    return [json.loads(line) for line in shell.run(*command, "--json").splitlines()]


@pytest.mark.slow
def test_an_incident_is_silenced_and_retried(shell, target):
    def failures():
        return [one for one in listed(shell, "runs", "list") if one["state"] == "failed"]

    shell.write(FAILING.replace("URL", target))
    shell.apply()
    shell.run("jobs", "trigger", "sync")
    (incident,) = wait_until(lambda: listed(shell, "incidents", "list"), "an incident opens")
    number = str(incident["number"])
    shell.run("jobs", "trigger", "sync")
    wait_until(lambda: len(failures()) == 2, "it fails again")
    latest = max(one["id"] for one in failures())

    assert "duration" in shell.run("incidents", "silence", number, "--for", "8d", status=2)
    printed = shell.run("incidents", "silence", number, "--for", "2h", "--reason", "deploy")
    (silence,) = listed(shell, "silences", "list")
    until = format_in_zone(silence["ends_at"], None)
    assert printed == f"silenced until {until}: {silence['name']}\n"
    assert parse_instant(silence["ends_at"]) - parse_instant(silence["starts_at"]) == 2 * HOUR
    assert (silence["when"]["names"], silence["reason"]) == (["sync"], "deploy")

    def retry(*options, status=0):
        return shell.run("incidents", "retry", number, *options, status=status)

    assert "interval" in retry("--interval", "2m", status=2)
    assert retry("--dry-run") == "to retry: 2 (at most once: 0)\n"
    assert retry("--latest") == "retries scheduled: 1, one every 1s\n"
    retried = [one["retry_of"] for one in listed(shell, "runs", "list") if one["retry_of"]]
    assert retried == [latest]


def test_an_exported_digest_applies_unchanged_and_protects_its_channel(shell):
    shell.write(DIGEST.replace("PORT", str(shell.port)))
    assert shell.apply().endswith("2 created\n")
    exported = shell.run("export")
    assert "digests:\n  - name: monthly\n" in exported
    assert "next_at" not in exported
    shell.write(exported)
    assert shell.apply("--check").endswith("Plan: 2 unchanged\n")

    shell.write("owner: shop\n" + DIGEST[DIGEST.index("digests:") :])
    assert "used by digest monthly (channel)" in shell.apply("--prune", "--yes", status=5)
