"""Exit status 1 of a crontab line that has a guard, such as ``flock -n`` or ``[ -f file ] &&``.

The guard exits with 1 when there is nothing to do, and so does most work that fails. Only a person
knows which it was, so the first such run is a warning that they can accept.
"""

from msgspec.structs import replace

from tocsin.domain.alerts.detection.safety_net import UNPROVEN_TIMES, Outcome
from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.monitors.diagnosis import describe_failure
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import MonitorState, Report, Unproven

QUIET_AFTER_WARNING: Millis = 20 * HOUR
"""For this long after a warning, the next one needs several such runs in a row.

A line whose guard is true at every other run would otherwise warn and recover all day. The time is
less than a day, so that every failure of a nightly job warns.
"""


def is_status_1(unproven: Unproven | None) -> bool:
    """Whether a guarded line's status 1 is why a monitor lacks proof."""
    return unproven is not None and unproven.outcome is Outcome.GUARDED


def count_status_1(
    spec: MonitorSpec, state: MonitorState, report: Report, began: Millis
) -> MonitorState:
    """Count a run that has ended with the status 1, and mark the warning as raised if it is due."""
    before = state.unproven
    if before is None or not is_status_1(before):
        count, since = (0, began) if before is None else (before.count, before.since)
        before = Unproven(count=count, since=since, at=began, outcome=Outcome.GUARDED)
    is_quiet = 0 <= began - state.guard_warned_at < QUIET_AFTER_WARNING
    needed = max(spec.failures, UNPROVEN_TIMES if is_quiet else 1)
    is_due = state.has_warned or before.count + 1 >= needed
    detail, output = describe_failure(replace(report, exit_status=None))
    after = replace(
        before, count=before.count + 1, at=began, detail=detail, output=output, has_warned=is_due
    )
    return replace(
        state, unproven=after, guard_warned_at=began if is_due else state.guard_warned_at
    )
