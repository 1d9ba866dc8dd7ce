"""Whether and when people hear of a subject, and which message each channel then needs."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tocsin.domain.alerts.announcements.cache import cache_announcements, extend_announcements
from tocsin.domain.alerts.announcements.decision import IncidentFacts, decide_announcement
from tocsin.domain.alerts.announcements.status import explain_alert
from tocsin.domain.alerts.incident import AlertType, Closing, Severity, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.outbox.due_notifications import schedule_notification
from tocsin.domain.alerts.outbox.entry import NotifiedState, OutboxEntry
from tocsin.domain.alerts.policy.routing import AlertPolicy, RoutableChannel
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.instant import FOREVER

OPENED, JOINED, SOON, PAST = NOW - 3 * HOUR, NOW - 20 * MINUTE, NOW + 10 * MINUTE, NOW - 10 * MINUTE
CHANNELS = (
    RoutableChannel(name="email"),
    RoutableChannel(name="pager", is_pager=True),
    RoutableChannel(name="webhook", is_program=True),
)

WAITS = {"trouble": AlertType.LATE, "caused_by": ("first",)}
LACKS_RUNNER = {"trouble": AlertType.MISSED, "offline_runners": ("first",)}
JUST_MISSED = WAITS | {"trouble": AlertType.MISSED, "joined": (NOW, 2)}
RECOVERED = {"closed_at": NOW, "closing": Closing.RECOVERED}
HEALED = {"recovered_at": PAST}
PAUSED = {"recovered_at": PAST, "set_aside": True}
CHANCE = {"waits_until": SOON}
ACKNOWLEDGED = {"acknowledged_at": NOW}
SILENCED = {"silenced_by_hand": (NOW, 2), "silenced_until": NOW + DAY}
CLOSED = {"closed_at": NOW, "closing": Closing.BY_HAND}


def job(name, **fields):
    defaults = {"trouble": AlertType.FAILED, "since": JOINED, "last_at": JOINED}
    return Subject(kind=SubjectKind.JOB, id=name, name=name, **defaults | fields)


def silence(name, starts_at=OPENED, ends_at=SOON):
    scope = SubjectSelector(names=(name,))
    return Silence(name="s", scope=scope, starts_at=starts_at, ends_at=ends_at)


def facts(
    own=None,
    *,
    first=None,
    state=None,
    others=(),
    blocked=("own",),
    wait_ends=NOW + DAY,
    silences=(),
):
    """The job "first" has opened an incident, which the job "own" has joined."""
    subjects = [
        job("first", **first or {}),
        job("own", **{"joined": (JOINED, 2)} | (own or {})),
        *others,
    ]
    incident = IncidentState(
        route=(),
        id="1",
        namespace="default",
        number=1,
        severity=Severity.CRITICAL,
        cause=None,
        opened_at=OPENED,
        updated_at=NOW,
        joined_at=JOINED,
        subjects=len(subjects),
        down=sum(subject.is_down for subject in subjects),
        channels=("email", "pager", "webhook"),
        **state or {},
    )
    return IncidentFacts(
        state=incident,
        subjects={subject.id: subject for subject in subjects},
        find_block_end=dict.fromkeys(blocked, wait_ends).get,
        policy=AlertPolicy(channels=CHANNELS, silences=silences),
        now=NOW,
    )


MIDDLE = job("middle", **WAITS)
AFTER_MIDDLE = WAITS | {"caused_by": ("middle",)}

DECISIONS = {
    "a failure": (facts(), "now"),
    "healed in a gap": (facts(HEALED), "now"),
    "never repeats": (facts({"never_repeats": True}), "urgent"),
    "paused": (facts(PAUSED), "forgiven"),
    # Second chances
    "in its chance": (facts(CHANCE), ("second_chance", SOON)),
    "healed in its chance": (facts(CHANCE | HEALED), "forgiven"),
    "chance ends now": (facts({"waits_until": NOW}), "urgent"),
    "healed when its chance ended": (facts({"waits_until": PAST} | HEALED), "urgent"),
    "a rare lost call": (facts({"waits_until": FOREVER}), "forgiven"),
    # Causes
    "parent is down": (facts(WAITS), "covered"),
    "runner is offline": (facts(LACKS_RUNNER), "covered"),
    "waited and succeeded": (facts(WAITS | HEALED, first=HEALED), "forgiven"),
    "missed behind its parent": (facts(WAITS | {"trouble": AlertType.MISSED}), "now"),
    "missed, then healed": (facts(JUST_MISSED | HEALED), ("due", NOW + 70 * MINUTE)),
    "healed long ago": (facts(JUST_MISSED | HEALED | {"joined": (OPENED, 2)}), "now"),
    "failed for lack of a runner": (facts(LACKS_RUNNER | {"trouble": AlertType.FAILED}), "now"),
    "lost with its runner": (facts(LACKS_RUNNER | {"trouble": AlertType.STALE}), "now"),
    "parent has recovered": (facts(WAITS, first=HEALED), "now"),
    "wait ends soon": (
        facts(WAITS, first=HEALED, wait_ends=SOON),
        ("if_blocked", SOON + 5 * MINUTE),
    ),
    "wait should have ended": (facts(WAITS, first=HEALED, wait_ends=PAST), "now"),
    "wait ends soon, unheard": (facts(WAITS, first=CHANCE, wait_ends=SOON), "now"),
    "just missed": (facts(JUST_MISSED), ("due", NOW + 5 * MINUTE)),
    "just missed, and all is over": (facts(JUST_MISSED | HEALED, state=RECOVERED), "now"),
    "just missed, never repeats": (facts(JUST_MISSED | {"never_repeats": True}), "urgent"),
    "parent was paused": (facts(WAITS, first=PAUSED), "now"),
    "runner is back": (facts(LACKS_RUNNER, first=HEALED, blocked=()), "now"),
    "parent has just recovered": (
        facts(WAITS, first={"recovered_at": NOW - MINUTE}),
        ("if_blocked", NOW + 4 * MINUTE),
    ),
    "released": (facts(WAITS, first=HEALED, blocked=()), ("if_blocked", NOW + 5 * MINUTE)),
    "parent is in its chance": (facts(WAITS, first=CHANCE), "now"),
    "both are in their chance": (facts(WAITS | CHANCE, first=CHANCE), ("second_chance", SOON)),
    "parent is in another incident": (facts(WAITS | {"caused_by": ("x",)}, blocked=()), "now"),
    "parent is covered": (facts(AFTER_MIDDLE, others=[MIDDLE]), "covered"),
    "grandparent has recovered": (
        facts(AFTER_MIDDLE, first=HEALED, others=[MIDDLE], blocked=("middle",)),
        "now",
    ),
    "parent was released": (
        facts(AFTER_MIDDLE, first=HEALED, others=[MIDDLE], blocked=()),
        ("if_blocked", NOW + 5 * MINUTE),
    ),
    "two wait for each other": (facts(WAITS, first=WAITS | {"caused_by": ("own",)}), "now"),
    # People
    "acknowledged": (facts(state=ACKNOWLEDGED), "urgent"),
    "acknowledged in its chance": (facts(CHANCE, state=ACKNOWLEDGED), "urgent"),
    "silenced in its chance": (facts(CHANCE, state=SILENCED, silences=(silence("own"),)), "urgent"),
    "closed in its chance": (facts(CHANCE, state=CLOSED), "urgent"),
    "healed before the action": (facts(CHANCE | HEALED, state=CLOSED), "forgiven"),
    "healed after the action": (
        facts(CHANCE | HEALED, state={"acknowledged_at": PAST - 1}),
        "urgent",
    ),
    "joined after the action": (
        facts(CHANCE, state={"acknowledged_at": JOINED - 1, "silenced_by_hand": (JOINED, 1)}),
        ("second_chance", SOON),
    ),
    "closed as a rare lost call": (facts({"waits_until": FOREVER}, state=CLOSED), "forgiven"),
    "acknowledged behind its parent": (facts(WAITS, state=ACKNOWLEDGED), "covered"),
    # Silences
    "in a silence": (facts(silences=(silence("own"),)), ("silenced", SOON)),
    "another is in a silence": (facts(silences=(silence("first"),)), "now"),
    "healed in a silence": (facts(HEALED, silences=(silence("own", ends_at=NOW),)), "forgiven"),
    "healed before a silence": (facts(HEALED, silences=(silence("own", starts_at=NOW),)), "now"),
}


@pytest.mark.parametrize(("given", "expected"), DECISIONS.values(), ids=DECISIONS)
def test_the_announcement_of_a_subject(given, expected):
    found = decide_announcement(given.subjects["own"], given)
    timing = "urgent" if found.is_urgent else found.timing.value
    assert (timing if found.at is None else (timing, found.at)) == expected


def alerted(channel, **fields):
    """A channel that has had an alert about "first" ten minutes ago, and is in a gap of 16."""
    received = NotifiedState(
        sequence=3,
        notification_type=NotificationType.GREW,
        open=True,
        revision=0,
        severity=Severity.CRITICAL,
        joined=fields.pop("joined", (OPENED, 1)),
        last_recovery=0,
        acknowledged_at=fields.pop("acknowledged_at", None),
    )
    defaults = {"alerted_at": PAST, "growths": 2, "has_message": True, "needs_resolve": True}
    return OutboxEntry(incident_id="1", channel=channel, received=received, **defaults | fields)


def unnotified(channel):
    return OutboxEntry(incident_id="1", channel=channel)


AT_ONCE, IN_THE_GAP = ("grew", NOW), ("grew", NOW + 6 * MINUTE)
CLOSING, RECOVERY = ("closed", NOW), ("changed", NOW + 6 * MINUTE)
KNOWS_BOTH = {"joined": (JOINED, 2)}
QUIET_END = {"closed_at": NOW, "closing": Closing.PAUSED}
SILENT_RECOVERY = RECOVERED | {"notify_recovery": False}

MESSAGES = {
    # The facts, what the channels have received, and what email, a pager and a webhook need.
    "a failure": (facts(), {}, IN_THE_GAP, IN_THE_GAP, AT_ONCE),
    "healed in the gap": (facts(HEALED), {}, IN_THE_GAP, IN_THE_GAP, AT_ONCE),
    "in its chance": (facts(CHANCE), {}, None, None, AT_ONCE),
    "chance lost": (facts({"waits_until": NOW}), {}, AT_ONCE, AT_ONCE, AT_ONCE),
    "covered": (facts(WAITS), {}, None, None, AT_ONCE),
    "paused": (facts(PAUSED), {}, None, None, None),
    "named": (facts(), KNOWS_BOTH, None, None, None),
    "after a recovery": (facts(), {"recovery_at": NOW}, AT_ONCE, AT_ONCE, AT_ONCE),
    "acknowledged": (facts(CHANCE, state=ACKNOWLEDGED), ACKNOWLEDGED, AT_ONCE, AT_ONCE, AT_ONCE),
    "silenced": (facts(CHANCE, state=SILENCED), {}, AT_ONCE, AT_ONCE, None),
    "silenced while covered": (facts(WAITS, state=SILENCED), {}, AT_ONCE, AT_ONCE, None),
    "closed while covered": (facts(WAITS, state=CLOSED), {}, AT_ONCE, AT_ONCE, CLOSING),
    "silenced and named": (facts(state=SILENCED), KNOWS_BOTH, None, None, None),
    "in maintenance": (facts(state={"silenced_until": SOON}), {}, None, None, None),
    "closed": (facts(CHANCE, state=CLOSED), {}, AT_ONCE, AT_ONCE, CLOSING),
    "closed and named": (facts(state=CLOSED), KNOWS_BOTH, CLOSING, CLOSING, CLOSING),
    "closed in maintenance": (facts(state=CLOSED | {"silenced_until": SOON}), {}, *[CLOSING] * 3),
    "healed, and the rest paused": (
        facts(HEALED, first=PAUSED, state=QUIET_END),
        {},
        *(AT_ONCE, AT_ONCE, CLOSING),
    ),
    "all healed, without recovery messages": (
        facts(HEALED, first=HEALED, state=SILENT_RECOVERY),
        {},
        *(AT_ONCE, AT_ONCE, ("changed", NOW)),
    ),
    "all healed": (facts(HEALED, first=HEALED, state=RECOVERED), {}, CLOSING, AT_ONCE, CLOSING),
    "one has recovered": (facts(HEALED), KNOWS_BOTH, RECOVERY, None, None),
    "one has just recovered": (
        facts({"recovered_at": NOW}),
        KNOWS_BOTH | {"growths": 0},
        *(("changed", NOW + 315 * SECOND), None, None),
    ),
    "a further recovery": (
        facts(HEALED),
        KNOWS_BOTH | {"recoveries": 1, "recovery_at": NOW},
        *(("changed", NOW + 64 * MINUTE), None, None),
    ),
    "recoveries are off": (
        facts(HEALED, state={"notify_recovery": False}),
        KNOWS_BOTH,
        *[None] * 3,
    ),
    "a blip has healed": (facts(CHANCE | HEALED), KNOWS_BOTH, None, None, None),
    "marked as done": (facts(HEALED | {"marked_by": "ada"}), KNOWS_BOTH, None, None, None),
    # Channels without a message
    "all wait": (facts(CHANCE, first=CHANCE), None, None, None, ("opened", NOW)),
    "a child cannot wait": (facts(WAITS, first=CHANCE), None, *[("opened", NOW)] * 3),
    "a cause covers only where it is known": (facts(WAITS), None, *[("opened", NOW)] * 3),
    "silenced before any message": (
        facts(CHANCE, first=CHANCE, state=SILENCED),
        None,
        *(("opened", NOW), ("opened", NOW), None),
    ),
    "closed before any message": (
        facts(CHANCE, first=CHANCE, state=CLOSED),
        None,
        *(("opened", NOW), ("opened", NOW), None),
    ),
    "reopened in a chance": (
        facts(CHANCE, first=HEALED, state={"reopened_at": JOINED}),
        None,
        *(None, None, ("opened", NOW)),
    ),
}


@pytest.mark.parametrize("case", MESSAGES)
def test_the_next_message_of_each_kind_of_channel(case):
    given, received, *expected = MESSAGES[case]
    state, found = cache_announcements(given), []
    for name in state.channels:
        entry = unnotified(name) if received is None else alerted(name, **received)
        entry = schedule_notification(state, entry, given.policy, NOW)
        found.append(entry.pending and (entry.pending.value, entry.due_at))
    assert found == expected


@pytest.mark.parametrize("case", DECISIONS)
def test_the_summary_depends_on_no_earlier_summary(case):
    given = DECISIONS[case][0]
    stale = replace(
        given.state, newest_announced=(0, 0), newest_urgent=(NOW, 9), wait_ends_at=1, all_wait=True
    )
    assert cache_announcements(replace(given, state=stale)) == cache_announcements(given)


@pytest.mark.parametrize("case", DECISIONS)
def test_a_large_incident_gets_the_same_summary_from_the_subject_that_has_joined(case):
    given = DECISIONS[case][0]
    earlier = {key: subject for key, subject in given.subjects.items() if key != "own"}
    before = cache_announcements(replace(given, subjects=earlier, covered={}))
    extended = extend_announcements(replace(given, state=before), [given.subjects["own"]])
    fields = ("is_unannounced", "newest_announced", "newest_urgent", "last_recovery", "newest_owed")
    whole = cache_announcements(given)
    assert [getattr(extended, name) for name in fields] == [getattr(whole, name) for name in fields]


def test_a_large_incident_is_reviewed_when_a_cause_may_have_ended():
    before = cache_announcements(facts(WAITS))
    given = facts(WAITS, first={"recovered_at": NOW})
    extended = extend_announcements(replace(given, state=before), [given.subjects["first"]])
    assert extended.wait_ends_at == NOW + 5 * MINUTE


@pytest.mark.parametrize(
    ("given", "received", "expected"),
    [
        (facts(), KNOWS_BOTH, ("sent", None)),
        (facts(), {}, ("due", NOW + 6 * MINUTE)),
        (facts(CHANCE), {}, ("second_chance", SOON)),
        (facts(CHANCE | HEALED), {}, ("forgiven", None)),
        (facts(WAITS), {}, ("covered", None)),
        (facts(WAITS | HEALED), {}, ("none", None)),
        (facts(PAUSED), {}, ("none", None)),
        (facts(state={"silenced_until": SOON}), {}, ("silenced", SOON)),
        (facts(state={"silenced_until": FOREVER}), {}, ("silenced", None)),
        (facts(state=SILENCED), {}, ("due", NOW)),
    ],
)
def test_the_status_that_people_are_shown(given, received, expected):
    given = replace(given, state=cache_announcements(given))
    entries = {"email": alerted("email", **received), "webhook": alerted("webhook", **KNOWS_BOTH)}
    found = explain_alert(given.subjects["own"], given, entries)
    assert (found.status, found.at) == expected
