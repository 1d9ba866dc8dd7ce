"""The size limits of the alert and monitor code, and how a seed gets to both sides of each."""

from inspect import unwrap
from pkgutil import resolve_name
from unittest.mock import patch

STORM_SIZES = {10: 120, 16: 80, 20: 60, 50: 40, 100: 10, 200: 2, 500: 1, 1_000: 1}
"""Limits that storms cross at their real size, and how often a storm is about that large.

Up to 100 they are the rate limits of a channel and the subjects that a message lists.
"""

LOWERED = {
    "subjects per incident": (
        (2, 9),
        "domain.alerts.grouping.incident_choice:MAX_SUBJECTS",
        "store.sql.alerts.incident_review:MAX_SUBJECTS",
    ),
    "incidents per combined message": (
        (7, 10),
        "store.sql.alerts.outbox:MAX_INCIDENTS",
        "store.sql.alerts.outbox:_NEWEST",
    ),
    "live runs": ((2, 3), "domain.monitors.start_end_pairing:MAX_LIVE_RUNS"),
    "past runs": ((1, 3), "domain.monitors.start_end_pairing:MAX_PAST_RUNS"),
    "channels in parallel": ((1, 2), "engine.maintenance.outbox:MAX_CHANNELS"),
    "reports per minute": ((3, 4), "services.monitors.report_batching:MAX_REPORTS_PER_MINUTE"),
    "reports per commit": (
        (1, 10),
        "services.monitors.report_batching:MAX_REPORTS_PER_COMMIT",
        "services.monitors.ping_urls:MAX_REPORTS_PER_COMMIT",
    ),
    "reports kept": ((2, 10), "store.sql.monitors.reports:REPORTS_KEPT"),
    "cached ping ids": ((1, 10), "services.monitors.ping_urls:MAX_CACHED"),
    "monitor batch": ((1, 10), "store.sql.monitors.store:SqlMonitors.check_monitors"),
    "signal batch": ((1, 10), "store.sql.alerts.store:BATCH"),
    "sweep batch": ((1, 10), "store.sql.alerts.store:SWEEP_BATCH"),
    "review batch": (
        (1, 10),
        "store.sql.alerts.incident_review:BATCH",
        "store.sql.alerts.incident_review:_DUE",
    ),
    "ids per query": ((2, 10), "store.sql.common.ids:sorted_chunks"),
    "join candidates": ((0, 2), "store.sql.alerts.inputs:JOIN_CANDIDATES"),
    "audit lookups": ((1, 10), "store.sql.alerts.inputs:MAX_AUDIT_LOOKUPS"),
    "recent executions": ((3, 5), "store.sql.alerts.job_activity:_RECENT"),
    "recent outages": ((1, 2), "store.sql.monitors.store:load_outages"),
}
"""Small values for each limit, and the constants, queries or default arguments that hold it."""


def choose(rng):
    """Return the lowered limits of a seed. A third of the seeds have none."""
    share = rng.choice((0, 0.4, 0.8))
    return {name: rng.choice(row[0]) for name, row in LOWERED.items() if rng.random() < share}


def lower(stack, caps):
    """Apply limits until an ``ExitStack`` closes."""
    for name, value in caps.items():
        for place in LOWERED[name][1:]:
            holder = unwrap(resolve_name(f"tocsin.{place}"))
            if not callable(holder):
                target = f"tocsin.{place.replace(':', '.')}"
                stack.enter_context(patch(target, _limited(holder, value)))
            elif holder.__defaults__:
                (default,) = holder.__defaults__
                stack.callback(setattr, holder, "__defaults__", (default,))
                holder.__defaults__ = (_limited(default, value),)
            else:
                (keyword,) = holder.__kwdefaults__
                stack.enter_context(patch.dict(holder.__kwdefaults__, {keyword: value}))


def _limited(number_or_query, value):
    return value if isinstance(number_or_query, int) else number_or_query.limit(value)
