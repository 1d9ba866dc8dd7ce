"""The rules of the daily summary that its stories in simulated time do not reach."""

from dataclasses import replace

import pytest

from tests.support.alerts.alerts import NOW, subject
from tests.support.fields import assert_fields
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType, Severity
from tocsin.domain.alerts.summaries.daily_summary import (
    delay_quiet_items,
    gets_daily_summary,
    is_summarized,
    local_day_of,
    select_items,
    starts_week,
    summary_time,
)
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


@pytest.mark.parametrize(
    ("channel", "expected"),
    [
        ({"kind": "email"}, True),
        ({"kind": "webhook", "settings": None}, False),
        ({"kind": "email", "settings": {"daily_summary": False}}, False),
        ({"kind": "webhook", "settings": {"daily_summary": True}}, True),
    ],
)
def test_channels_that_people_read_get_the_summary_unless_they_choose(channel, expected):
    assert gets_daily_summary(channel) is expected


MONDAY = parse_instant("2027-01-04T00:00:00Z") // DAY


@pytest.mark.parametrize(
    ("day", "last", "expected"),
    [
        (MONDAY, None, True),
        (MONDAY, MONDAY - 1, True),
        (MONDAY - 1, MONDAY, True),
        (MONDAY + 1, MONDAY, False),
        (MONDAY + 6, MONDAY, False),
        (MONDAY - 1, MONDAY - 2, False),
    ],
)
def test_a_week_begins_on_monday(day, last, expected):
    assert starts_week(day, last) is expected


def test_a_local_day_begins_at_local_midnight():
    assert local_day_of(MONDAY * DAY - 1, "UTC") == MONDAY - 1
    assert local_day_of(MONDAY * DAY - 1, "Europe/Berlin") == MONDAY


@pytest.mark.parametrize(
    ("last", "expected"),
    [
        (None, False),
        (102, False),
    ],
)
def test_a_day_without_a_near_summary_needs_one(last, expected):
    assert is_summarized(100, last) is expected


@table(
    ("fields", "alerted", "options", "is_repeated"),
    {
        "an open problem is repeated": ({}, None, {}, True),
        "another channel's item is left out": ({"channels": ("other",)}, None, {}, False),
        "a day after its alert it is repeated": ({}, NOW - DAY, {}, True),
        "a recent alert needs no repeat": ({}, NOW - DAY + 1, {}, False),
        "a new item came with its own alert": ({"since": NOW}, None, {}, False),
        "what began in a silence had no alert": ({"since": NOW}, None, {"is_delayed": True}, True),
        "a report lost in an outage is not repeated within a week": (
            {"problem": "silent"},
            NOW - 7 * DAY + 1,
            {},
            False,
        ),
        "a report lost in an outage is repeated after a week": (
            {"problem": "silent"},
            NOW - 7 * DAY,
            {},
            True,
        ),
        "an acknowledged item is known": ({"acknowledged": True}, None, {}, False),
        "a silenced item is left out": ({"silenced_until": NOW}, None, {}, False),
        "quiet hours only delay it": ({"silenced_until": NOW, "quiet_until": NOW}, None, {}, True),
        "a forgiven call or resting source is left out": ({"is_excused": True}, None, {}, False),
        "a muted item is left out": ({"muted": True}, None, {}, False),
        "after a week it is repeated only weekly": ({"changed_at": NOW - 7 * DAY}, None, {}, False),
        "until then it is repeated daily": ({"changed_at": NOW - 7 * DAY + 1}, None, {}, True),
        "a failing channel is not told of itself": (
            {"kind": AttentionKind.CHANNEL, "id": "ops"},
            None,
            {},
            False,
        ),
        "another failing channel is named at once": (
            {"kind": AttentionKind.CHANNEL, "id": "pager", "since": NOW},
            None,
            {},
            True,
        ),
        "a failing channel concerns all others": (
            {"kind": AttentionKind.CHANNEL, "id": "chat", "channels": ()},
            None,
            {},
            True,
        ),
    },
)
def test_an_item_is_repeated_from_a_day_after_its_alert_until_it_is_a_week_old(
    fields, alerted, options, is_repeated
):
    item = replace(INCIDENT, **{"changed_at": NOW} | fields)
    assert (
        select_items([item], "ops", {"1": alerted} if alerted else {}, NOW, weekly=False, **options)
        == [item] * is_repeated
    )


@pytest.mark.parametrize(
    ("ends", "expected"),
    [
        ([None], None),
        ([NOW + DAY], None),
        ([NOW + DAY + 1], None),
        ([NOW + DAY - 1], {"at": NOW + DAY - 1 + 120_000}),
        ([NOW, NOW + 9, NOW + DAY, None], {"at": NOW + 120_009, "ids": {"0", "1", "2"}}),
    ],
)
def test_a_further_summary_follows_the_last_silence_that_ends_within_a_day(ends, expected):
    assert_fields(
        delay_quiet_items(
            [replace(INCIDENT, id=str(number), quiet_until=end) for number, end in enumerate(ends)],
            NOW,
        ),
        expected,
    )
