"""Execution of the creations, updates and deletions planned by ``tocsin apply``."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any
from uuid import UUID, uuid4

from tocsin.cli.apply.jobs import apply_jobs
from tocsin.cli.apply.monitors import apply_monitors
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult
from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.common.times import now_ms
from tocsin.cli.files.definitions import JOBS, MONITORS
from tocsin.cli.plan.current import CurrentState, get_resource_id
from tocsin.cli.plan.desired import KINDS
from tocsin.cli.plan.planning import build_request_body
from tocsin.cli.plan.steps import PlanAction, PlanStep
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.client import Client
from tocsin.domain.instant import DAY, format_instant

_YEAR = 365 * DAY


def execute_plan(
    current: CurrentState,
    steps: Sequence[PlanStep],
    paused: set[tuple[str, str]],
    advance: Callable[[], object],
) -> list[ApplyResult]:
    """Apply a plan's steps and return their results.

    After a step fails, creations and updates continue, but nothing more is deleted.
    """
    results: list[ApplyResult] = []
    client = current.client
    for kind in KINDS:
        if kind == MONITORS and not _any_failed(steps, results):
            _free_reassigned_ping_ids(current, steps)
        to_save = []
        for step in steps:
            if step.kind != kind or not step.creates_or_updates:
                continue
            if step.action is PlanAction.CREATE and (kind, step.name) in paused:
                results.append(_run_step(client, step, _create_paused))
                advance()
            else:
                to_save.append(step)
        results += _save_resources(client, kind, to_save, advance)
    # A failed resource may be the renamed version of one to delete.
    failed = _any_failed(steps, results)
    for step in steps:
        if step.action is PlanAction.DELETE:
            results.append(
                _run_step(client, step, _reject_deletion if failed else _delete_resource)
            )
            failed = results[-1].failure is not None  # It may refer to later deletions.
            advance()
        elif step.action is PlanAction.REFUSE:
            assert step.failure is not None  # noqa: S101  # a rejected step always has one
            results.append(ApplyResult.rejected(step.name, step.singular_kind, step.failure))
    return results


def _any_failed(steps: Sequence[PlanStep], results: Sequence[ApplyResult]) -> bool:
    return any(one.failure for one in results) or any(step.failure for step in steps)


def _free_reassigned_ping_ids(current: CurrentState, steps: Sequence[PlanStep]) -> None:
    """Give a random ping id to each monitor whose ping id the plan assigns to another monitor.

    This happens in a rename. Ping ids are unique, so the old monitor must release its id first.
    """
    monitors = [step for step in steps if step.kind == MONITORS]
    new_holders = {
        str(UUID(ping_id)): step.name
        for step in monitors
        if step.creates_or_updates and (ping_id := step.definition.get("ping_id"))
    }
    for step in monitors if new_holders else ():
        if step.action is PlanAction.KEEP and step.definition.get("ping_id"):
            continue  # The file uses the id twice, which the server rejects.
        url = current.resources(MONITORS).get(step.name, {}).get("ping_url") or ""
        if new_holders.get(url.rpartition("/")[2], step.name) != step.name:
            body = {"ping_id": str(uuid4())}
            current.client.call("PATCH", resource_path(MONITORS, step.name), body=body)


def _save_resources(
    client: Client, kind: str, steps: Sequence[PlanStep], advance: Callable[[], object]
) -> Iterator[ApplyResult]:
    if not steps:
        return
    if kind in {JOBS, MONITORS}:
        send = apply_jobs if kind == JOBS else apply_monitors
        yield from send(client, [one.definition for one in steps], advance, dry_run=False)
        return
    for step in steps:
        yield _run_step(client, step, _put_resource)
        advance()


def _put_resource(client: Client, step: PlanStep) -> ApplyResult:
    body = build_request_body(step.definition)
    response = client.exchange("PUT", resource_path(step.kind, step.name), body=body)
    outcome = ApplyOutcome.CREATED if response.status_code == 201 else ApplyOutcome.UPDATED
    resource_id = get_resource_id(response.json())
    return ApplyResult(name=step.name, kind=step.singular_kind, outcome=outcome, id=resource_id)


def _create_paused(client: Client, step: PlanStep) -> ApplyResult:
    """Create a job or monitor in the paused state.

    A job is first scheduled a year ahead, so that it cannot fire before the pause takes effect.
    """
    definition = step.definition
    path = resource_path(step.kind, step.name)
    if step.kind == JOBS:
        far = {"at": format_instant(now_ms() + _YEAR)}
        client.call("POST", "/jobs", body={**definition, "schedule": far})
        try:
            client.call("POST", f"{path}/pause")
            created: dict[str, Any] = client.call("PUT", path, body=definition)
        except CommandFailed:
            client.call("DELETE", path)  # or the next apply would make it an active one
            raise
    else:
        created = client.call("PUT", path, body=definition)
        client.call("POST", f"{path}/pause")
    return ApplyResult(
        name=step.name, kind=step.singular_kind, outcome=ApplyOutcome.CREATED, id=created["id"]
    )


def _delete_resource(client: Client, step: PlanStep) -> ApplyResult:
    client.call("DELETE", resource_path(step.kind, step.name))
    return ApplyResult(name=step.name, kind=step.singular_kind, outcome=ApplyOutcome.DELETED)


def _reject_deletion(_client: Client, _step: PlanStep) -> ApplyResult:
    raise usage_error("nothing is deleted while something is refused")


def _run_step(
    client: Client, step: PlanStep, operation: Callable[[Client, PlanStep], ApplyResult]
) -> ApplyResult:
    try:
        return operation(client, step)
    except CommandFailed as failure:
        if failure.exit_code is ExitCode.UNREACHABLE:
            raise
        return ApplyResult.rejected(step.name, step.singular_kind, failure)
