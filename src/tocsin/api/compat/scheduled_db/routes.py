"""Routes that emulate the HTTP API of the ``scheduled-db`` scheduler."""

from collections import Counter

from fastapi import APIRouter, Request, Response

from tocsin.api.auth.authenticator import check_permission, get_caller, get_caller_scope
from tocsin.api.auth.route_requirements import RoutePermission, requires
from tocsin.api.compat.jobs import DialectJobs
from tocsin.api.compat.request_fields import RequestFields
from tocsin.api.compat.scheduled_db import nodes, status
from tocsin.api.compat.scheduled_db.jobs import (
    FIELD_NAMES,
    NAME,
    derive_job_name,
    epoch_seconds,
    get_client_job_id,
    job_json,
    read_job,
)
from tocsin.api.context import ApiContext
from tocsin.api.http.responses import json_response
from tocsin.api.http.routing import warn_of_unknown_parameters
from tocsin.api.system.metrics import metrics_endpoint
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import CapacityExceeded, Conflict, Forbidden, InvalidInput, NotFound
from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.jobs.model import JobStatus, Json
from tocsin.domain.json_text import json_text
from tocsin.store.port import JobView

_MAX_EXECUTIONS = 100
"""Number of recent executions whose attempts are listed."""


def add_routes(router: APIRouter, context: ApiContext) -> None:
    """Add the job, execution and cluster routes."""
    limits, stats, cluster = context.body_limits, context.services.stats, context.services.cluster
    strict = context.compat is not None and context.compat.strict

    def scoped(request: Request) -> DialectJobs:
        return DialectJobs(context, request, NAME, FIELD_NAMES)

    async def find_job(request: Request, job_id: str) -> JobView:
        """Find a job by its client-assigned id or Tocsin id."""
        jobs = scoped(request)
        for ref in dict.fromkeys([job_id, derive_job_name(job_id)]):
            try:
                view = await jobs.find(ref)
            except NotFound:
                continue
            if job_id.lower() == view.job.id or get_client_job_id(view.job) == job_id:
                return view
        raise NotFound("Job not found")

    async def get_max_jobs(request: Request) -> int:
        """Return the lower of the server's limit and that of the caller's namespace."""
        namespace_limits = await context.services.jobs.namespace_limits.get()
        own = namespace_limits.max_jobs.get(get_caller_scope(request).namespace)
        return stats.limits.max_jobs if own is None else min(own, stats.limits.max_jobs)

    async def capacity_response(
        request: Request, error: CapacityExceeded, definition: Json
    ) -> Response:
        """Build the 507 response for an exceeded job limit."""
        context.metrics.count_rejection(error.limit)
        usage, count = await stats.usage(), error.limit != "bytes"
        if error.limit == "namespace_jobs":
            current = usage.by_namespace.get(get_caller_scope(request).namespace, 0)
            limit = await get_max_jobs(request)
        elif count:
            current, limit = usage.jobs, stats.limits.max_jobs
        else:
            current, limit = usage.bytes, stats.limits.max_bytes
        return json_response(
            {
                "error": str(error),
                "type": "count" if count else "memory",
                "current": current,
                "limit": limit,
                "requested": 1 if count else len(json_text(definition)),
            },
            507,
        )

    @router.post("/jobs")
    @requires(Action.DEFINE)
    async def create_job(request: Request) -> Response:
        body = await RequestFields.from_request(request, limits.body)
        definition = read_job(body, context.now(), strict=strict)
        jobs, job_id = scoped(request), body["id"] or None
        try:
            if job_id is None:
                view = await jobs.create(definition)
            else:
                name = derive_job_name(job_id)
                view = await jobs.put(
                    name, definition, same=lambda job: get_client_job_id(job) == job_id
                )
        except CapacityExceeded as error:
            return await capacity_response(request, error, definition)
        return json_response(job_json(view.job))

    @router.get("/jobs")
    @requires(Action.READ)
    @warn_of_unknown_parameters("status")
    async def list_jobs(request: Request) -> Response:
        requested = request.query_params.get("status")
        if requested not in status.STATUSES:
            raise InvalidInput.of(
                "status", f"must be one of {', '.join(status.STATUSES)}", "not_one_of"
            )
        now = context.now()
        rendered = await scoped(request).render_all(
            lambda view: (
                status.summary_json(view, now)
                if status.derive_job_status(view, now) == requested
                else None
            )
        )
        found = [item for item in rendered if item is not None]
        return json_response({"jobs": found, "total": len(found)})

    @router.get("/jobs/{job_id}")
    @requires(Action.READ)
    async def get_job(job_id: str, request: Request) -> Response:
        return json_response(job_json((await find_job(request, job_id)).job))

    @router.delete("/jobs/{job_id}")
    @requires(Action.DEFINE)
    async def delete_job(job_id: str, request: Request) -> Response:
        await scoped(request).delete((await find_job(request, job_id)).job.id)
        return Response()

    @router.get("/jobs/{job_id}/status")
    @requires(Action.READ)
    async def get_status(job_id: str, request: Request) -> Response:
        view = await find_job(request, job_id)
        members = (await cluster.snapshot()).members
        names = {member.node.incarnation: member.node.name for member in members}
        return json_response(status.state_json(view, context.now(), names))

    @router.get("/jobs/{job_id}/executions")
    @requires(Action.READ)
    async def list_executions(job_id: str, request: Request) -> Response:
        job = (await find_job(request, job_id)).job
        found = await scoped(request).executions(_MAX_EXECUTIONS, job=job)
        return json_response(
            {"job_id": get_client_job_id(job), "attempts": [*status.attempts_json(found)]}
        )

    @router.post("/jobs/{job_id}/cancel")
    @requires(Action.CANCEL)
    async def cancel_job(job_id: str, request: Request) -> Response:
        body = await RequestFields.from_request(request, limits.body)
        reason = body.text("reason", 1_000)
        body.raise_if_invalid()
        view, jobs = await find_job(request, job_id), scoped(request)
        over = view.job.status is JobStatus.COMPLETED
        if over and status.derive_job_status(view, context.now()) == status.COMPLETED:
            raise Conflict("the job has completed, and nothing is left to cancel")
        view = await jobs.service.cancel(view.job.id)
        if reason is not None:
            await jobs.service.patch(view.job.id, {"metadata": {"cancellation_reason": reason}})
        return json_response(
            {
                "job_id": get_client_job_id(view.job),
                "status": status.CANCELLED,
                "cancelled_at": epoch_seconds(view.job.updated_at),
            }
        )

    @router.get("/health")
    @requires(Action.READ)
    async def get_health(request: Request) -> Response:
        now, ready = context.now(), await context.is_ready()
        degraded = ready and (await stats.health()).degraded
        found = await scoped(request).render_all(
            lambda view: (
                status.derive_job_status(view, now),
                status.get_last_fire_time(view),
                len(spec_text(view.job.spec).encode()),
            )
        )
        counts = Counter(job_status for job_status, _, _ in found)
        by_status = {state: counts[state] for state in status.STATUSES}
        failures = counts[status.FAILED] + counts[status.TIMEOUT]
        last_at = epoch_seconds(
            max((last for _, last, _ in found if last is not None), default=None)
        )
        healthy = "ok" if strict else "healthy"
        max_jobs, max_bytes = await get_max_jobs(request), stats.limits.max_bytes
        # The total would reveal the usage of other namespaces.
        sees_total = get_caller(request).sees_all_namespaces
        used = (await stats.usage()).bytes if sees_total else sum(size for _, _, size in found)
        role = nodes.node_role_json(await cluster.snapshot())
        if not get_caller(request).scope.sees_all_jobs:
            role |= {"node_id": "", "leader": ""}
        return json_response(
            {
                "status": "degraded" if degraded else healthy if ready else "unhealthy",
                **role,
                "memory": {
                    "current_bytes": used,
                    "limit_bytes": max_bytes,
                    "available_bytes": max(0, max_bytes - used),
                    "utilization_percent": round(100 * used / max(1, max_bytes), 2),
                },
                "jobs": {
                    "current_count": len(found),
                    "limit": max_jobs,
                    "available": max(0, max_jobs - len(found)),
                },
                "execution": {
                    **by_status,
                    "total": len(found),
                    "failure_rate": failures / max(1, failures + counts[status.COMPLETED]),
                    **({} if last_at is None else {"last_executed_at": last_at}),
                },
                "jobs_by_status": by_status,
                "jobs_executing": counts[status.IN_PROGRESS],
                "last_execution_at": last_at,
                "timed_out_jobs": counts[status.TIMEOUT],
            }
        )

    router.get("/metrics")(metrics_endpoint(context))

    @router.get("/debug/cluster")
    @requires(Action.READ, all_tags=True)
    async def get_cluster(request: Request) -> Response:
        jobs = await scoped(request).render_all(lambda view: view.job.id)
        return json_response(nodes.cluster_json(await cluster.snapshot(), len(jobs)))

    @router.post("/join")
    @requires(Action.READ, all_tags=True)
    async def join(request: Request) -> Response:
        body = await RequestFields.from_request(request, limits.body)
        body.require("node_id", "address")
        node_id, address = body.text("node_id", 200), body.text("address", 500)
        body.raise_if_invalid()
        found = await cluster.snapshot()
        if not nodes.acts_as_leader(found):
            raise Forbidden("not leader, cannot accept join requests")
        is_member = nodes.is_member(found, node_id or "", address or "")
        if not is_member and found.replication is not None:
            check_permission(
                get_caller(request), RoutePermission(action=Action.ADMIN, all_namespaces=True)
            )
            members = context.services.members.with_scope(get_caller(request).scope)
            node_id = await members.admit({"address": address})
        elif not is_member:
            raise InvalidInput.of(
                "node_id",
                "is not a node of this cluster; to join, start it with the same database",
            )
        return json_response(
            {"success": True, "message": f"Node {node_id} is a member of the cluster"}
        )
