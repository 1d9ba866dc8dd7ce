"""JSON rendering of statistics."""

from collections.abc import Iterable, Mapping

from tocsin.api.system.schemas import (
    ExecutionCounts,
    JobCounts,
    JobStatsOut,
    LatenessOut,
    PercentilesOut,
    StatsOut,
)
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.missed_runs import success_rate
from tocsin.domain.executions.model import State
from tocsin.domain.instant import MINUTE, Millis, format_instant
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.stats.counters import ExecutionCounters
from tocsin.services.stats.service import JobStats, Overview, Percentiles
from tocsin.store.port import StorageLimits, StorageUsage


def stats_json(
    overview: Overview,
    usage: StorageUsage | None,
    limits: StorageLimits,
    window: Millis,
    step: Millis = MINUTE,
) -> StatsOut:
    """Render a namespace's statistics as JSON, in time buckets of length ``step``.

    ``usage`` is the storage used by all namespaces, or ``None`` if the caller may not see that.
    """
    stats, counters = overview.stats, overview.stats.totals
    minutes = max(window / MINUTE, 1.0)
    ended = counters.succeeded + counters.failed + counters.cancelled + counters.skipped
    return {
        "window": format_duration(window),
        "since": format_instant(overview.since),
        "jobs": _job_counts_json(stats.jobs),
        "executions": {
            "pending": stats.pending,
            "claimed": stats.claimed,
            "succeeded": counters.succeeded,
            "failed": counters.failed,
            "cancelled": counters.cancelled,
            "skipped": counters.skipped,
        },
        "waiting_for_runner": stats.waiting_for_runner,
        "missed": counters.missed,
        "success_ratio": success_ratio(counters.succeeded, counters.failed, counters.missed),
        "recent": {
            "succeeded": overview.recent.succeeded,
            "failed": overview.recent.failed,
            "degraded": overview.recent.degraded,
        },
        "rates": {
            "ended_per_minute": round(ended / minutes, 3),
            "failed_per_minute": round(counters.failed / minutes, 3),
            "attempts_per_minute": round(counters.attempts / minutes, 3),
        },
        "lateness_ms": _render_lateness(counters),
        "minutes": [
            {
                "minute": format_instant(minute),
                "succeeded": bucket.succeeded,
                "failed": bucket.failed,
                "cancelled": bucket.cancelled,
                "skipped": bucket.skipped,
                "lateness_ms": _render_lateness(bucket),
            }
            for minute, bucket in _merge_into_buckets(stats.minutes, step)
        ],
        "next_fires": [
            {"job_id": job.id, "job_name": job.name, "due": format_instant(due)}
            for job, due in stats.next_fires
        ],
        "capacity": None
        if usage is None
        else {
            "jobs": {"used": usage.jobs, "limit": limits.max_jobs},
            "definition_bytes": {"used": usage.bytes, "limit": limits.max_bytes},
        },
    }


def job_stats_json(stats: JobStats, window: Millis) -> JobStatsOut:
    """Render a job's statistics."""
    counts = stats.counts
    executions: ExecutionCounts = {
        "pending": counts[State.PENDING],
        "claimed": counts[State.CLAIMED],
        "succeeded": counts[State.SUCCEEDED],
        "failed": counts[State.FAILED],
        "cancelled": counts[State.CANCELLED],
        "skipped": counts[State.SKIPPED],
    }
    return {
        "window": format_duration(window),
        "since": format_instant(stats.since),
        "complete": stats.complete,
        "executions": executions,
        "attempts": stats.attempts,
        "missed": stats.missed,
        "success_ratio": success_ratio(counts[State.SUCCEEDED], counts[State.FAILED], stats.missed),
        "duration_ms": _render_percentiles(stats.duration),
        "attempt_duration_ms": _render_percentiles(stats.attempt_duration),
        "lateness_ms": _render_percentiles(stats.lateness),
    }


def success_ratio(succeeded: int, failed: int, missed: int) -> float | None:
    """Return the success rate, rounded for a response; ``None`` without data."""
    rate = success_rate(succeeded, failed, missed)
    return None if rate is None else round(rate, 6)


def _merge_into_buckets(
    minutes: Iterable[tuple[Millis, ExecutionCounters]], step: Millis
) -> Iterable[tuple[Millis, ExecutionCounters]]:
    if step == MINUTE:
        return minutes
    steps: dict[Millis, ExecutionCounters] = {}
    for minute, counters in minutes:
        steps.setdefault(minute - minute % step, ExecutionCounters()).merge(counters)
    return steps.items()


def _render_lateness(counters: ExecutionCounters) -> LatenessOut:
    return {
        "p50": _round_optional(counters.percentile(0.50)),
        "p95": _round_optional(counters.percentile(0.95)),
        "p99": _round_optional(counters.percentile(0.99)),
    }


def _render_percentiles(values: Percentiles) -> PercentilesOut:
    return {
        "p50": _round_optional(values.p50),
        "p95": _round_optional(values.p95),
        "p99": _round_optional(values.p99),
        "max": _round_optional(values.max),
    }


def _round_optional(value: float | None) -> float | None:
    return None if value is None else round(value, 3)


def _job_counts_json(counts: Mapping[JobStatus, int]) -> JobCounts:
    data: JobCounts = {
        "active": counts.get(JobStatus.ACTIVE, 0),
        "paused": counts.get(JobStatus.PAUSED, 0),
        "completed": counts.get(JobStatus.COMPLETED, 0),
        "cancelled": counts.get(JobStatus.CANCELLED, 0),
    }
    if retired := counts.get(JobStatus.RETIRED):
        data["retired"] = retired
    return data
