"""Which events belong to the timeline of an incident, and how they are merged."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.alerts import subject
from tests.support.alerts.states import failing
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tests.support.fields import assert_fields
from tocsin.domain.access.audit import Actor, AuditEntry, AuditSubject
from tocsin.domain.alerts.incident import Closing, Severity
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.policy.codec import silence_to_json
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.timeline import build_timeline, delivery_event

CLOSED_AT = NOW + HOUR
CLOSED = IncidentState(
    route=(),
    id="1",
    namespace="default",
    number=1,
    severity=Severity.CRITICAL,
    cause=None,
    opened_at=NOW,
    updated_at=NOW,
    joined_at=NOW,
    closed_at=CLOSED_AT,
    closing=Closing.RECOVERED,
)
SILENCE = silence_to_json(Silence(name="quiet")) | {"enabled": True}


def audited(action, at, fire_time=NOW, **fields):
    about = AuditSubject(
        type=action.partition(".")[0],
        id=build.execution(build.job("sync"), fire_time).id,
        name="sync",
    )
    return AuditEntry(
        id="1",
        at=at,
        actor=Actor(type="key"),
        action=action,
        subject=about,
        namespace="default",
        **fields,
    )


@pytest.mark.parametrize(
    ("action", "kinds"),
    [
        (audited("job.pause", CLOSED_AT + SECOND), ["paused", "closed"]),
        (audited("job.pause", CLOSED_AT + SECOND + 1), ["closed"]),
        (audited("execution.retry", NOW + DAY, CLOSED_AT), ["closed", "retried"]),
        (audited("execution.retry", NOW + DAY, CLOSED_AT + 1), ["closed"]),
        (audited("silence.create", NOW, after=SILENCE), ["silenced", "closed"]),
        (audited("silence.create", NOW, after=SILENCE | {"enabled": False}), ["closed"]),
        (audited("silence.delete", NOW + DAY, before=SILENCE), ["closed"]),
    ],
)
def test_only_actions_that_concern_the_incident_are_shown(action, kinds):
    events = build_timeline(CLOSED, [subject(since=NOW)], [action], (), {})
    assert [event.kind for event in events] == ["down", "opened", *kinds]


def test_like_events_up_to_a_minute_apart_are_merged_and_name_three_subjects():
    minutes = zip("abcdefg", (1, 2, 3, 5, 6, 7, 8), strict=True)
    subjects = [subject(name, since=NOW + minute * MINUTE) for name, minute in minutes]
    events = build_timeline(CLOSED, subjects, (), (), {})[1:-1]
    assert [(event.at - NOW, event.summary) for event in events] == [
        (MINUTE, "a, b, c went down"),
        (5 * MINUTE, "d, e, f and 1 more went down"),
    ]


@pytest.mark.parametrize(
    ("closing", "detail"), [(Closing.BY_HAND, None), (Closing.PAUSED, "paused")]
)
def test_an_automatic_closing_gives_its_reason(closing, detail):
    assert build_timeline(replace(CLOSED, closing=closing), (), (), (), {})[-1].detail == detail


def test_an_audited_closing_is_shown_once():
    actions = [
        audited("job.pause", NOW),
        audited("incident.close", CLOSED_AT, after={"note": "known"}),
    ]
    events = build_timeline(CLOSED, (), actions, (), {})
    assert [event.note for event in events if event.kind == "closed"] == ["known"]


@pytest.mark.parametrize(
    ("action", "after"),
    [("silence.delete", None), ("silence.update", SILENCE | {"enabled": False})],
)
def test_the_end_of_an_incidents_silence_is_shown_after_the_closing(action, after):
    ended = replace(audited(action, NOW + DAY, before=SILENCE, after=after), id="2")
    actions = [ended, audited("silence.create", NOW, after=SILENCE)]
    events = build_timeline(CLOSED, [subject(since=NOW)], actions, (), {})
    assert [event.kind for event in events[2:]] == ["silenced", "closed", "silence_ended"]


@pytest.mark.parametrize(
    ("entry", "expected"),
    [
        (
            audited("job.pause", NOW + 1, after={"paused_until": "2026-01-02T00:00:00Z"}),
            {"until": NOW + DAY, "summary": "Paused sync"},
        ),
        (
            audited("job.update", NOW + 1, after={"paused_until": "2026-01-02T00:00:00Z"}),
            {"until": None},
        ),
        (audited("job.pause", NOW + 1), {"until": None}),
        (audited("incident.acknowledge", NOW + 1), {"names": ()}),
        (audited("job.trigger", NOW + 1), {"summary": "Triggered a run of sync"}),
        (audited("silence.create", NOW + 1, after=SILENCE), {"until": None, "note": None}),
        (
            audited(
                "silence.create",
                NOW + 1,
                after=SILENCE | {"ends_at": "2026-01-02T00:00:00Z", "reason": "work"},
            ),
            {"until": NOW + DAY, "note": "work"},
        ),
        (
            audited(
                "silence.update",
                NOW + 1,
                before=SILENCE,
                after=SILENCE | {"ends_at": "2026-01-01T00:00:00Z"},
            ),
            {"kind": "silence_ended"},
        ),
    ],
)
def test_an_action_shows_its_subject_its_note_and_its_end(entry, expected):
    assert_fields(build_timeline(CLOSED, [failing()], [entry], [], {})[2], expected)


@pytest.mark.parametrize(
    ("fields", "summaries"),
    [
        ({}, []),
        ({"recovered_at": NOW + 1}, ["sync recovered"]),
        ({"recovered_at": NOW + 1, "marked_by": "ana"}, ["sync was marked as done"]),
        ({"recovered_at": NOW + 1, "set_aside": True}, []),
    ],
)
def test_a_subjects_end_is_shown_unless_it_was_only_set_aside(fields, summaries):
    assert [event.summary for event in build_timeline(CLOSED, [failing(**fields)], [], [], {})] == [
        "sync went down",
        "Opened",
        *summaries,
        "Closed",
    ]


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (None, {"summary": "Notified email", "detail": "opened"}),
        ("gone", {"summary": "Could not notify email", "detail": "gone"}),
    ],
)
def test_a_delivery_shows_its_message_or_its_error(error, expected):
    assert_fields(delivery_event(NOW, "email", "opened", error), expected)


def test_a_closing_because_a_host_stopped_names_that_host():
    closed = replace(CLOSED, closing=Closing.PAUSED, closed_note="web1 stopped")
    assert_fields(
        build_timeline(closed, [], [], [], {})[-1], {"detail": "web1 stopped", "label": None}
    )
