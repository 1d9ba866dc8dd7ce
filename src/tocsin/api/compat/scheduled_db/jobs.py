"""Conversion between ``scheduled-db`` jobs and Tocsin jobs."""

import hashlib
import re
from typing import Any

import orjson

from tocsin.api.compat.jobs import get_http_target, unescape_literal
from tocsin.api.compat.request_fields import RequestFields
from tocsin.domain.calls.placeholders import NAMES, Template, escape_placeholders
from tocsin.domain.instant import (
    MAX_INSTANT,
    MIN_INSTANT,
    SECOND,
    Millis,
    format_optional,
    parse_instant,
)
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.json_text import json_text
from tocsin.domain.targets.http import BodyKind
from tocsin.services.common.ids import is_name, looks_like_uuid
from tocsin.services.jobs.targets.http_schema import MAX_BODY
from tocsin.services.monitors.names import derive_name

NAME = "scheduled-db"

FIELD_NAMES = {
    "name": "id",
    "schedule": "last_date",
    "schedule.at": "timestamp",
    "schedule.cron": "cron_expression",
    "schedule.starts_at": "timestamp",
    "schedule.ends_at": "last_date",
    "target": "webhook_url",
    "target.url": "webhook_url",
    "target.body_text": "payload",
    "metadata": "payload",
}
_ONCE, _RECURRING = "unico", "recurrente"
_RETRY: dict[str, Json] = {
    "max_attempts": 3,
    "on": ["connection", "dns", "tls", "protocol", "timeout", "3xx", "4xx", "5xx"],
}
_PLAIN = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d", re.ASCII)
_SECONDS = re.compile(r"\d{1,19}", re.ASCII)


def read_job(body: RequestFields, now: Millis, *, strict: bool) -> dict[str, Any]:
    """Build a job definition from a request body; raise ``InvalidInput`` for invalid fields."""
    body.require("type")
    kind, job_id = body.choice("type", (_ONCE, _RECURRING)), body.text("id", 200)
    at, until = _read_instant(body, "timestamp"), _read_instant(body, "last_date")
    url = body.text("webhook_url")
    schedule: dict[str, Json] = {}
    if kind == _ONCE:
        body.require("timestamp")
        if at is not None and at <= now:
            body.add_error("timestamp", "is not in the future", "out_of_range")
        schedule = {"at": format_optional(at)}
    elif kind == _RECURRING:
        body.require("cron_expression")
        schedule = {
            "cron": body.cron("cron_expression", 5),
            "starts_at": format_optional(at),
            "ends_at": format_optional(until),
        }
    body.raise_if_invalid()
    payload = body["payload"]
    metadata: dict[str, Json] = {} if job_id is None else {"id": job_id}
    if url is None:
        target: dict[str, Json] = {"log": f"{NAME}: {{{{ job_name }}}}"}
        metadata["payload"] = payload
    else:
        target = {
            "url": escape_placeholders(url),
            "headers": {"Content-Type": "application/json"},
            "body_text": _webhook_body(job_id, str(kind), payload, strict=strict),
            "timeout": "5m",
        }
    return {"schedule": schedule, "target": target, "retry": _RETRY, "metadata": metadata}


def job_json(job: Job) -> dict[str, Json]:
    """Render a job in the JSON format of the ``scheduled-db`` API."""
    schedule, call = job.spec.schedule, get_http_target(job)
    once = schedule.is_once
    at = schedule.at if once else schedule.starts_at
    rendered: dict[str, Json] = {
        "id": get_client_job_id(job),
        "type": _ONCE if once else _RECURRING,
        "timestamp": epoch_seconds(at),
        "created_at": epoch_seconds(job.created_at),
        "webhook_url": None if call is None else unescape_literal(call.url),
        "payload": _extract_payload(job),
    }
    if not once:
        rendered |= {
            "cron_expression": job.spec.schedule.expression,
            "last_date": epoch_seconds(schedule.ends_at),
        }
    return rendered


def get_client_job_id(job: Job) -> str:
    """Return the client-assigned id of a job, or else Tocsin's id."""
    named = job.spec.metadata.get("id")
    return named if isinstance(named, str) and derive_job_name(named) == job.name else job.id


def derive_job_name(job_id: str) -> str:
    """Derive a job name from a client's id, adding a hash if the id is not a valid name."""
    if is_name(job_id):
        return job_id
    hashed = hashlib.blake2b(job_id.encode("utf-8", "surrogatepass"), digest_size=8).hexdigest()
    start = "job" if looks_like_uuid(job_id) else derive_name(job_id, "job")
    return f"{start[:80]}-{hashed}"


def epoch_seconds(instant: Millis | None) -> int | None:
    """Convert a timestamp from milliseconds to Unix seconds, passing ``None`` through."""
    return None if instant is None else instant // SECOND


def _webhook_body(job_id: str | None, kind: str, payload: Json, *, strict: bool) -> str:
    """Build the webhook's JSON body as a text template, so that the fire time is sent as a number.

    ``scheduled-db`` documents the fields ``executed_at`` and ``payload`` but sends ``timestamp``
    and ``data``, so all four are included. If the body would exceed the size limit, the last two
    are omitted, unless ``strict`` is set, in which case saving the job fails.
    """
    name = '"{{ job_id }}"' if job_id is None else escape_placeholders(json_text(job_id))
    time, data = "{{ fire_time_s }}", escape_placeholders(json_text(payload))
    start = f'{{"job_id":{name},"type":"{kind}","executed_at":{time},"payload":{data}'
    both = f'{start},"timestamp":{time},"data":{data}}}'
    return both if strict or len(both.encode()) <= MAX_BODY else f"{start}}}"


def _extract_payload(job: Job) -> Json:
    call = get_http_target(job)
    if call is None:
        return job.spec.metadata.get("payload")
    if call.body_kind is not BodyKind.TEXT:
        return None
    try:
        sent = orjson.loads(
            Template.parse(str(call.decode_body())).render(dict.fromkeys(NAMES, "0"))
        )
    except ValueError, KeyError:
        return None  # The body was edited elsewhere.
    return sent.get("payload") if isinstance(sent, dict) else None


def _read_instant(body: RequestFields, name: str) -> Millis | None:
    """Parse a field given as RFC 3339, Unix seconds or a UTC date and time, or record an error."""
    value = body[name]
    if value is None or value == "":
        return None
    try:
        return _parse_timestamp(value)
    except ValueError:
        body.add_error(name, "is not RFC 3339, seconds since 1970, or YYYY-MM-DD HH:MM:SS (UTC)")
        return None


def _parse_timestamp(value: Any) -> Millis:
    if isinstance(value, str) and not _SECONDS.fullmatch(value):
        return parse_instant(f"{value}Z" if _PLAIN.fullmatch(value) else value)
    number = isinstance(value, str | int | float) and not isinstance(value, bool)
    instant = int(value) * SECOND if number else -1
    if not MIN_INSTANT <= instant <= MAX_INSTANT:
        raise ValueError(f"{value!r} is out of range")
    return instant
