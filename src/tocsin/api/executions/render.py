"""JSON rendering of executions."""

from collections.abc import Mapping, Sequence
from typing import Any, cast

from msgspec.structs import replace

from tocsin.api.executions.schemas import (
    AwaitedParentOut,
    ExecutionOut,
    ExecutionSummary,
    OpenAttemptOut,
    OutputChunkOut,
    OutputOut,
)
from tocsin.domain.deferred.attempts import DeferredAttempt, Phase
from tocsin.domain.dependencies.model import Need
from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.jobs.codec import attempts_to_json
from tocsin.domain.monitors.state import Outage, find_outage_at
from tocsin.domain.period_report.verdicts import may_be_held_up
from tocsin.domain.stats.counters import lateness
from tocsin.domain.targets.description import AttemptDescription
from tocsin.domain.wording.runs import (
    RUN_WORDS,
    describe_handler_skip,
    describe_next_attempt,
    describe_outage,
)
from tocsin.services.common.scope import CallerScope
from tocsin.services.executions.service import OutputPage


def summary_json(execution: Execution) -> ExecutionSummary:
    """Render an execution as JSON, without its list of attempts."""
    attempts = execution.attempts
    first, last = execution.first_started_attempt, attempts[-1] if attempts else None
    summary: ExecutionSummary = {
        "id": execution.id,
        "job_id": execution.job_id,
        "job_name": execution.job_name,
        "job_version": execution.job_version,
        "fire_time": format_instant(execution.fire_time),
        "due": format_instant(execution.due),
        "trigger": execution.trigger,
        "state": execution.state,
        "reason": execution.reason,
        "queued": execution.queued,
        "available_at": format_optional(execution.available_at),
        "skipped_until": format_optional(execution.skipped_until),
        "skipped_count": execution.skipped_count,
        "retry_of": execution.retry_of,
        "attempt_count": len(attempts),
        "started_at": None if first is None else format_instant(first.started_at),
        "finished_at": format_optional(execution.finished_at),
        "duration_ms": execution_duration_ms(execution),
        "lateness_ms": lateness(execution),
        "http_status": None if last is None else last.http_status,
        "error_kind": None if last is None else last.error_kind,
        "error": None if last is None else last.error,
        "node": None if last is None else last.node,
    }
    if execution.reason is not None:
        summary["reason_text"] = RUN_WORDS[execution.reason].text
    if memory := execution.peak_memory_bytes:
        summary["peak_memory_bytes"] = memory
    if execution.is_repair:
        summary["repair"] = True
    if execution.context is not None and (wait := execution.context.wait) is not None:
        summary["parents"] = [_need_json(need) for need in wait.needs]
        if execution.awaits_parents and wait.until:
            summary["wait_until"] = format_instant(wait.until)
    return summary


def _need_json(need: Need) -> AwaitedParentOut:
    return {
        "kind": "job" if need.kind == "job" else "monitor",
        "id": need.id,
        "name": need.name,
        "on": "missed" if need.standby else "succeeded",
        "fire_time": format_optional(need.period),
        "since": format_optional(need.since),
        "met": need.met,
    }


def execution_json(
    execution: Execution, scope: CallerScope, latest: AttemptDescription | None = None
) -> ExecutionOut:
    """Render an execution as JSON for a caller, including all its attempts."""
    execution = scope.mask_run(execution)
    rendered = cast("ExecutionOut", summary_json(execution))
    public = [replace(attempt, work_hash="") for attempt in execution.attempts]
    rendered["attempts"] = cast("list[Any]", attempts_to_json(public))
    for attempt, encoded in zip(execution.attempts, rendered["attempts"], strict=True):
        if attempt.shares:
            shares = {runner: _share_json(share) for runner, share in attempt.shares.items()}
            encoded["details"] = encoded["details"] | {"runners": shares}
    if (last := execution.last_started_attempt) is not None and last.outputs:
        rendered["outputs"] = last.outputs
    if execution.original_fire_time is not None:
        rendered["original_fire_time"] = format_instant(execution.original_fire_time)
    if execution.input is not None:
        rendered["has_body"] = True
    if (context := execution.context) is not None:
        if starter := context.started_by:
            rendered["started_by"] = {"type": starter.type, "name": starter.name}
        if context.params:
            rendered["params"] = context.params
        if context.inherited:
            rendered["inherited"] = context.inherited
        if context.bound_runners:
            rendered["bound_runners"] = list(context.bound_runners)
        if context.since is not None:
            rendered["since"] = format_instant(context.since)
        if context.runners:
            rendered["runners"] = list(context.runners)
        if context.done_runners:
            rendered["done_runners"] = list(context.done_runners)
        if context.handles:
            rendered["handles"] = context.handles
        if (skipped := context.handler_skipped) or context.handler_run:
            rendered["handler"] = {
                "execution_id": context.handler_run,
                "reason": skipped,
                "reason_text": skipped and describe_handler_skip(skipped),
            }
    if latest is not None:
        rendered["latest_attempt"] = {
            "kind": latest.kind,
            "host": latest.host,
            "started_at": format_optional(latest.started_at),
            "waiting_for": latest.waiting_for,
            "result": latest.result,
            "cause": latest.cause,
            "warning": latest.warning,
        }
    if execution.state is State.PENDING and execution.attempts:
        number = len(execution.attempts) + 1
        rendered["next_attempt"] = {
            "number": number,
            "at": format_optional(execution.available_at),
            "label": describe_next_attempt(number, None if latest is None else latest.max_attempts),
        }
    return rendered


def add_outage(rendered: ExecutionOut, run: Execution, outages: Sequence[Outage]) -> None:
    """Name the outage, if any, that has kept a run from starting when it was due."""
    outage = find_outage_at(outages, run.due) if may_be_held_up(run) else None
    if outage and (run.reason is Reason.MISFIRE or run.due + (lateness(run) or 0) >= outage.end):
        rendered["outage"] = describe_outage(outage)
        if run.reason is Reason.MISFIRE:
            rendered["reason_text"] = rendered["outage"]


def _share_json(share: Mapping[str, Any]) -> Mapping[str, Any]:
    words = RUN_WORDS.get(share.get("reason", ""))
    return {**share, "reason_text": words.text} if words else share


def open_attempt_json(attempt: DeferredAttempt) -> OpenAttemptOut:
    """Render an attempt whose work is still running outside Tocsin."""
    return {
        "number": attempt.number,
        "phase": attempt.phase,
        "waits_for": attempt.deferral.waits_for if attempt.phase is Phase.WAITING else None,
        "started_at": format_instant(attempt.started_at),
        "heartbeat_at": format_optional(attempt.heartbeat_at),
        "deadline_at": format_optional(attempt.deadline_at),
        "silent": attempt.silent,
        "details": attempt.details | ({"worker": attempt.worker} if attempt.worker else {}),
    }


def output_json(page: OutputPage, offset: int, scope: CallerScope) -> OutputOut:
    """Render the chunks of an execution's output that were read from byte ``offset`` on."""
    items: list[OutputChunkOut] = []
    mask = scope.mask_log(page.execution)
    for chunk in page.chunks:
        items.append(
            {
                "offset": chunk.offset,
                "omitted": chunk.offset - offset,
                "attempt": chunk.attempt,
                "text": mask(chunk.data.decode(errors="replace"), truncated=True),
            }
        )
        offset = chunk.end
    return {"items": items, "next_offset": offset, "more": page.more, "state": page.execution.state}


def execution_duration_ms(execution: Execution) -> float | None:
    """Return the milliseconds from the start of the first attempt to the end of the last.

    Returns ``None`` if the execution is unfinished or never started.
    """
    duration = execution.duration_ms if execution.state.final else None
    return None if duration is None else round(duration, 3)
