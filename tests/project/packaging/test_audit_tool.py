"""`make check` fails for a known vulnerability, and warns if the audit could not run."""

import importlib.util
import json
import shlex
import sys
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from tests.support.tables import table

ROOT = Path(__file__).parents[3]
FINE = {"name": "idna", "version": "3.15", "vulns": []}
WEAK = {
    "name": "jinja2",
    "version": "2.4.1",
    "vulns": [
        {"id": "PYSEC-2014-8", "fix_versions": ["2.7.2"], "aliases": [], "description": "x"},
        {"id": "PYSEC-2019-217", "fix_versions": [], "aliases": [], "description": "x"},
    ],
}
UNKNOWN = {"name": "own", "skip_reason": "Dependency not found on PyPI and could not be audited"}
NPM_FINE = {"vulnerabilities": {}, "metadata": {"dependencies": {"prod": 40}}}
ADVISORY = {"title": "Stack overflow", "url": "https://advisories.example/1", "range": "<2.8.3"}
NPM_WEAK = NPM_FINE | {"vulnerabilities": {"yaml": {"via": [ADVISORY]}, "app": {"via": ["yaml"]}}}
NPM_REFUSED = {"message": "405 Method Not Allowed", "error": {"summary": "", "detail": ""}}


@pytest.fixture
def tool(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    monkeypatch.syspath_prepend(ROOT / "tools")
    spec = importlib.util.spec_from_file_location("audit_tool", ROOT / "tools" / "audit.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    monkeypatch.setitem(sys.modules, "audit_tool", module)
    spec.loader.exec_module(module)
    monkeypatch.setattr(module, "STAMP", tmp_path / "stamp.json")
    npm_says(module, monkeypatch, NPM_FINE)
    return module


def npm_says(tool: ModuleType, monkeypatch: pytest.MonkeyPatch, report: object) -> None:
    npm = tool.STAMP.with_name("npm")
    npm.write_text(f"#!/bin/sh\necho {shlex.quote(json.dumps(report))}\n")
    npm.chmod(0o755)
    monkeypatch.setattr(tool.ui, "find_npm", lambda: str(npm))


def output(*packages: Any) -> str:
    return json.dumps({"dependencies": packages, "fixes": []})


@table(
    ("packages", "state", "codes", "said"),
    {
        "no known weakness passes": ([FINE], "clean", (0, 0), "none known of 1 packages"),
        "one weak package fails": (
            [FINE, WEAK],
            "weak",
            (1, 1),
            "jinja2 2.4.1: PYSEC-2014-8 (fixed in 2.7.2)",
        ),
        "a weakness beats a gap": ([UNKNOWN, WEAK], "weak", (1, 1), "jinja2 2.4.1: PYSEC-2019-217"),
        "a gap fails only if strict": ([FINE, UNKNOWN], "partly", (0, 1), "NOT ASKED FOR: own"),
        "an unknown package is not clean": ([UNKNOWN], "unasked", (0, 1), "NOT ASKED FOR"),
        "an empty audit proves nothing": ([], "unasked", (0, 1), "NOT ASKED FOR"),
    },
)
def test_the_audit_output_decides_the_verdict_and_exit_code(
    tool: ModuleType, packages: list[Any], state: str, codes: tuple[int, int], said: str
) -> None:
    verdict = tool.judge(output(*packages), "")
    assert verdict.state == state
    assert (verdict.code(strict=False), verdict.code(strict=True)) == codes
    assert said in verdict.text


@pytest.mark.parametrize("written", ["", "Traceback", "[]", "{}"])
def test_unreadable_output_is_reported_as_an_audit_that_did_not_run(
    tool: ModuleType, written: str
) -> None:
    verdict = tool.judge(written, "a\nConnectionError: Failed to resolve 'pypi.org'\n")
    assert verdict.state == "unasked"
    assert verdict.text.endswith("Failed to resolve 'pypi.org'")
    assert "\n" not in verdict.text


class Uv:
    """Stands in for uv: exports something, and has pip-audit say what the test wants."""

    def __init__(self, folder: Path) -> None:
        self.path = folder / "uv"
        self.asked = folder / "asked"
        self.says(FINE)

    def says(self, *packages: Any) -> None:
        answer = output(*packages)
        self.path.write_text(
            f"#!/bin/sh\n[ $1 = export ] && echo $* > $0.export && echo 'idna==3.15' && exit 0\n"
            f"echo once >> {self.asked}\necho '{answer}'\n"
        )
        self.path.chmod(0o755)

    @property
    def count(self) -> int:
        return len(self.asked.read_text().split()) if self.asked.exists() else 0


def test_the_audit_runs_once_a_day_and_for_each_lock_file(
    tool: ModuleType, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    uv = Uv(tmp_path)
    now = 1_000_000.0
    monkeypatch.setattr(tool.time, "time", lambda: now)
    run = ["--uv", str(uv.path)]
    assert [tool.main(run) for _ in range(3)] == [0, 0, 0]
    assert uv.count == 1
    uv.says(WEAK)
    now += tool.DAY - 1
    assert tool.main(run) == 0
    now += 1
    # A weakness is told each time, and asked for again: it may be fixed by a newer lock file.
    assert [tool.main(run) for _ in range(2)] == [1, 1]
    assert uv.count == 3
    uv.says(UNKNOWN)
    assert [tool.main(run) for _ in range(2)] == [0, 0]
    assert uv.count == 4
    assert tool.main([*run, "--strict"]) == 1
    assert uv.count == 5
    now += tool.HOUR
    uv.says(FINE)
    assert tool.main(run) == 0
    assert uv.count == 6
    other = tmp_path / "package-lock.json"
    other.write_text("other")
    monkeypatch.setattr(tool, "LOCKS", (tool.LOCKS[0], other))
    uv.says(WEAK)
    assert tool.main(run) == 1


def test_missing_uv_fails_only_in_strict_mode(tool: ModuleType, tmp_path: Path) -> None:
    assert tool.main(["--uv", str(tmp_path / "none")]) == 0
    assert tool.main(["--uv", str(tmp_path / "none"), "--strict"]) == 1


def test_the_extras_are_audited(tool: ModuleType, tmp_path: Path) -> None:
    assert tool.main(["--uv", str(Uv(tmp_path).path), "--strict"]) == 0
    assert "--all-extras" in (tmp_path / "uv.export").read_text().split()


@table(
    ("python", "report", "codes", "said"),
    {
        "two clean audits pass": (FINE, NPM_FINE, [0, 0], "none known of 40 npm packages"),
        "a weak npm package fails": (
            FINE,
            NPM_WEAK,
            [1, 1],
            "yaml <2.8.3: Stack overflow, https://advisories.example/1",
        ),
        "a weakness in npm outweighs a gap": (UNKNOWN, NPM_WEAK, [1, 1], "yaml"),
        "a refusal fails if strict": (FINE, NPM_REFUSED, [0, 1], "NOT ASKED FOR, npm audit: 405"),
        "an unreadable report proves nothing": (FINE, [], [0, 1], "NOT ASKED FOR, npm audit"),
        "a weakness in Python outweighs a gap": (WEAK, NPM_REFUSED, [1, 1], "jinja2"),
    },
)
def test_the_npm_packages_are_audited_and_the_worse_verdict_decides(
    tool, tmp_path, monkeypatch, capsys, python, report, codes, said
):
    uv = Uv(tmp_path)
    uv.says(python)
    npm_says(tool, monkeypatch, report)
    assert [tool.main(["--uv", str(uv.path), *strict]) for strict in ([], ["--strict"])] == codes
    assert said in capsys.readouterr().out
