"""The outcome of each test over all runs of pytest, and the summary that ends `make test`."""

import json
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

SEVERITY = ("passed", "skipped", "timed out", "failed")
"""A test has the worst outcome of its setup, call and teardown."""


@dataclass
class Result:
    outcome: str = "passed"
    seconds: float = 0
    reason: str = ""
    """Why it was skipped."""


def read_results(path: Path) -> dict[str, Result]:
    """The tests that ran to their end or failed."""
    phases = list(map(json.loads, path.read_text().splitlines()))
    ended = {one["id"] for one in phases if one["when"] == "teardown" or one["outcome"] == "failed"}
    results: dict[str, Result] = {}
    for phase in (one for one in phases if one["id"] in ended):
        result = results.setdefault(phase["id"], Result())
        result.outcome = max(result.outcome, phase["outcome"], key=SEVERITY.index)
        result.seconds += phase["seconds"]
        result.reason = result.reason or phase["reason"].removeprefix("Skipped: ")
    return results


@dataclass
class Report:
    results: dict[str, Result] = field(default_factory=dict)
    flaky: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)
    """Failures that belong to no test: a static check, or pytest itself."""
    exhaustive: int = 0
    """The number of selected tests that only `make test-all` runs."""

    def having(self, *outcomes: str) -> list[str]:
        return [name for name, one in self.results.items() if one.outcome in outcomes]

    @property
    def failures(self) -> list[str]:
        return self.having("failed", "timed out") + self.errors

    def durations(self) -> str:
        slowest = sorted(self.results.items(), key=lambda pair: -pair[1].seconds)
        return "".join(f"{one.seconds:8.2f}  {name}\n" for name, one in slowest)

    def summary(self) -> str:
        sections = [self._not_run()]
        if self.flaky:
            title = "Flaky: timed out, then passed alone. Find the cause."
            sections.append([title, *(f"  {name}" for name in self.flaky)])
        if self.failures:
            sections.append(["Failed:", *(f"  {name}" for name in self.failures)])
        passed, skipped = len(self.having("passed")), len(self.having("skipped"))
        sections.append([f"{passed} passed, {len(self.failures)} failed, {skipped} skipped"])
        return "\n\n".join("\n".join(lines) for lines in sections if lines)

    def _not_run(self) -> list[str]:
        groups: Counter[tuple[str, str]] = Counter()
        for name in self.having("skipped"):
            for reason in self.results[name].reason.split("; "):
                group, _, remedy = reason.removeprefix("needs ").partition(": ")
                groups[group, remedy] += 1
        rows = [(group, count, remedy) for (group, remedy), count in groups.most_common()]
        if self.exhaustive:
            rows.append(("exhaustive", self.exhaustive, "make test-all"))
        if not rows:
            return []
        rows.insert(0, ("Not run", "Tests", "To enable"))
        width = max(len(group) for group, _, _ in rows)
        return [f"{group:{width}}  {count:>5}  {remedy}".rstrip() for group, count, remedy in rows]
