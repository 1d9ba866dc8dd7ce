"""Middleware that sends an error response which the HTTP server has already chosen."""

from starlette.types import ASGIApp, Receive, Scope, Send

PRESET_RESPONSE = "tocsin.verdict"


class PresetResponseMiddleware:
    """Middleware that sends a response stored in the ASGI scope instead of calling a route.

    That way the response still passes through the logging and CORS middleware.
    """

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Send the response stored in the ASGI scope, or call the application if there is none."""
        await scope.get(PRESET_RESPONSE, self._app)(scope, receive, send)
