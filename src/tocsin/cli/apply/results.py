"""Results of applying a file's jobs and monitors."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from tocsin.cli.common.failure import CommandFailed

Definition = dict[str, Any]
"""The definition of one resource, such as a job, as it was read from a YAML or JSON file."""


class ApplyOutcome(StrEnum):
    """What ``tocsin apply`` did to one resource."""

    CREATED = "created"
    UPDATED = "updated"
    UNCHANGED = "unchanged"
    DELETED = "deleted"
    FAILED = "failed"


@dataclass(frozen=True, kw_only=True, slots=True)
class ApplyResult:
    """The result of applying one resource."""

    name: str
    kind: str = "job"
    outcome: ApplyOutcome
    changes: Sequence[str] = ()
    """The names of the fields that changed."""
    failure: CommandFailed | None = None

    @classmethod
    def rejected(cls, name: str, kind: str, failure: CommandFailed) -> ApplyResult:
        """Create the result for a resource that could not be applied."""
        return cls(name=name, kind=kind, outcome=ApplyOutcome.FAILED, failure=failure)

    def to_json(self) -> dict[str, Any]:
        """Return the result as a dictionary for ``--json`` output."""
        fields: dict[str, Any] = {"name": self.name, "result": self.outcome.value}
        if self.kind != "job":
            fields["kind"] = self.kind
        if self.changes:
            fields["changes"] = list(self.changes)
        if self.failure is not None:
            fields["error"] = self.failure.problem
        return fields


def format_totals(counts: Mapping[ApplyOutcome, int]) -> str:
    """Format the number of resources with each outcome, such as ``2 created, 1 failed``."""
    return ", ".join(f"{counts[outcome]} {outcome}" for outcome in ApplyOutcome if counts[outcome])
