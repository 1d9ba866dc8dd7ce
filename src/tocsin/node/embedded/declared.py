"""The ``@scheduled`` decorator, and conversion of decorated functions to job definitions."""

import inspect
import json
import logging
import re
from annotationlib import Format
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256
from typing import Any, Unpack, cast

from fastapi import Request, params, routing
from pydantic.fields import FieldInfo

from tocsin.client.definitions import JobFields, job_of
from tocsin.client.logins import is_this_machine
from tocsin.client.reporting import REWRAP_HOOKS, embedded_clients
from tocsin.domain.targets.function import function_capability
from tocsin.node.embedded.defaults import apply_defaults
from tocsin.services.common.ids import is_name
from tocsin.services.jobs.targets.function import ROUTE_FIELDS

log = logging.getLogger("tocsin.functions")


@dataclass(kw_only=True, slots=True)
class JobDeclaration:
    """A function decorated with ``@scheduled``, and its job's fields."""

    function: Callable[..., Any]
    fields: JobFields

    def replace_function(self, wrapper: Callable[..., Any]) -> None:
        """Replace the function with the wrapper that an outer ``@monitored`` decorator created."""
        self.function = wrapper


declared: dict[str, JobDeclaration] = {}


def scheduled[F: Callable[..., Any]](
    name: str | None = None, **job: Unpack[JobFields]
) -> Callable[[F], F]:
    """Declare a job that runs a function or a route, by default under the function's name.

    ::

        @scheduled(cron="0 3 * * *", timezone="Europe/Berlin")
        def clean_up() -> None: ...

    An exception fails the attempt. ``job`` are the fields of the job's definition.
    """
    if callable(cast("object", name)) or not {"schedule", "after"} & job_of(job).keys():
        raise TypeError('missing schedule, such as: @scheduled(cron="0 3 * * *") or on_demand=True')

    def declare(function: F) -> F:
        chosen = name or getattr(function, "__name__", "").strip("_").replace("_", "-").lower()
        if not is_name(chosen):
            raise ValueError(
                f"{chosen!r} is not a valid job name; use a-z, 0-9, '.', '_' and '-', up to "
                '100 characters: @scheduled("clean-up", …)'
            )
        other = declared.get(chosen)
        # A module that is loaded twice declares the same again.
        if other and (
            other.function is function
            or _source_location(other.function) != _source_location(function)
        ):
            raise ValueError(
                f"the job {chosen} is declared twice, first in {_source_location(other.function)}; "
                'give one of them a name: @scheduled("another", …)'
            )
        if other and _code_object(other.function) is _code_object(function):
            log.warning(
                "the job %s is declared again and replaces the earlier declaration; "
                "in a loop, give each job its own name",
                chosen,
            )
        if embedded_clients:
            log.warning("the job %s is declared after the node started, and will not run", chosen)
        declared[chosen] = JobDeclaration(function=function, fields=job)
        with suppress(AttributeError):  # A bound method has no attributes of its own.
            hooks = getattr(function, REWRAP_HOOKS, ())
            setattr(function, REWRAP_HOOKS, (*hooks, declared[chosen].replace_function))
        return function

    return declare


def _code_object(function: Callable[..., Any]) -> Any:
    return getattr(inspect.unwrap(function), "__code__", None)


def _source_location(function: Callable[..., Any]) -> str:
    code = _code_object(function)
    return repr(function) if code is None else f"{code.co_filename}, {code.co_qualname}"


class Program:
    """The ``@scheduled`` jobs of the host program, collected when its node starts.

    Raises ``TypeError`` if a declaration is invalid.
    """

    def __init__(self, name: str, app: Any, address: str | None, defaults: dict[str, Any]) -> None:
        self._defaults = defaults
        self.name, self.app, self._address = name, app, address
        self.functions: dict[str, Callable[..., Any]] = {}
        """The functions that are not routes, by ``PROGRAM/NAME``."""
        self.plain_routes: set[str] = set()
        """The routes that the application runs in a thread, by ``PROGRAM/NAME``."""
        self.jobs = {
            job: self._build_job_definition(job, declaration)
            for job, declaration in declared.items()
        }
        self.has_routes = len(self.functions) < len(self.jobs)
        urls = [job["target"]["url"] for job in self.jobs.values() if "url" in job["target"]]
        self.own_urls = [*filter(is_this_machine, urls), *filter(None, [address])]
        """URLs that need no ``egress_allow``."""
        hashed = sha256(json.dumps(sorted(self.jobs.items()), default=str).encode()).hexdigest()
        self._release = f"release:{name}/{hashed[:12]}"
        self.capabilities = frozenset(
            [self._release, *map(self.job_capability, self.jobs)] if self.jobs else ()
        )
        """What the node publishes: its jobs, and a hash of their definitions."""

    def job_capability(self, job: str) -> str:
        """Return the capability string that nodes advertise if they can run a declared job."""
        return function_capability(f"{self.name}/{job}")

    def is_other_release(self, capabilities: frozenset[str]) -> bool:
        """Whether a node with these capabilities runs another version of this program."""
        return any(
            capability.startswith(f"release:{self.name}/") and capability != self._release
            for capability in capabilities
        )

    def _build_job_definition(self, name: str, declaration: JobDeclaration) -> dict[str, Any]:
        job = apply_defaults(job_of(declaration.fields), self._defaults)
        if (
            job.get("delivery") == "at_most_once"
            and (job.get("retry") or {}).get("max_attempts", 1) > 1
        ):
            log.warning('%s is retried after an exception only with delivery="at_least_once"', name)
        target = job.setdefault("target", {})
        for path, route in _iter_routes(self.app):
            if inspect.unwrap(route.endpoint) is inspect.unwrap(declaration.function):
                methods = getattr(route, "methods", None) or {"POST"}
                target.setdefault("method", "POST" if "POST" in methods else min(methods))
                if "url" not in target and re.search(r"\{\w", path):
                    raise TypeError(f'the route of {name} has parameters: fill in url="{path}"')
                target.setdefault("url", path)
        function, unused = f"{self.name}/{name}", ["redirects"]
        if "url" not in target:
            _require_callable(name, declaration.function, job)
            self.functions[function] = declaration.function
            unused += ROUTE_FIELDS
        elif not target["url"].startswith("/"):
            return job
        elif self._address is not None:
            target["url"] = self._address + target["url"]
            return job
        elif self.app is None:
            raise TypeError(f"{name} calls a path: pass Node(app=…) or Node(address=…)")
        else:
            target["path"] = target.pop("url")
            if not inspect.iscoroutinefunction(inspect.unwrap(declaration.function)):
                self.plain_routes.add(function)
        for field in unused:
            if target.pop(field, None):
                log.warning("%s has no effect on the job %s, which runs in-process", field, name)
        target["function"] = function
        return job


def _iter_routes(app: Any, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for route in routing.iter_route_contexts(getattr(app, "routes", ())):
        path = prefix + (getattr(route, "path", None) or "")
        if getattr(route, "endpoint", None) is None:
            yield from _iter_routes(route, path)
        else:
            yield path, route


def read_signature(function: Callable[..., Any]) -> inspect.Signature:
    """Return the signature of a user's function, whose annotations may name undefined types.

    That is so for a type that is imported under ``if TYPE_CHECKING``.
    """
    return inspect.signature(function, annotation_format=Format.FORWARDREF)


def _require_callable(name: str, function: Callable[..., Any], job: dict[str, Any]) -> None:
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{name} is a generator, which does nothing when it is called")
    given = {"call", *(job.get("params") or ()), *(job["target"].get("arguments") or ())}
    # `run_later` supplies the arguments of a function that has no schedule.
    is_scheduled = not job.get("schedule", {}).get("on_demand") or job.get("after")
    for parameter in read_signature(function).parameters.values():
        is_of_route = (
            isinstance(parameter.default, params.Depends | FieldInfo)
            or parameter.annotation is Request
        )
        lacks = is_of_route or (parameter.default is parameter.empty and is_scheduled)
        is_given = parameter.name in given
        if (
            lacks
            and not is_given
            and parameter.kind not in {parameter.VAR_KEYWORD, parameter.VAR_POSITIONAL}
        ):
            raise TypeError(
                f"{name} needs the argument {parameter.name}; a function takes only `call` and "
                "the job's params, and a route needs its application: Node(app=app)"
            )
