"""What one namespace's most expensive requests do to another, on a node of 1 GiB.

The promise: the node stays within its memory, loses no lease or run, and starts the other
namespace's jobs within a second, or within 50 ms at p99 beside an apply of 2,000 small jobs.

The node gets the limit in ``TOCSIN_MEMORY_LIMIT``, which has the same effect as the limit that it
would read from a container's cgroup. The benchmark makes no cgroup, which needs privileges. It adds
up the kernel's high-water marks of the node and its workers, and kills the node above the limit.

*Held* is the CPU time that the node uses while a request waits that needs no database. Unlike the
latencies, it hardly depends on what else the machine is doing.
"""

import contextlib
import http.client
import re
import threading
import time
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from tests.support.processes.process import KEY, Receiver, Tocsin, now_ms, rfc3339
from tests.support.processes.stalls import PROBE_PATH

from bench.context import Bench
from bench.heavy_requests import MIB, ORDINARY, YEARLY, Request, phases
from bench.jobs import target
from bench.nodes import sleep_until
from bench.report import Figure, Figures, percentile

LIMIT = 1_024 * MIB
JOBS = 20
"""The quiet namespace's jobs, which fire every second, and its monitors."""

PHASE_SECONDS = 3
"""The requests of a phase are repeated for at least this long."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure a quiet namespace beside a loud one."""
    figures = Figures("heavy requests" + (", PostgreSQL" if postgres else ""))
    env = {"TOCSIN_MEMORY_LIMIT": str(LIMIT), "TOCSIN_RATE_LIMIT": "off"}
    for _ in range(bench.runs):
        with bench.slow_receiver() as receiver, bench.cluster(postgres=postgres, env=env) as nodes:
            _one_run(bench, figures, nodes.first, receiver)
    return figures.all()


def _one_run(bench: Bench, figures: Figures, node: Tocsin, receiver: Receiver) -> None:
    offsets = {
        job["id"]: number * 1_000 // JOBS
        for number, job in enumerate(node.create([_job(receiver, at) for at in range(JOBS)]))
    }
    monitors = [node.post("/monitors", {"name": f"quiet-{number}"}) for number in range(JOBS)]
    # With a child, each ping needs the lock of dependencies.
    after = [{"monitor": monitor["name"]} for monitor in monitors]
    node.post("/jobs", {"schedule": YEARLY, "target": {"log": "x"}, "after": after})
    pings = [urlsplit(monitor["ping_url"]).path for monitor in monitors]
    key = node.post("/keys", {"name": "loud", "role": "admin", "namespace": "loud"})["key"]
    document = node.client.get("/api/openapi.json").json()
    loud, observer, spans = _Client(node, key), _Observer(node, pings), {}
    scale = 0.1 if bench.quick else 1

    def fetch(request: Request) -> Any:
        headers = {"Authorization": f"Bearer {key}"}
        sent = node.client.request(
            request.method, request.path, content=request.body, headers=headers
        )
        return sent.raise_for_status().json()

    known = dict(phases(document, receiver.url("/loud"), scale, fetch))
    if unknown := set(bench.phases) - known.keys():
        raise SystemExit(f"unknown phase: {', '.join(unknown)}; choose from {', '.join(known)}")
    with observer.running():
        for name in dict.fromkeys((ORDINARY, *(bench.phases or known))):
            requests = known[name]()
            began = now_ms()
            _send_phase(bench, loud, observer, requests)
            spans[name] = range(began, now_ms())
    sleep_until(now_ms() + 1_000)
    arrived = {(call.job_id, call.fire_ms): call.at_ns / 1e6 for call in receiver.arrivals()}
    due = {
        name: [
            (job, fire)
            for job, offset in offsets.items()
            for fire in range(span.start // 1_000 * 1_000 + offset, span.stop, 1_000)
            if fire in span
        ]
        for name, span in spans.items()
    }
    delays = {
        name: [arrived.get((job, fire), now_ms()) - fire for job, fire in runs]
        for name, runs in due.items()
    }
    for measure, unit, value, promised in (
        ("peak memory with workers (VmHWM, no cgroup)", "MiB", observer.peak / MIB, LIMIT / MIB),
        ("lost leases", "", len(list(node.events("lease.lost"))), 0),
        ("lost runs", "", sum(run not in arrived for runs in due.values() for run in runs), 0),
        ("start delay max", "ms", max(map(max, delays.values())), 1_000),
        (f"{ORDINARY}: start delay p99", "ms", percentile(delays[ORDINARY], 0.99), 50),
    ):
        figures.add(measure, unit, value, baseline_name="promised", baseline=promised)
        bench.say(f"{'kept' if value <= promised else 'BROKEN'}: {measure} {value:,.0f} {unit}")
    for name, span in spans.items():
        figures.add(f"{name}: start delay max", "ms", max(delays[name]))
        responses = [*observer.during("ping", span), *observer.during("list", span)]
        figures.add(f"{name}: ping and list max", "ms", max(responses))


def _send_phase(
    bench: Bench, loud: _Client, observer: _Observer, requests: Sequence[Request]
) -> None:
    end, first = time.monotonic() + PHASE_SECONDS, True
    while first or time.monotonic() < end:
        for request in requests:
            began = now_ms()
            status = loud.send(request.method, request.path, request.body, request.key)
            while now_ms() < request.until:
                status = loud.send(request.method, request.path, request.body, request.key)
            span = range(began, now_ms() + 1)
            if status >= 500 and status != 507:
                raise RuntimeError(f"{request.label} got {status}")
            held, ping = (max(observer.during(name, span), default=0) for name in ("held", "ping"))
            if first and (len(span) > 1_000 or held > 250):
                bench.say(
                    f"{request.label}: {status} in {len(span) / 1_000:.1f} s, held {held:.0f} ms, "
                    f"ping {ping:.0f} ms, "
                    f"then {observer.memory // MIB} MiB, peak {observer.peak // MIB} MiB"
                )
        first = False


def _job(receiver: Receiver, number: int) -> dict[str, object]:
    anchor = rfc3339(1_767_225_600_000 + number * 1_000 // JOBS)
    return {
        "schedule": {"every": "1s", "anchor": anchor},
        "target": target(receiver.url(""), number),
    }


class _Client:
    """One connection. It parses no response, which would delay the measuring threads."""

    def __init__(self, node: Tocsin, key: str) -> None:
        self._connection = http.client.HTTPConnection(node.host, node.port, timeout=600)
        self._headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}

    def send(
        self, method: str, path: str, body: bytes | None = None, key: str | None = None
    ) -> int:
        headers = self._headers | ({"Authorization": f"Bearer {key}"} if key else {})
        if method == "POST" and path.endswith(":batch"):  # The node then hashes the body.
            headers = {**headers, "Idempotency-Key": str(time.monotonic_ns())}
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):  # It was refused early.
            self._connection.request(method, path, body, headers)
        response = self._connection.getresponse()
        while response.read(MIB):
            pass
        return response.status


class _Observer:
    """Sends the quiet namespace's requests, and enforces the memory limit."""

    def __init__(self, node: Tocsin, pings: Sequence[str]) -> None:
        self.memory = self.peak = 0
        self._node = node
        self._pings = pings
        self._samples: dict[str, list[tuple[int, float]]] = defaultdict(list)
        self._failures: list[Exception] = []
        self._stop = threading.Event()

    def during(self, measure: str, span: range) -> list[float]:
        """Return the milliseconds of the requests that began in a span."""
        samples = self._samples[measure]
        first, end = (bisect_left(samples, (at,)) for at in (span.start, span.stop))
        return [value for _, value in samples[first:end]]

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Observe during a block; raises if a request has failed, or the node was killed."""
        node_cpu = partial(time.clock_gettime, (~self._node.pid << 3) | 2)
        steps = (
            (self._sampler("ping", self._pings, time.monotonic, 200), 0.05),
            (self._sampler("list", ["/api/v1/jobs"], time.monotonic, 200), 0.1),
            (self._sampler("held", [PROBE_PATH], node_cpu, 404), 0.01),
            (self._check_memory, 0.01),
        )
        threads = [threading.Thread(target=self._repeat, args=step) for step in steps]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self._stop.set()
            for thread in threads:
                thread.join()
            if self._failures:
                raise self._failures[0]

    def _repeat(self, step: Callable[[], None], pause: float) -> None:
        try:
            while not self._stop.wait(pause):
                step()
        except Exception as error:  # noqa: BLE001  # `running` raises it.
            self._failures.append(error)

    def _sampler(
        self, measure: str, paths: Sequence[str], clock: Callable[[], float], expected: int
    ) -> Callable[[], None]:
        client, in_turn = _Client(self._node, KEY), cycle(paths)

        def sample() -> None:
            path, began, start = next(in_turn), now_ms(), clock()
            if (status := client.send("GET", path)) != expected:
                raise RuntimeError(f"GET {path} got {status}")
            self._samples[measure].append((began, (clock() - start) * 1_000))

        return sample

    def _check_memory(self) -> None:
        self.memory = _take_peak_with_children(self._node.pid)
        self.peak = max(self.peak, self.memory)
        if self.peak > LIMIT:
            self._failures.append(RuntimeError(f"the node was killed at {self.peak // MIB} MiB"))
            self._node.kill()


def _take_peak_with_children(pid: int) -> int:
    """Return the sum of the processes' resident peaks since the last call, in bytes.

    It includes peaks between two calls. It is higher than a cgroup's figure would be, because it
    counts shared libraries once per process.
    """
    process, total = Path(f"/proc/{pid}"), 0
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has ended.
        if peak := re.search(r"VmHWM:\s*(\d+) kB", (process / "status").read_text()):
            total = int(peak[1]) * 1_024
            # Otherwise peaks that are minutes apart would add up.
            (process / "clear_refs").write_text("5")
        for children in (process / "task").glob("*/children"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # A thread has.
                total += sum(map(_take_peak_with_children, map(int, children.read_text().split())))
    return total
