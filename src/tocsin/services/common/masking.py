"""Masking of likely secrets in definitions, for the audit log.

The log outlives jobs and is read by people who may not see what a job sends. Values are masked by
the names of headers, query parameters and JSON members, at any depth. Placeholders such as ``{{
secret.NAME }}`` are kept. Some URLs, such as chat webhooks, are secrets themselves, so their
random-looking parts are masked too. Unstructured bodies (``body_text``, ``body_base64``) are
recorded by length only.
"""

from collections.abc import Mapping
from typing import Any

import orjson

from tocsin.domain.access.audit import JsonText
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.model import JobSpec, Json
from tocsin.domain.secrets.credential_patterns import may_contain_credentials
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.domain.targets.registry import target_class

MAX_AUDIT_BYTES = 16_384
"""Bytes of an audit entry's old or new value; a larger body or metadata is logged by size."""


def masked_spec(spec: JobSpec, written: str | None) -> Json:
    """Return a job definition as JSON with secrets masked.

    ``written`` is the definition's serialized JSON, if available. It is reused if nothing needs
    masking, which is ten times as fast.
    """
    if (
        spec.target.redacts_by_name_only
        and written is not None
        and len(written) <= MAX_AUDIT_BYTES
        and "\\" not in written  # An escape could hide a name.
        and '"body_' not in written
        and not may_contain_credentials(written)
    ):
        return JsonText(written)
    return masked_definition(spec_to_json(spec))


def masked_definition(definition: Mapping[str, Any]) -> dict[str, Any]:
    """Return a full or partial JSON definition with likely secrets masked."""
    target = definition.get("target")
    if isinstance(target, dict) and _json_size(target.get("body")) > MAX_AUDIT_BYTES:
        # Searching it would take a tenth of a second, and only its size is kept.
        masked = masked_definition({**definition, "target": target | {"body": None}})
        masked = _limit_metadata(masked)
        return masked | {"target": masked["target"] | {"body": _describe_size(target["body"])}}
    redacted = {
        name: target_class(value).redact(value)
        if name == "target" and isinstance(value, dict)
        else mask_sensitive(value)
        for name, value in definition.items()
    }
    return _limit_size(redacted)


def masked_diff(
    before: Mapping[str, Any], after: Mapping[str, Any]
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the old and new values of changed fields, with secrets masked."""
    names = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    return (
        masked_definition({name: before.get(name) for name in names}),
        masked_definition({name: after.get(name) for name in names}),
    )


def _limit_size(redacted: dict[str, Any]) -> dict[str, Any]:
    if _json_size(redacted) <= MAX_AUDIT_BYTES:
        return redacted
    target = redacted.get("target")
    if isinstance(target, dict) and target.get("body") is not None:
        redacted["target"] = target | {"body": _describe_size(target["body"])}
    return _limit_metadata(redacted)


def _limit_metadata(redacted: dict[str, Any]) -> dict[str, Any]:
    if redacted.get("metadata") and _json_size(redacted["metadata"]) > MAX_AUDIT_BYTES // 2:
        redacted["metadata"] = _describe_size(redacted["metadata"])
    return redacted


def _describe_size(value: Any) -> str:
    return f"({_json_size(value):,} bytes of JSON)"


def _json_size(value: Any) -> int:
    try:
        return len(orjson.dumps(value))
    except TypeError:  # integers beyond 64 bits
        return len(str(value))
