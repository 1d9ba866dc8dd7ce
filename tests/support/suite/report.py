"""The outcome of each test over all runs of pytest, and the summary that ends `make test`."""

import json
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.suite import tiers

SEVERITY = ("passed", "skipped", "timed out", "failed")
"""A test has the worst outcome of its setup, call and teardown."""

COMMANDS = {"fast": "make test", "slow": "make test-slow", "exhaustive": "make test-all"}


@dataclass
class Result:
    outcome: str = "passed"
    seconds: float = 0
    cpu_seconds: float = 0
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
        result.cpu_seconds += phase["cpu_seconds"]
        result.reason = result.reason or phase["reason"].removeprefix("Skipped: ")
    return results


@dataclass
class Report:
    results: dict[str, Result] = field(default_factory=dict)
    flaky: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)
    """Failures that belong to no test: a static check, or pytest itself."""
    tier: str | None = None
    """``None`` if the run has both tiers."""
    left_out: dict[str, int] = field(default_factory=dict)
    """The numbers of selected tests that other ``COMMANDS`` run."""
    overhead: Counter[str] = field(default_factory=Counter)
    """CPU seconds that belong to no test."""

    def having(self, *outcomes: str) -> list[str]:
        return [name for name, one in self.results.items() if one.outcome in outcomes]

    @property
    def failures(self) -> list[str]:
        return self.having("failed", "timed out") + self.errors

    def durations(self) -> str:
        slowest = sorted(self.results.items(), key=lambda pair: -pair[1].cpu_seconds)
        return "     CPU  Elapsed  Test\n" + "".join(
            f"{result.cpu_seconds:8.2f} {result.seconds:8.2f}  {name}\n" for name, result in slowest
        )

    def cpu_table(self) -> str:
        """The CPU seconds of each folder, beside its budget if the run is of one tier."""
        used = self.overhead.copy()
        for name, result in self.results.items():
            used[tiers.folder_of(name)] += result.cpu_seconds
        budgets = Counter(tiers.BUDGETS.get(self.tier, {}))
        budgets["total"] = sum(budgets[name] for name in used)
        lines = ["CPU seconds     Used" + ("  Budget" if self.tier else "")]
        for name, seconds in [*used.most_common(), ("total", used.total())]:
            line = f"{name:14}{seconds:6.0f}"
            if self.tier:
                excess = round(seconds) - budgets[name]
                line += f"{budgets[name]:8}" + (f"  {excess} over" if excess > 0 else "")
            lines.append(line)
        return "\n".join(lines)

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
        for group, command in COMMANDS.items():
            if group in self.left_out:
                rows.append((group, self.left_out[group], command))
        if not rows:
            return []
        rows.insert(0, ("Not run", "Tests", "To enable"))
        width = max(len(group) for group, _, _ in rows)
        return [f"{group:{width}}  {count:>5}  {remedy}".rstrip() for group, count, remedy in rows]
