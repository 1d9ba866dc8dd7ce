"""The monitor of the controller manager, without which no CronJob runs."""

from typing import Any

from tocsin.cli.watch.kubernetes.objects import Lease
from tocsin.cli.watch.reporter import Report
from tocsin.domain.instant import Millis, format_instant

KEY = "controller-manager"
"""It has no dot, unlike the key of every CronJob."""


class ControllerTracker:
    """Judges the controller manager by its lease, and by the watcher's clock alone."""

    def __init__(self, tolerance: Millis) -> None:
        """``tolerance`` is how long the lease may be expired, as while another one takes over."""
        self._tolerance = tolerance
        self._lease: Lease | None = None
        self._changed_at: Millis | None = None
        self._has_renewed = False
        self._reported: str | None = None

    @property
    def is_visible(self) -> bool:
        """Whether the cluster has the lease, and the watcher may read it."""
        return self._lease is not None

    def set_lease(self, _uid: str, lease: Lease | None) -> None:
        """Record a change. After a deletion, the last lease simply expires."""
        if lease is not None and lease != self._lease:
            self._has_renewed = self._lease is not None
            self._lease, self._changed_at = lease, None

    def set_leases(self, leases: dict[str, Lease]) -> None:
        """Record a new list."""
        for uid, lease in leases.items():
            self.set_lease(uid, lease)

    def restart_wait(self) -> None:
        """Forget how long the lease has been unchanged, because renewals may be on their way."""
        self._changed_at = None

    def take_reports(self, now: Millis) -> list[Report]:
        """Return a report if the controller manager has stopped or resumed."""
        if self._lease is None:
            return []
        self._changed_at = self._changed_at or now
        if now - self._changed_at > self._lease.duration + self._tolerance:
            self._has_renewed = False
            if self._reported != "failed":
                self._reported = "failed"
                error = (
                    "kube-controller-manager has stopped or hangs, so no CronJob starts: it last "
                    f"renewed its lease at {format_instant(self._lease.renewed_at)}"
                )
                return [Report(KEY, "failed", f"stopped-{now}", now, error)]
        elif self._has_renewed and self._reported != "succeeded":
            self._reported = "succeeded"
            return [Report(KEY, "succeeded", f"running-{now}", now)]
        return []


def with_controller(entries: list[dict[str, Any]], monitor: str) -> list[dict[str, Any]]:
    """Add its entry, as the parent whose incident the others join. An empty list stays empty."""
    children = [entry | {"parent": monitor} for entry in entries]
    return children and [{"key": KEY}, *children]
