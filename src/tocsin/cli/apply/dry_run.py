"""Local validation of a job definition and comparison with the stored job, without saving."""

from collections.abc import Iterator, Mapping
from typing import Any

from tocsin.cli.apply.results import ApplyOutcome, ApplyResult, Definition
from tocsin.cli.common.failure import validation_error
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import Item
from tocsin.domain.codec import spec_to_json
from tocsin.domain.errors import InvalidInput
from tocsin.domain.job import JobSpec
from tocsin.domain.schedule import schedule_from_json

_SERVER_DEFAULTED = {
    "target.timeout",
    "retry.max_attempts",
    "retry.initial",
    "retry.factor",
    "retry.max",
    "retry.jitter",
    "misfire.policy",
}
"""Job fields whose default is a server setting. They are not compared if a file omits them."""


def validate_job(definition: Definition, before: Item | None) -> JobSpec:
    """Validate the new definition of the stored job ``before``, using the server's rules.

    Raises ``CommandFailed`` for an invalid definition.
    """
    from tocsin.services.jobs.definitions import JobDefaults, read_definition

    previous = None if before is None else schedule_from_json(before["schedule"])
    try:
        parsed = read_definition(
            definition, defaults=JobDefaults(), now=now_ms(), previous=previous
        )
    except InvalidInput as error:
        raise validation_error("the definition is not valid", error) from None
    return parsed.spec


def find_changed_fields(definition: dict[str, Any], before: Mapping[str, Any] | None) -> list[str]:
    """Return the fields that would differ from the stored job ``before``.

    Raises ``CommandFailed`` for an invalid definition.
    """
    spec = validate_job(definition, before)
    if before is None:
        return []
    defined = dict(flatten_fields(definition))
    old = dict(flatten_fields(_strip_read_only_fields(before)))
    new = dict(flatten_fields(spec_to_json(spec)))
    return [
        name
        for name in sorted(old.keys() | new.keys())
        if old.get(name) != new.get(name)
        and not (name in _SERVER_DEFAULTED and name not in defined)
    ]


def compare_locally(job: dict[str, Any], before: Mapping[str, Any] | None) -> ApplyResult:
    """Compare a job definition with the stored job, without asking the server.

    The server would reject a job whose secret, pool or credential has not been created yet.
    """
    if before is None:
        return ApplyResult(name=job["name"], outcome=ApplyOutcome.CREATED)
    changes = find_changed_fields(job, before)
    return ApplyResult(
        name=job["name"], outcome=ApplyOutcome.UPDATED, changes=changes, id=before["id"]
    )


def _strip_read_only_fields(response: Mapping[str, Any]) -> dict[str, Any]:
    job = {name: value for name, value in response.items() if name in JobSpec.__struct_fields__}
    job["schedule"] = {
        name: value for name, value in response["schedule"].items() if name != "description"
    }
    return job


def flatten_fields(value: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the dotted path and value of each field in a nested definition, skipping nulls."""
    for name, item in value.items():
        path = f"{prefix}{name}"
        if isinstance(item, dict) and path not in ("target.body", "metadata", "target.headers"):
            yield from flatten_fields(item, f"{path}.")
        elif item is not None:
            yield path, item
