"""A target kind that exists only in tests. ``python -m`` runs the CLI with it registered."""

import asyncio
import runpy
from pathlib import Path
from typing import ClassVar

from typing_extensions import TypedDict

from tocsin.delivery.executors.base import Outcome
from tocsin.delivery.executors.registry import EXECUTORS
from tocsin.domain.calls.placeholders import Template
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.formats import FEATURES, FORMAT, Feature
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.registry import TARGETS
from tocsin.services.jobs.targets.base import TargetSchema, target_problem
from tocsin.services.jobs.targets.registry import SCHEMAS


class PrinterTarget(Target, frozen=True):
    kind: ClassVar[str] = "printer"

    printer: str
    page: str = ""

    def to_json(self):
        return {"printer": self.printer, "page": self.page}

    @classmethod
    def from_json(cls, data):
        return cls(**data)

    @classmethod
    def redact(cls, data):
        return {**data, "page": "(redacted)"}

    @property
    def required_capability(self):
        return f"printer:{self.printer}"

    def is_retryable(self, attempt, policy):
        return attempt.error_kind == "paper_jam"


class Fields(TypedDict, total=False):
    printer: str | None
    page: str | None


def read(data, problems, _defaults):
    if not data["printer"].isalpha():
        problems.append(target_problem("printer", "must consist of letters", "pattern"))
    return PrinterTarget(data["printer"], data.get("page") or "")


class PrinterExecutor:
    """Jams on the first attempt, then writes the page to a file named after the execution."""

    kind = "printer"
    capabilities = frozenset({"printer:lobby"})

    async def execute(self, claim, secrets):
        if not claim.execution.attempts:
            return Outcome(error_kind=ErrorKind.decode("paper_jam"), error="tray 2")
        page = Template.parse(claim.job.spec.target.page).render(secrets)
        await asyncio.to_thread(Path(claim.execution.id).write_text, page)
        return Outcome(details={"printed": [page]})


if __name__ == "__main__":
    FEATURES.append(Feature(FORMAT, "job", "target.printer"))
    TARGETS.append(PrinterTarget)
    SCHEMAS.append(TargetSchema(kind="printer", request=Fields, response=Fields, read=read))
    EXECUTORS.append(PrinterExecutor())
    runpy.run_module("tocsin", run_name="__main__")
