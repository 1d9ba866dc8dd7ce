"""The rule that divides the tests, and the report of their CPU time."""

import subprocess
import sys

import pytest

from tests.support.suite import cpu, needs, tiers
from tests.support.suite.report import Report, Result

BURN = "import time\nwhile time.process_time() < 0.3: pass\n"


@pytest.mark.parametrize(
    ("folder", "given", "expected"),
    [
        ("api", {}, "fast"),
        ("api", {"markers": {"slow"}}, "slow"),
        ("api", {"markers": {"alone"}}, "slow"),
        ("api", {"needs": {"redis"}}, "slow"),
        ("api", {"needs": {"postgres"}}, "fast"),
        ("api", {"needs": {"postgres"}, "parameters": {"postgres"}}, "slow"),
        ("store/jobs", {"needs": {"postgres"}, "parameters": {"postgres"}}, "fast"),
        ("chaos", {}, "slow"),
        ("chaos", {"markers": {"smoke"}}, "fast"),
        ("chaos", {"markers": {"smoke"}, "needs": {"etcd"}}, "slow"),
    ],
)
def test_a_tier_follows_from_folder_markers_needs_and_store(folder, given, expected):
    nothing = {"markers": set(), "needs": set(), "parameters": set()}
    assert tiers.tier_of(f"tests/{folder}/test_a.py::test_a", **nothing | given) == expected


def test_the_rule_and_the_budgets_name_only_what_exists():
    named = tiers.SLOW_FOLDERS.union(*tiers.BUDGETS.values())
    folders = {path.name for path in (needs.ROOT / "tests").iterdir()}
    assert named - folders == {tiers.STATIC, tiers.COLLECTION}
    assert tiers.FAST_NEEDS.issubset(needs.NEEDS)


def test_an_exceeded_budget_is_reported_and_is_no_failure(monkeypatch):
    monkeypatch.setitem(tiers.BUDGETS, "fast", {"api": 10, "unit": 5, "cli": 99})
    results = {
        "tests/unit/test_a.py::test_a": Result(cpu_seconds=1),
        "tests/api/jobs/test_a.py::test_a[/a]": Result(cpu_seconds=8),
        "tests/api/test_b.py::test_b": Result(cpu_seconds=4),
    }
    report = Report(results, tier="fast")
    assert report.cpu_table().splitlines() == [
        "CPU seconds     Used  Budget",
        "api               12      10  2 over",
        "unit               1       5",
        "total             13      15",
    ]
    assert report.failures == []


@pytest.mark.needs("linux")
def test_a_lap_includes_a_grandchild_that_still_runs(monkeypatch):
    monkeypatch.setattr(cpu, "SCAN_INTERVAL", 0)
    meter = cpu.CpuMeter()
    command = ["sh", "-c", '"$@"; true', "sh", sys.executable, "-uc", BURN + "print(); input()"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        shell.stdout.readline()
        seconds = meter.lap()
        shell.communicate(b"\n")
    assert seconds >= 0.25


def test_a_measured_command_has_its_code_output_and_cpu_time():
    done = cpu.run_measured([sys.executable, "-c", BURN + "exit('failed')"], capture=True)
    assert (done.code, done.output) == (1, "failed\n")
    assert done.cpu_seconds >= 0.25
