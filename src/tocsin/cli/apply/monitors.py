"""Creation and update of monitors from the definitions in a file."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from tocsin.cli.apply.concurrency import request_thread_pool
from tocsin.cli.apply.dry_run import flatten_fields
from tocsin.cli.apply.results import ApplyOutcome, ApplyResult, Definition
from tocsin.cli.common.failure import CommandFailed, ExitCode, validation_error
from tocsin.cli.common.times import now_ms
from tocsin.cli.files.definitions import MONITORS, READ_ONLY_FIELDS
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.client import Client
from tocsin.domain.errors import InvalidInput
from tocsin.domain.schedule import schedule_from_json

KIND = "monitor"


def apply_monitors(
    client: Client, monitors: Sequence[Definition], advance: Callable[[], object], *, dry_run: bool
) -> list[ApplyResult]:
    """Apply monitors and return their results in order, continuing after rejections."""

    def apply_one(monitor: Definition) -> ApplyResult:
        name = monitor["name"]
        before = client.get_optional(resource_path("monitors", name))
        try:
            if dry_run:
                after = _predict_saved_monitor(monitor, before)
            else:
                after = client.call("PUT", resource_path("monitors", name), body=monitor)
        except CommandFailed as failure:
            if failure.exit_code is ExitCode.UNREACHABLE:
                raise
            advance()
            return ApplyResult.rejected(name, KIND, failure)
        advance()
        if before is None:
            return ApplyResult(
                name=name, kind=KIND, outcome=ApplyOutcome.CREATED, id=after.get("id")
            )
        changes = _changed_fields(before, after)
        outcome = ApplyOutcome.UPDATED if changes else ApplyOutcome.UNCHANGED
        return ApplyResult(
            name=name, kind=KIND, outcome=outcome, changes=changes, id=before.get("id")
        )

    with request_thread_pool() as pool:
        return list(pool.map(apply_one, monitors))


def _predict_saved_monitor(definition: Definition, before: Mapping[str, Any] | None) -> Definition:
    """Compute locally the monitor that a definition would produce.

    Raises ``CommandFailed`` if it is invalid.
    """
    from tocsin.domain.monitors.codec import monitor_spec_to_json
    from tocsin.services.monitors.definitions import read_monitor

    schedule = before and before["schedule"]
    previous = schedule_from_json(schedule) if schedule else None
    try:
        read = read_monitor(definition, now=now_ms(), previous=previous)
    except InvalidInput as error:
        raise validation_error("the definition is not valid", error) from None
    stored = before or {}
    address = str(stored.get("ping_url"))
    return monitor_spec_to_json(read.spec) | {
        "slug": read.slug or stored.get("slug"),
        "ping_url": stored.get("ping_url") if address.endswith(read.ping_id or "") else "new",
    }


def _changed_fields(before: Mapping[str, Any], after: Mapping[str, Any]) -> list[str]:
    """Return the names of a monitor's changed fields, with ``ping_id`` if its URL changed."""
    ignored = {*READ_ONLY_FIELDS[MONITORS], "name", "schedule.description"}
    old, new = (
        {
            name: value
            for name, value in flatten_fields(one)
            # An older server has fewer fields.
            if name not in ignored and name.partition(".")[0] in before
        }
        for one in (before, after)
    )
    changes = [name for name in sorted(old.keys() | new.keys()) if old.get(name) != new.get(name)]
    return [*changes, "ping_id"] if before.get("ping_url") != after.get("ping_url") else changes
