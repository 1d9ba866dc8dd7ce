"""Notices that two hosts report to one monitor, so that each hides the other's failures.

A monitor remembers which hosts have sent a result for its latest scheduled time, and for how many
times in a row each has. Two that reach ``TIMES`` are *twins*. Replicas that take turns, or a new
container for each run, never do, because each of their times has only one result.

A planned switch of hosts makes twins too, so they deserve a warning only after ``SWITCH_LASTS``,
or once one has failed while the other succeeded.
"""

from functools import lru_cache
from ipaddress import ip_address
from typing import NamedTuple

from msgspec import field
from msgspec.structs import replace

from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.schedule import Schedule
from tocsin.domain.value import Value

TIMES = 3
"""After this many scheduled times in a row, two hosts are twins, or a twin is gone."""

SWITCH_LASTS: Millis = 6 * HOUR
"""For how long an old and a new host may both report without a warning."""

MAX_HOSTS = 8
"""How many hosts are remembered. They are the first by name, so that they stay the same."""

ADDRESSES_IGNORED_FOR = 10
"""For how many times addresses are ignored after one of them has sent two results for one time.

The program then reports several times per scheduled time, so two addresses may well be one host
behind a pool of NAT addresses.
"""


class HostResult(NamedTuple):
    """The result of a run, with who sent it."""

    host: str | None
    source: str | None
    """The client's address, followed by its user agent if it sent one."""
    began: Millis
    received: Millis
    failed: bool


class ReportingHosts(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The hosts that have lately sent results to a monitor."""

    time: Millis
    """Identifies the latest scheduled time: the due time after it, or an interval's first start."""
    current: dict[str, int] = field(default_factory=dict)
    previous: dict[str, int] = field(default_factory=dict)
    """The hosts of that time and of the one before, each with its number of times in a row."""
    twins: dict[str, int] = field(default_factory=dict)
    """The last two twins, each with the number of times that have begun since its last result."""
    ignores_addresses: int = 0
    failed: tuple[str, ...] = ()
    """The hosts of ``current`` whose result is a failure."""
    joined_at: Millis | None = None
    """When a host last began to share scheduled times with another."""
    twins_since: Millis | None = None
    """When the twins first shared a scheduled time. Version 0.6 does not store it."""
    failing_twin: str | None = None
    """The twin that last failed for a time for which the other succeeded."""
    seen_at: dict[str, Millis] = field(default_factory=dict)
    """When each twin's first result for its last scheduled time arrived."""
    user_agent: str | None = None
    """The product that sent a twin's last result, such as ``curl``; empty if it named none."""

    @property
    def has_twins_now(self) -> bool:
        """Whether both twins have sent a result for the latest ``TIMES`` times."""
        return bool(self.twins) and all(self.current.get(host) == TIMES for host in self.twins)

    @property
    def is_lasting(self) -> bool:
        """Whether the twins have reported together for longer than a switch of hosts takes."""
        since = self.twins_since
        return since is not None and self.last_seen_at - since >= SWITCH_LASTS

    @property
    def deserves_warning(self) -> bool:
        """Whether the monitor has twins that a switch of hosts does not explain."""
        return self.has_twins_now and (self.is_lasting or self.failing_twin is not None)

    @property
    def last_seen_at(self) -> Millis:
        """When a twin last sent its first result for a scheduled time; 0 if that is unknown."""
        return max(self.seen_at.values(), default=0)

    @property
    def are_addresses(self) -> bool:
        """Whether the twins did not name themselves, as a ping does not."""
        return all(map(_address_family, self.twins))

    @property
    def gone(self) -> list[str]:
        """The twins that have sent no result for ``TIMES`` whole scheduled times."""
        return sorted(host for host, times in self.twins.items() if times > TIMES)


def expects_one_host(monitor: Monitor) -> bool:
    """Whether twins are a mistake. A source's scheduler may give a job to any of its workers."""
    spec = monitor.spec
    return spec.schedule is not None and not (spec.any_host or monitor.has_adapter)


def add_host(
    monitor: Monitor, hosts: ReportingHosts | None, result: HostResult, due: Millis | None
) -> ReportingHosts | None:
    """Record a host's result, after which the next run is ``due``."""
    schedule, host = monitor.spec.schedule, result.host
    if schedule is None or due is None or not expects_one_host(monitor):
        return None
    time = result.began if schedule.interval else due
    hosts = ReportingHosts(time=time) if hosts is None else _move_to(time, hosts, schedule)
    if not host:
        return hosts
    if host in hosts.current:
        is_address = _address_family(host) is not None
        return replace(hosts, ignores_addresses=ADDRESSES_IGNORED_FOR) if is_address else hosts
    current = hosts.current | {host: min(hosts.previous.get(host, 0) + 1, TIMES)}
    current = dict(sorted(current.items())[:MAX_HOSTS])
    failed = (*hosts.failed, host) if result.failed and host in current else hosts.failed
    hosts = replace(hosts, current=current, failed=failed)
    if len(current) > 1 and min(current.values()) == 1:
        hosts = replace(hosts, joined_at=result.received)
    twins = hosts.twins | {host: 0} if host in hosts.twins else hosts.twins
    # A twin that may only be slower than a third host keeps its place.
    if len(current) > 1 and max(twins.values(), default=TIMES) > 1:
        twins = dict.fromkeys(_find_twins(hosts), 0) or twins
    if twins.keys() != hosts.twins.keys() or host in hosts.gone:
        # Other hosts, or a host that returns, begin a new switch.
        hosts = replace(hosts, twins_since=None, failing_twin=None, seen_at={})
    hosts = replace(hosts, twins=twins)
    return _record_twin_result(hosts, host, result) if host in twins else hosts


def _record_twin_result(hosts: ReportingHosts, host: str, result: HostResult) -> ReportingHosts:
    """Record a twin's first result for the latest scheduled time."""
    agent = (result.source or "").partition(" ")[2].partition("/")[0]
    hosts = replace(hosts, seen_at=hosts.seen_at | {host: result.received}, user_agent=agent)
    if not hosts.has_twins_now:
        return hosts
    failed = [twin for twin in hosts.twins if twin in hosts.failed]
    return replace(
        hosts,
        twins_since=hosts.twins_since or hosts.joined_at or result.received,
        failing_twin=failed[0] if len(failed) == 1 else hosts.failing_twin,
    )


def _move_to(time: Millis, hosts: ReportingHosts, schedule: Schedule) -> ReportingHosts:
    """Begin a new scheduled time, unless ``time`` belongs to the latest one."""
    if interval := schedule.interval:
        # An interval has no fixed times, and runs start a little early or late.
        elapsed = abs(time - hosts.time)
        if elapsed < 0.9 * interval:
            return hosts
        is_next = elapsed < 1.5 * interval
    elif time == hosts.time:
        return hosts
    else:
        is_next = len(hosts.current) > 1 and schedule.next_after(hosts.time) == time
    return replace(
        hosts,
        time=time,
        current={},
        failed=(),
        previous=hosts.current if is_next and len(hosts.current) > 1 else {},
        twins={host: min(times, TIMES) + 1 for host, times in hosts.twins.items()},
        ignores_addresses=max(0, hosts.ignores_addresses - 1),
    )


def _find_twins(hosts: ReportingHosts) -> tuple[str, ...]:
    """Return two steady hosts, unless they may be the name and the addresses of one machine."""
    first_of_family: dict[int | None, str] = {}
    for host, times in hosts.current.items():
        family = _address_family(host)
        is_steady = times == TIMES and not (family and hosts.ignores_addresses)
        if is_steady and (first := first_of_family.setdefault(family, host)) != host:
            return first, host
    return ()


@lru_cache(maxsize=1_024)
def _address_family(host: str) -> int | None:
    """Return 4 or 6 for an IP address, and ``None`` for a name."""
    try:
        return ip_address(host).version
    except ValueError:
        return None
