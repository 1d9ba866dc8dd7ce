"""The rules of the daily summary that its stories in simulated time do not reach."""

from dataclasses import replace

import pytest

from tests.support.alerts.alerts import NOW, subject
from tocsin.domain.alerts.incident import AlertType, Severity
from tocsin.domain.alerts.summaries.daily_summary import is_summarized, select_items, summary_time
from tocsin.domain.attention.items import AttentionItem, AttentionKind, add_subjects
from tocsin.domain.instant import DAY, parse_instant

INCIDENT = AttentionItem(
    kind=AttentionKind.INCIDENT, id="1", severity=Severity.WARNING, since=0, channels=("ops",)
)


def item_of(**fields_by_name):
    failing = replace(subject(), since=NOW - 2 * DAY, last_at=NOW)
    subjects = [
        replace(failing, id=name, name=name, **fields) for name, fields in fields_by_name.items()
    ]
    return add_subjects(INCIDENT, subjects, len(subjects), quiet={"quiet"})


@pytest.mark.parametrize("weekly", [False, True])
def test_unproven_results_are_repeated_only_weekly_although_they_keep_coming(weekly):
    item = item_of(backup={"trouble": AlertType.UNPROVEN})
    assert select_items([item], "ops", {}, NOW, weekly=weekly) == [item] * weekly


def test_a_silenced_subject_of_a_shared_incident_is_neither_named_nor_a_change():
    item = item_of(quiet={}, backup={"last_at": NOW - 8 * DAY})
    assert (item.names, item.more) == (("backup",), 0)
    assert select_items([item], "ops", {}, NOW, weekly=False) == []


def test_a_day_recorded_by_a_clock_far_ahead_stops_no_summary():
    assert [is_summarized(100, last) for last in (99, 100, 101, 465)] == [False, True, True, False]


@pytest.mark.parametrize("time", ["2027-03-27T07:00:00Z", "2027-03-28T06:00:00Z"])
def test_the_summary_stays_at_eight_when_the_clocks_change(time):
    assert summary_time(parse_instant(time) // DAY, "Europe/Berlin") == parse_instant(time)
