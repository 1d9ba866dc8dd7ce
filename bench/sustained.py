"""The highest rate of calls that a scheduler keeps up, and its CPU time per call.

Short probes find the rate, and a long run confirms it. Each starts on a fresh database.
"""

import contextlib
import math
import os
import time
from array import array
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from statistics import median
from typing import Any

from tests.support.processes.process import now_ms

from bench import browsing, hosts
from bench.context import Bench
from bench.hosts import Hosts
from bench.https import HOSTS
from bench.jobs import Steady
from bench.nginx import Nginx
from bench.nodes import sleep_until
from bench.peers.own import OwnRunning
from bench.peers.peer import Peer, Running, Setup
from bench.peers.program import PeerError
from bench.report import percentile

WORKLOADS = {"sustained": "plain HTTP", "sustained-https": "HTTPS to 500 hosts"}


LIMIT = 1_000
"""Milliseconds that the start delay must stay under at p99."""

GROWTH = 250
"""Milliseconds by which the median start delay may rise from the first to the last tenth."""

WARM_UP = 10
"""Seconds of load before anything counts: connections open, and each job runs once."""

HTTPS_WARM_UP = 40
"""Longer, so that a scheduler can work off the backlog from its first handshakes with 500 hosts."""

PROBE = 15
"""Seconds that a probe counts."""

FIRST_RATE = 8_000
STEP = 1.1
"""The search ends when a rate that fails is at most so many times one that holds."""

LOWEST_RATE = 100


@dataclass(frozen=True, kw_only=True, slots=True)
class Trial:
    """The outcome of one run at one rate."""

    failure: str | None
    """Why the rate was not sustained."""
    achieved: float
    """Calls per second that arrived."""
    values: dict[str, float]


def add_options(parser: Any) -> None:
    """Add the options that shorten these workloads."""
    for name, text in (
        ("--seconds", "length of a sustained run (300)"),
        (
            "--rate",
            "calls a second of a steady load, in place of its default or its search",
        ),
        ("--first-rate", f"the rate at which a search begins ({FIRST_RATE:,})"),
        ("--executions", "size of the history of 400 days (5,000,000)"),
    ):
        parser.add_argument(name, type=int, metavar="N", help=text)


def sizes(options: Any) -> dict[str, Any]:
    """The fields of ``Bench`` that those options set."""
    return {
        "seconds": options.seconds or (10 if options.quick else 300),
        "rate": options.rate,
        "first_rate": options.first_rate,
        "executions": options.executions or (40_000 if options.quick else 5_000_000),
    }


def measure(name: str, peer: Peer, bench: Bench, options: Mapping[str, Any]) -> dict[str, float]:
    """Measure a scheduler at ``--rate``, or else at its highest rate."""
    trials = _Trials(peer, bench, options, https=name == "sustained-https")
    if bench.rate is None:
        probe = min(PROBE, bench.seconds)
        return highest(
            trials.run, probe=probe, seconds=bench.seconds, first=bench.first_rate
        ).values
    trial = trials.run(bench.rate, bench.seconds)
    if trial.failure:
        raise PeerError(f"{bench.rate:,} calls a second are not sustained: {trial.failure}")
    return trial.values


def highest(
    attempt: Callable[[int, int], Trial], *, probe: int, seconds: int, first: int | None = None
) -> Trial:
    """The run of ``seconds`` at the highest rate that holds; ``attempt(rate, seconds)`` is one."""

    def below(rate: float, failed: Trial) -> float:
        # What an overloaded scheduler gets done is close to what it sustains.
        lower = max(rate / 3, min(rate / STEP, failed.achieved))
        if lower < LOWEST_RATE:
            raise PeerError(f"not even {rate:,.0f} calls a second are sustained: {failed.failure}")
        return lower

    rate, step = float(first or FIRST_RATE), STEP
    low, high, best = 0.0, math.inf, None
    while best is None or high > low * STEP * 1.01:
        trial = attempt(round(rate), probe)
        if trial.failure is None:
            low, best = rate, trial
            rate, step = min(rate * step, math.sqrt(low * high)), step**2
        else:
            high = rate
            rate = math.sqrt(low * high) if low else below(rate, trial)
    if seconds == probe:
        return best
    while (trial := attempt(round(low), seconds)).failure:
        low = below(low, trial)
    return trial


def judge(
    load: Steady, calls: Iterable[tuple[int, int, int]], warm_up: int = WARM_UP
) -> tuple[str | None, dict[str, float]]:
    """Why the calls that arrived do not sustain the load, and their start delays.

    A call is the job's number, its arrival and its fire time.
    """
    delays = array("d", [math.inf]) * load.calls
    for job, arrived, fire in calls:
        number = load.call_number(job, fire)
        if number >= load.calls:
            continue
        if delays[number] != math.inf:
            raise PeerError(f"job {job} was called twice for one scheduled time")
        delays[number] = arrived - load.due(number)
    counted = delays[warm_up * load.rate :]
    values = {"p50": percentile(counted, 0.5), "p99": percentile(counted, 0.99)}
    tenth = len(counted) // 10
    growth = median(counted[-tenth:]) - median(counted[:tenth])
    if missing := delays.count(math.inf):
        return f"{missing:,} calls did not arrive in time", values
    if values["p99"] >= LIMIT:
        return f"the start delay is {values['p99']:,.0f} ms at p99", values
    if growth > GROWTH:
        return f"the start delay grew by {growth:,.0f} ms", values
    return None, values


class _Trials:
    """Runs of one scheduler."""

    def __init__(
        self, peer: Peer, bench: Bench, options: Mapping[str, Any], *, https: bool
    ) -> None:
        self._peer, self._bench, self._options, self._https = peer, bench, options, https
        self._creation_rate = float(peer.creation_rate)
        self._warm_up = HTTPS_WARM_UP if https and not bench.quick else WARM_UP

    def run(self, rate: int, seconds: int) -> Trial:
        for _ in range(3):
            if trial := self._try(rate, seconds):
                held = "sustained, {cpu_us:.0f} µs a call, delay {p50:.0f} / {p99:.0f} ms"
                outcome = trial.failure or held.format_map(trial.values)
                self._bench.say(f"{self._peer.name}: {rate:,}/s for {seconds} s: {outcome}")
                return trial
        raise PeerError("the jobs were not created in time: is the machine busy?")

    def _try(self, rate: int, seconds: int) -> Trial | None:
        """``None`` if creating the jobs took longer than expected."""
        bench = self._bench
        with contextlib.ExitStack() as stack:
            home = stack.enter_context(bench.directory())
            receiver = stack.enter_context(bench.fast_receiver())
            served: Nginx | Hosts = receiver
            origins, network = [], None
            if self._https:
                count = HOSTS // 50 if bench.quick else HOSTS
                served = stack.enter_context(hosts.serve(home / "hosts-served", range(count)))
                origins = [served.origin(host) for host in range(count)]
                network = hosts.network(home, count)
            setup = Setup(
                bench=bench,
                home=home,
                receiver=receiver,
                options=dict(self._options),
                network=network,
                aged=True,
            )
            with self._peer.open(setup) as running:
                load = self._create(running, rate, self._warm_up + seconds, origins)
                if load is None:
                    return None
                trial = self._watch(running, served, load)
            if trial.failure:
                return trial
            failure, delays = judge(load, served.calls(), self._warm_up)
            return Trial(failure=failure, achieved=trial.achieved, values=trial.values | delays)

    def _create(
        self, running: Running, rate: int, seconds: int, origins: list[str]
    ) -> Steady | None:
        count = Steady(rate=rate, start=0, seconds=seconds).recurring_jobs
        began = now_ms()
        lead = 4 + 1.3 * count / self._creation_rate
        load = Steady(rate=rate, start=began + round(1_000 * lead), seconds=seconds)
        running.create_steady(load, origins)
        os.sync()  # Writing out the preparations is not part of the load.
        self._creation_rate = 1_000 * count / (now_ms() - began)
        return load if now_ms() < load.start - 2_000 else None

    def _watch(self, running: Running, served: Nginx | Hosts, load: Steady) -> Trial:
        before = running.expiring()
        with contextlib.ExitStack() as stack:
            if isinstance(running, OwnRunning):
                stack.enter_context(browsing.session(running.cluster.first))
            trial = _follow(running, served, load, self._warm_up)
        trial.values["deleted"] = before - running.expiring()
        return trial


def _follow(running: Running, served: Nginx | Hosts, load: Steady, warm_up: int) -> Trial:
    """Count CPU time and arrivals, and give up as soon as too many calls are late."""
    begin = load.start + 1_000 * warm_up
    sleep_until(begin)
    cpu, store, first = running.cpu_seconds(), running.store_cpu_seconds(), served.logged()
    arrived, failure = first, None
    while (now := now_ms()) < load.end and failure is None:
        sleep_until(min(load.end, now + 2_000))
        arrived, now = served.logged(), now_ms()
        # A call is logged with its response, and the log is written a moment later.
        overdue = load.rate * (now - load.start - LIMIT - 200) // 1_000 - arrived
        if overdue > load.calls // 100 and now > begin + 3_000:
            failure = f"{overdue:,} calls are overdue after {(now - load.start) // 1_000} s"
    cpu, store = running.cpu_seconds() - cpu, running.store_cpu_seconds() - store
    calls = max(1, arrived - first)
    values = {"rate": load.rate, "cpu_us": 1e6 * cpu / calls, "store_us": 1e6 * store / calls}
    if failure is None:
        time.sleep(3)
        failure = (
            "calls or results are left 3 s after the end" if running.behind(load.end) else None
        )
    running.assert_alive()
    return Trial(failure=failure, achieved=1_000 * calls / (now - begin), values=values)
