"""Registration of the routes that emulate other schedulers' APIs under ``/compat/NAME``."""

from fastapi import APIRouter, FastAPI

from tocsin.api.compat import distributed_scheduler, job_scheduler, scheduled_db, task_scheduler
from tocsin.api.context import ApiContext
from tocsin.api.http.routing import LenientRoute
from tocsin.domain.compat import ROOT

DIALECTS = {
    dialect.NAME: dialect
    for dialect in (distributed_scheduler, job_scheduler, scheduled_db, task_scheduler)
}

ERROR_FORMATTERS = {name: dialect.error_body for name, dialect in DIALECTS.items()}


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes of each enabled compatibility API, hidden from the OpenAPI document."""
    for name in () if context.compat is None else context.compat.dialects:
        dialect = DIALECTS[name]
        router = APIRouter(route_class=LenientRoute)
        dialect.add_routes(router, context)
        for prefix in dialect.PREFIXES:
            app.include_router(router, prefix=f"{ROOT}{name}{prefix}", include_in_schema=False)
