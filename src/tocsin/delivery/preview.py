"""Request previews with secrets masked."""

import re
from collections.abc import Mapping
from typing import Final

import orjson

from tocsin.delivery.request import (
    CompiledTarget,
    standard_headers,
)
from tocsin.domain.calls.placeholder_values import CannotRender, placeholder_values
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.secrets import redaction
from tocsin.domain.secrets.credential_names import is_credential_name
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.secrets.redaction import mask_parameters, mask_sensitive
from tocsin.domain.targets.http import BodyKind, HttpTarget
from tocsin.services.jobs.trial_calls import RedactedRequest

MASK: Final = "••••••"
MAX_BODY: Final = 16_384
"""Characters of a body that are shown."""

_SCHEME = re.compile(r"(Bearer|Basic|Digest|Token)\s+", re.IGNORECASE)


class _MaskedValues(dict[str, str]):
    """Template values with a mask for missing keys, such as secrets."""

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values = values

    def __missing__(self, name: str) -> str:
        try:
            return self._values[name]
        except KeyError, CannotRender:
            return MASK


def preview_request(
    job: Job, execution: Execution, number: int, at: Millis, *, sampled: bool = False
) -> RedactedRequest | None:
    """Render an attempt's HTTP request with secrets masked; ``None`` for other target kinds."""
    target = job.spec.target
    if not isinstance(target, HttpTarget):
        return None
    compiled = CompiledTarget(target)
    values: Mapping[str, str] = _MaskedValues(placeholder_values(job, execution, number))
    try:
        kind, body = compiled.execution_body(execution, values)
    except CannotRender as error:
        kind, body = BodyKind.JSON, f"({error})".encode()
    headers = [
        *compiled.headers(values, kind),
        *_standard_header_pairs(execution, number, at, sampled),
    ]
    try:
        text = _mask_body(body.decode())
    except UnicodeDecodeError:
        text = f"({len(body):,} bytes that are not text)"
    return RedactedRequest(
        method=target.method,
        url=mask_parameters(compiled.url(values)).replace(redaction.MASK, MASK),
        headers=[(name, _mask_header_value(name, value)) for name, value in headers],
        body=text[:MAX_BODY],
        truncated=len(text) > MAX_BODY,
    )


def _standard_header_pairs(
    execution: Execution, number: int, at: Millis, sampled: bool
) -> list[tuple[str, str]]:
    lines = standard_headers(execution, number, at).splitlines()
    headers = [(name, value) for name, _, value in (line.partition(": ") for line in lines)]
    # The span id is random per call and not stored, so it is omitted.
    return [
        (
            name,
            f"{value[:36]}…-{'01' if sampled else value[-2:]}" if name == "traceparent" else value,
        )
        for name, value in headers
    ]


def _mask_body(text: str) -> str:
    try:
        value = orjson.loads(text)
    except orjson.JSONDecodeError:
        return mask_credentials(f"?{text}")[1:]  # A form is written like a query.
    masked = mask_sensitive(value)
    return text if masked == value else orjson.dumps(masked).decode().replace(redaction.MASK, MASK)


def _mask_header_value(name: str, value: str) -> str:
    if not is_credential_name(name):
        return mask_credentials(value)
    scheme = _SCHEME.match(value)
    return MASK if scheme is None else f"{scheme[0]}{MASK}"
