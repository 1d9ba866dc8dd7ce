"""`make test`: install what the selected tests need, run them, and summarize.

Arguments go to pytest. With ``--static``, the linters, the type checkers and the unit tests of
the web UI run too.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.suite import needs
from tests.suite.report import Report, Result, read_results

STATIC_CHECKS = {
    "make lint": ["make", "--silent", "lint"],
    "npm test": [sys.executable, "tools/ui.py", "npm", "test", "--silent", "--", "--reporter=dot"],
}

DURATIONS = Path(".tools/durations.txt")

MAX_WORKERS = 8
"""Each worker collects the tests again and starts a PostgreSQL of its own."""

TESTS_PER_WORKER = 100


class Suite:
    def __init__(self, arguments: list[str], scratch: Path) -> None:
        self._arguments = arguments
        self._scratch = scratch
        self._stops_early = self._has_option(r"-[qvs]*x[qvs]*|--exitfirst|--maxfail.*")
        self.report = Report()

    def run(self, *, static: bool) -> int:
        """Run the tests that share the machine, then those that need it for themselves."""
        with ThreadPoolExecutor(1) as background:
            # The static checks use the UI's packages, and begin while the tests are collected.
            prepared = background.submit(needs.install, ["ui"] if static else [])
            checks = background.submit(_static_checks) if static else None
            tests = self._collect()
            prepared.result()
            needs.install({name for test in tests for name in _installable(test["needs"])})
            shared = [test["id"] for test in tests if not test["alone"]]
            self.report.results |= self._run("Tests", shared, workers=_workers(len(shared)))
            self.report.errors += checks.result() if checks else []
        if not (self._stops_early and self.report.failures):
            alone = [test["id"] for test in tests if test["alone"]]
            self.report.results |= self._run("Tests with clusters, one at a time", alone)
        self._rerun_timeouts()
        lost = [test["id"] for test in tests if test["id"] not in self.report.results]
        if lost and not self.report.failures:
            self.report.errors.append(f"{len(lost)} tests have no result, such as {lost[0]}")
        return 1 if self.report.failures else 0 if tests else 5

    def _collect(self) -> list[dict]:
        plan = self._scratch / "plan.json"
        command = self._pytest("--collect-only", "-qq", f"--plan={plan}")
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode not in {0, 5} or not plan.exists():
            print(done.stdout[-20_000:] + done.stderr, flush=True)
            self.report.errors.append("the tests could not be collected")
            return []
        planned = json.loads(plan.read_text())
        self.report.exhaustive = planned["exhaustive"]
        return planned["tests"]

    def _run(self, title: str, ids: list[str], *, workers: int = 0) -> dict[str, Result]:
        if not ids:
            return {}
        print(f"\n{title}: {len(ids)}", flush=True)
        only, results = self._scratch / "only.json", self._scratch / "results.jsonl"
        only.write_text(json.dumps(ids))
        results.write_text("")
        options = ["--quiet", "-rN", f"--only={only}", f"--results={results}"]
        if "TOCSIN_TEST_SCALE" not in os.environ:  # A longer search may take any time.
            options.append("--override-ini=faulthandler_exit_on_timeout=true")
        if not workers:
            options.append("-n0")
        elif not self._has_option(r"-n.*|--numprocesses.*|--pdb|-[qvx]*s[qvx]*"):
            options += [f"--numprocesses={workers}", "--dist=worksteal"]
        code = subprocess.run(self._pytest(*options), check=False).returncode
        found = read_results(results)
        if code and not Report(found).failures:
            self.report.errors.append(f"pytest exited with {code}")
        return found

    def _rerun_timeouts(self) -> None:
        """Give the tests that only timed out one more run, unless something else failed."""
        timed_out = self.report.having("timed out")
        if timed_out == self.report.failures and not self._stops_early:
            again = self._run("Tests that timed out, once more and alone", timed_out)
            self.report.flaky = Report(again).having("passed")
            self.report.results |= {k: v for k, v in again.items() if v.outcome != "skipped"}

    def _has_option(self, pattern: str) -> bool:
        return any(re.fullmatch(pattern, one) for one in self._arguments)

    def _pytest(self, *options: str) -> list[str]:
        return [sys.executable, "-m", "pytest", *self._arguments, *options]


def _installable(names: list[str]) -> list[str]:
    """A test's needs, unless the machine could not run it anyway."""
    return [] if any(isinstance(one, needs.Feature) for one in needs.missing(names)) else names


def _workers(tests: int) -> int:
    """Two for each core, because many tests wait. A few tests are faster without any."""
    workers = min(2 * (os.cpu_count() or 1), MAX_WORKERS, tests // TESTS_PER_WORKER)
    return workers if workers > 1 else 0


def _static_checks() -> list[str]:
    """Run them, and return the names of those that failed."""
    failed = []
    for name, command in STATIC_CHECKS.items():
        done = subprocess.run(
            command,
            env=os.environ | {"NO_COLOR": "1"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        print(f"\n{name}:\n{done.stdout.rstrip()}", flush=True)
        if done.returncode:
            failed.append(name)
    return failed


def main(arguments: list[str]) -> int:
    began = time.monotonic()
    needs.extend_path()
    with tempfile.TemporaryDirectory() as scratch:
        suite = Suite([one for one in arguments if one != "--static"], Path(scratch))
        code = suite.run(static="--static" in arguments)
    DURATIONS.parent.mkdir(exist_ok=True)
    DURATIONS.write_text(suite.report.durations())
    minutes, seconds = divmod(round(time.monotonic() - began), 60)
    print(f"\nTook {minutes} min {seconds} s. {DURATIONS} lists the slowest tests first.\n")
    print(suite.report.summary())
    return code


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
