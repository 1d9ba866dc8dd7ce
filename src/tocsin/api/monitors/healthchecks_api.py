"""The healthchecks.io management API, under ``/api/v1/checks`` to ``/api/v3/checks``.

Tocsin's permissions apply. A key without the ``ping`` permission gets the responses of a read-only
healthchecks.io key, which omit ping URLs.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import wraps
from typing import Any, TypeAlias
from urllib.parse import quote

from fastapi import FastAPI, Request, Response
from starlette.convertors import StringConvertor, register_url_convertor

from tocsin.api.auth.authenticator import get_caller, get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_untyped_json
from tocsin.api.http.error_responses import RequestRejected
from tocsin.api.http.responses import json_response
from tocsin.api.http.routing import warn_of_unknown_parameters
from tocsin.api.http.warnings import ignore_fields
from tocsin.api.monitors.healthchecks_ignored import find_ignored_fields
from tocsin.api.monitors.healthchecks_render import (
    CheckRenderContext,
    badges_json,
    check_json,
    pings_json,
    status_changes_json,
)
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import (
    CapacityExceeded,
    Forbidden,
    InvalidInput,
    NotFound,
    WorkerFailed,
)
from tocsin.domain.instant import SECOND
from tocsin.domain.monitors.model import REPORTS_KEPT, Health
from tocsin.services.monitors.healthchecks_api import CheckService
from tocsin.services.monitors.healthchecks_fields import read_check, to_check_tag
from tocsin.store.port.monitors import MonitorWithState

_ALL = "/api/v{version}/checks"
_ONE = f"{_ALL}/{{check}}"
QUERY_PARAMETERS = {_ALL: ("tag", "slug"), f"{_ONE}/flips": ("start", "end", "seconds")}
"""The query parameters that each GET route reads, apart from ``namespace``."""
MAX_TIMESTAMP = 10_000_000_000
"""The largest Unix timestamp accepted."""

Endpoint: TypeAlias = Callable[[Request], Awaitable[Response]]


class _HealthchecksOnly(StringConvertor):
    """Matches the API versions that only healthchecks.io has."""

    regex = "[23]"


register_url_convertor("healthchecks_only", _HealthchecksOnly())


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the healthchecks management routes."""
    monitors = scoped_to_caller(context.services.monitors)

    def check_service(request: Request) -> CheckService:
        channels = context.services.channels.with_scope(get_caller_scope(request))
        return CheckService(monitors(request), channels)

    async def render_context(request: Request) -> CheckRenderContext:
        reports = get_caller(request).grant.allows(Action.PING)
        base = context.base_url(request)
        namespace = get_caller_scope(request).namespace
        return CheckRenderContext(
            now=context.now(),
            version=_get_api_version(request),
            base=base,
            badges=f"{base}/badge/{namespace}" if namespace in context.public_status else None,
            channels=await check_service(request).channel_ids() if reports else None,
        )

    async def find_check(request: Request) -> MonitorWithState:
        return await check_service(request).find(request.path_params["check"])

    async def check_response(
        request: Request,
        record: MonitorWithState,
        status: int = 200,
        *,
        sent: Mapping[str, Any] | None = None,
        saved: bool = False,
    ) -> Response:
        check = check_json(record, await render_context(request))
        if ignored := find_ignored_fields(
            sent or {}, check, record.monitor.spec if saved else None
        ):
            check["ignored_fields"] = ignored
            ignore_fields(request, ignored)
        return json_response(check, status)

    async def read_body(request: Request) -> Any:
        # Ignore the content type: the healthchecks examples send JSON as a form.
        return await read_untyped_json(request, context.body_limits.body)

    async def read_unused_fields(request: Request) -> dict[str, Any]:
        """Return the fields sent to a route that takes none, and accepts any body."""
        try:
            data = await read_body(request)
        except InvalidInput, RequestRejected, CapacityExceeded, WorkerFailed:
            return {}
        return data if isinstance(data, dict) else {}

    @requires(Action.READ)
    async def list_checks(request: Request) -> Response:
        query = request.query_params
        listed = await check_service(request).list(
            tags=query.getlist("tag"), slug=query.get("slug") or None
        )
        rendering = await render_context(request)
        return json_response({"checks": [check_json(check, rendering) for check in listed]})

    @requires(Action.DEFINE)
    async def create_check(request: Request) -> Response:
        data = await read_body(request)
        saved = await check_service(request).save(data, version=_get_api_version(request))
        if read_check(data).has_unique_values:
            # The field `unique` has been applied, but no response contains it. Clear it, so that it
            # is not reported as ignored.
            data = {**data, "unique": None}
        status = 201 if saved.created else 200
        return await check_response(request, saved.view, status, sent=data, saved=True)

    @requires(Action.READ)
    async def get_check(request: Request) -> Response:
        return await check_response(request, await find_check(request))

    @requires(Action.DEFINE)
    async def update_check(request: Request) -> Response:
        ref, data = request.path_params["check"], await read_body(request)
        updated = await check_service(request).update(ref, data, version=_get_api_version(request))
        return await check_response(request, updated, sent=data, saved=True)

    @requires(Action.DEFINE)
    async def delete_check(request: Request) -> Response:
        deleted = await find_check(request)
        await monitors(request).delete(deleted.monitor.id)
        return await check_response(request, deleted)

    @requires(Action.PAUSE)
    async def pause_check(request: Request) -> Response:
        check, data = await find_check(request), await read_unused_fields(request)
        paused = await monitors(request).pause(check.monitor.id)
        return await check_response(request, paused, sent=data)

    @requires(Action.RESUME)
    async def resume_check(request: Request) -> Response:
        check, data = await find_check(request), await read_unused_fields(request)
        if check.state.health is not Health.PAUSED:
            return json_response({"error": "check is not paused"}, 409)
        resumed = await monitors(request).resume(check.monitor.id)
        return await check_response(request, resumed, sent=data)

    @requires(Action.READ)
    async def list_pings(request: Request) -> Response:
        check = await find_check(request)
        _, history = await monitors(request).reports(
            check.monitor.id, limit=REPORTS_KEPT, before=None
        )
        return json_response({"pings": pings_json(check, history, await render_context(request))})

    @requires(Action.READ)
    async def get_body(request: Request) -> Response:
        check = await find_check(request)
        number = request.path_params["number"]
        index = check.reports - int(number) if number.isdecimal() and len(number) < 16 else -1
        if not 0 <= index < REPORTS_KEPT:
            raise NotFound("not found")
        _, history = await monitors(request).reports(check.monitor.id, limit=index + 1, before=None)
        if len(history) <= index:
            raise NotFound("not found")
        content = await monitors(request).get_report_body(check.monitor.id, history[index].id)
        headers = {"Content-Disposition": "attachment", "X-Content-Type-Options": "nosniff"}
        return Response(content, media_type="text/plain", headers=headers)

    @requires(Action.READ)
    async def list_flips(request: Request) -> Response:
        start, end, last = (
            _read_seconds_parameter(request, name) for name in ("start", "end", "seconds")
        )
        check = await find_check(request)
        changes = await monitors(request).transitions(
            check.monitor.id, limit=REPORTS_KEPT, before=None
        )
        since = max(
            0 if start is None else start * SECOND,
            0 if last is None else context.now() - last * SECOND,
        )
        until = (MAX_TIMESTAMP if end is None else end) * SECOND
        return json_response(status_changes_json([change for _, change in changes], since, until))

    @requires(Action.READ)
    async def list_channels(request: Request) -> Response:
        ids = await check_service(request).channel_ids()
        listed = await context.services.channels.with_scope(get_caller_scope(request)).list()
        return json_response(
            {
                "channels": [
                    {"id": ids[channel.name], "name": channel.name, "kind": channel.data["kind"]}
                    for channel in listed
                ]
            }
        )

    @requires(Action.READ)
    async def list_badges(request: Request) -> Response:
        base = (await render_context(request)).badges
        if base is None:
            return json_response({"badges": {}})
        tags = {
            tag for check in await check_service(request).list() for tag in check.monitor.spec.tags
        }
        return json_response(
            {
                "badges": {
                    to_check_tag(tag): badges_json(f"{base}/{quote(name, safe='*:')}")
                    for tag, name in (("*", "*"), *((tag, f"tag:{tag}") for tag in sorted(tags)))
                }
            }
        )

    routes: list[tuple[str, str, Endpoint]] = [
        ("GET", _ALL, list_checks),
        ("POST", _ALL, create_check),
        ("GET", _ONE, get_check),
        ("POST", _ONE, update_check),
        ("DELETE", _ONE, delete_check),
        ("POST", f"{_ONE}/pause", pause_check),
        ("POST", f"{_ONE}/resume", resume_check),
        ("GET", f"{_ONE}/pings", list_pings),
        ("GET", f"{_ONE}/pings/{{number}}/body", get_body),
        ("GET", f"{_ONE}/flips", list_flips),
        ("GET", "/api/v{version}/badges", list_badges),
    ]
    routes += [(method, f"{path}/", endpoint) for method, path, endpoint in routes]
    routes += [
        ("GET", "/api/v{version}/channels/", list_channels),
        # Tocsin's own `/api/v1/channels` has another format.
        ("GET", "/api/v{version:healthchecks_only}/channels", list_channels),
    ]
    for method, path, endpoint in routes:
        parameters = QUERY_PARAMETERS.get(path.rstrip("/"), ()) if method == "GET" else ()
        handler = warn_of_unknown_parameters(*parameters)(_with_healthchecks_errors(endpoint))
        app.add_api_route(path, handler, methods=[method], include_in_schema=False)


def _with_healthchecks_errors(endpoint: Endpoint) -> Endpoint:
    """Wrap an endpoint to return errors in the healthchecks format."""

    @wraps(endpoint)
    async def handle_request(request: Request) -> Response:
        try:
            if request.path_params["version"] not in {"1", "2", "3"}:
                raise NotFound("not found")
            return await endpoint(request)
        except InvalidInput as error:
            problem = error.problems[0]
            text = f"{problem.field} {problem.message}".strip()
            if problem.field == "channels":
                return _error_response(400, problem.message)
            return _error_response(400, f"json validation error: {text}")
        except RequestRejected as error:
            return _error_response(error.status, error.detail)
        except NotFound:
            return _error_response(404, "not found")
        except (Forbidden, CapacityExceeded) as error:
            return _error_response(403, str(error))

    return handle_request


def _error_response(status: int, text: str) -> Response:
    return json_response({"error": text}, status)


def _get_api_version(request: Request) -> int:
    return int(request.path_params["version"])


def _read_seconds_parameter(request: Request, name: str) -> int | None:
    text = request.query_params.get(name)
    if not text:
        return None
    if not (text.isascii() and text.isdecimal() and len(text) <= 11 and int(text) <= MAX_TIMESTAMP):
        raise InvalidInput.of(name, "is not a number of seconds")
    return int(text)
