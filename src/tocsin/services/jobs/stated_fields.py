"""Which fields of a stored job count as stated when it is edited or exported."""

from collections.abc import Mapping
from typing import Any, Final

from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.executions.unknown_outcomes import PROXY_TIMEOUTS
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.defaults import (
    RETRY_FIELDS,
    SAME_RUNNER,
    SERVER_ERRORS,
    START_TIMEOUT,
    TIMEOUT,
    get_field,
    omit_fields,
    state_same_runner,
)
from tocsin.domain.jobs.model import JobSpec, Overlap, same_json
from tocsin.domain.targets import command
from tocsin.domain.targets.http import HttpTarget
from tocsin.services.jobs.definitions import JobDefaults

_TIMING: Final = ("retry.max_attempts", "retry.initial", "retry.factor", "retry.max")
_TIMEOUTS: Final = frozenset({"timeout", *map(str, PROXY_TIMEOUTS)})


def stated_json(spec: JobSpec) -> dict[str, Any]:
    """Encode a definition without the values that are defaults."""
    return omit_fields(spec_to_json(state_same_runner(spec)), (*spec.defaults, "defaults"))


def omit_unstated(data: object, stored: JobSpec, server: JobDefaults) -> object:
    """Return a job's new definition without the values that it only repeats from a response.

    A client that reads a job, changes it and puts it back sends the list ``defaults`` along, or
    else ``use_defaults`` for an older job. A value that it has changed is stated.
    """
    if not isinstance(data, dict):
        return data
    paths = list(stored.defaults) if data.get("defaults") else []
    if data.get("use_defaults"):
        paths += _list_earlier_defaults(stored, server)
    old = spec_to_json(stored) if paths else {}
    kept = (path for path in paths if same_json(get_field(data, path), get_field(old, path)))
    return omit_fields(data, kept)


def find_patch_base(spec: JobSpec, patch: Mapping[str, Any], server: JobDefaults) -> dict[str, Any]:
    """Return the fields that a patch keeps, unless it sets them."""
    fields = stated_json(spec)
    if patch.get("use_defaults") and get_field(spec_to_json(spec), SAME_RUNNER) is None:
        fields = omit_fields(fields, [SAME_RUNNER])  # Nobody has stated it.
    if not patch.get("preset"):
        return fields
    # The preset's own fields win, and the job retries as a new one with this preset would.
    fields = omit_fields(fields, ("track", "delivery", "overlap"))
    fields = omit_fields(fields, _list_earlier_defaults(spec, server))
    if isinstance(spec.target, HttpTarget):
        fields = omit_fields(fields, _TIMING)
    if on := fields.get("retry", {}).get("on"):
        kept = (SERVER_ERRORS if one == "5xx" else [one] for one in on)
        fields["retry"]["on"] = [one for part in kept for one in part if one not in _TIMEOUTS]
    return fields


def _list_earlier_defaults(spec: JobSpec, server: JobDefaults) -> list[str]:
    """Return the fields whose value is the default of 0.9.0, which did not record what was stated.

    The attempts and delays count only together, so that ``max_attempts: 3`` keeps its meaning
    beside a stated ``initial``.
    """
    if spec.defaults:
        return []
    usual, target = server.retry, spec.target
    request = getattr(target, "request", target)
    has_usual_timing = all(
        getattr(spec.retry, name) == getattr(usual, name)
        for name in RetryPolicy.__struct_fields__
        if name != "on"
    )
    paths = [path for path in RETRY_FIELDS if path != "retry.on"] if has_usual_timing else []
    if spec.retry.on == usual.on:
        paths.append("retry.on")
    if spec.overlap is Overlap.ALLOW:
        paths.append("overlap")
    if spec.misfire.policy is server.misfire.policy:
        paths.append("misfire.policy")
    if isinstance(request, HttpTarget) and request == request.with_default_timeout(server.timeout):
        paths.append(TIMEOUT)
    if isinstance(target, command.CommandTarget) and target.start_timeout == command.START_TIMEOUT:
        paths.append(START_TIMEOUT)
    if isinstance(target, command.CommandTarget) and not target.same_runner:
        paths.append(SAME_RUNNER)
    return paths
