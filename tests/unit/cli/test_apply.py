"""``tocsin jobs apply``: it compares first, and sends what differs together."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.unit.cli.fake_api import Answer, Asked, FakeApi, api_fixture, problem
from tocsin.cli.apply import jobs as apply_jobs

api = api_fixture
Captured = pytest.CaptureFixture[str]

ODD = {"title": "The request is not valid", "errors": [{"field": "schedule", "message": "is odd"}]}


class Server:
    """Jobs by name, each of them a tag; what is bad is refused."""

    def __init__(self, api: FakeApi, *, largest: int = 10_000) -> None:
        self.jobs: dict[str, Any] = {}
        self.largest = largest
        self.sizes: list[tuple[str, int]] = []
        api.on("POST", "/jobs:compare", self.answer)
        api.on("PUT", "/jobs:batch", self.answer)

    def answer(self, asked: Asked) -> Answer:
        jobs = asked.body["jobs"]
        self.sizes.append((asked.method, len(jobs)))
        if len(jobs) > self.largest:
            return problem(422, "The request is not valid", ("jobs", "has too many entries"))
        return Answer({"items": [self.of(job, asked.method == "PUT") for job in jobs]})

    def of(self, job: dict[str, Any], put: bool) -> dict[str, Any]:
        name, tags = job["name"], job.get("tags")
        if name.startswith("bad"):
            return {"name": name, "status": 422, "problem": ODD}
        result = "created" if name not in self.jobs else "updated"
        if self.jobs.get(name, "none") == tags:
            result = "unchanged"
        if put:
            self.jobs[name] = tags
        changes = {"changes": ["tags"]} if result == "updated" else {}
        return {"name": name, "status": 200, "result": result, **changes}


def file_of(tmp_path: Path, *names: str, **more: Any) -> str:
    jobs = [{"name": name, "schedule": {"every": "1m"}, "target": {"log": "hi"}} for name in names]
    path = tmp_path / "jobs.json"
    path.write_text(json.dumps([job | more for job in jobs]))
    return str(path)


def test_only_changed_jobs_are_sent_and_a_refused_job_does_not_stop_the_others(
    api: FakeApi, tmp_path: Path, capsys: Captured
) -> None:
    server = Server(api)
    server.jobs = {"a": None, "b": ["old"]}
    assert api.tocsin("jobs", "apply", "-f", file_of(tmp_path, "a", "b", "bad", "c")) == 2
    assert capsys.readouterr().out == (
        "unchanged  a\n"
        "updated    b  tags\n"
        "failed     bad\n"
        "           schedule: is odd\n"
        "created    c\n"
        "1 created, 1 updated, 1 unchanged, 1 failed\n"
    )
    assert server.sizes == [("POST", 4), ("PUT", 2)]


def test_many_unchanged_jobs_take_few_requests_and_no_write(
    api: FakeApi, tmp_path: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(apply_jobs, "BATCH", 100)
    names = [f"job-{number}" for number in range(250)]
    server = Server(api)
    server.jobs = dict.fromkeys(names)
    assert api.tocsin("jobs", "apply", "-f", file_of(tmp_path, *names)) == 0
    assert capsys.readouterr().out == "250 unchanged\n"
    assert server.sizes == [("POST", 100), ("POST", 100), ("POST", 50)]


def test_a_dry_run_changes_nothing(api: FakeApi, tmp_path: Path, capsys: Captured) -> None:
    server = Server(api)
    server.jobs = {"a": ["old"]}
    assert api.tocsin("jobs", "apply", "-f", file_of(tmp_path, "a", "b"), "--dry-run") == 0
    assert capsys.readouterr().out == (
        "updated    a  tags\ncreated    b\n1 created, 1 updated (nothing was changed: --dry-run)\n"
    )
    assert server.jobs == {"a": ["old"]}


def test_a_server_that_takes_smaller_batches_gets_them(
    api: FakeApi, tmp_path: Path, capsys: Captured
) -> None:
    server = Server(api, largest=2)
    assert api.tocsin("jobs", "apply", "-f", file_of(tmp_path, *"abcde")) == 0
    assert capsys.readouterr().out.endswith("5 created\n")
    assert list(server.jobs) == list("abcde")


def test_a_job_that_is_too_large_for_the_server_fails_alone(
    api: FakeApi, tmp_path: Path, capsys: Captured
) -> None:
    server = Server(api, largest=0)
    assert api.tocsin("jobs", "apply", "-f", file_of(tmp_path, "a", "b")) == 2
    assert "failed     b\n           jobs: has too many entries\n" in capsys.readouterr().out
    assert server.jobs == {}


def test_an_unusable_file_is_refused_before_anything_is_sent(
    api: FakeApi, capsys: Captured
) -> None:
    assert api.tocsin("jobs", "apply", "-f", "/missing.yaml") == 2
    assert "cannot read /missing.yaml: No such file or directory" in capsys.readouterr().err
    assert api.asked == []
