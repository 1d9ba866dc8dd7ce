"""The output and exit codes of ``tocsin rehearse``."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.unit.cli.fake_api import FakeApi, a_job, api_fixture
from tocsin.cli.main import run
from tocsin.cli.rehearse import jobs as rehearse_jobs
from tocsin.cli.rehearse import times as rehearse_times
from tocsin.cli.rehearse.report import escape_markdown
from tocsin.cli.rehearse.times import parse_outage
from tocsin.domain.instant import format_instant, parse_instant

api = api_fixture
Captured = pytest.CaptureFixture[str]

NOW = parse_instant("2026-12-18T10:00:00Z")


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> None:
    """The present, and a machine in Berlin."""
    for module in (rehearse_jobs, rehearse_times):
        monkeypatch.setattr(module, "now_ms", lambda: NOW)


def definition(name: str, cron: str, **schedule: str) -> dict[str, Any]:
    return {
        "name": name,
        "schedule": {"cron": cron, "timezone": "Europe/Berlin", **schedule},
        "target": {"url": "https://api.example.com/hook"},
    }


def file_of(path: Path, *jobs: dict[str, Any]) -> str:
    path.write_text(json.dumps(list(jobs)))
    return str(path)


@pytest.fixture
def files(tmp_path: Path) -> tuple[str, str]:
    """Jobs as they are to be, and as they were."""
    old = file_of(
        tmp_path / "old.json",
        definition("billing", "30 2 * * *"),
        definition("payout", "0 6 24-26,31 12 *"),
        definition("report", "0 9 * * MON"),
        definition("sweep", "@daily"),
    )
    new = file_of(
        tmp_path / "new.json",
        definition("billing", "30 2 * * *"),
        definition("payout", "0 6 26 12 *"),
        definition("report", "0 10 * * MON"),
        definition("fresh", "0 0 1 * *"),
    )
    return new, old


def test_the_report_leads_with_the_main_findings_and_fits_80_columns(
    files: tuple[str, str], capsys: Captured
) -> None:
    new, old = files
    assert run(["rehearse", new, "--against", old]) == 0
    shown = capsys.readouterr()
    assert shown.out == (
        "5 jobs: 1 new, 1 gone, 2 rescheduled and 1 unchanged\n"
        "430 runs from 18 December 2026 to 18 December 2027, 356 fewer than before\n"
        "\n"
        "gone     sweep is removed, with 365 runs: at 00:00 every day, Europe/Berlin\n"
        "removed  payout loses 3 runs: 06:00 on 24, 25 and 31 December (Europe/Berlin)\n"
        "moved    report moves every Monday from 09:00 to 10:00: 52 runs (Europe/Berlin)\n"
        "new      fresh is new, with 12 runs: at 00:00 on the 1st of the month,\n"
        "         Europe/Berlin\n"
        "\n"
        "With or without the change:\n"
        "clocks   billing moves from 02:30 to 03:00 on 28 March, when the clocks go\n"
        "         forward (Europe/Berlin)\n"
        "clocks   billing runs once, at the first 02:30, on 31 October, when the clocks\n"
        "         go back (Europe/Berlin)\n"
    )
    assert max(map(len, shown.out.splitlines())) <= 80


@pytest.mark.parametrize(
    ("words", "code", "found"),
    [
        ("removed", 1, "removed"),
        ("moved,never,crowd=1000", 1, "moved"),
        ("added,removed", 1, "added, removed"),
        ("never,clocks,overlap", 0, ""),  # the clocks change for billing as they did before
        ("crowd", 0, ""),
    ],
)
def test_fail_on_applies_only_to_findings_that_the_change_introduces(
    files: tuple[str, str], capsys: Captured, words: str, code: int, found: str
) -> None:
    new, old = files
    assert run(["rehearse", new, "--against", old, "--fail-on", words]) == code
    error = capsys.readouterr().err
    assert error == (f"Error: the change has what --fail-on names: {found}\n" if found else "")


def test_fail_on_crowd_fails_from_the_given_threshold(tmp_path: Path, capsys: Captured) -> None:
    old = file_of(tmp_path / "old.json", definition("a", "0 5 * * *"))
    new = file_of(tmp_path / "new.json", *(definition(f"job-{n}", "0 5 * * *") for n in range(20)))
    for most, code in ((20, 1), (21, 0)):
        assert run(["rehearse", new, "--against", old, "--fail-on", f"crowd={most}"]) == code
    assert "20 calls go to api.example.com at 05:00 on 19 December" in capsys.readouterr().out


def test_markdown_shows_the_first_findings_and_folds_the_others(
    files: tuple[str, str], capsys: Captured
) -> None:
    new, old = files
    assert run(["rehearse", new, "--against", old, "--format", "markdown"]) == 0
    shown = capsys.readouterr().out
    assert shown.startswith("**5 jobs: 1 new, 1 gone, 2 rescheduled and 1 unchanged.** 430 ru")
    first, _, folded = shown.partition("<details>")
    assert first.count("\n- ") == 4
    assert "- **removed** `payout` loses 3 runs: 06:00 on 24, 25 and 31 December" in first
    assert folded.startswith("<summary>2 that happen with or without it</summary>\n\n- **clocks**")
    assert escape_markdown("a_b *c* <d> `e`") == r"a\_b \*c\* \<d\> \`e\`"


def test_json_output_equals_the_api_response(files: tuple[str, str], capsys: Captured) -> None:
    new, old = files
    args = ["--from", "2027-03-01T00:00:00Z", "--for", "30d", "--format", "json"]
    assert run(["rehearse", new, "--against", old, *args]) == 0
    told = json.loads(capsys.readouterr().out)
    assert (told["since"], told["until"]) == ("2027-03-01T00:00:00Z", "2027-03-31T00:00:00Z")
    assert told["jobs"] == {"new": 1, "gone": 1, "changed": 1, "unchanged": 2}
    assert told["findings"][1] == {
        "kind": "moved",
        "text": "report moves every Monday from 09:00 to 10:00: 5 runs (Europe/Berlin)",
        "jobs": ["report"],
        "job_count": 1,
        "fires": 5,
        "by_change": True,
        "at": None,
        "host": None,
    }


def serve_jobs(api: FakeApi, *results: dict[str, Any]) -> None:
    """A server that has ``billing``, ``import`` and ``unrelated``, and compares as it is told."""
    schedule = {"timezone": "Europe/Berlin", "starts_at": None, "ends_at": None, "jitter": "0s"}
    shown = [
        a_job(name, id=f"019a0d6e-c2c0-7abc-9def-01234567890{number}", schedule=made | schedule)
        for number, (name, made) in enumerate(
            {
                "billing": {"cron": "0 2 * * *"},
                "import": {"every": "1h", "anchor": "2026-01-01T00:00:00Z"},
                "unrelated": {"cron": "0 4 * * *"},
            }.items()
        )
    ]
    shown[1]["last_execution"]["duration_ms"] = 1_200_000.0
    api.on("GET", "/jobs", {"items": shown, "next_cursor": None})
    api.on("POST", "/plan", {"steps": [{"kind": "job", **one} for one in results]})


def test_files_are_compared_with_what_the_server_has(
    api: FakeApi, tmp_path: Path, capsys: Captured
) -> None:
    serve_jobs(
        api,
        {"name": "billing", "action": "update"},
        {"name": "import", "action": "update"},
        {"name": "fresh", "action": "create"},
    )
    new = file_of(
        tmp_path / "new.json",
        definition("billing", "0 3 * * *"),
        {"name": "import", "schedule": {"every": "10m"}, "target": {"log": "x"}},
        definition("fresh", "0 4 * * *"),
    )
    assert api.tocsin("rehearse", new, "--fail-on", "overlap") == 1
    shown = capsys.readouterr().out
    assert shown.startswith("3 jobs: 1 new and 2 rescheduled\n")
    # On that day the clocks skip 02:00, so that it fires at 03:00 already.
    assert "moved    billing moves every day except 28 March from 02:00 to 03:00: 364" in shown
    assert "overlap  import took 20 minutes, and the next run may start after 10 minutes" in shown
    assert "unrelated" not in shown
    assert api.calls() == ["POST /plan", "GET /jobs"]


def test_a_rejected_definition_is_reported_as_by_apply(
    api: FakeApi, tmp_path: Path, capsys: Captured
) -> None:
    problem = {"title": "Not valid", "errors": [{"field": "schedule.cron", "message": "is odd"}]}
    serve_jobs(api, {"name": "billing", "action": "refuse", "error": problem | {"status": 422}})
    assert api.tocsin("rehearse", file_of(tmp_path / "new.json", definition("billing", "x"))) == 2
    assert capsys.readouterr().err == (
        "Error: these jobs would be refused\n  billing: schedule.cron: is odd\n"
    )


def test_an_outage_is_replayed_with_the_jobs_of_a_server(api: FakeApi, capsys: Captured) -> None:
    serve_jobs(api)
    assert api.tocsin("rehearse", "--outage", "2026-12-01T01:30Z/3h", "--misfire", "all") == 2
    assert "--outage: '2026-12-01T01:30Z' is not an instant" in capsys.readouterr().err
    span = "2026-12-01T00:30:00Z/3h"
    assert api.tocsin("rehearse", "--outage", span, "--misfire", "all") == 0
    shown = capsys.readouterr().out.splitlines()
    assert shown[0].endswith(": 5 runs due")
    assert shown[1:3] == [
        "With misfire all: 5 late, 0 never",
        "As defined: 3 late, 2 never",
    ]
    assert [line.split()[:4] for line in shown[4:]] == [
        ["JOB", "DUE", "LATE", "NEVER"],
        ["import", "3", "3", "0"],
        ["billing", "1", "1", "0"],
        ["unrelated", "1", "1", "0"],
    ]


@pytest.mark.parametrize(
    ("text", "since", "until"),
    [
        ("2026-12-01T02:00:00Z/2026-12-01T05:30:00Z", "12-01T02:00:00Z", "12-01T05:30:00Z"),
        ("2026-12-01T02:00:00Z/PT30M", "12-01T02:00:00Z", "12-01T02:30:00Z"),
        ("2026-12-01T02:00:00Z / 1d2h", "12-01T02:00:00Z", "12-02T04:00:00Z"),
    ],
)
def test_an_outage_ends_at_an_instant_or_after_a_time(text: str, since: str, until: str) -> None:
    assert [f"2026-{one}" for one in (since, until)] == [
        format_instant(one) for one in parse_outage(text)
    ]


def test_a_time_of_the_day_ends_an_outage_that_day_or_the_next() -> None:
    for text, hours in (("2026-12-01T02:00/05:30", 3.5), ("2026-12-01T22:00/05:30", 7.5)):
        since, until = parse_outage(text)
        assert until - since == hours * 3_600_000


@pytest.mark.parametrize(
    ("args", "message"),
    [
        ([], "name a file of jobs"),
        (["x", "--misfire", "all"], "--misfire goes with --outage"),
        (["x", "--fail-on", "lost"], "--fail-on 'lost' is none of removed, moved, added, never"),
        (["x", "--fail-on", "crowd=0"], "write a number of calls, as crowd=1000"),
        (["x", "--for", "3M"], "may mean minutes or months"),
        (["x", "--for", "11y"], "up to 10y can be rehearsed"),
        (["x", "--from", "9998-06-01T00:00:00Z"], "until the year 9998"),
        (["x", "--from", "soon"], "--from: 'soon' is not an instant"),
        (["--outage", "2026-12-01"], "write when it began and ended"),
        (["--outage", "2026-12-01/2026-11-30"], "it has to end after it began"),
        (["--outage", "2026-12-01/1d", "--misfire", "none"], "is none of latest, all, skip"),
        (["--outage", "2026-12-01/1d", "--fail-on", "moved"], "exclude each other"),
    ],
)
def test_wrong_usage_is_reported_before_anything_is_read(
    capsys: Captured, args: list[str], message: str
) -> None:
    assert run(["rehearse", *args]) == 2
    assert message in capsys.readouterr().err
