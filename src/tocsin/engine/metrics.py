"""The engine's metrics interface."""

from collections.abc import Sequence
from typing import Protocol

from tocsin.domain.errors import StoreError
from tocsin.domain.executions.model import Execution


class EngineMetrics(Protocol):
    """The receiver of the engine's metrics; methods must be fast and must not raise."""

    def record_claims(self, *, claims: int, seconds: float) -> None:
        """Record how many executions a claim request returned, and how long it took."""

    def record_results(self, executions: Sequence[Execution], *, seconds: float) -> None:
        """Update metrics for a stored batch of execution results, including pending retries."""

    def count_ended_without_call(self, executions: Sequence[Execution]) -> None:
        """Count executions that were skipped, cancelled, replaced or lost without a local call."""

    def record_deferred_results(self, executions: Sequence[Execution]) -> None:
        """Update metrics for executions whose deferred attempt has ended."""

    def count_store_error(self, error: StoreError) -> None:
        """Count a store error."""
