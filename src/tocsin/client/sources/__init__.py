"""``watch``, which monitors all entries of Celery beat or APScheduler."""

import inspect
import re
from collections.abc import Sequence

from typing_extensions import Unpack

from .._sync.client import Client
from ..definitions import MonitorFields, monitor_of
from ..log import log
from .inventory import DEFAULT_INTERVAL
from .source import Source


def watch(
    scheduler: object,
    name: str,
    *,
    client: Client | None = None,
    interval: float = DEFAULT_INTERVAL,
    exclude: Sequence[str] = (),
    follow_children: bool = False,
    **monitor: Unpack[MonitorFields],
) -> None:
    """Give each entry of a Celery application or an APScheduler 3 scheduler a monitor.

    ::

        watch(app, "shop")

    ``name`` names the source. The inventory is sent every ``interval`` seconds, without the entries
    that match a pattern in ``exclude``. With ``follow_children``, a Celery run includes the tasks
    that its task starts. Further arguments, such as ``grace``, apply to all monitors.

    Requests are sent from threads, and their errors are only logged to ``tocsin.client``. Invalid
    arguments raise ``TypeError`` or ``ValueError``.
    """
    if not re.fullmatch(r"[a-z0-9][a-z0-9_-]{0,39}", name):
        raise ValueError(f"name: {name!r} must have up to 40 of a-z, 0-9, _ and -, such as 'shop'")
    if not 1 <= interval <= 600:
        raise ValueError(f"interval: {interval!r} must be from 1 to 600 seconds")
    if client is not None and inspect.iscoroutinefunction(client.request):
        raise TypeError("client must be a Client, also in an asyncio program: a thread reports")
    if isinstance(exclude, str) or not all(isinstance(pattern, str) for pattern in exclude):
        raise TypeError(f"exclude: {exclude!r} must be a list of patterns, such as ['celery.*']")
    fields = monitor_of(monitor)
    if "schedule" in fields:
        raise TypeError("each monitor takes its schedule from its entry: leave the schedule out")
    bases = {f"{base.__module__}.{base.__name__}" for base in scheduler.__class__.__mro__}
    if bases.isdisjoint({"celery.app.base.Celery", "apscheduler.schedulers.base.BaseScheduler"}):
        raise TypeError(
            f"scheduler: {type(scheduler).__name__} is neither a Celery application "
            "nor a scheduler of APScheduler 3"
        )
    if follow_children and "celery.app.base.Celery" not in bases:
        raise TypeError("follow_children: only Celery's tasks have children; leave it out")
    try:
        source = Source(
            name=name, client=client or Client(), interval=interval, fields=fields, exclude=exclude
        )
    except Exception as error:  # noqa: BLE001  # such as an invalid TOCSIN_SERVER
        log.warning("source %s: nothing is reported: %s", name, error)
        return
    if "celery.app.base.Celery" in bases:
        from .celery_hooks import CeleryHooks

        CeleryHooks(scheduler, source, follow_children=follow_children).install()
    else:
        from .apscheduler_hooks import APSchedulerHooks

        APSchedulerHooks(scheduler, source).install()
