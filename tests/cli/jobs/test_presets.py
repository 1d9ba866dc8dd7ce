"""``--preset`` sets the fields that the editor's answers set."""

import json
from pathlib import Path

import pytest

from tests.cli.terminal import run_at_terminal
from tocsin.cli.jobs.presets import apply_preset
from tocsin.domain.duration import parse_duration

EDITOR = json.loads((Path(__file__).parents[3] / "ui/src/lib/presets.test.json").read_text())
URL = "--url=https://shop.example.com/work"
LATER = "--starts-at=2099-01-01T00:00:00Z"


def save(shell, *words):
    return json.loads(shell.run("jobs", *words, "--json"))


def timing(job):
    return tuple(job["retry"][name] for name in ("max_attempts", "initial", "factor", "max"))


@pytest.mark.parametrize(("kind", "text", "attempts", "initial"), EDITOR["retries"])
def test_the_retries_follow_the_schedule_as_in_the_editor(kind, text, attempts, initial):
    retry = apply_preset("every", {"schedule": {kind: text}, "target": {"url": ""}})["retry"]
    assert (retry["max_attempts"], parse_duration(retry["initial"])) == (attempts, initial)


def test_the_retries_take_five_minutes_or_most_of_a_shorter_interval():
    for seconds in (*range(1, 420), 86_400):
        given = {"schedule": {"every": f"{seconds}s"}, "target": {"url": ""}}
        retry = apply_preset("latest", given)["retry"]
        delays = (parse_duration(retry["initial"]) * 2**n for n in range(retry["max_attempts"] - 1))
        total = sum(delays) / 1_000
        assert min(0.7 * seconds, 300) <= total <= min(seconds / 1.1, 320), seconds


@pytest.mark.slow
@pytest.mark.parametrize("preset", EDITOR["answers"])
def test_create_and_update_set_the_same_fields(shell, preset):
    created = save(shell, "create", "a", "--every=1d", LATER, URL, f"--preset={preset}")
    save(
        shell, "create", "b", "--every=1d", LATER, URL, "--retry-max=2s", "--delivery=at-most-once"
    )
    for job in (created, save(shell, "update", "b", f"--preset={preset}")):
        assert EDITOR["answers"][preset].items() <= job.items()
        assert (job["retry"]["on"], timing(job)) == (EDITOR["on"], (6, "10s", 2, "5m"))


def test_an_explicit_option_overrides_the_preset(shell):
    options = ("--preset=Never_Twice", "--max-attempts=2", "--overlap=allow", "--track=")
    job = save(shell, "create", "a", "--every=1d", LATER, URL, *options)
    assert (job["overlap"], job.get("track"), job["delivery"]) == ("allow", None, "at_most_once")
    assert timing(job) == (2, "10s", 2, "5m")


def test_each_job_gets_what_suits_its_schedule_and_target(shell):
    jobs = {
        "often": ("--every=1m", LATER, URL),
        "asked": ("--on-demand", URL),
        "child": ("--after=often", URL),
        "logs": ("--every=1d", LATER, "--log=tick"),
    }
    for name, options in jobs.items():
        save(shell, "create", name, *options, "--tag=all")
    shell.run("jobs", "update", "--tag=all", "--preset=latest", "--yes")
    found = {name: save(shell, "show", name) for name in jobs}
    assert {name: (job["overlap"], *timing(job)[:2]) for name, job in found.items()} == {
        "often": ("skip", 6, "1s600ms"),
        "asked": ("queue", 6, "10s"),
        "child": ("queue", 6, "10s"),
        "logs": ("skip", 3, "1s"),
    }
    assert timing(save(shell, "update", "often", "--cron=@daily", "--preset=latest"))[1] == "10s"


def test_a_job_that_becomes_on_demand_queues_its_triggers(shell):
    assert save(shell, "create", "a", "--on-demand", URL, "--preset=latest")["overlap"] == "queue"
    save(shell, "create", "b", "--every=1d", LATER, URL)
    assert save(shell, "update", "b", "--on-demand", "--preset=latest")["overlap"] == "queue"


def test_an_unknown_preset_is_refused_with_the_choices(shell):
    status, shown = run_at_terminal("jobs", "create", "a", "--every=1d", URL, "--preset=once")
    assert status == 2
    assert "latest, every or never-twice" in shown


@pytest.mark.slow
def test_only_a_person_who_gave_no_preset_gets_the_suggestion(shell):
    words = ("jobs", "create", "--every=1d", LATER, URL)
    (line,) = [line for line in run_at_terminal(*words)[1].splitlines() if "--preset" in line]
    assert len(line) <= 80
    assert "--preset" not in run_at_terminal(*words, "--preset=every")[1]
    assert "--preset" not in shell.run(*words)
