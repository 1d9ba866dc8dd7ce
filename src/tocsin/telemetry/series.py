"""Lock-free counters and histograms for per-execution metrics, at under 1 µs per update.

The Prometheus client takes a lock and scans the buckets on each observation. These classes are used
only on the event loop's thread, and are converted to Prometheus metric families at scrape time.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence

from prometheus_client.core import (
    CounterMetricFamily,
    HistogramMetricFamily,
    Metric,
)


class FastCounter:
    """A counter with labels."""

    def __init__(self, name: str, text: str, labels: Sequence[str]) -> None:
        self._name = name
        self._text = text
        self._labels = tuple(labels)
        self._values: dict[tuple[str, ...], float] = {}

    def init_series(self, *labels: str) -> None:
        """Initialize a series to zero."""
        self._values.setdefault(labels, 0)

    def add(self, labels: tuple[str, ...], amount: float = 1) -> None:
        """Increment a series."""
        values = self._values
        values[labels] = values.get(labels, 0) + amount

    def collect(self) -> Iterator[Metric]:
        """Yield the metric family."""
        family = CounterMetricFamily(self._name, self._text, labels=self._labels)
        for labels, value in self._values.items():
            family.add_metric(labels, value)
        yield family


class FastHistogram:
    """A histogram without labels."""

    def __init__(self, name: str, text: str, bounds: Sequence[float]) -> None:
        self._name = name
        self._text = text
        self._bounds = tuple(bounds)
        self._buckets = [0] * (len(self._bounds) + 1)
        self._sum = 0.0

    def observe(self, value: float) -> None:
        """Add a value to the histogram."""
        self._buckets[bisect_left(self._bounds, value)] += 1
        self._sum += value

    def observe_all(self, values: Iterable[float]) -> None:
        """Add several values to the histogram."""
        bounds, buckets = self._bounds, self._buckets
        total = 0.0
        for value in values:
            buckets[bisect_left(bounds, value)] += 1
            total += value
        self._sum += total

    def collect(self) -> Iterator[Metric]:
        """Yield the metric family."""
        family = HistogramMetricFamily(self._name, self._text)
        self.add_to_family(family, ())
        yield family

    def add_to_family(self, family: HistogramMetricFamily, labels: Sequence[str]) -> None:
        """Add this histogram to a Prometheus metric family, with the given label values."""
        below = 0
        buckets = []
        for bound, count in zip((*self._bounds, float("inf")), self._buckets, strict=True):
            below += count
            buckets.append((_format_bucket_bound(bound), float(below)))
        family.add_metric(labels, buckets, self._sum)


def _format_bucket_bound(bound: float) -> str:
    return "+Inf" if bound == float("inf") else repr(float(bound))
