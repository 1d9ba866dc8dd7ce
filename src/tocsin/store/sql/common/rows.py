"""Conversion between domain values and table rows.

Decoding does not validate, since this module wrote the rows. An unreadable job or execution raises
``StoreCorrupt``, and the caller decides whether to skip it.
"""

import json
from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import asdict
from functools import lru_cache
from typing import Any, TypeAlias

import msgspec
import structlog
from msgspec.structs import replace

from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind
from tocsin.domain.executions.run_context import context_from_text, context_to_text
from tocsin.domain.jobs.codec import attempts_from_json, attempts_to_json, spec_from_json, spec_text
from tocsin.domain.jobs.model import Job, JobSpec, JobStatus, Json
from tocsin.domain.jobs.sizes import LARGE_SIZE, decoded_size
from tocsin.domain.json_text import json_text
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.stats.counters import ExecutionCounters
from tocsin.domain.targets.http import EncodedBody
from tocsin.store.port import IdempotentRequest, Node
from tocsin.store.sql.common.tables import requests

log = structlog.stdlib.get_logger("tocsin.store")

Row: TypeAlias = Sequence[Any]

UNREADABLE = (ValueError, KeyError, TypeError, AttributeError)
"""The errors raised by decoding corrupt JSON."""

EXECUTION_WIDTH = 25
"""The number of ``EXECUTION_COLUMNS``."""

_BY_STATE = {state.value: state for state in State}
_BY_REASON: dict[str | None, Reason | None] = {None: None} | {
    reason.value: reason for reason in Reason
}
_BY_TRIGGER = {trigger.value: trigger for trigger in TriggerKind}
_BY_STATUS = {status.value: status for status in JobStatus}

_MEMBERS = msgspec.json.Decoder(dict[str, msgspec.Raw])


# --- JSON ---------------------------------------------------------------------------------------

dump_json = json_text
"""JSON that every database can store as text."""


def load_json(text: str) -> Any:
    """Decode ``dump_json``'s output. Unlike orjson, msgspec keeps large integers exact."""
    try:
        return msgspec.json.decode(text)
    except msgspec.DecodeError, ValueError:  # It rejects lone surrogates.
        return json.loads(text)


def sanitize_text(text: str) -> str:
    """Replace NUL and lone surrogates, for columns that are only used in filters."""
    if not text.isascii():
        text = text.encode("utf-8", "replace").decode()
    return text.replace("\0", " ")


# --- jobs ---------------------------------------------------------------------------------------


def job_row(job: Job, written: str | None = None) -> tuple[Any, ...]:
    """Encode a ``jobs`` row in column order; ``written`` is the definition's JSON, if known."""
    spec = spec_text(job.spec) if written is None else written
    return (
        job.id,
        job.namespace,
        job.name,
        job.spec.schedule.kind_name,
        job.status._value_,  # faster than ``value``
        job.version,
        job.created_at,
        job.updated_at,
        len(spec) if spec.isascii() else len(spec.encode()),
        build_search_text(job),
        spec,
    )


def job_from_row(row: Row) -> Job:
    """Decode a job from a ``READ_JOB_COLUMNS`` row."""
    job_id, namespace, name, status, version, created_at, updated_at, spec = row[:8]
    paused_version, paused_at, paused_until, skipped_fire_at = row[8:]
    try:
        return Job(
            id=job_id,
            namespace=namespace,
            name=name,
            spec=spec_from_json(parse_definition(spec)),
            status=_BY_STATUS[status],
            version=version,
            created_at=created_at,
            updated_at=updated_at,
            paused_version=paused_version,
            paused_at=paused_at,
            paused_until=paused_until,
            skipped_fire_at=skipped_fire_at,
        )
    except UNREADABLE as error:
        raise _corrupt_row_error(f"job {name!r} ({job_id})", error) from error


def parse_definition(text: str) -> Any:
    """Parse a stored definition. The JSON body of a large one stays encoded."""
    if decoded_size(text) <= LARGE_SIZE:
        return load_json(text)
    try:
        fields = _MEMBERS.decode(text)
        target = _MEMBERS.decode(fields.pop("target"))
        body = target.pop("body", None)
        data = _decode_members(fields) | {"target": _decode_members(target)}
    except msgspec.DecodeError, ValueError:  # It rejects lone surrogates.
        return load_json(text)
    if body is not None:
        data["target"]["body"] = EncodedBody(str(body, "utf-8"))
    return data


def _decode_members(members: Mapping[str, msgspec.Raw]) -> dict[str, Any]:
    return {name: msgspec.json.decode(raw) for name, raw in members.items()}


def job_with_status(job: Job, status: str) -> Job:
    """Return the job with the given status; a cached job may have completed since it was read."""
    return job if job.status == status else replace(job, status=_BY_STATUS[status])


def build_search_text(job: Job) -> str:
    """Join a job's name, description and target into case-folded text for searching.

    It has no credentials, which a viewer could otherwise find out letter by letter.
    """
    target = mask_credentials(job.spec.target.search_text)
    return fold_case(f"{job.name}\x1f{job.spec.description}\x1f{target}")


def fold_case(text: str) -> str:
    """Normalize text for case-insensitive search."""
    return sanitize_text(text.casefold())


def storable_job_tags(spec: JobSpec) -> AbstractSet[str]:
    """Return a definition's tags as stored in ``job_tags``."""
    return _storable_tags(spec.tags)


# Jobs in a batch usually share their tags.
@lru_cache(maxsize=1_024)
def _storable_tags(tags: tuple[str, ...]) -> frozenset[str]:
    return frozenset(map(sanitize_text, tags))


def parse_stored_tags(spec: str) -> set[str] | None:
    """Return the tags in a definition's JSON as stored in ``job_tags``; ``None`` if corrupt."""
    try:
        return {sanitize_text(tag) for tag in load_json(spec)["tags"]}
    except ValueError, KeyError, TypeError:
        return None


def timer_row(timer: Timer) -> tuple[Any, ...]:
    """Encode a ``timers`` row in column order."""
    return (timer.job_id, timer.fire_at, timer.due_at, timer.lane, timer.exact)


# --- executions ---------------------------------------------------------------------------------


def execution_row(execution: Execution) -> tuple[Any, ...]:
    """Encode an ``executions`` row in column order."""
    attempts = execution.attempts
    return (
        execution.id,
        execution.job_id,
        execution.state.value,
        execution.finished_at,
        execution.queued,
        execution.owner,
        execution.available_at,
        execution.lane,
        execution.exact,
        None if execution.reason is None else execution.reason.value,
        execution.fire_time,
        execution.due,
        execution.trigger.value,
        execution.namespace,
        execution.job_name,
        execution.job_version,
        execution.retry_of,
        execution.skipped_until,
        execution.skipped_count,
        len(attempts),
        last_error_kind(execution),
        execution.input,
        dump_json(attempts_to_json(attempts)) if attempts else None,
        execution.original_fire_time,
        context_to_text(execution.context),
    )


CLAIMED_COLUMNS = (
    "id",
    "job_id",
    "owner",
    "available_at",
    "lane",
    "exact",
    "fire_time",
    "due",
    "namespace",
    "job_name",
    "job_version",
)
CLAIMED_VALUES = {
    "state": "'claimed'",
    "queued": "false",
    '"trigger"': "'schedule'",
    "attempt_count": "0",
}
"""The constant SQL values that complete a ``first_claim_row``; other columns are null."""


def is_first_claim(execution: Execution) -> bool:
    """Return whether an execution is a newly claimed scheduled run with no optional fields set."""
    return (
        execution.state is _CLAIMED
        and execution.trigger is _SCHEDULE
        and not execution.queued
        and not execution.attempts
        and execution.reason is None
        and execution.finished_at is None
        and execution.input is None
        and execution.context is None
        and execution.retry_of is None
        and execution.skipped_until is None
        and execution.skipped_count is None
    )


def first_claim_row(execution: Execution) -> tuple[Any, ...]:
    """Encode only the columns that a newly claimed execution sets, which halves the cost."""
    return (
        execution.id,
        execution.job_id,
        execution.owner,
        execution.available_at,
        execution.lane,
        execution.exact,
        execution.fire_time,
        execution.due,
        execution.namespace,
        execution.job_name,
        execution.job_version,
    )


# Enum members bound to module names for speed: see domain/value.py.
_CLAIMED = State.CLAIMED
_SCHEDULE = TriggerKind.SCHEDULE


def last_error_kind(execution: Execution) -> str | None:
    """Return the error kind of the last attempt."""
    if not execution.attempts:
        return None
    kind = execution.attempts[-1].error_kind
    return None if kind is None else kind.value


def execution_from_row(row: Row) -> Execution:
    """Decode an execution from a row that begins with ``EXECUTION_COLUMNS``."""
    (
        execution_id,
        job_id,
        state,
        finished_at,
        queued,
        owner,
        available_at,
        lane,
        exact,
        reason,
        fire_time,
        due,
        trigger,
        namespace,
        job_name,
        job_version,
        retry_of,
        skipped_until,
        skipped_count,
        _attempt_count,
        _error_kind,
        request_body,
        attempts,
        original_fire_time,
        context,
    ) = row[:EXECUTION_WIDTH]
    try:
        return Execution(
            id=execution_id,
            job_id=job_id,
            job_name=job_name,
            namespace=namespace,
            job_version=job_version,
            trigger=_BY_TRIGGER[trigger],
            fire_time=fire_time,
            due=due,
            state=_BY_STATE[state],
            reason=_BY_REASON[reason],
            queued=bool(queued),
            available_at=available_at,
            lane=lane,
            exact=bool(exact),
            owner=owner,
            retry_of=retry_of,
            original_fire_time=original_fire_time,
            input=request_body,
            context=None if context is None else context_from_text(context),
            skipped_until=skipped_until,
            skipped_count=skipped_count,
            attempts=() if attempts is None else attempts_from_json(load_json(attempts)),
            finished_at=finished_at,
        )
    except UNREADABLE as error:
        raise _corrupt_row_error(f"execution {execution_id}", error) from error


def decode_execution_counts(text: str) -> ExecutionCounters:
    """Decode per-minute counts, resetting corrupt data so that counting continues."""
    try:
        return ExecutionCounters.from_json(load_json(text))
    except UNREADABLE:
        log.exception("tally.unreadable", remedy="the minute's counts are reset")
        return ExecutionCounters()


def _corrupt_row_error(subject: str, error: Exception) -> StoreCorrupt:
    return StoreCorrupt(
        f"the {subject} cannot be read from its row ({type(error).__name__}: {error}); "
        "restore it from a backup"
    )


# --- nodes and requests -------------------------------------------------------------------------


def node_row(node: Node) -> dict[str, Any]:
    """Encode a ``nodes`` row."""
    text = {"name": sanitize_text(node.name), "address": sanitize_text(node.address)}
    return asdict(node) | text | {"load": encode_node_load(node.load)}


def encode_node_load(load: Json) -> str | None:
    """Serialize a node's self-reported load."""
    return None if load is None else dump_json(load)


def node_from_row(row: Mapping[str, Any]) -> Node:
    """Decode a ``nodes`` row."""
    return Node(**{**row, "load": None if row["load"] is None else load_json(row["load"])})


def request_row(request: IdempotentRequest) -> dict[str, Any]:
    """Encode a ``requests`` row."""
    row = {column.name: getattr(request, column.name) for column in requests.columns}
    return row | {"key": sanitize_text(request.key), "result": dump_json(request.result)}


def request_from_row(row: Mapping[str, Any]) -> IdempotentRequest:
    """Decode a ``requests`` row."""
    return IdempotentRequest(**{**row, "result": load_json(row["result"])})


def try_decode_execution(row: Row) -> Execution | None:
    """Decode an execution row, or log the error and return ``None``."""
    try:
        return execution_from_row(row)
    except StoreCorrupt as error:
        log.error("execution.unreadable", error=str(error))  # noqa: TRY400  # no traceback needed
        return None
