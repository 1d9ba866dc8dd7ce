"""Results of applying a file's jobs and monitors."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from tocsin.cli.common.failure import CommandFailed


class Outcome(StrEnum):
    """What became of something."""

    CREATED = "created"
    UPDATED = "updated"
    UNCHANGED = "unchanged"
    DELETED = "deleted"
    FAILED = "failed"


@dataclass(frozen=True, kw_only=True, slots=True)
class Applied:
    """One job or monitor of the file, and what became of it."""

    name: str
    kind: str = "job"
    outcome: Outcome
    changes: Sequence[str] = ()
    """The fields that differ from before."""
    failure: CommandFailed | None = field(default=None)
    id: str | None = None
    """What it is called for ever; ``None`` where that is not known."""

    @classmethod
    def refused(cls, name: str, kind: str, failure: CommandFailed) -> "Applied":
        """What the server does not take."""
        return cls(name=name, kind=kind, outcome=Outcome.FAILED, failure=failure)

    def to_json(self) -> dict[str, Any]:
        """For programs."""
        shown: dict[str, Any] = {"name": self.name, "result": self.outcome.value}
        if self.kind != "job":
            shown["kind"] = self.kind
        if self.changes:
            shown["changes"] = list(self.changes)
        if self.failure is not None:
            shown["error"] = getattr(self.failure, "problem", {"detail": self.failure.message})
        return shown
