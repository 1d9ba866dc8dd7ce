"""How far the restarts of a watched application may move a monitor's deadline."""

from tests.support.build import HOUR, NOW, every
from tests.support.monitors.monitors import monitor
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.monitors.due_times import report_deadline
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.sources.model import Source
from tocsin.domain.sources.restarts import count_from_restart


def test_an_outage_of_tocsin_does_not_lengthen_what_restarts_may_hide():
    hourly, outage_end = monitor(schedule=every(HOUR)), NOW + HOUR + HOUR // 2
    state = MonitorState(
        health=Health.UNKNOWN,
        trouble=AlertType.SILENT,
        since=outage_end,
        succeeded_at=NOW,
        counted_from=outage_end,
        due_at=outage_end + HOUR,
    )
    names = {"namespace": "default", "name": "app", "kind": "celery", "owner": "key"}
    source = Source(**names, created_at=NOW, restarted_at=state.due_at - 1)
    update = count_from_restart(source, hourly, state, state.due_at)
    assert report_deadline(hourly.spec, update.state.due_at) == NOW + 3 * HOUR
