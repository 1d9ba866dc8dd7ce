"""Creation and update of monitors from the definitions in a file."""

from collections.abc import Callable, Iterator, Sequence

from tocsin.cli.apply.plans import step_error
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult, Definition
from tocsin.cli.files.definitions import MONITORS
from tocsin.cli.remote.client import Client

BATCH = 200
"""The number of monitors sent in one request."""

_OUTCOMES = {"create": ApplyOutcome.CREATED, "update": ApplyOutcome.UPDATED}


def apply_monitors(
    client: Client, monitors: Sequence[Definition], advance: Callable[[], object], *, dry_run: bool
) -> Iterator[ApplyResult]:
    """Apply monitors and yield their results in order, continuing after rejections."""
    for start in range(0, len(monitors), BATCH):
        body = {"resources": {MONITORS: monitors[start : start + BATCH]}}
        plan = client.call("POST", "/plan" if dry_run else "/apply", body=body)
        for step in plan["steps"]:
            advance()
            if error := step_error(step):
                yield ApplyResult.rejected(step["name"], step["kind"], error)
                continue
            yield ApplyResult(
                name=step["name"],
                kind=step["kind"],
                outcome=_OUTCOMES.get(step["action"], ApplyOutcome.UNCHANGED),
                changes=[difference["field"] for difference in step.get("differences", ())],
            )
