"""Routes under ``/api/v1/cluster`` that list, add and remove nodes."""

from typing import Annotated

from fastapi import FastAPI, Path, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.api.system.cluster_schemas import EXAMPLE, ClusterOut, cluster_json
from tocsin.api.system.replication_schemas import MemberOut
from tocsin.domain.access.permissions import Action
from tocsin.services.access.cluster_members import MemberIn


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that list, admit and remove cluster nodes."""
    cluster, members = context.services.cluster, context.services.members

    @app.get(
        "/api/v1/cluster",
        summary="List nodes with their leases and load",
        description="Every node returns the same, except for `this` and the time. Stopped and "
        "revoked nodes are not listed.",
        responses=response_docs(200, ClusterOut, "All nodes, by name and start", example=EXAMPLE),
    )
    @requires(Action.READ, all_tags=True)
    async def get_cluster() -> Response:
        return json_response(cluster_json(await cluster.snapshot()))

    @app.post(
        "/api/v1/cluster/members",
        status_code=202,
        summary="Admit a node to a replicated cluster",
        description="It takes a snapshot, and then follows; `GET /api/v1/cluster` shows that.",
        responses=response_docs(202, MemberOut, "It is joining", 409),
        openapi_extra=request_docs(MemberIn, {"address": "10.0.0.4"}),
    )
    @requires(Action.ADMIN, all_namespaces=True)
    async def admit_member(request: Request) -> Response:
        data = await read_json(request, context.body_limits.body)
        return json_response(
            {"name": await members.with_scope(get_caller_scope(request)).admit(data)}, 202
        )

    @app.delete(
        "/api/v1/cluster/members/{name}",
        status_code=202,
        summary="Remove a node from a replicated cluster",
        description="A running node finishes its calls and stops. Rejected if the others would "
        "have no majority.",
        responses=response_docs(202, MemberOut, "It is leaving", 404, 409),
    )
    @requires(Action.ADMIN, all_namespaces=True)
    async def dismiss_member(
        name: Annotated[str, Path(description="Name of a node.", max_length=300)], request: Request
    ) -> Response:
        await members.with_scope(get_caller_scope(request)).remove(name)
        return json_response({"name": name}, 202)
