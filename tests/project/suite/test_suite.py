"""`make test` on small projects: what it skips, installs, reruns and reports."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.processes.process import WaitTimeout
from tests.support.suite import needs
from tests.support.suite.plugin import is_timeout

HEAD = """
import pathlib, pytest
from tests.support.processes.process import WaitTimeout

def first_run():
    with pathlib.Path("runs").open("a") as runs:
        runs.write("x")
        return runs.tell() == 1
"""


@pytest.fixture
def suite(tmp_path, pytestconfig):
    options = " ".join(pytestconfig.getini("addopts"))

    def run(source, *arguments, **env):
        (tmp_path / "test_it.py").write_text(HEAD + source)
        (tmp_path / "pytest.ini").write_text(
            f"[pytest]\naddopts = {options} -p tests.support.suite.plugin\n"
            "markers =\n needs\n alone\n exhaustive\n slow\n common_sql\n"
        )
        clean = {
            "CI": "",
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "PYTEST_PLUGINS": "",
            "PYTHONPATH": str(needs.ROOT),
        }
        clean["PATH"] = str(tmp_path)  # No program is found, and none can be installed.
        done = subprocess.run(
            [sys.executable, "-m", "tests.support.suite", *arguments],
            cwd=tmp_path,
            env=os.environ | clean | env,
            capture_output=True,
            text=True,
            check=False,
        )
        return done.returncode, done.stdout.rpartition("first.\n\n")[2] + done.stderr

    return run


def runs(folder: Path) -> int:
    return len((folder / "runs").read_text())


def test_a_test_that_timed_out_is_rerun_once_and_named_as_flaky(suite, tmp_path):
    code, summary = suite("def test_a():\n if first_run(): raise WaitTimeout('x')")
    assert (code, runs(tmp_path)) == (0, 2)
    assert summary.splitlines() == [
        "Flaky: timed out, then passed alone. Find the cause.",
        "  test_it.py::test_a",
        "",
        "1 passed, 0 failed, 0 skipped",
    ]


@pytest.mark.exhaustive
def test_a_second_timeout_is_a_failure(suite, tmp_path):
    code, summary = suite("def test_a():\n first_run()\n raise WaitTimeout('x')")
    assert (code, runs(tmp_path)) == (1, 2)
    assert summary.endswith("0 passed, 1 failed, 0 skipped\n")


@pytest.mark.parametrize(
    "source",
    [
        "def test_a():\n assert not first_run()",
        "def test_a():\n try: assert not first_run()\n finally: raise WaitTimeout('x')",
        "def test_a():\n first_run()\n try: pytest.fail('x')\n finally: raise WaitTimeout('x')",
        "@pytest.fixture\ndef check():\n yield\n assert not first_run()\n"
        "def test_a(check):\n raise WaitTimeout('x')",
    ],
    ids=["alone", "before a timeout", "pytest.fail before a timeout", "after a timeout"],
)
def test_a_failed_assertion_is_never_rerun(suite, tmp_path, source):
    code, summary = suite(source)
    assert (code, runs(tmp_path)) == (1, 1)
    assert "Failed:\n  test_it.py::test_a" in summary


def test_a_test_that_hangs_fails_by_name_and_the_others_run(suite, monkeypatch):
    monkeypatch.delenv("TOCSIN_TEST_SCALE", raising=False)
    source = (
        "def test_hangs():\n import threading; threading.Event().wait()\n"
        "@pytest.mark.parametrize('number', range(200))\ndef test_other(number): pass"
    )
    code, summary = suite(source, "--override-ini=faulthandler_timeout=5")
    assert code == 1
    assert "Failed:\n  test_it.py::test_hangs\n\n200 passed, 1 failed" in summary


def test_workers_run_each_test_once_and_report_each_kind_of_failure(suite, tmp_path):
    source = (
        "@pytest.mark.parametrize('number', range(250))\ndef test_counts(number): first_run()\n"
        "def test_fails(): assert 0\n"
        "def test_part_fails(subtests):\n with subtests.test(): assert 0\n"
        "def test_vanishes():\n import os; os._exit(0)\n"
        "@pytest.mark.alone\ndef test_alone(): first_run()"
    )
    code, summary = suite(source)
    assert (code, runs(tmp_path)) == (1, 251)
    assert sorted(re.findall(r"::test_(\w+)", summary)) == ["fails", "part_fails", "vanishes"]
    assert summary.endswith("251 passed, 3 failed, 0 skipped\n")


def raised(error, *, after=None, cause=None):
    error.__context__, error.__cause__ = after or cause, cause
    error.__suppress_context__ = cause is not None
    return error


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (ExceptionGroup("", [TimeoutError()]), True),
        (raised(WaitTimeout(), cause=ConnectionRefusedError()), True),
        (raised(WaitTimeout(), after=TimeoutError()), True),
        (raised(WaitTimeout(), cause=AssertionError()), False),
        (raised(WaitTimeout(), after=KeyError()), False),
        (raised(WaitTimeout(), after=ExceptionGroup("", [AssertionError()])), False),
        (raised(ExceptionGroup("", [TimeoutError()]), after=AssertionError()), False),
        (ExceptionGroup("", [TimeoutError(), AssertionError()]), False),
    ],
)
def test_a_timeout_that_follows_another_failure_is_no_timeout(error, expected):
    assert is_timeout(error) == expected


NEEDY = """
def test_plain(): pass
@pytest.mark.alone
def test_alone(): pass
@pytest.mark.needs("strace")
def test_program(): pass
@pytest.mark.needs("root", "strace")
def test_feature(): pass
@pytest.mark.exhaustive
def test_exhaustive(): pass
"""


def test_the_summary_lists_what_did_not_run_with_its_command(suite):
    code, summary = suite(NEEDY)
    header, program, feature, exhaustive, _, counts = summary.splitlines()
    assert (code, counts) == (0, "2 passed, 0 failed, 2 skipped")
    assert header == "Not run     Tests  To enable"
    assert program == "strace          1  sudo apt install strace"
    assert feature.split()[:2] == ["root" if sys.platform == "linux" else "linux", "1"]
    assert exhaustive == "exhaustive      1  make test-all"


def test_each_test_runs_in_exactly_one_tier(suite, tmp_path):
    source = NEEDY + (
        "class TestClass:\n @pytest.mark.slow(except_for=['1'])\n"
        " @pytest.mark.parametrize('seed', [1, 2])\n def test_seed(self, seed): pass\n"
        "@pytest.mark.common_sql\n@pytest.mark.parametrize('store', ['sqlite', 'postgres'])\n"
        "def test_on(store): pass"
    )
    ran = {}
    for tier, other in (("fast", "4  make test-slow\n"), ("slow", "3  make test\n")):
        code, summary = suite(source, f"--tier={tier}")
        assert code == 0
        assert other in summary
        durations = (tmp_path / f".tools/durations-{tier}.txt").read_text()
        ran[tier] = set(re.findall(r"::test_(.+)", durations))
    assert ran == {
        "fast": {"plain", "seed[1]", "on[sqlite]"},
        "slow": {"alone", "program", "feature", "seed[2]"},
    }


def test_an_exception_for_a_case_that_does_not_exist_is_refused(suite):
    code, output = suite(
        "@pytest.mark.exhaustive(except_for=['3'])\n"
        "@pytest.mark.parametrize('seed', [1, 2])\ndef test_a(seed): pass"
    )
    assert (code, "test_a has no case ['3']" in output) == (1, True)


@pytest.mark.parametrize(("name", "count"), [("test_a", 2), ("test_a[2]", 1)])
def test_a_named_test_runs_whatever_its_tier(suite, tmp_path, name, count):
    code, _ = suite(
        "@pytest.mark.slow\n"
        "@pytest.mark.parametrize('seed', [1, pytest.param(2, marks=pytest.mark.exhaustive)])\n"
        "def test_a(seed): first_run()\n"
        "@pytest.mark.slow\ndef test_another(): first_run()",
        *("--tier=fast", f"test_it.py::{name}"),
    )
    assert (code, runs(tmp_path)) == (0, count)


def test_a_missing_program_is_a_failure_in_ci(suite):
    code, summary = suite(NEEDY, "--exhaustive", CI="true")
    assert code == 1
    assert summary.endswith(
        "Failed:\n  test_it.py::test_program\n\n3 passed, 1 failed, 1 skipped\n"
    )


@pytest.mark.parametrize(
    ("source", "arguments", "expected", "reason"),
    [
        ("import no_such_module", [], 1, "The tests could not be collected"),
        ("", ["no_such_folder"], 1, "not found: no_such_folder"),
        ("def test_a():\n import os; os._exit(0)", [], 1, "1 tests have no result"),
        ("", [], 5, "No test was selected"),
        ("@pytest.mark.slow\ndef test_a(): pass", ["--tier=fast"], 5, "1  make test-slow"),
    ],
    ids=["broken file", "wrong path", "pytest vanishes", "no tests", "other tier"],
)
def test_a_run_that_proves_nothing_fails_with_a_reason(
    suite, tmp_path, source, arguments, expected, reason
):
    code, summary = suite(source, *arguments)
    assert code == expected
    assert reason in summary
    assert not list(tmp_path.glob(".tools/durations*")), "it would replace those of a real run"


def test_lf_reruns_only_the_tests_that_failed_in_workers(suite):
    source = (
        "@pytest.mark.parametrize('number', range(30))\ndef test_passes(number): pass\n"
        "def test_fails_once(): assert not first_run()"
    )
    assert suite(source)[1].endswith("30 passed, 1 failed, 0 skipped\n")
    assert suite(source, "--lf") == (0, "1 passed, 0 failed, 0 skipped\n")


def test_nothing_is_installed_for_a_test_that_this_machine_cannot_run(monkeypatch):
    monkeypatch.setattr(needs, "_is_present", lambda name: name == "linux")
    assert needs.installable(["linux", "vault"]) == ["linux", "vault"]
    assert needs.installable(["linux", "root", "nftables"]) == []


def test_a_program_is_refused_to_a_test_without_its_marker():
    with pytest.raises(AssertionError, match=r'mark this test with needs\("redis"\)'):
        needs.require("redis")
