"""RFC 9457 error responses, which have stable error codes and reveal no internal details."""

from collections.abc import Callable, Mapping, Sequence
from http import HTTPStatus

import orjson
import structlog
from fastapi import FastAPI
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from tocsin.domain.errors import (
    CapacityExceeded,
    Conflict,
    FieldProblem,
    Forbidden,
    InvalidInput,
    NodeStopping,
    NotFound,
    RateLimitExceeded,
    StoreCorrupt,
    StoreFull,
    StoreLocked,
    StoreLost,
    StoreUnavailable,
    TocsinError,
    WorkerFailed,
    reduce_error,
)
from tocsin.services.common.validation import MAX_PROBLEMS, to_field_problem

log = structlog.stdlib.get_logger("tocsin.api")

MEDIA_TYPE = "application/problem+json"
RETRY_AFTER = "2"
"""Seconds that clients should wait when the store is unavailable."""

MAX_LISTED_ERRORS = 1_000

TITLES = {
    "already_ended": "The execution has ended",
    "already_shown": "The signing key was already revealed",
    "already_exists": "The job already exists",
    "capacity_exceeded": "A limit is reached",
    "cross_site": "The request comes from another site",
    "csrf": "Missing or invalid CSRF token",
    "forbidden": "Permission denied",
    "conflict": "Conflict with the current state",
    "contended": "Too many changes at once",
    "idempotency_key_reused": "The idempotency key was used for another request",
    "in_use": "Other resources need it",
    "internal_error": "Internal server error",
    "invalid_input": "The request is not valid",
    "invalid_json": "The body is not JSON",
    "last_admin": "The last admin key cannot be removed",
    "length_required": "The body has the wrong length",
    "method_not_allowed": "Method not allowed",
    "name_taken": "The name is taken",
    "needs_force": "A list leaves it as it is",
    "no_master_key": "No master key is configured",
    "not_final": "The execution has not ended",
    "not_found": "Not found",
    "not_ready": "This node is not making calls",
    "queue_full": "The job's queue is full",
    "rate_limited": "Too many requests",
    "secret_in_use": "Jobs use the secret",
    "secret_unreadable": "The secret cannot be decrypted",
    "store_corrupt": "The database is damaged",
    "payload_too_large": "The body is too large",
    "store_full": "The store is full",
    "store_unavailable": "The store is not responding",
    "too_many_failures": "Too many invalid keys",
    "stream_idle": "The stream timed out",
    "too_many_readers": "Too many event streams",
    "too_many_streams": "Too many streams of jobs at once",
    "too_many_trials": "Too many test calls at once",
    "unauthorized": "Authentication required",
    "unsupported_media_type": "Unsupported media type",
    "version_mismatch": "The resource has changed",
    "worker_failed": "A worker process has ended",
    "wrong_status": "Not allowed in this status",
}
"""The title of each error code."""

_CONFLICTS = {
    "already_exists": 412,
    "version_mismatch": 412,
    "idempotency_key_reused": 422,
}


class RequestRejected(Exception):
    """An error raised by the HTTP layer, with the status and error code to respond with."""

    def __init__(
        self,
        status: int,
        code: str,
        detail: str,
        *,
        errors: Sequence[FieldProblem] = (),
        headers: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(detail)
        self.status = status
        self.code = code
        self.detail = detail
        self.errors = errors
        self.headers = headers

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle the error for another process."""
        return reduce_error(self)


def problem_response(
    status: int,
    code: str,
    detail: str,
    *,
    errors: Sequence[FieldProblem] = (),
    headers: Mapping[str, str] | None = None,
) -> Response:
    """Build an error response in the RFC 9457 problem details format."""
    body = {
        "type": f"urn:tocsin:problem:{code}",
        "title": TITLES.get(code, HTTPStatus(status).phrase),
        "status": status,
        "detail": detail,
        "code": code,
        "errors": [
            {"field": error.field, "message": error.message, "code": error.code} for error in errors
        ],
    }
    return Response(orjson.dumps(body), status, dict(headers or {}), MEDIA_TYPE)


def error_response(error: TocsinError, *, reading: bool = False) -> Response:
    """Convert a ``TocsinError`` to an HTTP response; set ``reading`` for a read-only request."""
    match error:
        case InvalidInput():
            return _validation_response(error.problems)
        case NotFound():
            return problem_response(404, error.code, str(error))
        case Forbidden():
            return problem_response(403, error.code, str(error))
        case Conflict():
            return problem_response(_CONFLICTS.get(error.code, 409), error.code, str(error))
        case RateLimitExceeded():
            headers = {"Retry-After": str(error.wait)}
            return problem_response(429, error.code, str(error), headers=headers)
        case CapacityExceeded() | StoreFull():
            return problem_response(507, error.code, str(error))
        case WorkerFailed() | NodeStopping():
            headers = {"Retry-After": RETRY_AFTER}
            return problem_response(503, error.code, str(error), headers=headers)
        case StoreLocked():
            detail = (
                "another program has locked the database, such as a shell or a backup; close it "
                "and try again (nothing was changed)"
            )
            return problem_response(503, error.code, detail, headers={"Retry-After": RETRY_AFTER})
        case StoreLost():
            detail = "a file of the database is gone; see the server log (nothing was changed)"
            return problem_response(503, error.code, detail, headers={"Retry-After": RETRY_AFTER})
        case StoreUnavailable():
            detail = "the store did not respond; try again"
            if not reading:
                detail += " (the change may have been made: the same Idempotency-Key makes sure)"
            return problem_response(503, error.code, detail, headers={"Retry-After": RETRY_AFTER})
    log.error("api.store_failed", code=error.code, error=str(error))
    if isinstance(error, StoreCorrupt):
        detail = "a part of the database cannot be read; see the server log"
        return problem_response(500, error.code, detail)
    return internal_error_response()


class ErrorBudget:
    """Bounds a response in which many items have an error each."""

    def __init__(self) -> None:
        self._left = MAX_LISTED_ERRORS

    def shorten(self, error: TocsinError) -> TocsinError:
        """Return an error as it is, or with only its first field once the budget is used up."""
        if not isinstance(error, InvalidInput):
            return error
        if self._left <= 0:
            return InvalidInput(error.problems[:1])
        self._left -= len(error.problems)
        return error


def internal_error_response() -> Response:
    """Build a generic 500 response that reveals no details."""
    return problem_response(500, "internal_error", "see the server log for details")


def _validation_response(errors: Sequence[FieldProblem]) -> Response:
    taken = bool(errors) and all(error.code == "name_taken" for error in errors)
    first = errors[0] if errors else None
    if first is None:
        detail = "the request is not valid"
    else:
        detail = f"{first.field or 'the body'}: {first.message}"
        if len(errors) > 1:
            detail += f" (and {len(errors) - 1} more, see errors)"
    return problem_response(
        409 if taken else 422,
        "name_taken" if taken else "invalid_input",
        detail,
        errors=errors[:MAX_PROBLEMS],
    )


def install_error_handlers(app: FastAPI, rejected: Callable[[str], None]) -> None:
    """Register the handlers that convert exceptions to error responses.

    When a request exceeds a storage limit, ``rejected`` is called with the limit's name.
    """

    @app.exception_handler(TocsinError)
    async def on_tocsin_error(request: Request, error: TocsinError) -> Response:
        if isinstance(error, CapacityExceeded):
            rejected(error.limit)
        if isinstance(error, StoreFull):
            rejected("disk")
        return error_response(error.without_frames(), reading=request.method == "GET")

    @app.exception_handler(RequestRejected)
    async def on_rejected(_: Request, error: RequestRejected) -> Response:
        return problem_response(
            error.status, error.code, error.detail, errors=error.errors, headers=error.headers
        )

    @app.exception_handler(RequestValidationError)
    async def on_invalid_parameters(_: Request, error: RequestValidationError) -> Response:
        errors = error.errors()[:MAX_PROBLEMS]
        return _validation_response([_parameter_problem(error) for error in errors])

    @app.exception_handler(HTTPException)
    async def on_http_error(request: Request, error: HTTPException) -> Response:
        status = error.status_code
        if status == 404:
            return problem_response(
                404, "not_found", f"there is nothing at {request.url.path[:200]}"
            )
        if status == 405:
            allowed = allowed_methods(app, request)
            return problem_response(
                405,
                "method_not_allowed",
                f"{request.method[:20]} is not allowed here; use {', '.join(allowed)}",
                headers={"Allow": ", ".join(allowed)},
            )
        code = "internal_error" if status >= 500 else "invalid_input"
        return problem_response(status, code, HTTPStatus(status).phrase, headers=error.headers)


async def handle_exception(request: Request, error: Exception) -> Response:
    """Return the application's response to an error; raise the error if it has no handler."""
    for kind in type(error).__mro__:
        if handler := request.app.exception_handlers.get(kind):
            response: Response = await handler(request, error)
            return response
    raise error


def allowed_methods(app: FastAPI, request: Request) -> list[str]:
    """Return the HTTP methods of the first route pattern that matches the request's path."""
    methods: set[str] = set()
    resource, requested = None, request.url.path
    for route in app.routes:
        regex, path = getattr(route, "path_regex", None), getattr(route, "path", None)
        if regex is not None and regex.match(requested) and resource in {None, path}:
            resource = path
            methods |= getattr(route, "methods", None) or set()
    if "GET" in methods:
        methods.add("HEAD")
    return sorted(methods)


def _parameter_problem(error: Mapping[str, object]) -> FieldProblem:
    location = error.get("loc")
    return to_field_problem({**error, "loc": location[1:] if isinstance(location, tuple) else ()})
