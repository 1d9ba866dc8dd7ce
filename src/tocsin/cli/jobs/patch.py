"""Partial updates of a job through a JSON merge patch."""

from functools import partial
from typing import TYPE_CHECKING, Any

from tocsin.cli.common.failure import usage_error
from tocsin.cli.jobs.definition import HEARTBEAT_FIELDS, OPTIONS
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.repeats import send_after_asking

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


def patch_job(client: Client, path: str, change: dict[str, Any], *, asks: bool) -> dict[str, Any]:
    """Patch a job and return the result. With ``asks``, ask before it repeats a one-off call."""
    headers = {}
    target = change.get("target", {})
    is_replaced = isinstance(target.get("body"), dict)
    if is_replaced or not target.keys().isdisjoint(HEARTBEAT_FIELDS):
        before = client.exchange("GET", path)
        headers = {"If-Match": before.headers["etag"]} if is_replaced else {}
        change = adapt_patch(change, before.json()["target"])
    with errors_with_option_names(OPTIONS | {"name": "--name"}):
        # A recurring job is saved first, because its repeat can still be skipped then.
        is_one_off = asks and (change.get("schedule") or {}).get("at")
        send = partial(send_after_asking, client) if is_one_off else client.call
        saved: dict[str, Any] = send(method="PATCH", path=path, body=change, headers=headers)
    return saved


def adapt_patch(change: dict[str, Any], stored: dict[str, Any]) -> dict[str, Any]:
    """Fit a change to a ``stored`` target: replace its body, and find the place of heartbeats."""
    if (target := change.get("target")) is None:
        return change
    heartbeat = {name: target[name] for name in HEARTBEAT_FIELDS if name in target}
    if heartbeat and _stays_deferred(stored, target):
        target = {name: target[name] for name in target if name not in heartbeat}
        target["deferred"] = heartbeat
    if isinstance(target.get("body"), dict):
        target = {**target, "body": _build_merge_patch(stored.get("body"), target["body"])}
    return {**change, "target": target}


def _stays_deferred(stored: dict[str, Any], change: dict[str, Any]) -> bool:
    """Whether a target has ``deferred``, and a change does not replace it with another kind."""
    from tocsin.domain.targets.registry import TARGETS  # Slow to import.

    new_kind = any(cls.kind in change and cls.kind not in stored for cls in TARGETS)
    return "deferred" in stored and not new_kind


def _build_merge_patch(old: Any, new: Any) -> Any:
    """Build the merge patch (RFC 7396) that turns ``old`` into ``new``."""
    if new is None:
        raise usage_error(
            "--body: a null in an object cannot be sent as a change; use 'jobs apply'"
        )
    if not isinstance(new, dict):
        return new
    before = old if isinstance(old, dict) else {}
    removed = dict.fromkeys(sorted(before.keys() - new.keys()))
    return removed | {
        name: _build_merge_patch(before.get(name), value) for name, value in new.items()
    }
