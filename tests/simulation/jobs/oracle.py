"""Judges a history by the manual."""

from tests.simulation.jobs.check_alerts import check_alerts
from tests.simulation.jobs.check_backfills import check_backfills
from tests.simulation.jobs.check_parents import check_parents
from tests.simulation.jobs.check_report import check_report
from tests.simulation.jobs.check_retries import check_retries
from tests.simulation.jobs.check_runs import check_runs
from tests.simulation.jobs.verdict import Verdict


def judge(history):
    verdict = Verdict()
    verdict.require("exception", not history.errors, history.end, *history.errors[:1])
    for check in (
        check_runs,
        check_parents,
        check_retries,
        check_backfills,
        check_alerts,
        check_report,
    ):
        check(history, verdict.require)
    return verdict
