"""What alerts say, whatever the channel."""

import re
from dataclasses import replace

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tocsin.channels import alert_body, texts
from tocsin.channels.links import collect_links
from tocsin.channels.slack.message import brief_message, thread_update_reply
from tocsin.channels.webhook import build_payload
from tocsin.domain.alerts.incident import AlertType, Closing, Link, SubjectKind
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND


@pytest.mark.parametrize(
    ("trouble", "count", "words"),
    [
        (AlertType.FAILED, 1, "failed Thu 01:30"),
        (AlertType.FAILED, 2, "failing since Thu 01:30, 2 in a row"),
        (AlertType.MISSED, 1, "missed the run of Thu 01:30"),
        (AlertType.MISSED, 3, "missing since Thu 01:30, 3 runs in a row"),
        (AlertType.LATE, 1, "late since Thu 01:30"),
        (AlertType.OVERRUN, 1, "running too long since Thu 01:30"),
        (AlertType.STALE, 4, "heartbeat overdue since Thu 01:30"),
        (AlertType.NEVER_REPORTED, 1, "never reported, expected since Thu 01:30"),
        (AlertType.SILENT, 1, "no report since Thu 01:30, after an outage of Tocsin"),
    ],
)
def test_a_condition_says_what_is_wrong_since_when_and_how_often(
    trouble: AlertType, count: int, words: str
) -> None:
    assert texts.describe_subject_status(subject(trouble=trouble, count=count), notice()) == words


def test_a_subject_that_recovered_says_when_and_after_how_long() -> None:
    one = subject(recovered_at=NOW)
    assert texts.describe_subject_status(one, notice()) == "recovered Thu 01:40, after 10 min"


def test_the_end_of_a_warning_about_undone_work_does_not_sound_settled() -> None:
    ended = subject(
        kind=SubjectKind.COMPONENT, tags=("work_dropped",), recovered_at=NOW, set_aside=True
    )
    ended = replace(ended, name="undone/bill")
    closed = notice()
    incident = replace(closed.incident, subjects=(ended,), closed_at=NOW, closing=Closing.PAUSED)
    headline = texts.format_headline(replace(closed, incident=incident))
    assert headline.startswith("Warning ended: Work of bill may not be done")
    assert texts.describe_subject_status(ended, closed) == "this warning ended Thu 01:40"


def test_instants_are_in_the_zone_of_the_notice_and_as_near_as_people_say_them() -> None:
    notified = notice(timezone="Asia/Jakarta")
    assert texts.format_time(NOW, notified) == "Thu 08:40"
    assert texts.format_time(NOW - 6 * DAY, notified) == "Fri 08:40"
    assert texts.format_time(NOW - 7 * DAY, notified) == "17 Dec 08:40"
    assert texts.format_time(NOW - 365 * DAY, notified) == "24 Dec 2025 08:40"
    assert texts.format_footer(notified) == "Incident 12, namespace default, times in Asia/Jakarta"


def test_a_zone_that_this_machine_does_not_know_holds_back_no_alert() -> None:
    notified = notice(timezone="Mars/Olympus")
    assert texts.format_time(NOW, notified) == "Thu 01:40"
    assert texts.get_timezone(notified) == "UTC"


@pytest.mark.parametrize(
    ("duration", "words"),
    [
        (-5, "0 s"),
        (999, "0 s"),
        (45 * SECOND, "45 s"),
        (HOUR, "1 h"),
        (HOUR + 40 * MINUTE + 59 * SECOND, "1 h 40 min"),
        (2 * DAY + 3 * MINUTE, "2 d"),
        (400 * DAY + 5 * HOUR, "400 d 5 h"),
    ],
)
def test_durations_have_their_two_largest_units(duration: int, words: str) -> None:
    assert texts.format_elapsed(duration) == words


def test_headlines_begin_with_the_state_and_name_the_first_subject() -> None:
    one, other = subject(count=2), subject("backup", trouble=AlertType.MISSED)
    third = subject("report")
    closed = {"closed_at": NOW, "closing": Closing.RECOVERED}
    by_ana = {"acknowledged_at": NOW, "acknowledged_by": "ana"}
    for notified, words in (
        (notice(NotificationType.OPENED, one), "Failed: nightly-import, 2 in a row"),
        (notice(NotificationType.OPENED, one, third), "Failed: nightly-import and 1 more"),
        (notice(NotificationType.GREW, one, other, third), "Down: nightly-import and 2 more"),
        (notice(NotificationType.REOPENED, third), "Down again: report"),
        (notice(NotificationType.REMINDER, one), "Still down: nightly-import, since Thu 01:30"),
        (notice(NotificationType.ESCALATED, one), "Still down: nightly-import, since Thu 01:30"),
        (notice(NotificationType.ACKNOWLEDGED, third, **by_ana), "Acknowledged by ana: report"),
        (notice(NotificationType.CLOSED, one, **closed), "Recovered: nightly-import, after 10 min"),
        (notice(NotificationType.TEST), "Test: alerts from Tocsin arrive here"),
    ):
        assert texts.format_headline(notified) == words


def test_the_cause_leads_the_message_about_children_that_joined_later() -> None:
    cause = subject("orders", error="HTTP 500", since=NOW - HOUR)
    child = subject("billing", trouble=AlertType.LATE, since=NOW, caused_by=(cause.id,))
    grew = notice(NotificationType.GREW, cause, child)
    assert texts.format_headline(grew) == "Down: orders and 1 more"
    assert alert_body.body_text(grew).splitlines()[0].endswith("HTTP 500")


def test_a_late_notice_tells_how_things_are_not_how_they_were() -> None:
    notified = notice(NotificationType.OPENED, closed_at=NOW, closing=Closing.BY_HAND)
    assert texts.format_headline(notified) == "Closed manually: nightly-import, after 10 min"


def test_a_recovery_that_was_reported_late_has_the_reported_duration() -> None:
    one = subject(since=NOW - 5 * HOUR, recovered_at=NOW - 3 * HOUR)
    closed = {"opened_at": NOW, "closed_at": NOW, "closing": Closing.RECOVERED}
    notified = notice(NotificationType.CLOSED, one, **closed)
    assert texts.format_headline(notified) == "Recovered: nightly-import, after 2 h"
    assert texts.describe_subject_status(one, notified).endswith(", after 2 h")
    # The subjects that are not listed may have recovered later.
    partial = notice(NotificationType.CLOSED, one, more=1, **closed)
    assert texts.format_headline(partial).endswith(", after 5 h")


def test_a_paragraph_lists_what_is_down_first_and_counts_the_rest() -> None:
    well = subject("backup", recovered_at=NOW)
    many = [subject(f"job-{number}", error=None) for number in range(3)]
    notified = notice(NotificationType.OPENED, well, subject(), *many, acknowledged_at=NOW)
    assert alert_body.body_text(notified, limit=3).splitlines() == [
        "nightly-import: failed Thu 01:30. exit status 3: disk full",
        "job-0: failed Thu 01:30",
        "job-1: failed Thu 01:30",
        "and 2 more",
        "Acknowledged Thu 01:40",
    ]


def test_a_paragraph_on_one_subject_does_not_repeat_the_headline() -> None:
    one = subject(count=2, changed="schedule, by ana, Wed 17:02", owner="data team")
    assert alert_body.body_text(notice(NotificationType.OPENED, one)).splitlines() == [
        "Failing since Thu 01:30, 2 in a row. exit status 3: disk full",
        "Changed last: schedule, by ana, Wed 17:02",
        "Owner: data team",
    ]
    well = notice(NotificationType.CLOSED, subject(recovered_at=NOW), closed_at=NOW)
    assert alert_body.body_text(well).splitlines() == [
        "Recovered Thu 01:40, after 10 min",
        "Before: failed Thu 01:30",
    ]


@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
def test_what_users_typed_stays_on_its_line_and_is_never_too_long(text: str) -> None:
    one = subject(text, title=text, error=text, id="job-1")
    notified = notice(NotificationType.ACKNOWLEDGED, one, acknowledged_at=NOW, acknowledged_by=text)
    headline, paragraph = texts.format_headline(notified), alert_body.body_text(notified)
    assert len(headline.splitlines()) == 1
    assert len(headline) <= 300
    assert len(paragraph.splitlines()) == 2
    assert texts.format_subject_name(one).strip()
    for unseen in "\x00\r\u202e\u2066\ud83d\u200b":
        assert unseen not in headline + paragraph


def test_a_text_is_cut_at_characters_and_says_so() -> None:
    assert texts.truncate("short", 5) == "short"
    assert texts.truncate("longer", 5) == "long…"
    assert texts.truncate("four five", 6) == "four…"
    assert texts.truncate("😀😀😀", 6) == "😀😀😀"
    assert texts.truncate("😀😀😀", 5) == "😀😀…"
    assert texts.truncate("ae\u0301b", 3) == "a…"
    assert texts.truncate("a👩‍👧b", 5) == "a…"
    assert texts.truncate("longer", 0) == ""


def test_a_block_keeps_its_lines() -> None:
    assert texts.clean_lines("\none\r\n\ttwo\x1b[31m  \n\n") == "one\n    two [31m"


def test_links_are_complete_pages_each_once_and_the_incident_first() -> None:
    links = tuple(
        Link(title=title, url=url)
        for title, url in (
            ("Runbook", "https://runbooks.example/import"),
            ("Again", "https://runbooks.example/import"),
            ("", "http://logs.example"),
            ("Script", "javascript:alert(1)"),
            ("Broken", "https://a.example/ b"),
        )
    )
    notified = notice(NotificationType.OPENED, subject(links=links))
    assert [(link.title, link.url) for link in collect_links(notified)] == [
        ("Open in Tocsin", "https://tocsin.example/incidents/12"),
        ("Runbook", "https://runbooks.example/import"),
        ("http://logs.example", "http://logs.example"),
    ]
    assert [link.title for link in collect_links(notified, limit=1)] == ["Open in Tocsin"]
    assert [link.title for link in collect_links(notified, budget=50)] == ["Open in Tocsin"]


def test_subjects_that_a_notice_only_counts_are_counted() -> None:
    many = notice(NotificationType.OPENED, subject("a"), subject("b"), more=998, more_down=900)
    assert texts.format_headline(many) == "Failed: a and 901 more"
    assert alert_body.body_text(many).endswith("and 998 more")
    assert "'subject_count': 1000, 'down_count': 902" in str(build_payload(many))


def test_the_last_change_and_a_broken_channel_are_told() -> None:
    edited = subject(changed="2026-12-23T17:05:00Z by deploy (schedule)")
    notified = notice(
        NotificationType.OPENED, edited, unreached=(("pager", "the key was revoked"),)
    )
    assert alert_body.body_text(notified).splitlines()[1:] == [
        "Changed last: Wed 17:05 by deploy (schedule)",
        "Could not notify pager: the key was revoked",
    ]


def test_what_was_paused_has_not_recovered_and_wakes_nobody() -> None:
    paused = subject(recovered_at=NOW, set_aside=True)
    notified = notice(
        NotificationType.CLOSED, paused, closed_at=NOW, closing=Closing.PAUSED, notified=True
    )
    assert alert_body.body_text(notified).startswith("No longer expected since Thu 01:40")
    assert notified.quiet


@pytest.mark.parametrize(
    ("kind", "name", "headline"),
    [
        ("runner_offline", "runner/web-1", "Runner web-1 offline"),
        ("runner_offline", "runner/installation", "Problem with the Tocsin installation"),
        ("twin_host_gone", "monitor/backup", "Problem with monitor backup"),
    ],
)
def test_a_problem_that_an_earlier_version_stored_gets_a_title(kind, name, headline) -> None:
    stored = subject(kind=SubjectKind.COMPONENT, tags=(kind,), title=name.replace("/", " "))
    opened = notice()
    incident = replace(opened.incident, subjects=(replace(stored, name=name),))
    opened = replace(opened, incident=incident)
    assert texts.format_headline(opened) == headline
    reminder = replace(opened, notification_type=NotificationType.REMINDER)
    assert texts.format_headline(reminder) == f"Unresolved: {headline}, since Thu 01:30"


def test_times_are_localized_in_a_problem_but_not_in_a_quoted_error() -> None:
    error = "The run for 2026-12-03T00:00:00Z failed: no rows after 2026-12-03T00:00:00Z"
    shown = texts.error_text(subject(kind=SubjectKind.COMPONENT, error=error), notice())
    own, quoted = shown.split(": ")
    assert ("2026-" in own, quoted) == (False, "no rows after 2026-12-03T00:00:00Z")
    assert texts.error_text(subject(error=error), notice()) == error


@pytest.mark.parametrize(
    ("changes", "closing", "option"),
    [
        ({}, Closing.RECOVERED, "--failures 2"),
        ({"trouble": AlertType.MISSED}, Closing.RECOVERED, "--misses 2"),
        ({"is_tolerable": False}, Closing.RECOVERED, None),
        ({"count": 2}, Closing.RECOVERED, None),
        ({"missed_since": NOW - MINUTE}, Closing.RECOVERED, None),
        ({"trouble": AlertType.OVERRUN}, Closing.RECOVERED, None),
        ({"kind": SubjectKind.JOB}, Closing.RECOVERED, None),
        ({}, Closing.BY_HAND, None),
        ({"recovered_at": None}, None, None),
    ],
)
def test_the_recovery_from_one_bad_run_of_a_frequent_monitor_names_the_tolerance(
    changes, closing, option
) -> None:
    monitor = subject("sync", **{"is_tolerable": True, "recovered_at": NOW, **changes})
    closed = notice(NotificationType.CLOSED, monitor, closed_at=closing and NOW, closing=closing)
    in_slack = thread_update_reply(closed, [], [], acknowledged=False), brief_message(closed)
    for text in (alert_body.body_text(closed), *map(str, in_slack)):
        commands = set(re.findall("`tocsin monitors update sync (.*?)`", text))
        assert commands == ({option} if option else set())
