"""The title and the lines of a daily summary."""

import pytest

from tests.support.build import DAY, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.summaries.daily_summary_text import build_daily_summary, build_proof
from tocsin.domain.attention.items import AttentionItem, AttentionKind, Named

SYNC, LOAD = Named("job", "1", "sync"), Named("job", "2", "load")
RUNNER = Named("component", "3", "runner/web1", "Runner web1 is offline")
START = "Thu 1 Jan 00:00"


def item(kind="incident", **fields):
    return AttentionItem(
        kind=AttentionKind(kind),
        **{
            "id": "1",
            "severity": Severity.WARNING,
            "subjects": (SYNC,),
            "problem": "failed",
            "since": NOW,
        }
        | fields,
    )


@pytest.mark.parametrize(
    ("given", "title", "line"),
    [
        (item(), "sync (failed)", f"sync: failed since {START}"),
        (
            item(count=2, incident=7, undone=1, waiting=(LOAD,), error="crash"),
            "sync (failed)",
            f"sync: failed 2 runs in a row since {START}; 1 run listed as undone work; "
            "load waits for it (incident 7). crash",
        ),
        (
            item(count=2, subjects=(SYNC, LOAD), more=3),
            "sync (failed), and 4 more",
            f"sync, load and 3 more: failed since {START}",
        ),
        (item(count=2, problem="late"), "sync (late)", f"sync: late since {START}"),
        (
            item(missed_since=minute(60)),
            "sync (missed)",
            f"sync: missed every run since Thu 1 Jan 01:00; before that, failed since {START}",
        ),
        (
            item(error="at 2026-01-01T00:00:00Z"),
            "sync (failed)",
            f"sync: failed since {START}. at 2026-01-01T00:00:00Z",
        ),
        (
            item(subjects=(RUNNER,), error="Seen at 2026-01-01T00:00:00Z"),
            "Runner web1 is offline",
            f"Runner web1 is offline, since {START}. Seen at {START}",
        ),
        (
            item("undone", undone=2, error="Due at 2026-01-01T00:00:00Z"),
            "Work of sync may not be done",
            f"sync: 2 runs listed as undone work since {START}. Due at {START}",
        ),
        (
            item("channel"),
            "Cannot notify the channel sync",
            f"The channel sync could not be notified on {START}",
        ),
        (
            item("paused", count=2, subjects=(SYNC, LOAD)),
            "2 paused for over a week: sync, load",
            "2 paused for over a week: sync, load",
        ),
    ],
)
def test_each_kind_of_item_has_its_title_and_its_line(given, title, line):
    assert_fields(
        build_daily_summary([given], "UTC"),
        {"title": f"Daily summary: {title}", "lines.0": f"• {line}"},
    )


@pytest.mark.parametrize(
    ("length", "shown"),
    [
        pytest.param(200, "x" * 200, id="whole"),
        pytest.param(201, "x" * 199 + "…", id="cut"),
    ],
)
def test_an_error_is_cut_to_200_characters(length, shown):
    assert build_daily_summary([item(error="x" * length)], "UTC").lines[0].endswith(f". {shown}")


@table(
    ("count", "others", "lost_calls", "rest"),
    {
        "ten items fit": (10, [], 0, []),
        "further items are counted": (11, [], 0, ["and 1 more"]),
        "forgiven calls get a line of their own": (
            10,
            [],
            1,
            ["In the last week, 1 untracked one-off call failed, too rarely for an alert."],
        ),
        "a pause takes the last place": (
            12,
            [item("paused")],
            0,
            ["and 3 more", "`tocsin paused` lists the pauses, and how to mark them as intended."],
        ),
    },
)
def test_ten_items_are_listed_and_pauses_are_always_among_them(count, others, lost_calls, rest):
    summary = build_daily_summary(
        [*(item(id=str(number)) for number in range(count)), *others], "UTC", lost_calls
    )
    assert list(summary.lines[10:]) == rest
    assert ("paused" in summary.lines[9]) is bool(others)


@pytest.mark.parametrize(
    ("zones", "common", "endings"),
    [
        ([None], "Europe/Berlin", ["01:00"]),
        (["Asia/Tokyo"], "Asia/Tokyo", ["09:00"]),
        (["Asia/Tokyo", None], "Europe/Berlin", ["09:00 Asia/Tokyo", "01:00"]),
        (["UTC", None], "Europe/Berlin", ["00:00 UTC", "01:00"]),
        (["Nowhere/City"], "UTC", ["00:00"]),
    ],
)
def test_a_time_names_its_zone_only_if_that_is_not_the_summarys(zones, common, endings):
    summary = build_daily_summary(
        [item(id=str(number), timezone=zone) for number, zone in enumerate(zones)], "Europe/Berlin"
    )
    assert summary.timezone == common
    assert [line.partition("Jan ")[2] for line in summary.lines] == endings


@pytest.mark.parametrize(
    ("incident", "path"),
    [
        (2, "/incidents"),
        (None, "/"),
    ],
)
def test_a_summary_has_the_worst_severity_and_links_to_a_page_with_all_its_items(incident, path):
    items = [item(incident=1, severity=Severity.CRITICAL), item(id="2", incident=incident)]
    assert_fields(build_daily_summary(items, "UTC"), {"path": path, "severity": "critical"})


PROOF = {
    "lines": ("This channel has had no message for 60 days, so this one tests it.",),
    "data": {"total": 0, "items": []},
}


@pytest.mark.parametrize(
    ("kind", "idle_for", "expected"),
    [
        ("teams", 60 * DAY - 1, None),
        ("teams", 60 * DAY, PROOF),
        ("teams", 60 * DAY + 1, PROOF),
        ("webhook", 60 * DAY, None),
    ],
)
def test_a_channel_for_people_is_tested_after_sixty_idle_days(kind, idle_for, expected):
    assert_fields(build_proof({"kind": kind}, idle_for), expected)
