"""The settings of an engine."""

from dataclasses import dataclass

from tocsin.domain.instant import Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class EngineOptions:
    """The engine's limits and intervals; times in milliseconds."""

    node_name: str
    address: str = ""
    version: str = ""
    horizon: Millis = 1_000
    connect_ahead: Millis = 10_000
    poll: Millis = 500
    max_claimed: int = 20_000
    max_in_flight: int = 1_000
    max_per_lane: int = 250
    max_per_job: int = 100
    lease_ttl: Millis = 5_000
    heartbeat_interval: Millis = 1_000
    adopt_interval: Millis = 10_000
    shutdown_grace: Millis = 30_000
    retention: Millis = 30 * 86_400_000
    success_retention: Millis | None = None
    audit_retention: Millis = 400 * 86_400_000
    monitor_retention: Millis = 30 * 86_400_000
    has_runner: bool = True
    """Whether the node starts a runner of its own."""
    script_advice: str = ""
    """The lines that say how this node could run scripts; empty if it does, or cannot."""
    public_url: str = ""
    """The web UI's URL; empty if unknown."""
    timezone: str = "UTC"
    """The zone in which alerts give times."""
    retention_interval: Millis = 60_000
    may_idle: bool = True
    """False if processes that are not nodes add work, because they send no event."""
