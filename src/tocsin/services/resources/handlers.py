"""The handler of each registered kind of resource."""

from collections.abc import Mapping
from typing import Any, TypeAlias

from tocsin.domain.resources.kinds import JOB, KINDS, MONITOR, SECRET, DocumentKind
from tocsin.services.common.scope import CallerScope
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.configuration_handlers import (
    CalendarHandler,
    ChannelHandler,
    DocumentHandler,
    PoolHandler,
    SecretHandler,
)
from tocsin.services.resources.job_handler import JobHandler
from tocsin.services.resources.monitor_handler import MonitorHandler
from tocsin.services.resources.steps import Handler

Handlers: TypeAlias = Mapping[str, Handler[Any]]

_SPECIAL: Mapping[str, type[Handler[Any]]] = {
    SECRET: SecretHandler,
    DocumentKind.CALENDAR: CalendarHandler,
    DocumentKind.CHANNEL: ChannelHandler,
    DocumentKind.POOL: PoolHandler,
    MONITOR: MonitorHandler,
    JOB: JobHandler,
}


def make_handlers(services: ResourceServices, scope: CallerScope) -> Handlers:
    """Return a handler for each kind that the caller can see, in the order of creation."""
    handlers = (_SPECIAL.get(kind, DocumentHandler)(kind, services, scope) for kind in KINDS)
    return {
        handler.kind: handler for handler in handlers if handler.has_tags or scope.sees_all_jobs
    }
