"""The bounds of what a watcher keeps."""

from tocsin.client.resending import Refusal
from tocsin.standalone.watch import report_queue
from tocsin.standalone.watch.entries import Report
from tocsin.standalone.watch.report_queue import MAX_HOLD, ReportQueue

FULL = Refusal("raise TOCSIN_MAX_MONITORS", 507, {"code": "capacity_exceeded"})


def build_queue():
    """A queue whose entry ``new`` is refused, with the runs that it tried, and its losses."""
    tried, losses = [], []

    def send(report):
        tried.append(report.run)
        return FULL if report.key == "new" else None

    return ReportQueue("web1", send, losses.append), tried, losses


def test_held_reports_cost_one_request_in_each_round_and_expire_after_a_day():
    queue, tried, losses = build_queue()
    queue.add(Report("new", "failed", run, 0) for run in "ab")
    for now, lost in ((1, 0), (MAX_HOLD, 0), (MAX_HOLD + 1, 2)):
        queue.retry_postponed()
        queue.flush(now)
        assert losses == [f"failed was not reported to the monitor web1.new: {FULL}"] * lost
    assert (tried, queue.postponed) == (["a"] * 3, [])


def test_a_full_queue_drops_held_reports_first(monkeypatch):
    monkeypatch.setattr(report_queue, "MAX_REPORTS", 2)
    queue, tried, losses = build_queue()
    queue.add([Report("new", "failed", "a", 0)])
    queue.flush(1)
    queue.add([Report("old", "failed", "b", 0)])
    assert not losses
    queue.add(Report("old", "failed", run, 0) for run in "cd")
    queue.flush(1)
    assert tried == ["a", "c", "d"]
    assert ["web1.new: more than 2 reports" in loss for loss in losses] == [True, False]
