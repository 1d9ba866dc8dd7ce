"""Requests for the server's plan of a file, and for applying it."""

from collections.abc import Mapping
from typing import Any, TypeAlias

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.remote.client import Client
from tocsin.cli.remote.errors import ApiError

Plan: TypeAlias = Mapping[str, Any]
Step: TypeAlias = Mapping[str, Any]
"""A plan and one of its steps, as the API returns them."""

_INTERRUPTED = (
    "Some changes may have been made, and the server may still be making the others. "
    "The same command shows and applies what is left."
)

_STATE_OUTCOME = ("capacity_exceeded", "worker_failed")
"""The errors whose message says whether anything was changed."""


def request_plan(client: Client, request: Mapping[str, Any]) -> Plan:
    """Ask the server what applying a file would do."""
    plan: Plan = client.call("POST", "/plan", body=request)
    return plan


def apply_plan(client: Client, request: Mapping[str, Any], plan: Plan) -> Plan:
    """Apply a file. The server refuses each change that ``plan`` does not have."""
    if not plan["changes"]:
        steps = [step | {"result": "failed"} if "error" in step else step for step in plan["steps"]]
        return {**plan, "steps": steps}
    versions = {step_key(step): step["version"] for step in plan["steps"] if is_change(step)}
    try:
        done: Plan = client.call("POST", "/apply", body={**request, "if_versions": versions})
    except CommandFailed as error:
        if not isinstance(error, ApiError) or (
            error.status >= 500 and error.problem.get("code") not in _STATE_OUTCOME
        ):
            error.hint = _INTERRUPTED
        raise
    return done


def step_key(step: Step) -> str:
    """Return what identifies a step in a plan."""
    return f"{step['kind']}/{step['name']}"


def is_change(step: Step) -> bool:
    """Whether a step creates, updates or deletes its resource."""
    return step["action"] not in {"keep", "refuse"}


def step_error(step: Step) -> ApiError | None:
    """Return why a step is refused or has failed."""
    return ApiError(step["error"]["status"], step["error"]) if "error" in step else None
