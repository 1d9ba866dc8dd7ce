"""The rules for monitors that get check-ins from Sentry's SDKs, which never resend one."""

from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState, Report, ReportStatus

NAMED_UTC = "Etc/UTC"
"""The zone of a task that has named UTC. A task that has named no zone has plain ``UTC``."""

_PREFIX = "sentry:"

_ZONE_HINT = (
    "The application named no time zone, so UTC was assumed. If the task runs in another zone, "
    "name that as `timezone` in its schedule or in its monitor settings for Sentry's SDK."
)


def build_task_id(application: str, environment: str, slug: str) -> str:
    """Return the ``scheduler_id`` of a task's monitor, by which it is found even if renamed."""
    return f"{_PREFIX}{application!r}:{environment!r}:{slug}"


def takes_check_ins(monitor: Monitor) -> bool:
    """Whether a check-in has created the monitor."""
    return monitor.scheduler_id is not None and monitor.scheduler_id.startswith(_PREFIX)


def is_overtaken_start(monitor: Monitor, state: MonitorState, report: Report) -> bool:
    """Whether a start has arrived after its own result, since an SDK sends both at once."""
    is_start = report.status is ReportStatus.STARTED
    return is_start and report.run in state.ended and takes_check_ins(monitor)


def counts_lost_run_as_miss(monitor: Monitor) -> bool:
    """Whether a run without a result is only a miss, because a deploy has probably killed it."""
    spec = monitor.spec
    is_tolerant = spec.schedule is not None and spec.misses > 1 and spec.longest_run is None
    return is_tolerant and takes_check_ins(monitor)


def find_miss_hint(monitor: Monitor, state: MonitorState) -> str | None:
    """Return the advice for a missed run of a task whose schedule or time zone may be wrong."""
    if state.advice and takes_check_ins(monitor):
        return f"The monitor still has an earlier schedule, because {state.advice}."
    schedule = monitor.spec.schedule
    is_assumed = schedule is not None and schedule.uses_timezone and schedule.timezone == "UTC"
    return _ZONE_HINT if is_assumed and takes_check_ins(monitor) else None
