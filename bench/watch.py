"""Monitors: pings a second, how soon silence is told, and what 100,000 of them cost."""

import asyncio
import random
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from urllib.parse import urlsplit

from tests.support.monitors.monitors import monitor
from tests.support.monitors.watched import fill
from tests.support.processes.process import now_ms, wait_until

from bench import load
from bench.context import AnyReceiver, Bench
from bench.idle import idle_percent
from bench.nodes import Cluster
from bench.report import Figure, Figures
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.domain.schedule import Cron, Every, Schedule
from tocsin.store.port import Store
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.postgres import PostgresStore
from tocsin.store.sqlite import SqliteStore

CONCURRENCY = 256
ALONE = 100
"""Monitors whose silence is told, each by a channel of its own."""

OVER: Millis = 20 * SECOND
"""The time over which they fall silent."""


def pings(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """``GET /ping/UUID`` over connections that are kept, each answered after its commit."""
    known = 1_000 if bench.quick else 10_000
    count = 5_000 if bench.quick else 30_000
    chance = random.Random(13)
    figures = Figures(f"pings{_where(postgres)}, {CONCURRENCY} at once, {known:,} monitors")
    processes = 2 if postgres else 1
    with bench.cluster(postgres=postgres, processes=processes) as cluster:
        watched = [_up(one, now_ms()) for one in _distinct(known)]
        _fill(cluster, watched)
        for number in range(bench.runs + 1):
            # The first round reaches every monitor.
            pinged = chance.choices(watched, k=count) if number else watched
            asked = [get(f"/ping/{one.monitor.ping_id}") for one in pinged]
            nothing = [get("/healthz")] * (count // 3)
            bare = send(cluster, nothing).rate
            cpu, database_cpu = cluster.cpu_seconds(), cluster.database_cpu_seconds()
            came = send(cluster, asked)
            cpu = cluster.cpu_seconds() - cpu
            database_cpu = cluster.database_cpu_seconds() - database_cpu
            if number == 0:
                continue  # The first ones fill caches.
            bench.say(f"pings {number}/{bench.runs}: {came.rate:,.0f} a second")
            figures.add(
                "pings stored", "/s", came.rate, baseline_name="GET /healthz", baseline=bare
            )
            figures.add("CPU per ping, node", "µs", cpu / count * 1e6)
            if postgres:
                figures.add("CPU per ping, PostgreSQL", "µs", database_cpu / count * 1e6)
            rate = send(cluster, asked[: count // 6], keep=False).rate
            figures.add("with a connection each", "/s", rate)
    return figures.all()


def silence(bench: Bench) -> list[Figure]:
    """From the end of a monitor's grace to the arrival of the message, among many others."""
    size = 10_000 if bench.quick else 100_000
    figures = Figures(f"silence, {size:,} monitors")
    for number in range(bench.runs):
        bench.say(f"silence {number + 1}/{bench.runs}: {size:,} monitors")
        with bench.cluster() as cluster, bench.receiver() as receiver:
            _add_channels(cluster, receiver)
            ends: dict[int, Millis] = {}

            nightly = [_up(one, now_ms()) for one in _nightly(size)]
            _fill(cluster, nightly, partial(_falling, ends))
            if now_ms() > ends[0]:
                raise RuntimeError("it took too long to start the node")
            wait_until(
                lambda: receiver.count() >= ALONE,
                "all are told",
                timeout=120,
            )
            came = {urlsplit(one.path).path: one.at_ns / 1e6 for one in receiver.arrivals()}
            late = sorted(came[f"/silent-{place}"] - end for place, end in ends.items())
            figures.add("median", "ms", late[len(late) // 2])
            figures.add("p99", "ms", late[len(late) * 99 // 100])
    return figures.all()


def idle(bench: Bench) -> list[Figure]:
    """What a node costs that waits for monitors, beside one without any."""
    size = 10_000 if bench.quick else 100_000
    seconds = 5 if bench.quick else 15
    figures = Figures(f"idle with {size:,} monitors")
    with bench.cluster() as cluster:
        empty = idle_percent(bench, cluster.first, seconds)
        memory = cluster.first.memory_bytes() / 1e6
        _fill(cluster, [_up(one, now_ms()) for one in _nightly(size)])
        cpu = idle_percent(bench, cluster.first, seconds)
        name = "empty node"
        figures.add("CPU", "%", cpu, baseline_name=name, baseline=empty)
        now = cluster.first.memory_bytes() / 1e6
        figures.add("resident memory", "MB", now, baseline_name=name, baseline=memory)
    return figures.all()


def pings_on_postgres(bench: Bench) -> list[Figure]:
    """The same with two processes on PostgreSQL."""
    return pings(bench, postgres=True)


def _where(postgres: bool) -> str:
    return " on PostgreSQL" if postgres else ""


def get(path: str) -> bytes:
    """A request as curl sends it."""
    headers = "Host: 127.0.0.1\r\nUser-Agent: curl/8.5.0\r\nAccept: */*"
    return f"GET {path} HTTP/1.1\r\n{headers}\r\n\r\n".encode()


def send(
    cluster: Cluster,
    requests: Sequence[bytes],
    *,
    keep: bool = True,
    concurrency: int = CONCURRENCY,
) -> load.Load:
    """Send requests that must all succeed, over connections that are kept or one for each."""
    sender = load.send if keep else load.send_apart
    result = load.run(lambda: sender(cluster.port, requests, concurrency=concurrency))
    result.check(200)
    return result


def _nightly(count: int) -> Iterator[Monitor]:
    """Monitors of which nothing is due for a while."""
    later = time.gmtime(time.time() + 6 * 3600).tm_hour
    for number in range(count):
        schedule = Schedule(kind=Cron(expression=f"{number % 60} {later} * * *"))
        yield monitor(f"nightly-{number}", schedule)


def _distinct(count: int) -> Iterator[Monitor]:
    """Half by cron and half by interval, each with a definition of its own."""
    for number, one in enumerate(_nightly(count)):
        every = Schedule(kind=Every(interval=HOUR + number % 60 * MINUTE, anchor=0))
        yield monitor(one.name, every if number % 2 else one.spec.schedule, title=f"Host {number}")


def _up(one: Monitor, now: Millis) -> MonitorWithState:
    """A monitor that has just succeeded."""
    said = Report(id=one.id, status=ReportStatus.SUCCEEDED, at=now)
    return MonitorWithState(
        monitor=one, state=apply_report(one, initial_state(one.spec, now), said).state
    )


def _falling(ends: dict[int, Millis]) -> list[MonitorWithState]:
    """Monitors whose graces end once the node is there again; ``ends`` is told when."""
    start = now_ms() + 20 * SECOND
    ends.update((place, start + place * OVER // ALONE) for place in range(ALONE))
    schedule = Schedule(kind=Every(interval=HOUR, anchor=0))
    return [
        _up(
            monitor(f"silent-{place}", schedule, grace=MINUTE, channels=(f"silent-{place}",)),
            end - HOUR - MINUTE,
        )
        for place, end in ends.items()
    ]


def _add_channels(cluster: Cluster, receiver: AnyReceiver) -> None:
    for place in range(ALONE):
        name = f"silent-{place}"
        settings = {"url": receiver.url(f"/{name}")}
        answer = cluster.first.client.put(
            f"/api/v1/channels/{name}", json={"kind": "webhook", "settings": settings}
        )
        answer.raise_for_status()


def _fill(
    cluster: Cluster,
    watched: Sequence[MonitorWithState],
    last: Callable[[], Sequence[MonitorWithState]] = list,
) -> None:
    """Write monitors while the node is stopped, and start it again."""
    if cluster.first.terminate() != 0:
        raise RuntimeError("the node did not end well")
    for part in (lambda: watched, last):
        store: Store = (
            SqliteStore(str(cluster.first.database))
            if cluster.server is None
            else PostgresStore(cluster.url)
        )
        asyncio.run(fill(store, part()))
    cluster.first.start()
