"""The ASGI application factory."""

from fastapi import FastAPI
from pydantic.alias_generators import to_camel
from starlette.middleware.cors import CORSMiddleware

from tocsin.api.access import (
    audit,
    keys,
    namespace_limits,
    namespaces,
    passwords,
    people,
    second_factors,
    sessions,
    sso,
    user_sessions,
)
from tocsin.api.alerts import (
    channels,
    incidents,
    pause_notes,
    quick_silences,
    recipients,
)
from tocsin.api.alerts import rules_silences_boards as alert_settings
from tocsin.api.attention import routes as attention
from tocsin.api.auth.default_key import DefaultKeyMiddleware
from tocsin.api.auth.rate_limit_middleware import RateLimitMiddleware
from tocsin.api.backfills import routes as backfills
from tocsin.api.calendars import routes as calendars
from tocsin.api.compat import routes as compat
from tocsin.api.compat.error_format import DialectErrorMiddleware
from tocsin.api.context import ApiContext
from tocsin.api.credentials import routes as credentials
from tocsin.api.events import routes as events
from tocsin.api.executions import chain_triggers, deferred_reports
from tocsin.api.executions import routes as executions
from tocsin.api.hooks import routes as hooks
from tocsin.api.http import error_responses
from tocsin.api.http.direct_routes import DirectRouteMiddleware, direct_routes
from tocsin.api.http.openapi import openapi_document
from tocsin.api.http.routing import Route
from tocsin.api.jobs import conversions, dependencies, previews, rehearsals, trial_calls, upserts
from tocsin.api.jobs import routes as jobs
from tocsin.api.lists import jobs as job_lists
from tocsin.api.lists import monitors as monitor_lists
from tocsin.api.monitors import healthchecks_api, recent_results, self_registration
from tocsin.api.monitors import metrics as monitor_metrics
from tocsin.api.monitors import routes as monitors
from tocsin.api.monitors.healthchecks_auth import HealthchecksAuthMiddleware
from tocsin.api.monitors.ping_urls import PingMiddleware
from tocsin.api.numbers import routes as numbers
from tocsin.api.periods import bulk as bulk_work
from tocsin.api.periods import chains, marks, undone
from tocsin.api.periods import routes as periods
from tocsin.api.pools import routes as pools
from tocsin.api.reliability import routes as reliability
from tocsin.api.resources import imports, owners, plans
from tocsin.api.runners import crontabs, enrolment
from tocsin.api.runners import protocol as runner_protocol
from tocsin.api.runners import routes as runners
from tocsin.api.search import routes as search
from tocsin.api.secrets import routes as secrets
from tocsin.api.server.head_requests import HeadMiddleware
from tocsin.api.server.preset_response import PresetResponseMiddleware
from tocsin.api.server.request_log import RequestLogMiddleware
from tocsin.api.site import demo, demonstration, openapi_page, single_file, status_page, ui
from tocsin.api.site.manual import routes as manual
from tocsin.api.sources import routes as sources
from tocsin.api.stats import job_history, period_report, timeline
from tocsin.api.system import cluster, doctor, restores
from tocsin.api.system import routes as system
from tocsin.domain.compat import ROOT as COMPAT

CORS_HEADERS = (
    "Authorization",
    "Content-Type",
    "Idempotency-Key",
    "If-Match",
    "If-None-Match",
    "Last-Event-ID",
    "Tocsin-Namespace",
    "Tocsin-Position",
    "Tocsin-Host",
    "Tocsin-Sent-At",
    "X-API-Key",
    "X-Request-Id",
)
"""Request headers allowed from ``cors_origins``."""

RESOURCES = {
    job_history: "jobs",
    timeline: "system",
    period_report: "system",
    trial_calls: "jobs",
    conversions: "jobs",
    dependencies: "jobs",
    numbers: "jobs",
    upserts: "jobs",
    job_lists: "jobs",
    rehearsals: "jobs",
    jobs: "jobs",
    previews: "schedules",
    calendars: "schedules",
    periods: "executions",
    marks: "executions",
    chains: "jobs",
    undone: "executions",
    bulk_work: "executions",
    backfills: "executions",
    executions: "executions",
    chain_triggers: "executions",
    deferred_reports: "executions",
    hooks: "jobs",
    events: "system",
    secrets: "secrets",
    credentials: "secrets",
    pools: "jobs",
    runners: "runners",
    runner_protocol: "runners",
    enrolment: "runners",
    crontabs: "runners",
    monitor_metrics: "monitors",
    monitor_lists: "monitors",
    monitors: "monitors",
    recent_results: "monitors",
    sources: "monitors",
    self_registration: "monitors",
    healthchecks_api: "monitors",
    attention: "alerts",
    incidents: "alerts",
    quick_silences: "alerts",
    pause_notes: "alerts",
    recipients: "alerts",
    channels: "alerts",
    alert_settings: "alerts",
    owners: "alerts",
    plans: "files",
    imports: "files",
    reliability: "reliability",
    system: "system",
    cluster: "system",
    doctor: "system",
    restores: "system",
    demonstration: "demo",
    sessions: "access",
    namespaces: "access",
    namespace_limits: "access",
    search: "system",
    sso: "access",
    passwords: "access",
    people: "access",
    second_factors: "access",
    keys: "access",
    user_sessions: "access",
    audit: "access",
    compat: "compat",
}
"""The route modules with their OpenAPI tags, in routing order: the first matching path wins."""

_DESCRIPTION = """Tocsin is a job scheduler and cron monitor. It calls URLs, runs commands, sends
queue messages and calls Python functions on a schedule, monitors work that runs elsewhere, and
alerts you when something fails or is missed.

Errors are problem details (RFC 9457) with a stable `code`, and one entry in `errors` per offending
field. Instants are RFC 3339 in UTC. Durations are written `30s`, `1h30m`, `PT30S` or as a number of
seconds, and returned as `30s`. Unknown fields and query parameters are rejected, or else
named in the response header `Tocsin-Warning`. A field that would limit an action, such as
`dry_run`, is never ignored. Lists are `{"items": [...], "next_cursor": ...}`.
Accept fields and states that you do not know.

Requests carry a key (`Authorization: Bearer KEY` or `X-API-Key: KEY`) or the cookie of a session.
Resources outside the key's namespace or tags return 404.
"""


def create_api(context: ApiContext) -> FastAPI:
    """Create the application with all routes and middleware."""
    app = FastAPI(
        title="Tocsin",
        version=context.version,
        description=_DESCRIPTION,
        openapi_url=None,
        docs_url=None,
        redoc_url=None,
        redirect_slashes=False,
        generate_unique_id_function=lambda route: to_camel(route.name),
        # Telemetry looks up providers on each request, and would export secret ping URLs.
        telemetry={"tracing": False, "metrics": False, "logs": False},
        openapi_tags=[
            {"name": "jobs", "description": "Work that Tocsin runs on a schedule."},
            {"name": "executions", "description": "Job history, one execution per run."},
            {"name": "runners", "description": "The hosts that execute commands."},
            {"name": "reliability", "description": "Reliability summaries and digests."},
            {"name": "schedules", "description": "Schedule previews."},
            {"name": "monitors", "description": "Monitoring of jobs that run elsewhere."},
            {"name": "alerts", "description": "Incidents, rules, silences and channels."},
            {"name": "files", "description": "Plan, apply and export many definitions at once."},
            {"name": "access", "description": "People, keys, namespaces and the audit log."},
            {"name": "secrets", "description": "Write-only secrets, signing keys and credentials."},
            {"name": "system", "description": "Health, statistics, nodes and events."},
        ],
    )
    app.router.route_class = Route
    app.state.authenticator = context.authenticator
    app.state.workers = context.services.workers
    app.state.public_url = context.public_url
    app.state.public_status = context.public_status
    app.add_middleware(DirectRouteMiddleware, routes=lambda: direct_routes(app))
    app.add_middleware(HeadMiddleware)
    if context.rates is not None:
        app.add_middleware(
            RateLimitMiddleware, rates=context.rates, writes=context.rate, identify=context.identify
        )
    any_origin = context.authenticator.auth == "on" and not context.cors_origins
    app.add_middleware(HealthchecksAuthMiddleware, any_origin=any_origin)
    if context.ingest_ping is not None:
        app.add_middleware(
            PingMiddleware,
            ingest=context.ingest_ping,
            check_ins=context.services.check_ins,
            find_spec=context.services.pings.find_spec,
        )
    if context.compat is not None and context.compat.key is not None:
        app.add_middleware(
            DefaultKeyMiddleware,
            prefix=COMPAT,
            secret=context.compat.key,
            find=context.compat.find,
            origins=context.cors_origins,
        )
    if context.replicated:
        app.add_middleware(PresetResponseMiddleware)
    app.add_middleware(RequestLogMiddleware)
    if context.compat is not None:
        app.add_middleware(
            DialectErrorMiddleware,
            formatters={name: compat.ERROR_FORMATTERS[name] for name in context.compat.dialects},
        )
    if context.cors_origins:
        # Without credentials: a page of another origin may have a key, but no session.
        app.add_middleware(
            CORSMiddleware,
            allow_origins=context.cors_origins,
            allow_methods=["GET", "POST", "PUT", "PATCH", "DELETE"],
            allow_headers=list(CORS_HEADERS),
            expose_headers=[
                "ETag",
                "Location",
                "RateLimit",
                "RateLimit-Policy",
                "Retry-After",
                "Tocsin-Position",
                "Tocsin-Warning",
                "X-Request-Id",
            ],
            max_age=600,
        )
    error_responses.install_error_handlers(app, context.metrics.count_rejection)
    for resource, tag in RESOURCES.items():
        app.router.tags = [tag]
        resource.add_routes(app, context)
    app.router.tags = []

    if context.demo:
        demo.add_routes(app, context)
    status_page.add_routes(app, context)
    openapi_page.add_routes(app)
    manual.add_routes(app, context.ui)
    single_file.add_routes(app, context.version)
    ui.add_routes(app, context.ui)
    app.openapi = lambda: openapi_document(app)  # type: ignore[method-assign]  # as FastAPI documents it
    return app
