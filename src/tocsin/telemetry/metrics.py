"""The Prometheus counters, histograms and gauges of ``/metrics``."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial

from prometheus_client import CollectorRegistry, Gauge, Info, ProcessCollector, generate_latest
from prometheus_client.core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    Metric,
)
from prometheus_client.registry import Collector

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.components.problem import PROBLEM_KINDS
from tocsin.domain.errors import StoreError
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State, TriggerKind
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.model import Health
from tocsin.domain.stats.counters import lateness
from tocsin.store.port import Stats, StorageLimits, StorageUsage
from tocsin.telemetry.series import FastCounter, FastHistogram

CONTENT_TYPE = "text/plain; version=1.0.0; charset=utf-8"

LATENESS_BOUNDS = (
    0.001, 0.002, 0.005, 0.01, 0.015, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 3600,
)  # fmt: skip
CALL_BOUNDS = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60)
STORE_BOUNDS = (0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5)
BATCH_BOUNDS = (0, 1, 2, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_000)

_STORE_DURATION = (
    "tocsin_store_duration_seconds",
    "Duration of `read` and `write` transactions, including the wait for the database",
)

_FINAL = tuple(state for state in State if state.final)


class Metrics(Collector):
    """The node's Prometheus metrics, which also implement the engine's ``EngineMetrics`` interface.

    Use only on the event loop. Updating a per-execution metric takes under a microsecond.
    """

    def __init__(
        self,
        *,
        version: str,
        node: str,
        count_connections: Callable[[], tuple[int, int, int]] = lambda: (0, 0, 0),
    ) -> None:
        """``count_connections`` returns the full and resumed handshakes, and early connections."""
        self.registry = CollectorRegistry(auto_describe=False)
        ProcessCollector(registry=self.registry)
        self._node = node
        self._fires = FastCounter(
            "tocsin_fires",
            "Scheduled runs that ended, counting every skipped time separately",
            ["state"],
        )
        self._executions = FastCounter(
            "tocsin_executions",
            "Scheduled and triggered runs that ended; consecutive skipped times count as one",
            ["state", "reason"],
        )
        self._attempts = FastCounter(
            "tocsin_attempts",
            "Calls that ended; the outcome is `success` or the kind of error",
            ["outcome"],
        )
        self._lateness = FastHistogram(
            "tocsin_lateness_seconds",
            "Time from when a run is due until its first call starts",
            LATENESS_BOUNDS,
        )
        self._calls = FastHistogram(
            "tocsin_call_duration_seconds", "Duration of calls", CALL_BOUNDS
        )
        self._claim_seconds = FastHistogram(
            "tocsin_claim_duration_seconds", "Time to claim a batch of executions", STORE_BOUNDS
        )
        self._claim_sizes = FastHistogram(
            "tocsin_claim_batch_size", "Executions claimed in a batch", BATCH_BOUNDS
        )
        self._record_seconds = FastHistogram(
            "tocsin_record_duration_seconds", "Time to store a batch of results", STORE_BOUNDS
        )
        self._record_sizes = FastHistogram(
            "tocsin_record_batch_size", "Results stored in a batch", BATCH_BOUNDS
        )
        self._rejections = FastCounter(
            "tocsin_capacity_rejections",
            "API requests that were refused because a limit was reached, such as that on jobs",
            ["limit"],
        )
        self._store_errors = FastCounter("tocsin_store_errors", "Database errors", ["code"])
        self.store_reads = FastHistogram(*_STORE_DURATION, STORE_BOUNDS)
        self.store_writes = FastHistogram(*_STORE_DURATION, STORE_BOUNDS)
        self._series: tuple[FastCounter | FastHistogram, ...] = (
            self._fires,
            self._executions,
            self._attempts,
            self._lateness,
            self._calls,
            self._claim_seconds,
            self._claim_sizes,
            self._record_seconds,
            self._record_sizes,
            self._rejections,
            self._store_errors,
        )
        for state in _FINAL:
            self._fires.init_series(state.value)
        for state in (State.SUCCEEDED, State.FAILED):
            self._executions.init_series(state.value, "")
        self._executions.init_series(State.FAILED.value, Reason.LOST.value)
        self._attempts.init_series("success")
        for limit in ("jobs", "bytes", "disk", "connections", "memory", "time"):
            self._rejections.init_series(limit)

        self._store_up = Gauge(
            "tocsin_store_up", "Whether this node reached the database", registry=self.registry
        )
        self._store_gauges: list[Metric] = []
        self._count_connections = count_connections
        Info(
            "tocsin_build",
            "Always 1; the labels give Tocsin's version and the node's name",
            registry=self.registry,
        ).info({"version": version, "node": node})
        self.registry.register(self)

    # --- called by the engine

    def record_claims(self, *, claims: int, seconds: float) -> None:
        """Record how many due executions one database query claimed, and how long it took."""
        self._claim_seconds.observe(seconds)
        self._claim_sizes.observe(claims)

    def record_results(self, executions: Sequence[Execution], *, seconds: float) -> None:
        """Update metrics for a stored batch of execution results, including pending retries."""
        self._record_seconds.observe(seconds)
        self._record_sizes.observe(len(executions))
        self._count_executions(executions, called=True)

    def count_ended_without_call(self, executions: Sequence[Execution]) -> None:
        """Count executions that ended without this node calling their target, e.g. skipped ones."""
        self._count_executions(executions, called=False)

    def record_deferred_results(self, executions: Sequence[Execution]) -> None:
        """Update metrics for executions whose attempt has ended outside Tocsin, as on a runner."""
        self._count_executions(executions, called=True)

    def count_store_error(self, error: StoreError) -> None:
        """Count a store error."""
        self._store_errors.add((error.code,))

    def _count_executions(self, executions: Iterable[Execution], *, called: bool) -> None:
        late: list[float] = []
        durations: list[float] = []
        # Most executions in a batch share their labels, so group them before updating the series.
        alike: dict[tuple[State, Reason | None, bool, ErrorKind | str | None], int] = {}
        for execution in executions:
            outcome: ErrorKind | str | None = None
            if execution.attempts:
                last = execution.attempts[-1]
                outcome = last.error_kind or _SUCCESS
                if called:
                    durations.append(last.duration_ms / 1_000)
                    if last.number == 1 and (delay := lateness(execution)) is not None:
                        late.append(delay / 1_000)
            by_schedule = execution.trigger is _SCHEDULE
            key = (execution.state, execution.reason, by_schedule, outcome)
            alike[key] = alike.get(key, 0) + 1
            if execution.skipped_count and by_schedule:
                self._fires.add((execution.state.value,), execution.skipped_count - 1)
        for (state, reason, by_schedule, outcome), count in alike.items():
            if outcome is not None and (called or outcome is ErrorKind.LOST):
                self._attempts.add((str(outcome),), count)
            if state.final:
                self._executions.add((state.value, "" if reason is None else reason.value), count)
                if by_schedule:
                    self._fires.add((state.value,), count)
        self._lateness.observe_all(late)
        self._calls.observe_all(durations)

    # --- called by the API

    def count_rejection(self, limit: str) -> None:
        """Count a request that was rejected by a limit, such as ``jobs`` or ``connections``."""
        self._rejections.add((limit,))

    # --- gauges

    def add_gauges(
        self,
        *,
        in_flight: Callable[[], int],
        claimed: Callable[[], int],
        lease_valid: Callable[[], bool],
        clock_set_back: Callable[[], float],
        clock_offset: Callable[[], float] | None = None,
        restore_held: Callable[[], bool] = bool,
    ) -> None:
        """Add the node's gauges, whose values are read at scrape time."""
        gauge = partial(Gauge, registry=self.registry)
        gauge("tocsin_in_flight", "Calls in progress on this node").set_function(in_flight)
        gauge("tocsin_held", "Unfinished executions that this node has claimed").set_function(
            claimed
        )
        gauge("tocsin_lease_held", "Whether this node has a valid lease").set_function(lease_valid)
        gauge(
            "tocsin_restore_held", "Whether this node starts no work until a restore is released"
        ).set_function(restore_held)
        gauge(
            "tocsin_clock_set_back_seconds",
            "How far the scheduling clock was set back within the last hour",
        ).set_function(clock_set_back)
        if clock_offset is not None:
            gauge(
                "tocsin_clock_offset_seconds", "Database clock minus this machine's clock"
            ).set_function(clock_offset)

    def set_store_gauges(
        self, stats: Stats, usage: StorageUsage, limits: StorageLimits, *, nodes: int
    ) -> None:
        """Update the job, queue and storage gauges; ``nodes`` is the number of live nodes."""
        self._store_up.set(1)
        members = GaugeMetricFamily(
            "tocsin_nodes", "Nodes that are alive and have a valid lease", value=nodes
        )
        queue = GaugeMetricFamily(
            "tocsin_queue_depth",
            "Executions that are waiting (`pending`) or that a node has claimed (`claimed`)",
            labels=["state"],
        )
        queue.add_metric(["pending"], stats.pending)
        queue.add_metric(["claimed"], stats.claimed)
        jobs = GaugeMetricFamily("tocsin_jobs", "Jobs by status", labels=["status"])
        for status in JobStatus:
            if status is not JobStatus.DELETED:
                jobs.add_metric([status.value], stats.jobs.get(status, 0))
        used = GaugeMetricFamily(
            "tocsin_capacity_used",
            "The number of jobs (`jobs`), and the total size of their definitions (`bytes`)",
            labels=["limit"],
        )
        used.add_metric(["jobs"], usage.jobs)
        used.add_metric(["bytes"], usage.bytes)
        limit = GaugeMetricFamily(
            "tocsin_capacity_limit",
            "The most that `tocsin_capacity_used` may reach",
            labels=["limit"],
        )
        limit.add_metric(["jobs"], limits.max_jobs)
        limit.add_metric(["bytes"], limits.max_bytes)
        self._store_gauges = [members, queue, jobs, used, limit]

    def set_undone_gauge(self, by_namespace: Mapping[str, int]) -> None:
        """Update the size of the list of undone work."""
        undone = GaugeMetricFamily(
            "tocsin_undone_periods",
            "Runs whose work is still to be done or checked, as listed by `tocsin undone`",
            labels=["namespace"],
        )
        for namespace, count in {DEFAULT_NAMESPACE: 0, **by_namespace}.items():
            undone.add_metric([namespace], count)
        self._store_gauges.append(undone)

    def set_alert_gauges(
        self,
        monitors: Mapping[str, int],
        *,
        open_incidents: int,
        undeliverable_incidents: int,
        failing_channels: int,
        problems: Mapping[str, int],
    ) -> None:
        """Update the monitor and alert gauges."""
        by_health = GaugeMetricFamily("tocsin_monitors", "Monitors by health", labels=["health"])
        for health in Health:
            by_health.add_metric([health.value], monitors.get(health.value, 0))
        by_kind = GaugeMetricFamily(
            "tocsin_component_problems",
            "Current problems of runners, certificates and other things that jobs depend on",
            labels=["kind"],
        )
        for kind in sorted({*PROBLEM_KINDS, *problems}):
            by_kind.add_metric([kind], problems.get(kind, 0))
        self._store_gauges += [
            by_health,
            by_kind,
            GaugeMetricFamily("tocsin_incidents_open", "Open incidents", value=open_incidents),
            GaugeMetricFamily(
                "tocsin_incidents_undeliverable",
                "Open incidents that have no working channel",
                value=undeliverable_incidents,
            ),
            GaugeMetricFamily(
                "tocsin_channels_failing",
                "Channels with a failed notification that waits for a retry",
                value=failing_channels,
            ),
        ]

    def set_store_down(self) -> None:
        """Report that the database did not respond, and omit the gauges that are read from it."""
        self._store_up.set(0)
        self._store_gauges = []

    # --- reading

    def collect(self) -> Iterable[Metric]:
        """Yield the counters, histograms and store gauges to the Prometheus registry."""
        full, resumed, ahead = self._count_connections()
        handshakes = CounterMetricFamily(
            "tocsin_tls_handshakes",
            "TLS handshakes of outgoing calls, `full` or `resumed`",
            labels=["kind"],
        )
        handshakes.add_metric(["full"], full)
        handshakes.add_metric(["resumed"], resumed)
        yield handshakes
        yield CounterMetricFamily(
            "tocsin_connections_ahead",
            "Connections that were opened early, so that a call could start on time",
            value=ahead,
        )
        transactions = HistogramMetricFamily(*_STORE_DURATION, labels=["kind"])
        self.store_reads.add_to_family(transactions, ["read"])
        self.store_writes.add_to_family(transactions, ["write"])
        yield transactions
        for series in self._series:
            yield from series.collect()
        yield from self._store_gauges

    def render(self) -> bytes:
        """Render all metrics in the Prometheus text format."""
        return generate_latest(self.registry)

    def render_for_host(self, *, with_store: bool) -> bytes:
        """Render metrics with a ``node`` label, for a host with several processes.

        Only one process includes the shared store metrics (``with_store``).
        """
        families = []
        for family in self.registry.collect():
            if family.name not in STORE_METRICS:
                for at, sample in enumerate(family.samples):
                    family.samples[at] = sample._replace(
                        labels={**sample.labels, "node": self._node}
                    )
            elif not with_store:
                continue
            families.append(family)
        return render_families(families)


_SUCCESS = "success"
_SCHEDULE = TriggerKind.SCHEDULE

STORE_METRICS = frozenset(
    {
        "tocsin_store_up",
        "tocsin_nodes",
        "tocsin_queue_depth",
        "tocsin_jobs",
        "tocsin_capacity_used",
        "tocsin_capacity_limit",
        "tocsin_undone_periods",
        "tocsin_monitors",
        "tocsin_incidents_open",
        "tocsin_incidents_undeliverable",
        "tocsin_channels_failing",
        "tocsin_component_problems",
    }
)
"""The metrics that are read from the database, and so are the same on every node."""


class _StaticCollector(Collector):
    """A collector of prebuilt metric families."""

    def __init__(self, families: Sequence[Metric]) -> None:
        self._families = families

    def collect(self) -> Iterator[Metric]:
        yield from self._families


def render_families(families: Sequence[Metric]) -> bytes:
    """Render metric families in the Prometheus text format."""
    return generate_latest(_StaticCollector(families))


def merge_metrics(texts: Iterable[bytes]) -> bytes:
    """Merge several nodes' Prometheus texts, grouping all samples under one header per metric."""
    families: dict[bytes, list[bytes]] = {}
    for text in texts:
        about, samples = b"", families.setdefault(b"", [])
        for line in text.splitlines(keepends=True):
            if line.startswith(b"# HELP "):
                about = line
            elif line.startswith(b"# TYPE "):
                samples = families.setdefault(about + line, [])
            elif not line.startswith(b"#"):
                samples.append(line)
    return b"".join(head + b"".join(samples) for head, samples in families.items())
