"""Which events the other nodes want for the readers of their event streams."""

from collections import Counter
from collections.abc import Callable, Mapping

SUBSCRIPTION_TTL = 3.5
"""Subscription lifetime in seconds."""


class Subscribers:
    """The nodes that have subscribed, and how many events a second their readers take.

    A reader with ``max_rate``, such as the web UI, skips the events beyond it. Relaying those would
    cost a busy cluster a tenth of its CPU time.
    """

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._nodes: dict[str, tuple[float, Mapping[str, int]]] = {}
        self._rates: Mapping[str, int] = {}
        self._second = 0
        self._counts: Counter[str] = Counter()
        self._until = 0.0
        self.add("", {})  # Assume a subscriber until the others have had time to subscribe.

    def add(self, node: str, rates: Mapping[str, int]) -> None:
        """Renew a subscription. It takes every event of the namespaces that ``rates`` lacks."""
        now = self._monotonic()
        self._until = now + SUBSCRIPTION_TTL
        self._nodes = {name: entry for name, entry in self._nodes.items() if entry[0] > now}
        self._nodes[node] = self._until, rates
        wanted = [own for _, own in self._nodes.values()]
        self._rates = {
            namespace: max(own[namespace] for own in wanted)
            for namespace in rates
            if all(namespace in own for own in wanted)
        }

    @property
    def exist(self) -> bool:
        """Whether any node has subscribed."""
        return self._monotonic() < self._until

    def take(self, namespace: str) -> bool:
        """Count an event, and return whether some reader still takes it in this second."""
        if (rate := self._rates.get(namespace)) is None:
            return True
        if (second := int(self._monotonic())) != self._second:
            self._second, self._counts = second, Counter()
        self._counts[namespace] += 1
        return self._counts[namespace] <= rate
