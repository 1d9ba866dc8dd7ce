"""The warning about a monitor to which two hosts report, and what ends it."""

from collections import defaultdict
from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.subjects import own_timezone
from tocsin.domain.components.problem import TWIN_HOSTS, Problem
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.monitors.twin_hosts import ReportingHosts, expects_one_host

_SEPARATOR = ", "


def _checked_hosts(monitor: Monitor, state: MonitorState) -> ReportingHosts | None:
    """Return a monitor's hosts, unless it may have any number of them now."""
    return state.hosts if state.health is not Health.PAUSED and expects_one_host(monitor) else None


def find_problem(monitor: Monitor, state: MonitorState, now: Millis) -> Problem | None:
    """Return the problem of a monitor that has just received a report, if it has one."""
    hosts = _checked_hosts(monitor, state)
    # Only a new result counts. Otherwise the start of the remaining host's next run would renew a
    # warning that has ended because the other host stopped.
    if hosts is None or not hosts.deserves_warning or now - hosts.last_seen_at > MINUTE:
        return None
    return _describe(monitor, hosts)


def review_problems(
    problems: Sequence[tuple[Problem, Monitor, MonitorState]], now: Millis
) -> list[Problem]:
    """Return what has become of a namespace's open problems.

    A host that has stopped also ends the warnings of the slower monitors that it shares with the
    same host. The closing message would otherwise wait for three runs of a weekly monitor.
    """
    stops: defaultdict[str | None, list[tuple[str, Millis]]] = defaultdict(list)
    for problem, monitor, state in problems:
        if hosts := _checked_hosts(monitor, state):
            # The host stopped within a scheduled time of its last result, and three have passed.
            # So it was down by the middle of its silence.
            stops[problem.host] += (
                (host, (hosts.seen_at[host] + now) // 2)
                for host in hosts.gone
                if host in hosts.seen_at
            )
    found = []
    for problem, monitor, state in problems:
        hosts = _checked_hosts(monitor, state)
        if hosts is None or not hosts.twins:
            found.append(replace(problem, dismissed=True))
        else:
            stopped = {host for host, by in stops[problem.host] if hosts.seen_at.get(host, 0) < by}
            found.append(_review(problem, monitor, hosts, stopped))
    return found


def _review(
    problem: Problem, monitor: Monitor, hosts: ReportingHosts, stopped_elsewhere: set[str]
) -> Problem:
    current, stopped = _describe(monitor, hosts), stopped_elsewhere.union(hosts.gone)
    if problem.host is not None and problem.host != current.host:
        # Other hosts have become the twins.
        stopped = set(problem.host.split(_SEPARATOR)) - hosts.twins.keys()
    if not stopped:
        return current
    note = (
        f"{' and '.join(sorted(stopped))} stopped reporting to a monitor that had two hosts. "
        "Unless you have moved or removed that work, check why."
    )
    return replace(problem, dismissed=True, closing_note=note)


def _describe(monitor: Monitor, hosts: ReportingHosts) -> Problem:
    """Describe a monitor that has twins. The text names no other monitor: keys may not see it."""
    name, twins = monitor.name, sorted(hosts.twins)
    cause = f"{' and '.join(twins)} both report to {name}, so one hides the other's failures"
    if hosts.failing_twin is not None:
        cause += f". A run failed on {hosts.failing_twin} while the other host succeeded"
    problem = TWIN_HOSTS.problem(
        name,
        namespace=monitor.namespace,
        host=_SEPARATOR.join(twins),
        cause=cause,
        remedy=f"Give each host its own monitor{_suggest_how(name, hosts)}. If one host's success "
        f"is enough, run `tocsin monitors update {name} --any-host`. Other monitors of these "
        "hosts join this incident without a new alert.",
    )
    return replace(
        problem,
        tags=monitor.spec.tags,
        timezone=own_timezone(monitor.spec.schedule),
        channels=monitor.spec.channels,
    )


def _suggest_how(name: str, hosts: ReportingHosts) -> str:
    """Say how hosts get their own monitors, for the client with which they report."""
    if hosts.are_addresses or hosts.user_agent in {"curl", "Wget"}:
        return ", and use that monitor's ping URL on the host"
    # Of the clients that name their host, only `tocsin exec` sends no user agent.
    if hosts.user_agent == "":
        return f", as with `tocsin exec --monitor {name}-$(hostname)`"
    return ", by adding the host's name to the monitor name that it reports to"
