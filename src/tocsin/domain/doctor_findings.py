"""What a check of the surroundings reports."""

from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from typing import Any, Literal, TypeAlias


@dataclass(frozen=True, kw_only=True, slots=True)
class Finding:
    """Something that needs an operator's attention, and what to do about it."""

    code: str
    problem: str
    remedy: str

    def __str__(self) -> str:
        return f"{self.problem}; {self.remedy}"


FindingReporter: TypeAlias = Callable[[Finding], None]


@dataclass(frozen=True, kw_only=True, slots=True)
class CheckResult:
    """The outcome of one check of ``tocsin doctor``."""

    findings: Sequence[Finding] = ()
    detail: str = ""
    """What was examined or measured, or why the check was skipped."""
    skipped: bool = False

    @property
    def status(self) -> Literal["ok", "attention", "skipped"]:
        """The outcome in one word."""
        return "attention" if self.findings else "skipped" if self.skipped else "ok"

    def to_json(self, name: str) -> dict[str, Any]:
        """Encode the result as the API and ``--json`` show it."""
        findings = [asdict(finding) for finding in self.findings]
        return {"name": name, "status": self.status, "detail": self.detail, "findings": findings}
