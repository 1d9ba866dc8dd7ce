"""The placeholder API that a node serves while it joins its cluster."""

from starlette.types import Receive, Scope, Send

from tocsin.api.http.error_responses import RETRY_AFTER, problem_response
from tocsin.api.http.responses import json_response

JOINING = "this node is joining its cluster; its log says what it waits for"


async def not_ready_app(scope: Scope, receive: Receive, send: Send) -> None:
    """Respond during startup: ``/healthz`` reports degraded, and all other paths return 503."""
    if scope["path"] == "/healthz":
        response = json_response({"status": "degraded", "reason": JOINING})
    elif scope["path"] == "/readyz":
        check = {"name": "cluster", "ok": False, "detail": JOINING}
        response = json_response({"ready": False, "checks": [check]}, 503)
    else:
        response = problem_response(
            503, "store_unavailable", JOINING, headers={"Retry-After": RETRY_AFTER}
        )
    response.headers["connection"] = "close"
    await response(scope, receive, send)
