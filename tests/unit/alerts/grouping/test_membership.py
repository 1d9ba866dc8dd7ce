"""What changes in an incident when a subject opens it, joins it, fails again or leaves it."""

import pytest

from tests.support.alerts.states import (
    alert_about,
    closed_as,
    failing,
    incident_state,
    signal_of,
    subject_info,
)
from tests.support.build import DAY, MINUTE, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.grouping.membership import (
    join_incident,
    leave_incident,
    open_incident,
    record_pause,
    record_relapse,
    reopen_incident,
    repeat_problem,
)
from tocsin.domain.alerts.incident import Closing


@pytest.mark.parametrize(
    ("one_off", "expires_at"),
    [
        (False, None),
        (True, NOW + DAY),
    ],
)
def test_an_opened_incident_has_one_subject_down_and_expires_only_for_a_one_off(
    one_off, expires_at
):
    state, _ = open_incident(
        incident_state(down=0), subject_info(one_off=one_off), alert_about(), NOW
    )
    assert_fields(state, {"down": 1, "expires_at": expires_at})


@pytest.mark.parametrize(
    ("kind", "waits_until", "expected"),
    [
        ("component", minute(9), minute(-5)),
        ("component", None, None),
        ("job", minute(9), minute(9)),
    ],
)
def test_only_a_component_keeps_its_first_wait_when_it_reopens_an_incident(
    kind, waits_until, expected
):
    state, subject = reopen_incident(
        incident_state(**closed_as("recovered")),
        failing(waits_until=minute(-5)),
        subject_info(kind),
        alert_about(failing(waits_until=waits_until)),
        NOW,
    )
    assert_fields(state, {"open": True, "reopened_at": NOW})
    assert_fields(subject, {"waits_until": expected, "joined": (NOW, 1)})


@pytest.mark.parametrize(
    ("subjects", "since", "offset"),
    [
        (1, minute(-60), -10),
        (1, minute(-90), 20),
        (2, minute(-90), -5),
        (0, minute(-90), -5),
    ],
)
def test_a_relapse_leaves_the_healthy_time_out_of_the_downtime(subjects, since, offset):
    state = incident_state(subjects=subjects, closed_at=minute(-5), relapse_offset=7)
    assert (
        record_relapse(
            state, failing(since=since, recovered_at=minute(-10)), failing()
        ).relapse_offset
        == offset * MINUTE + 7
    )


@table(
    ("state", "one_off", "alert", "is_member", "expected"),
    {
        "a new subject is counted and becomes the newest": (
            {},
            False,
            {},
            False,
            {"down": 2, "subjects": 2, "joined_at": NOW, "newest": ("sync",), "expires_at": None},
        ),
        "a member is not counted twice": ({}, False, {}, True, {"down": 2, "subjects": 1}),
        "a returning member is placed after the last message, so it is news": (
            {"joined_at": NOW},
            False,
            {},
            True,
            {"joined_at": NOW + 1},
        ),
        "a newcomer at the same instant is news by the count of subjects": (
            {"joined_at": NOW},
            False,
            {},
            False,
            {"joined_at": NOW},
        ),
        "a one-off call extends the expiry": (
            {"expires_at": minute(9)},
            True,
            {},
            False,
            {"expires_at": NOW + DAY},
        ),
        "a recurring job removes the expiry": (
            {"expires_at": minute(9)},
            False,
            {},
            False,
            {"expires_at": None},
        ),
        "a one-off call adds no expiry": ({}, True, {}, False, {"expires_at": None}),
        "only the twenty newest are kept": (
            {"newest": ("old",) * 20},
            False,
            {},
            False,
            {"newest": ("old",) * 19 + ("sync",)},
        ),
        "an alert ends the silence and adds its severity and channels": (
            {"silenced_until": minute(9), "severity": "info"},
            False,
            {"channels": ("chat", "email")},
            False,
            {"silenced_until": None, "severity": "critical", "route": ("email", "chat")},
        ),
        "a silenced alert keeps the silence": (
            {"silenced_until": minute(9)},
            False,
            {"silenced_until": minute(5)},
            False,
            {"silenced_until": minute(9)},
        ),
    },
)
def test_a_subject_that_joins_gets_the_newest_position_and_adds_its_routing(
    state, one_off, alert, is_member, expected
):
    after, subject = join_incident(
        incident_state(**state),
        subject_info(one_off=one_off),
        alert_about(**alert),
        NOW,
        is_member=is_member,
    )
    assert_fields(after, expected)
    assert subject.joined == after.joined


def earlier(trouble="failed", **fields):
    return failing(trouble, **{"since": minute(-9), "last_at": minute(-5)} | fields)


@table(
    ("stored", "new", "succeeded", "expected"),
    {
        "a further failure keeps the start and is no news": (
            earlier(),
            failing(count=2),
            False,
            {"since": minute(-9), "count": 2, "joined": (0, 0)},
        ),
        "a further delay is no news": (
            earlier("late"),
            failing("late"),
            False,
            {"since": minute(-9), "joined": (0, 0)},
        ),
        "a failure after a delay is news": (
            earlier("late"),
            failing(),
            False,
            {"trouble": "failed", "since": minute(-9), "joined": (NOW, 1)},
        ),
        "a failure stays and notes the later misses": (
            earlier(),
            failing("missed", since=minute(-1), waits_until=minute(9)),
            False,
            {
                "trouble": "failed",
                "missed_since": minute(-1),
                "missed_at": NOW,
                "waits_until": minute(9),
            },
        ),
        "a miss at the time of the failure is not noted": (
            earlier(),
            failing("missed", since=minute(-5)),
            False,
            {"missed_since": None},
        ),
        "a miss before the failure is not noted": (
            earlier(),
            failing("missed", since=minute(-6)),
            False,
            {"missed_since": None},
        ),
        "further misses keep the first one's time": (
            earlier(missed_since=minute(-3)),
            failing("missed", since=minute(-6)),
            False,
            {"missed_since": minute(-3), "missed_at": NOW},
        ),
        "a delay does not hide a failure": (
            earlier(),
            failing("late"),
            False,
            {"trouble": "failed", "missed_since": None},
        ),
        "a success in between ends the failure": (
            earlier(),
            failing("missed"),
            True,
            {"trouble": "missed", "since": NOW},
        ),
        "a job's delay does not hide its miss": (
            earlier("missed"),
            failing("late"),
            False,
            {"trouble": "missed"},
        ),
        "an equally severe problem replaces a miss": (
            earlier("missed"),
            failing("stale"),
            False,
            {"trouble": "stale"},
        ),
        "a miss replaces a delay": (
            earlier("late"),
            failing("missed"),
            False,
            {"trouble": "missed"},
        ),
        "a monitor shows its newest problem": (
            earlier("missed", kind="monitor"),
            failing("overrun", "monitor"),
            False,
            {"trouble": "overrun"},
        ),
        "an offline runner does not excuse an earlier miss": (
            earlier("missed"),
            failing("missed", offline_runners=("web1",)),
            False,
            {"offline_runners": ()},
        ),
        "after a success the offline runner is the cause": (
            earlier("missed"),
            failing("missed", offline_runners=("web1",)),
            True,
            {"offline_runners": ("web1",)},
        ),
        "waiting for an offline runner is no news": (
            earlier("late"),
            failing("missed", offline_runners=("web1",)),
            False,
            {"offline_runners": ("web1",), "joined": (0, 0)},
        ),
        "a further failure keeps a rule's pause": (
            earlier(is_paused=True, changed="paused"),
            failing(),
            False,
            {"is_paused": True, "changed": "paused"},
        ),
        "a success does not clear a job that a rule has paused": (
            earlier(is_paused=True),
            failing("late"),
            True,
            {"trouble": "failed"},
        ),
    },
)
def test_a_further_problem_replaces_the_entry_unless_the_old_one_says_more(
    stored, new, succeeded, expected
):
    assert_fields(
        repeat_problem(
            incident_state(),
            stored,
            subject_info(stopped_at=NOW),
            alert_about(new),
            NOW,
            succeeded=succeeded,
        )[1],
        expected,
    )


@pytest.mark.parametrize(
    ("incident_until", "alert_until", "is_merged"),
    [
        (None, None, True),
        (minute(9), None, True),
        (minute(9), minute(9), True),
        (None, minute(9), False),
    ],
)
def test_a_silenced_alert_changes_only_a_silenced_incident(incident_until, alert_until, is_merged):
    state, alert = (
        incident_state("warning", silenced_until=incident_until, newest=("old",) * 20),
        alert_about(silenced_until=alert_until),
    )
    repeated, _ = repeat_problem(state, failing(), subject_info(), alert, NOW, succeeded=False)
    paused, _ = record_pause(state, alert, NOW)
    assert repeated.severity == paused.severity == ("critical" if is_merged else "warning")
    assert paused.newest == ("old",) * 19 + ("sync" if is_merged else "old",)


@table(
    ("state", "trouble", "closing", "expected"),
    {
        "a recovery closes it with the mark's author and note": (
            {},
            "failed",
            "recovered",
            {
                "down": 0,
                "closing": "recovered",
                "has_recovery": True,
                "closed_by": "ana",
                "closed_note": "by hand",
                "notify_recovery": True,
            },
        ),
        "it stays open while another is down": (
            {"down": 2},
            "failed",
            "recovered",
            {"down": 1, "open": True, "closed_note": None},
        ),
        "a pause is no recovery": (
            {},
            "failed",
            "paused",
            {"closing": "paused", "has_recovery": False, "closed_by": None, "closed_note": None},
        ),
        "a pause keeps an earlier recovery": (
            {"has_recovery": True},
            "failed",
            "paused",
            {"has_recovery": True},
        ),
        "a mere warning about a report lost in an outage ends quietly": (
            {"severity": "warning"},
            "silent",
            "recovered",
            {"notify_recovery": False},
        ),
        "the same problem's end is announced if it was critical": (
            {},
            "silent",
            "recovered",
            {"notify_recovery": True},
        ),
        "another warning's end is announced": (
            {"severity": "warning"},
            "late",
            "recovered",
            {"notify_recovery": True},
        ),
    },
)
def test_the_last_subject_to_leave_closes_its_incident(state, trouble, closing, expected):
    after, subject = leave_incident(
        incident_state(**state),
        failing(trouble),
        signal_of(marked_by="ana", note="by hand"),
        Closing(closing),
        NOW,
    )
    assert_fields(after, expected)
    assert subject.set_aside is (closing == "paused")


@pytest.mark.parametrize(
    ("notes", "note", "expected"),
    [
        (None, None, None),
        (None, "a stopped.", "a stopped."),
        ("a stopped.", None, "a stopped."),
        ("a stopped.", "a stopped.", "a stopped."),
        ("ba stopped.", "a stopped.", "ba stopped. a stopped."),
    ],
)
def test_an_incident_collects_each_note_of_its_components_once(notes, note, expected):
    after, _ = leave_incident(
        incident_state(down=2, closed_note=notes),
        failing(),
        signal_of(kind="component", note=note),
        Closing.PAUSED,
        NOW,
    )
    assert after.closed_note == expected
