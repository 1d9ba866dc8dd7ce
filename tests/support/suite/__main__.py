"""`make test`: install what the selected tests need, run them, and summarize.

Arguments go to pytest. With ``--static``, the linters, the type checkers and the unit tests of
the web UI run too.
"""

import json
import os
import re
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.suite import needs, tiers
from tests.support.suite.cpu import Finished, run_measured
from tests.support.suite.report import Report, Result, read_results

STATIC_CHECKS = {
    "make lint": ["make", "--silent", "lint"],
    "npm test": [sys.executable, "tools/ui.py", "npm", "test", "--silent", "--", "--reporter=dot"],
}

_STOPS_EARLY = re.compile(r"-[qvs]*x[qvs]*|--exitfirst|--maxfail.*")


class Suite:
    def __init__(self, arguments: list[str], scratch: Path) -> None:
        self._arguments = arguments
        self._scratch = scratch
        self._stops_early = any(map(_STOPS_EARLY.fullmatch, arguments))
        self.report = Report()

    def run(self, *, static: bool) -> int:
        """Run the tests and the static checks side by side, and return the exit code."""
        plan = self._scratch / "plan.json"
        with ThreadPoolExecutor(1) as background:
            checks = background.submit(_static_checks) if static else None
            self.report.results = self._run("--install", "--parallel", f"--plan={plan}")
            for name, check in (checks.result() if checks else {}).items():
                self.report.overhead[tiers.STATIC] += check.cpu_seconds
                if check.code:
                    self.report.errors.append(name)
        if not plan.exists():
            sys.exit("The tests could not be collected. The reason is shown above.")
        planned = json.loads(plan.read_text())
        self.report.tier, self.report.left_out = planned["tier"], planned["left_out"]
        self.report.overhead[tiers.COLLECTION] = planned["cpu_seconds"]
        self._rerun_timeouts()
        lost = [test for test in planned["tests"] if test not in self.report.results]
        if lost and not self.report.failures:
            self.report.errors.append(f"{len(lost)} tests have no result, such as {lost[0]}")
        return 1 if self.report.failures else 0 if planned["tests"] else 5

    def _run(self, *options: str) -> dict[str, Result]:
        results = self._scratch / "results.jsonl"
        results.write_text("")
        command = [sys.executable, "-m", "pytest", *self._arguments, *options]
        command += ["--quiet", "-rN", f"--results={results}"]
        if "--exhaustive" in command:
            command.append("--override-ini=faulthandler_timeout=3600")
        if "TOCSIN_TEST_SCALE" not in os.environ:  # A longer search may take any time.
            command.append("--override-ini=faulthandler_exit_on_timeout=true")
        done = run_measured(command)
        found = read_results(results)
        if done.code not in {0, pytest.ExitCode.NO_TESTS_COLLECTED} and not Report(found).failures:
            self.report.errors.append(f"pytest exited with {done.code}")
        return found

    def _rerun_timeouts(self) -> None:
        """Give the tests that only timed out one more run, unless something else failed."""
        timed_out = self.report.having("timed out")
        if timed_out and timed_out == self.report.failures and not self._stops_early:
            print(f"\nTests that timed out, once more and alone: {len(timed_out)}", flush=True)
            only = self._scratch / "only.json"
            only.write_text(json.dumps(timed_out))
            again = self._run(f"--only={only}")
            self.report.flaky = Report(again).having("passed")
            self.report.results |= {k: v for k, v in again.items() if v.outcome != "skipped"}


def _static_checks() -> dict[str, Finished]:
    needs.install(["ui"])
    checks = {}
    for name, command in STATIC_CHECKS.items():
        checks[name] = run_measured(command, capture=True, NO_COLOR="1")
        print(f"\n{name}:\n{checks[name].output.rstrip()}", flush=True)
    return checks


def _report_costs(report: Report, elapsed: float) -> None:
    durations = Path(f".tools/durations-{report.tier or 'all'}.txt")
    durations.parent.mkdir(exist_ok=True)
    durations.write_text(report.durations())
    print(f"\n{report.cpu_table()}")
    minutes, seconds = divmod(round(elapsed), 60)
    print(f"\nTook {minutes} min {seconds} s. {durations} lists the costliest tests first.\n")


def main(arguments: list[str]) -> int:
    began = time.monotonic()
    needs.extend_path()
    with tempfile.TemporaryDirectory() as scratch:
        suite = Suite([one for one in arguments if one != "--static"], Path(scratch))
        code = suite.run(static="--static" in arguments)
    if suite.report.results:
        _report_costs(suite.report, time.monotonic() - began)
    elif code == pytest.ExitCode.NO_TESTS_COLLECTED:
        print("\nNo test was selected.\n")
    print(suite.report.summary())
    return code


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
