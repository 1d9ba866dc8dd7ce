"""The route class that enforces permissions, and rejects or warns of input that has no effect."""

import inspect
from collections.abc import Callable, Coroutine
from difflib import get_close_matches
from types import CodeType
from typing import Any
from urllib.parse import parse_qsl

from fastapi import Response
from fastapi.routing import APIRoute
from pydantic import BaseModel
from starlette.requests import Request

from tocsin.api.auth.authenticator import Authenticator, get_caller, set_caller
from tocsin.api.auth.route_requirements import RoutePermission, get_route_permission
from tocsin.api.http.error_responses import RequestRejected, handle_exception
from tocsin.api.http.lenient_body import (
    declare_query_parameters,
    read_declared,
    warn_of_unread_body,
)
from tocsin.api.http.warnings import add_warning_header, warn
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import (
    FieldProblem,
    Forbidden,
    InvalidInput,
    NotFound,
    StoreError,
    TocsinError,
)

_WARNING_ATTRIBUTE = "tocsin_undeclared_parameters"

Handler = Callable[[Request], Coroutine[Any, Any, Response]]


class Route(APIRoute):
    """A route that authorizes the caller, rejects unknown parameters and checks an unread body.

    Its endpoint must declare a permission. Endpoints that take only the request skip FastAPI's
    costly parameter resolution.
    """

    lenient = False
    """Whether unknown query parameters cause a warning instead of an error."""
    plain: bool
    """Whether the endpoint takes only the request."""
    handler: Handler
    """The endpoint, wrapped with authorization and parameter checks."""

    def get_route_handler(self) -> Handler:
        """Wrap the handler with authorization and parameter checks."""
        endpoint: Handler = self.endpoint
        permission = get_route_permission(endpoint)
        self.plain = _takes_only_request(endpoint)
        handler = endpoint if self.plain else super().get_route_handler()
        undeclared: tuple[str, ...] | None = getattr(endpoint, _WARNING_ATTRIBUTE, None)
        lenient = self.lenient or undeclared is not None
        allowed = (*_list_query_parameters(self), *(undeclared or ()))
        if permission.namespaced:
            allowed = (*allowed, "namespace")
        # An action that declares no body never reads one, so it is checked here, before it acts.
        # Public and lenient routes take payloads, or imitate other products.
        checks_body = not (
            permission.public
            or lenient
            or self.methods == {"GET"}
            or "requestBody" in (self.openapi_extra or ())
        )

        async def authorize_and_handle(request: Request) -> Response:
            if not permission.public:
                authenticator: Authenticator = request.app.state.authenticator
                set_caller(request, await authenticator.authorize(request, permission))
            if query := request.scope["query_string"]:
                if not lenient:
                    reject_unknown_parameters(query.decode("latin-1"), allowed)
                elif any(name not in allowed for name in request.query_params):
                    valid = ", ".join(allowed) or "none"
                    warn(request, f"a query parameter was ignored; valid parameters are {valid}")
            declare_query_parameters(request, allowed)
            if checks_body:
                await read_declared(request)
            try:
                response = await handler(request)
            except NotFound as error:
                raise _explain_not_found(request, permission, error) from None
            await warn_of_unread_body(request)
            add_warning_header(request, response)
            return response

        self.handler = authorize_and_handle
        return authorize_and_handle


def _explain_not_found(request: Request, permission: RoutePermission, error: NotFound) -> Exception:
    """Somebody who reads more than they may change must not be told that a job does not exist."""
    if permission.public or (caller := get_caller(request)).user is None:
        return error
    if (tags := caller.grant.tags) == caller.grant_for(Action.READ).tags:
        return error
    return Forbidden(
        f"{caller.user.name} has the {permission.action} permission only for the tags "
        f"{', '.join(sorted(tags or ()))}, and with those {error}"
    )


class LenientRoute(Route):
    """A route that accepts unknown query parameters, as the emulated schedulers do."""

    lenient = True


def warn_of_unknown_parameters[F: Callable[..., Any]](*undeclared: str) -> Callable[[F], F]:
    """Mark a route as accepting unknown query parameters, with a ``Tocsin-Warning`` header.

    ``undeclared`` names the parameters that the endpoint reads from the request itself.
    """

    def mark(endpoint: F) -> F:
        setattr(endpoint, _WARNING_ATTRIBUTE, undeclared)
        return endpoint

    return mark


async def reauthorize(request: Request, action: Action) -> Response | None:
    """Check the credentials of an open stream again; return an error response if they fail."""
    authenticator: Authenticator = request.app.state.authenticator
    try:
        caller = await authenticator.authorize(request, RoutePermission(action=action))
        if caller.grant.tags != get_caller(request).grant.tags:
            raise Forbidden("your access has changed since this request began; repeat it")
    except StoreError:
        return None  # They cannot be checked, but the stream needs the same store.
    except (RequestRejected, TocsinError) as error:
        return await handle_exception(request, error)
    return None


def reject_unknown_parameters(query: str, allowed: tuple[str, ...]) -> None:
    """Raise ``InvalidInput`` for parameters that are not among ``allowed``."""
    try:
        pairs = parse_qsl(query, keep_blank_values=True, max_num_fields=200)
    except ValueError:
        raise InvalidInput.of("", "the query has too many parameters", "too_long") from None
    unknown = [name for name in dict.fromkeys(name for name, _ in pairs) if name not in allowed]
    if not unknown:
        return
    problems = []
    for name in unknown[:20]:
        near = get_close_matches(name.lower()[:100], allowed, n=1)
        if near:
            hint = f"did you mean {near[0]}?"
        else:
            hint = (
                f"valid parameters are {', '.join(allowed)}" if allowed else "this route has none"
            )
        problems.append(
            FieldProblem(
                field=name[:100],
                message=f"is an unknown query parameter; {hint}",
                code="unknown_parameter",
            )
        )
    raise InvalidInput(problems)


def _takes_only_request(endpoint: Callable[..., Any]) -> bool:
    # `inspect.signature` would be a third of the time that it takes to create the application.
    code: CodeType = inspect.unwrap(endpoint).__code__
    return code.co_varnames[: code.co_argcount + code.co_kwonlyargcount] == ("request",)


def _list_query_parameters(route: APIRoute) -> tuple[str, ...]:
    names: list[str] = []
    for parameter in route.dependant.query_params:
        model = parameter.field_info.annotation
        if isinstance(model, type) and issubclass(model, BaseModel):
            names += [field.alias or name for name, field in model.model_fields.items()]
        else:
            names.append(parameter.alias)
    return tuple(names)
