"""Execution of jobs whose target is a Python function in the program that embeds the node."""

import asyncio
import dataclasses
import json
import traceback
from collections.abc import Awaitable, Callable, Iterator, Mapping, Set, ValuesView
from copy import deepcopy
from datetime import UTC, datetime
from functools import partial
from typing import Any, cast, override

import httpx
import structlog
from starlette.types import ASGIApp

from tocsin.client import Received
from tocsin.delivery.compose import RequestComposer, signed_headers
from tocsin.delivery.deliver import classify_status, parse_retry_after
from tocsin.delivery.executors.base import Executor, Outcome
from tocsin.delivery.signing import CannotSign, SignerCache
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.executions.declared_outputs import judge_outputs, read_answer, refuse_secrets
from tocsin.domain.executions.model import ErrorKind, ResponseExcerpt
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.jobs.parameters import resolve_values
from tocsin.domain.numbers.runs import judge_success
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.function import FunctionTarget
from tocsin.node.embedded.declared import Program, read_signature
from tocsin.node.embedded.invoke import FunctionError, FunctionInvoker
from tocsin.node.embedded.runs import FunctionRuns
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import Claim

log = structlog.stdlib.get_logger("tocsin.functions")

MAX_ERROR = 1_000
MAX_TRACEBACK = 8_000
"""Characters that an attempt keeps: the start of the message, the end of the traceback."""


class FunctionExecutor(Executor):
    """Runs an embedding program's functions and routes; an attempt ends when they return."""

    kind = FunctionTarget.kind

    def __init__(
        self,
        vault: Vault,
        *,
        program: Program,
        invoker: FunctionInvoker,
        runs: FunctionRuns,
        now: Callable[[], Millis],
        excerpt: int,
        wait_for_others: Callable[[Job], Awaitable[None]],
    ) -> None:
        self.capabilities = program.capabilities
        self._program, self._invoker, self._runs = program, invoker, runs
        self._composer, self._signers = RequestComposer(vault), SignerCache(vault)
        self._now, self._excerpt = now, excerpt
        self._wait_for_others = wait_for_others

    @override
    async def execute(self, claim: Claim, secrets: Mapping[str, str]) -> Outcome:
        work = partial(self._run_function, claim)
        return await self._runs.run(claim, work, partial(self._wait_for_others, claim.job))

    async def _run_function(self, claim: Claim) -> Outcome:
        execution, target = claim.execution, cast("FunctionTarget", claim.job.spec.target)
        if execution.namespace != DEFAULT_NAMESPACE:
            error = f"only jobs of the namespace {DEFAULT_NAMESPACE} may run functions"
            return Outcome(error_kind=ErrorKind.BLOCKED, error=error, started=False)
        compiled = self._composer.compile(claim.job, target.request)
        url, headers, body, mask = self._composer.render(compiled, claim.job, execution)
        mask = mask or Mask(())
        function = self._program.functions.get(target.function)
        began = self._now()
        try:
            if target.path and self._program.app is not None:
                signer = self._signers.get(execution.namespace, target.request.signing, self._now())
                own = signed_headers(execution, body, signer, self._now()).splitlines()
                pairs = [*headers, *(line.partition(": ")[::2] for line in own)]
                encoded = [(name.encode(), value.encode()) for name, value in pairs]
                request = httpx.Request(target.request.method, url, headers=encoded, content=body)
                response = await self._invoker.run(
                    partial(_send_asgi_request, self._program.app, request),
                    interruptible=target.function not in self._program.plain_routes,
                )
                outcome = self._response_outcome(claim, response, mask)
                return self._check_result(claim, outcome, response.content, began, mask)
            if target.path or function is None:
                error = f"this process does not have {target.path or target.function}"
                return Outcome(error_kind=ErrorKind.CONNECTION, error=error, started=False)
            returned = await self._invoker.run(
                _bind_call_argument(function, claim, body, target.arguments or {})
            )
        except CannotSign as error:
            return Outcome(error_kind=ErrorKind.PROTOCOL, error=str(error), started=False)
        except FunctionError as raised:
            if not isinstance(raised.error, SystemExit) or raised.error.code:
                return _exception_outcome(claim, raised.error, mask)
            returned = None
        keywords = target.request.keywords
        if keywords is None and not claim.job.spec.reads_output:
            return Outcome()
        text = _encode_return_value(returned)
        mismatch = keywords.check(text, "return value") if keywords else None
        outcome = Outcome(
            error_kind=None if mismatch is None else ErrorKind.KEYWORD,
            error=mismatch,
            response=self._build_excerpt(text, mask),
        )
        return self._check_result(claim, outcome, text, began, mask)

    def _check_result(
        self, claim: Claim, outcome: Outcome, text: bytes, began: Millis, mask: Mask
    ) -> Outcome:
        outcome = self._check_numbers(claim, outcome, text, began)
        if not (names := claim.job.spec.outputs):
            return outcome
        found = refuse_secrets(read_answer(names, text.decode(errors="replace")), mask)
        judged = judge_outputs(names, found, outcome, "return a dict with that key")
        return dataclasses.replace(outcome, **judged)

    def _check_numbers(self, claim: Claim, outcome: Outcome, text: bytes, began: Millis) -> Outcome:
        if outcome.error_kind is not None or (rules := claim.job.spec.number_rules) is None:
            return outcome
        readings = rules.read(text, max(0, self._now() - began))
        note = "" if text else "the function returned nothing"
        return dataclasses.replace(outcome, **judge_success(rules, readings, note=note))

    def _response_outcome(self, claim: Claim, response: httpx.Response, mask: Mask) -> Outcome:
        error_kind, error = classify_status(response.status_code, claim.job)
        keywords = cast("FunctionTarget", claim.job.spec.target).request.keywords
        if error is None and keywords and (error := keywords.check(response.content, "response")):
            error_kind = ErrorKind.KEYWORD
        return Outcome(
            error_kind=error_kind,
            error=error,
            http_status=response.status_code,
            response=self._build_excerpt(response.content, mask),
            retry_after=parse_retry_after(response.headers.get("retry-after", ""), self._now()),
        )

    def _build_excerpt(self, body: bytes, mask: Mask) -> ResponseExcerpt:
        truncated = len(body) > self._excerpt
        text = body[: self._excerpt].decode(errors="replace").replace("\0", r"\0")
        return ResponseExcerpt(excerpt=mask(text, truncated=truncated), truncated=truncated)


def _simplify(value: object) -> object:
    """Convert what JSON lacks. The ``str`` of bytes, a set or a generator is not their content."""
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, Set | ValuesView):
        return list(value)
    return {"iterator": str(value)} if isinstance(value, Iterator | range) else str(value)


_encode_json = partial(json.dumps, ensure_ascii=False, default=_simplify)


def _encode_return_value(value: object) -> bytes:
    """Return what a function returned as text to search: itself, or else as JSON."""
    if value is None or isinstance(value, bytes):
        return value or b""
    try:
        text = value if isinstance(value, str) else _encode_json(value)
    except TypeError, ValueError:  # A key that JSON does not allow, or a cycle.
        text = repr(value)
    return text.encode(errors="replace")


def _bind_call_argument(
    function: Callable[..., Any], claim: Claim, body: bytes, given: Mapping[str, Json]
) -> Callable[[], Any]:
    """Pass a function the given arguments, and those of `call` and the parameters that it takes."""
    execution, accepted = claim.execution, read_signature(function).parameters
    context = execution.context or NO_CONTEXT
    params = resolve_values(claim.job.spec.params, context.params, context.inherited)
    arguments: dict[str, object] = {name: params[name] for name in params if name in accepted}
    arguments |= deepcopy(given)  # The job is cached, and the function may change a list.
    if "call" not in accepted:
        return partial(function, **arguments) if arguments else function
    call = Received(
        id=execution.id,
        job=execution.job_name,
        fire_time=datetime.fromtimestamp(execution.logical_time / 1_000, UTC),
        period=datetime.fromtimestamp(execution.nominal_time / 1_000, UTC),
        period_key=execution.period_key,
        attempt=len(execution.attempts) + 1,
        body=body,
        params=params,
    )
    return partial(function, **arguments | {"call": call})


async def _send_asgi_request(app: ASGIApp, request: httpx.Request) -> httpx.Response:
    response = await httpx.ASGITransport(app).handle_async_request(request)
    await response.aread()
    return response


def _exception_outcome(claim: Claim, error: BaseException, mask: Mask) -> Outcome:
    if not isinstance(error, asyncio.CancelledError):
        log.error(
            "function.failed", job=claim.job.name, execution_id=claim.execution.id, exc_info=error
        )

    def clean(lines: list[str]) -> str:
        text = mask("".join(lines)).strip().replace("\0", r"\0")
        return text.encode(errors="backslashreplace").decode()

    message = clean(traceback.format_exception_only(error))
    return Outcome(
        error_kind=ErrorKind.EXCEPTION,
        error=message[:MAX_ERROR],
        response=ResponseExcerpt(excerpt=message[:MAX_ERROR], truncated=len(message) > MAX_ERROR),
        details={
            "exception": type(error).__name__,
            "traceback": clean(traceback.format_exception(error))[-MAX_TRACEBACK:],
        },
    )
