"""Metrics of API requests and of the job changes that they make."""

from collections.abc import Iterator

from prometheus_client.core import CounterMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import Collector

from tocsin.telemetry.series import FastCounter, FastHistogram

REQUEST_BOUNDS = (0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10)

_DURATION = "tocsin_http_request_duration_seconds", "Time until the response to a request starts"


class ApiMetrics(Collector):
    """Counts this node's requests and job changes. Use only on the event loop."""

    def __init__(self) -> None:
        self._requests = FastCounter(
            "tocsin_http_requests", "API requests", ["method", "route", "status"]
        )
        self._durations: dict[tuple[str, str], FastHistogram] = {}
        self._jobs = {"created": 0, "deleted": 0}

    def observe_request(self, method: str, route: str, status: int, seconds: float) -> None:
        """Record a response. ``method`` and ``route`` must come from a bounded set."""
        self._requests.add((method, route, str(status)))
        histogram = self._durations.get((method, route))
        if histogram is None:
            histogram = self._durations[method, route] = FastHistogram(*_DURATION, REQUEST_BOUNDS)
        histogram.observe(seconds)

    def count_jobs(self, change: str, count: int) -> None:
        """Count created and deleted jobs; other changes are ignored."""
        if change in self._jobs:
            self._jobs[change] += count

    def collect(self) -> Iterator[Metric]:
        """Yield the metric families."""
        yield from self._requests.collect()
        durations = HistogramMetricFamily(*_DURATION, labels=["method", "route"])
        for labels, histogram in self._durations.items():
            histogram.add_to_family(durations, labels)
        yield durations
        for change, count in self._jobs.items():
            yield CounterMetricFamily(
                f"tocsin_jobs_{change}", f"Jobs {change} by this node", value=count
            )
