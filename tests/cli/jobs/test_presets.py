"""``--preset`` is shorthand for ``track``, ``delivery`` and ``overlap``."""

import json

from tests.cli.terminal import run_at_terminal

URL = "--url=https://shop.example.com/work"
LATER = "--starts-at=2099-01-01T00:00:00Z"


def save(shell, *words):
    return json.loads(shell.run("jobs", *words, "--json"))


def policies(job):
    return job.get("track"), job["delivery"], job["overlap"]


def test_create_and_update_set_the_same_fields(shell):
    created = save(shell, "create", "a", "--every=5m", LATER, URL, "--preset=never-twice")
    save(shell, "create", "b", "--every=5m", LATER, URL, "--tag=all")
    shell.run("jobs", "update", "--tag=all", "--preset=never-twice", "--yes")
    for job in (created, save(shell, "show", "b")):
        assert policies(job) == ("every", "at_most_once", "queue")
    updated = save(shell, "update", "b", "--preset=latest")
    assert policies(updated) == ("latest", "at_least_once", "skip")


def test_an_explicit_option_overrides_the_preset(shell):
    options = ("--preset=Never_Twice", "--overlap=allow", "--track=latest")
    job = save(shell, "create", "a", "--every=1d", LATER, URL, *options)
    assert policies(job) == ("latest", "at_most_once", "allow")


def test_an_unknown_preset_is_refused_with_the_choices(shell):
    status, shown = run_at_terminal("jobs", "create", "a", "--every=1d", URL, "--preset=once")
    assert status == 2
    assert "latest, every or never-twice" in shown


def test_a_new_job_needs_no_caveat(shell):
    lines = shell.run("jobs", "create", "a", "--every=1d", LATER, URL).splitlines()
    assert [line.split()[0] for line in lines] == ["created", "next"]
