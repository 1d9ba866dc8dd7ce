"""The problems of a monitor to which two hosts report."""

from msgspec.structs import replace

from tocsin.domain.components.problem import TWIN_HOST_GONE, TWIN_HOSTS, Problem
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.monitors.twin_hosts import ReportingHosts, expects_one_host

GONE_REPORTED_FOR: Millis = DAY
"""After this long, a host is taken to have left on purpose."""


def is_checked(monitor: Monitor, state: MonitorState) -> bool:
    """Whether a monitor's twins deserve a warning."""
    return state.health is not Health.PAUSED and expects_one_host(monitor)


def twin_hosts_problem(monitor: Monitor, hosts: ReportingHosts) -> Problem:
    """Describe a monitor that has twins."""
    name = monitor.name
    problem = TWIN_HOSTS.problem(
        name,
        namespace=monitor.namespace,
        cause=f"{' and '.join(sorted(hosts.twins))} both report to {name}, so one hides the "
        "other's failures",
        remedy=f"Give each host its own monitor, as with --monitor {name}-$(hostname). If one "
        f"host's success is enough, run `tocsin monitors update {name} --any-host`.",
    )
    return _route_like(monitor, problem)


def review_problem(
    problem: Problem, monitor: Monitor, state: MonitorState, now: Millis
) -> list[Problem]:
    """Return what has become of an open problem. Only the return of a lost twin is a recovery."""
    hosts, dismissed = state.hosts, replace(problem, dismissed=True)
    if hosts is None or not is_checked(monitor, state):
        return [dismissed]
    if problem.kind == TWIN_HOST_GONE.name:
        if now - (problem.since or 0) >= GONE_REPORTED_FOR:
            return [dismissed]
        return [_route_like(monitor, problem)] if hosts.gone else []
    if hosts.gone:
        # This is the failure that the warning was about. A change of its text would only edit old
        # messages, so a second problem announces it.
        return [dismissed, _gone_host_problem(monitor, hosts, now)]
    return [twin_hosts_problem(monitor, hosts) if hosts.twins else dismissed]


def _gone_host_problem(monitor: Monitor, hosts: ReportingHosts, now: Millis) -> Problem:
    gone = " and ".join(hosts.gone)
    problem = TWIN_HOST_GONE.problem(
        monitor.name,
        namespace=monitor.namespace,
        since=now,
        cause=f"{gone} has stopped reporting to {monitor.name}. The monitor does not show that, "
        "because another host still reports",
        remedy=f"Check that the work is still done on {gone}. If you have moved or removed it, "
        "there is nothing to do: this incident closes after a day.",
    )
    return _route_like(monitor, problem)


def _route_like(monitor: Monitor, problem: Problem) -> Problem:
    return replace(problem, tags=monitor.spec.tags, channels=monitor.spec.channels)
