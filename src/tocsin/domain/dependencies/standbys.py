"""The edits of a monitor that can start a standby which would not have run otherwise."""

from msgspec.structs import replace

from tocsin.domain.monitors.due_times import default_grace
from tocsin.domain.monitors.model import SCHEDULER_LIMITS, Monitor, MonitorSpec

_ALLOWANCES = (
    "early",
    "clock_change_grace",
    "outage_wait",
    "longest_run",
    "stale_after",
    *SCHEDULER_LIMITS,
)
"""Besides ``grace``, the fields that excuse a missing report for longer if they are larger."""

_TIMING = ("schedule", "grace", "outage_after", *_ALLOWANCES)


def hastens_miss(before: Monitor, after: Monitor) -> bool:
    """Whether a run may count as missed after an edit, at a time when it did not before."""
    old, new = before.spec, after.spec
    if (schedule := new.schedule) is None:
        return False
    if schedule != old.schedule or _may_shrink(new.outage_after, old.outage_after):
        return True
    if old.grace != new.grace:
        try:
            usual = default_grace(schedule, schedule.next_after(after.updated_at) or 0)
        except ValueError:
            # Without the time zone, the default grace period is unknown. Assume that it has shrunk.
            return True
        was, now = (
            usual + spec.max_wait if spec.grace is None else spec.grace for spec in (old, new)
        )
        if now < was:
            return True
    return any(_may_shrink(getattr(old, name), getattr(new, name)) for name in _ALLOWANCES)


def keep_timing(before: MonitorSpec, after: MonitorSpec) -> MonitorSpec:
    """Return ``after`` with the schedule, grace period and other time limits of ``before``."""
    return replace(after, **{name: getattr(before, name) for name in _TIMING})


def _may_shrink(old: int | None, new: int | None) -> bool:
    """Whether a limit may get smaller. ``None`` is a computed default, which can be of any size."""
    return old != new and (old is None or new is None or new < old)
