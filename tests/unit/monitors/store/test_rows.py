"""The stored text of the states and reports of monitors, which other versions read and write."""

from types import SimpleNamespace

import pytest

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import MonitorState, Report, ReportStatus, Run
from tocsin.store.sql.monitors.rows import MONITOR_STATE, report_from_row, report_row


def test_a_monitor_state_keeps_its_stored_format() -> None:
    watch = MonitorState(
        health=Health.DOWN,
        since=1,
        trouble=AlertType.FAILED,
        error="größer\n",
        runs=(Run(id="a", started_at=2, seen_at=3, has_heartbeat=True),),
        ended=("b",),
    )
    text = (
        '{"health":"down","since":1,"trouble":"failed","error":"größer\\n",'
        '"runs":[{"id":"a","started_at":2,"heard_at":3,"beats":true}],"ended":["b"]}'
    )
    assert (MONITOR_STATE.dump(watch), MONITOR_STATE.load(text)) == (text, watch)
    assert MONITOR_STATE.load('{"since":1,"of_a_later_version":2}') == MonitorState(since=1)
    assert (
        MONITOR_STATE.load(MONITOR_STATE.dump(MonitorState(since=1, error="half \ud83d"))).error
        == "half ?"
    )


@pytest.mark.parametrize("text", ["", "{", "[]", "{}", '{"since":1,"health":"fine"}'])
def test_a_damaged_state_raises_store_corrupt(text: str) -> None:
    with pytest.raises(StoreCorrupt, match="a stored MonitorState cannot be read"):
        MONITOR_STATE.load(text)


def test_a_report_keeps_its_stored_format() -> None:
    report = Report(
        id="r", status=ReportStatus.FAILED, at=5, client_time=4, run="a", exit_status=0, source="s"
    )
    data = '{"told_at":4,"run":"a","exit_status":0,"source":"s"}'
    assert report_row("m", report) == ("m", "r", 5, "failed", 0, data)
    assert (
        report_from_row(SimpleNamespace(id="r", at=5, said="failed", size=0, data=data)) == report
    )
