"""What a reliability report counts and ranks, and what its digest says."""

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, NOW, SECOND
from tests.support.monitors.monitors import outage
from tocsin.domain.executions.model import State
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Transition
from tocsin.domain.reliability.counts import Counts, count_results, count_uptime, group_results
from tocsin.domain.reliability.digest import build_digest
from tocsin.domain.reliability.period import Period
from tocsin.domain.reliability.report import (
    GroupBy,
    IncidentRecord,
    ReliabilityQuery,
    ReportBuilder,
)
from tocsin.domain.reliability.subjects import LabelKind, RowLabel
from tocsin.domain.reliability.table import CountTable

TODAY = NOW // DAY


def build_report(previous, current, incidents=(), kind=LabelKind.JOB, **query):
    """Report on today, given yesterday's and today's counts by name, which is also the tag."""

    def labels(_namespace, keys):
        return {key: RowLabel(kind=kind, id=key, name=key, tags=(key,)) for key in keys}

    builder = ReportBuilder(
        ReliabilityQuery(period=Period(TODAY, TODAY + 1), namespace="default", **query), labels
    )
    builder.add_days(
        "default",
        {TODAY - 1: CountTable.from_counts(previous), TODAY: CountTable.from_counts(current)},
    )
    builder.add_incidents(incidents)
    return builder.build(complete=True)


def runs(count, each):
    return Counts(succeeded=count, duration=count * each)


def incident_of(*names, **fields):
    return IncidentRecord(namespace="default", opened_at=NOW, subjects=names, **fields)


def names(rows):
    return [row.label.name for row in rows]


@pytest.mark.parametrize(
    ("before", "after", "slower"),
    [
        (runs(3, 400), runs(3, 500), ["a"]),
        (runs(2, 400), runs(3, 900), []),
        (runs(3, 400), runs(2, 900), []),
        (runs(3, 401), runs(3, 501), []),
        (runs(3, 100), runs(3, 199), []),
        (runs(3, 0), runs(3, 100), ["a"]),
    ],
)
def test_a_recurring_job_is_slower_by_a_quarter_and_100_ms_over_three_runs(before, after, slower):
    assert names(build_report({"a": before}, {"a": after}).slower) == slower
    assert build_report({"a": before}, {"a": after}, kind=LabelKind.ONE_OFF).slower == []


def test_the_worst_are_ranked_by_their_lowest_rate_and_then_by_incidents():
    counts = dict.fromkeys("abc", runs(1, 5)) | {
        "d": Counts(succeeded=3, failed=1),
        "e": Counts(succeeded=2, on_time=1, late=1),
    }
    assert names(build_report({}, counts, [incident_of("b", "c"), incident_of("c")]).worst) == [
        "e",
        "d",
        "c",
        "b",
    ]


def test_the_report_of_one_job_omits_those_that_shared_its_incident():
    assert names(build_report({}, {}, [incident_of("a", "b")], subject="a").rows) == ["a"]


def test_a_tag_with_only_earlier_runs_has_no_row():
    assert names(build_report({"a": runs(1, 5)}, {"b": runs(1, 5)}, by=GroupBy.TAG).rows) == ["b"]


def test_a_digest_compares_with_the_previous_period():
    previous = {"a": runs(3, 20 * SECOND), "b": runs(3, SECOND), "c": Counts(failed=2)}
    current = {"a": runs(3, 40 * SECOND), "b": runs(3, 3 * SECOND)}
    incidents = [incident_of("a", recovered_after=2 * HOUR + SECOND), incident_of("a")]
    digest = build_digest(build_report(previous, current, incidents), "daily", "Report", [])
    assert digest.lines == (
        "Success rate: 100% (was 75%)",
        "Incidents: 2 (was 0)",
        "Mean time to recover: 2h",
        "Worst offenders:",
        "• a: 2 incidents",
        "Getting slower:",
        "• b: 3s (was 1s)",
        "• a: 40s (was 20s)",
    )
    change = digest.data["change"]
    assert (change["success_rate"], change["time_to_recover_ms"]) == (0.25, None)


def test_a_retried_run_is_on_time_by_its_first_attempt_and_lasts_as_long_as_its_last():
    attempts = build.failed_attempt(), build.attempt(2, started_at=NOW + DAY, duration_ms=70)
    run = build.execution(
        build.job(), state=State.SUCCEEDED, attempts=attempts, finished_at=NOW + DAY
    )
    assert count_results(group_results([run])) == {
        ("default", TODAY): {run.job_id: Counts(succeeded=1, on_time=1, duration=70)}
    }


def test_uptime_is_split_at_midnight_and_leaves_out_outages_and_later_changes():
    changes = [
        Transition(at=NOW + 30, before=Health.UP, health=Health.DOWN),
        Transition(at=NOW + DAY, before=Health.DOWN, health=Health.UP),
    ]
    parts = count_uptime(
        Health.UP, changes, [outage(NOW - 5, NOW + 10)], start=NOW - 50, end=NOW + 100
    )
    assert list(parts) == [
        (TODAY - 1, Counts(up=45)),
        (TODAY, Counts(up=20)),
        (TODAY, Counts(down=70)),
    ]


def test_time_within_the_grace_counts_as_up():
    assert list(count_uptime(Health.LATE, [], [], start=NOW, end=NOW + 9)) == [
        (TODAY, Counts(up=9))
    ]
