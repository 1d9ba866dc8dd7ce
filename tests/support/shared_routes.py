"""One set of API routes for many tests, since building it takes longer than most of them."""

from contextvars import ContextVar
from dataclasses import fields, replace
from functools import reduce
from inspect import ismethod

from tocsin.api.app import create_api
from tocsin.api.context import ApiContext

_COLLABORATORS = {
    *("authenticator", "events", "examine", "identify", "ingest_ping", "metrics", "namespaces"),
    *("now", "rates", "readiness", "sibling_metrics"),
}
"""With the services, the fields of a context that routes use only during a request."""

_context: ContextVar[ApiContext] = ContextVar("context")
_apps = {}


class _OfRequest:
    """An attribute of the context whose request is being handled."""

    def __init__(self, *path):
        self._path = path

    def _resolve(self):
        return reduce(getattr, self._path, _context.get())

    def __getattr__(self, name):
        found = getattr(self._resolve(), name)
        return _OfRequest(*self._path, name) if ismethod(found) else found

    def __call__(self, *args, **options):
        return self._resolve()(*args, **options)


class _BoundApp:
    """An application that handles its requests with one context."""

    def __init__(self, app, context):
        self._app = app
        self._context = context

    async def __call__(self, scope, receive, send):
        _context.set(self._context)  # Never reset: the tasks of a simulated node share the value.
        await self._app(scope, receive, send)

    def __getattr__(self, name):
        return getattr(self._app, name)


def shared_api(context: ApiContext):
    """Like `create_api`, but contexts with equal settings get the same routes."""
    if context.sso or context.public_status:  # Their routes keep state.
        return create_api(context)
    values = {field.name: getattr(context, field.name) for field in fields(context)}
    services = values.pop("services")
    proxies = {name: _OfRequest(name) for name in _COLLABORATORS if values[name] is not None}
    values |= dict.fromkeys(proxies, True)
    if compat := context.compat:
        values["compat"] = replace(compat, dialects=tuple(compat.dialects), find=None)
        proxies["compat"] = replace(compat, find=_OfRequest("compat", "find"))
    settings = (
        context.authenticator.auth,
        services.passwords.sessions.accepts_passwords,
        *values.values(),
    )
    if settings not in _apps:
        _context.set(context)
        _apps[settings] = create_api(replace(context, services=_Services(), **proxies))
    return _BoundApp(_apps[settings], context)


class _Services:
    def __getattr__(self, name):
        return _OfRequest("services", name)
