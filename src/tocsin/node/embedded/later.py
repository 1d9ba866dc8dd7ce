"""``run_later``: one run of a declared function, with arguments."""

import inspect
import uuid
from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext, suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import orjson

from tocsin.client import Client, Job
from tocsin.client.definitions import plain
from tocsin.client.reporting import embedded_clients
from tocsin.node.embedded.declared import declared, read_signature

_INHERITED = (
    *("retry", "delivery", "pool", "tags", "description", "owner", "links", "notify_output"),
    *("retention", "success_retention", "expect", "track", "on_failure"),
)
"""Not ``misfire``: no later run would make up for this one."""


def run_later(
    function: Callable[..., Any],
    when: datetime | timedelta,
    *,
    args: Sequence[Any] = (),
    kwargs: Mapping[str, Any] | None = None,
    name: str | None = None,
    replace: bool = False,
    client: Client | None = None,
) -> Job:
    """Run a ``scheduled`` function once, at a time or after a delay, and return the new job.

    ::

        run_later(remind, timedelta(hours=1), args=[6], kwargs={"urgent": False})

    Raises ``TypeError`` unless the arguments fit the function and are JSON, and ``Conflict`` if
    ``name`` is taken. With ``replace``, that job gets the new time and arguments instead, and runs
    again if it has run. The default ``client`` is that of this process's node, or else
    ``Client()``.
    """
    if replace and name in declared:
        raise ValueError(f"{name} is the job of a declared function; choose another name")
    own_name = _find_job_name(function)
    arguments = _bind_arguments(function, args, kwargs or {})
    at = plain(datetime.now(UTC) + when if isinstance(when, timedelta) else when)
    client = client or next(reversed(embedded_clients), None)
    with nullcontext(client) if client else Client() as api:
        own = api.jobs.get(own_name).data
        if "function" not in own["target"] or own["target"].get("path"):
            raise TypeError(f"{own_name} is a route; run_later needs a plain function")
        params = own.get("params") or {}
        save = api.jobs.put if replace else api.jobs.create
        return save(
            name or f"{own_name[:80]}-{uuid.uuid4().hex[-12:]}",
            at=at,
            timezone=own["schedule"]["timezone"],
            target={**own["target"], "arguments": arguments},
            params={key: param for key, param in params.items() if key not in arguments},
            **{field: own[field] for field in _INHERITED if own.get(field)},
        )


def _find_job_name(function: Callable[..., Any]) -> str:
    for name, declaration in declared.items():
        if inspect.unwrap(declaration.function) == inspect.unwrap(function):
            return name
    raise TypeError(f"{function!r} is not declared; decorate it with @scheduled(on_demand=True)")


def _bind_arguments(
    function: Callable[..., Any], args: Sequence[Any], kwargs: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the arguments by name, so that they still fit after the function has gained others."""
    signature = read_signature(function)
    given = [parameter for parameter in signature.parameters.values() if parameter.name != "call"]
    arguments: dict[str, Any] = {}
    for name, value in signature.replace(parameters=given).bind(*args, **kwargs).arguments.items():
        kind = signature.parameters[name].kind
        if kind in {inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.VAR_POSITIONAL}:
            raise TypeError(f"{name} cannot be passed by name, which run_later needs")
        arguments |= value if kind is inspect.Parameter.VAR_KEYWORD else {name: value}
    for name, value in arguments.items():
        if not _survives_json(value):
            raise TypeError(
                f"the argument {name} would not arrive as it is; use None, bool, int, float, str, "
                "list, and dict with str keys"
            )
    return arguments


def _survives_json(value: object) -> bool:
    with suppress(TypeError):
        return bool(orjson.loads(orjson.dumps(value)) == value)
    return False
