"""Which incident a subject may join, and which incidents a transaction finds for it."""

import pytest

from tests.support.alerts.states import (
    alert_about,
    closed_as,
    failing,
    incident_state,
    signal_of,
    subject_info,
)
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.grouping.incident_choice import (
    can_join_incident,
    choose_by_cause,
    choose_by_outage,
)
from tocsin.domain.alerts.grouping.known_incidents import KnownIncidents
from tocsin.domain.alerts.incident_state import IncidentMembership
from tocsin.domain.alerts.policy.rules import Rule


def known_with(state, *subjects):
    return KnownIncidents(
        [state], [IncidentMembership(incident_id=state.id, subject=subject) for subject in subjects]
    )


ESCALATES = {"escalate_after": HOUR, "escalate_to": ("pager",)}


SILENCED, NO_RECOVERY = {"silenced_until": minute(9)}, {"notify_recovery": False}
ESCALATING = {"rule": Rule(**ESCALATES)}


@pytest.mark.parametrize(
    ("state", "alert", "expected"),
    [
        pytest.param({}, {}, True, id="the same audience"),
        pytest.param(closed_as("recovered"), {}, False, id="it has closed"),
        pytest.param({"cause": "failed_share"}, {}, False, id="a failure outranks the net"),
        pytest.param(
            {"cause": "failed_share"}, {"subject": failing("degraded")}, True, id="both warn"
        ),
        pytest.param({"acknowledged_at": NOW}, {}, False, id="it would count as acknowledged"),
        pytest.param(SILENCED, {}, False, id="it would be silenced"),
        pytest.param(SILENCED, {"silenced_until": minute(5)}, True, id="both are silenced"),
        pytest.param({"muted": True}, {}, False, id="it would be muted"),
        pytest.param({"route": ("chat",)}, {}, False, id="another team would hear of it"),
        pytest.param({"remind": HOUR}, {}, False, id="it would gain reminders"),
        pytest.param({}, {"rule": Rule(remind=HOUR)}, False, id="it would lose reminders"),
        pytest.param(ESCALATES, {}, False, id="it would page somebody else"),
        pytest.param(ESCALATES, ESCALATING, True, id="both escalate alike"),
        pytest.param(ESCALATES | {"escalate_after": DAY}, ESCALATING, False, id="too late"),
        pytest.param(ESCALATES | {"escalate_after": MINUTE}, ESCALATING, False, id="too early"),
        pytest.param(NO_RECOVERY, {}, False, id="it would lose its recovery"),
        pytest.param(NO_RECOVERY, {"rule": Rule(recovered=False)}, True, id="neither has one"),
    ],
)
def test_an_alert_joins_only_an_incident_with_its_own_audience(state, alert, expected):
    assert can_join_incident(incident_state(**state), alert_about(**alert)) is expected


WAITS, LACKS_RUNNER = {"blocked_by": ("cause",)}, {"offline_runners": ("cause",)}
ACKNOWLEDGED = {"acknowledged_at": NOW}


@pytest.mark.parametrize(
    ("state", "signal", "joins"),
    [
        pytest.param({}, {}, False, id="it fails by itself"),
        pytest.param({}, WAITS, True, id="it waits for its parent"),
        pytest.param({"route": ("chat",)}, WAITS, False, id="which is another team's"),
        pytest.param(ACKNOWLEDGED, WAITS, True, id="an acknowledgement covers the wait"),
        pytest.param(ACKNOWLEDGED | {"route": ("chat",)}, WAITS, False, id="only for that team"),
        pytest.param({"subjects": 9_999}, WAITS, True, id="the last free place"),
        pytest.param({"subjects": 10_000}, WAITS, False, id="the incident is full"),
        pytest.param({"subjects": 10_001}, WAITS, False, id="or overfull"),
        pytest.param({}, LACKS_RUNNER, True, id="it waits for its host"),
        pytest.param({"route": ("email", "chat")}, LACKS_RUNNER, False, id="with more channels"),
        pytest.param({"route": ()}, LACKS_RUNNER, False, id="with fewer channels"),
        pytest.param(ACKNOWLEDGED, LACKS_RUNNER, False, id="a host's acknowledgement covers none"),
        pytest.param({"cause": "upstream:sync"}, {}, True, id="its children wait already"),
        pytest.param(
            {"cause": "upstream:other"}, {"blocked_by": ("other",)}, True, id="so do its siblings"
        ),
    ],
)
def test_a_job_joins_the_incident_of_its_parent_its_runner_or_its_children(state, signal, joins):
    incident = incident_state(**state)
    assert choose_by_cause(
        known_with(incident, failing(name="cause")),
        signal_of(**signal),
        subject_info(),
        alert_about(),
    ) is (incident if joins else None)


TWINS = failing("degraded", "component", tags=("twin_hosts",))


@table(
    ("state", "info", "alert", "joins"),
    {
        "the same cause within five minutes joins": ({}, {}, {}, True),
        "another cause is another outage": ({"cause": "other"}, {}, {}, False),
        "a later failure is another outage": ({"joined_at": minute(-6)}, {}, {}, False),
        "a monitor that is silent since an outage of Tocsin joins at any time": (
            {"joined_at": minute(-6)},
            {},
            {"subject": failing("silent")},
            True,
        ),
        "another severity does not keep it out": ({"severity": "warning"}, {}, {}, True),
        "a job stays apart from one-off calls": ({"expires_at": minute(9)}, {}, {}, False),
        "one-off calls share an incident": ({"expires_at": minute(9)}, {"one_off": True}, {}, True),
        "it stays out of an incident that a further channel would hear of": (
            {"route": ("email", "chat")},
            {},
            {},
            False,
        ),
        "it stays out of an incident that lacks one of its channels": (
            {},
            {},
            {"channels": ("email", "chat")},
            False,
        ),
        "other reminders keep it out": ({"remind": HOUR}, {}, {}, False),
        "the last place can be taken": ({"subjects": 9_999}, {}, {}, True),
        "a full incident takes nobody new": ({"subjects": 10_000}, {}, {}, False),
        "a full incident takes a member back": ({"subjects": 10_000}, {"id": "parent"}, {}, True),
        "a subject that joins without a message needs the same severity": (
            {},
            {},
            {"subject": TWINS},
            True,
        ),
        "without a message it would hide in an incident of another severity": (
            {},
            {},
            {"subject": TWINS, "severity": "warning"},
            False,
        ),
        "a parent takes it for any cause": ({"cause": "other"}, {"parent": "parent"}, {}, True),
        "a warning does not join its parent": (
            {"cause": "failed_share"},
            {"parent": "parent"},
            {"subject": failing("degraded")},
            False,
        ),
    },
)
def test_a_subject_joins_a_recent_outage_with_its_very_routing_or_its_parent(
    state, info, alert, joins
):
    incident = incident_state(**{"cause": "5xx", "joined_at": minute(-5)} | state)
    found, _ = choose_by_outage(
        known_with(incident, failing(name="parent")),
        subject_info(**info),
        alert_about(**alert),
        "5xx",
        previous=None,
        now=NOW,
    )
    assert found is (incident if joins else None)


@pytest.mark.parametrize(
    ("parents_cause", "trouble", "cause"),
    [
        (None, "failed", "parent:parent"),
        ("failed_share", "failed", "own"),
        (None, "unproven", "own"),
    ],
)
def test_monitors_that_cannot_join_their_parent_share_a_cause_unless_it_is_a_warning(
    parents_cause, trouble, cause
):
    known = known_with(
        incident_state(cause=parents_cause, acknowledged_at=NOW), failing(name="parent")
    )
    assert choose_by_outage(
        known,
        subject_info(parent="parent"),
        alert_about(failing(trouble)),
        "own",
        previous=None,
        now=NOW,
    ) == (None, cause)


@pytest.mark.parametrize(
    ("trouble", "opened_at", "joins"),
    [
        ("failed", minute(-60), True),
        ("failed", minute(-360), False),
        ("late", minute(-360), True),
    ],
)
def test_a_relapse_returns_to_its_open_incident_unless_it_is_a_second_outage(
    trouble, opened_at, joins
):
    incident = incident_state(opened_at=opened_at)
    found, _ = choose_by_outage(
        known_with(incident),
        subject_info(),
        alert_about(failing(trouble)),
        None,
        previous=incident,
        now=NOW,
    )
    assert found is (incident if joins else None)


@pytest.mark.parametrize(
    ("state", "recovered_at", "is_recent"),
    [
        ({}, minute(-10), True),
        ({}, minute(-10) - 1, False),
        (closed_as("recovered"), minute(-1), True),
        (closed_as("by_hand"), minute(-1), False),
        ({"namespace": "a"}, minute(-1), False),
        ({"namespace": "z"}, minute(-1), False),
        ({"updated_at": NOW}, minute(-11), False),
    ],
)
def test_an_incident_is_recent_for_ten_minutes_after_a_recovery(state, recovered_at, is_recent):
    incident = incident_state(**state)
    known = known_with(incident, failing(recovered_at=recovered_at))
    assert known.find_recent(subject_info(), NOW) is (incident if is_recent else None)
    assert known.find_open("sync") is None


@table(
    ("options", "key", "expected"),
    {
        "a new kind of failure is remembered, and messages need an update": (
            {},
            "new",
            {"revision": 1, "failure_keys": ("old", "other", "new")},
        ),
        "a known failure is kept once, and a hidden change needs no update": (
            {"visible": False},
            "old",
            {"revision": 0, "failure_keys": ("old", "other")},
        ),
        "a problem without a failure key adds none": ({}, None, {"failure_keys": ("old", "other")}),
    },
)
def test_saving_counts_visible_changes_and_remembers_new_failure_keys(options, key, expected):
    state = incident_state(failure_keys=("old", "other"))
    known = known_with(state)
    known.save(state, failing(failure_key=key), NOW, **options)
    assert_fields(known.changed["1"], expected)
