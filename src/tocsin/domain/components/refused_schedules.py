"""The warning about a monitor that has no schedule, because its check-ins' one is refused."""

from msgspec.structs import replace

from tocsin.domain.components.problem import SCHEDULE_REFUSED, Problem
from tocsin.domain.monitors.check_ins import takes_check_ins
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.sentences import capitalize


def find_refused_schedule(monitor: Monitor, state: MonitorState) -> Problem | None:
    """Return a monitor's problem, if it has one. Those of an application share an incident."""
    if state.advice is None or monitor.spec.schedule or not takes_check_ins(monitor):
        return None
    problem = SCHEDULE_REFUSED.problem(
        monitor.name,
        namespace=monitor.namespace,
        host=state.defined_by,
        cause=capitalize(state.advice),
        remedy="A monitor without a schedule does not alert on missed runs. Correct the schedule "
        "in the application, or give the monitor one.",
    )
    is_paused = state.health is Health.PAUSED
    return replace(
        problem, tags=monitor.spec.tags, channels=monitor.spec.channels, dismissed=is_paused
    )
