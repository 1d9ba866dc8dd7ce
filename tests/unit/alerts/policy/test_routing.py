"""Which silences and channels apply to an alert."""

import pytest

from tests.support.alerts.alerts import subject
from tests.support.alerts.states import failing
from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, every
from tests.support.monitors.states import HOURLY
from tocsin.domain.alerts.incident import AlertType, Severity, SubjectKind
from tocsin.domain.alerts.policy.channel_selection import find_unselected_channels
from tocsin.domain.alerts.policy.routing import AlertPolicy, BoardRoute, RoutableChannel
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.summaries.daily_window import DailyWindow


def test_a_subject_is_silenced_until_the_last_of_its_silences_ends():
    silences = tuple(Silence(name="quiet", ends_at=NOW + hours * HOUR) for hours in (1, 3, 2))
    assert (
        AlertPolicy(silences=silences).evaluate(subject(), None, NOW).silenced_until
        == NOW + 3 * HOUR
    )


@pytest.mark.parametrize(("duration", "until"), [(HOUR - 1, HOUR - 1), (HOUR, 2 * HOUR)])
def test_recurrences_without_a_break_are_one_silence(duration, until):
    silence = Silence(name="quiet", recurring=cron("0 0,1 * * *"), duration=duration)
    assert silence.active_until(NOW) == NOW + until


def test_a_silence_ends_with_its_last_recurrence():
    silence = Silence(name="quiet", recurring=every(DAY, ends_at=NOW + 1), duration=HOUR)
    assert [silence.active_until(now) for now in (NOW, NOW + DAY)] == [NOW + HOUR, None]


@pytest.mark.parametrize(("since", "last", "applies"), [(1, 3, True), (3, 7, True), (6, 7, False)])
def test_a_board_gets_alerts_that_began_or_recurred_in_its_window(since, last, applies):
    route = BoardRoute(channel="slack", tags=(), window=DailyWindow.parse("02:00-06:00"))
    assert route.applies_to(subject(since=NOW + since * HOUR, last_at=NOW + last * HOUR)) is applies


@pytest.mark.parametrize(
    ("name", "matches"),
    [("backfill/load", True), ("backfill/other", False), ("runner/load", False)],
)
def test_the_name_of_a_job_selects_only_its_own_components(name, matches):
    assert (
        SubjectSelector(names=("load",)).matches(subject(name, kind=SubjectKind.COMPONENT))
        is matches
    )


def test_a_disabled_channel_is_not_reported_as_unselected():
    channels = (
        RoutableChannel(name="ops", default=True),
        RoutableChannel(name="spare"),
        RoutableChannel(name="off", enabled=False),
    )
    assert list(find_unselected_channels(AlertPolicy(channels=channels), ())) == ["spare"]


@pytest.mark.parametrize(
    ("fields", "matches"),
    [
        ({"tags": ("db", "web")}, True),
        ({"tags": ("web", "eu")}, True),
        ({"tags": ("web", "us")}, False),
        ({"tags": ("db",), "names": ("other",)}, False),
        ({"tags": ("web",), "names": ("load",)}, False),
        ({"names": ("other", "load")}, True),
        ({"names": ("other", "l*")}, True),
        ({"names": ("lo?d",)}, True),
        ({"names": ("[lr]oad",)}, True),
        ({"names": ("loa",)}, False),
        ({"kinds": (SubjectKind.JOB, SubjectKind.MONITOR)}, True),
        ({"kinds": (SubjectKind.JOB,), "names": ("l*",)}, False),
    ],
)
def test_a_selector_needs_one_match_in_each_of_its_fields(fields, matches):
    selector, load = SubjectSelector(**fields), subject("load", tags=("db", "eu"))
    rule = Rule(name="own", scope=selector)
    assert bool(selector.select([load])) is matches
    assert (AlertPolicy(rules=(rule,)).rule_for(load) == rule) is matches


@pytest.mark.parametrize(
    ("severity", "troubles"),
    [
        ("critical", {"failed", "missed", "stale", "unavailable"}),
        ("warning", {"overrun", "late", "never_reported", "silent", "degraded", "unproven"}),
    ],
)
def test_each_trouble_has_a_default_severity(severity, troubles):
    alerts = [
        AlertPolicy().evaluate(subject(trouble=AlertType(name)), None, NOW) for name in troubles
    ]
    assert {alert.severity for alert in alerts} == {severity}


@pytest.mark.parametrize(
    ("fields", "covered"),
    [
        ({"count": 2}, False),
        ({"count": 3}, True),
        ({"trouble": AlertType.MISSED}, True),
        ({"trouble": AlertType.LATE, "count": 3}, False),
        ({"trouble": AlertType.DEGRADED, "kind": SubjectKind.COMPONENT}, True),
    ],
)
def test_a_rule_covers_its_troubles_and_counts_only_failures(fields, covered):
    assert (
        Rule(alert_types=(AlertType.FAILED, AlertType.MISSED), failures=3).covers(subject(**fields))
        is covered
    )


@pytest.mark.parametrize(
    ("severity", "silenced"), [("info", True), ("warning", False), ("critical", False)]
)
def test_a_silence_passes_its_severity_and_higher_ones(severity, silenced):
    policy = AlertPolicy(
        rules=(Rule(severity=Severity(severity)),),
        silences=(Silence(name="quiet", passes=Severity.WARNING),),
    )
    assert policy.evaluate(subject(), None, NOW).silenced is silenced


def test_a_recurrence_is_cut_to_the_start_and_end_of_its_silence():
    silence = Silence(
        name="quiet", recurring=every(DAY), duration=HOUR, starts_at=NOW + 5, ends_at=NOW + 9
    )
    policy = AlertPolicy(silences=(silence,))
    changes = [policy.next_silence_change(NOW + offset) for offset in (4, 5, 9, 8)]
    assert changes == [NOW + 5, NOW + 9, None, NOW + 9]


@pytest.mark.parametrize(
    ("own", "channels"),
    [
        (None, ("team",)),
        ((), ()),
        (("dba", "off", "team", "dba"), ("dba", "team")),
        (("off", "deleted"), ("mail", "ops")),
    ],
)
def test_a_monitors_channels_replace_the_rules_and_fall_back_to_all_defaults(own, channels):
    known = tuple(
        RoutableChannel(name=name, default=name not in {"dba", "team"}, enabled=name != "off")
        for name in ("dba", "mail", "off", "ops", "team")
    )
    policy = AlertPolicy(rules=(Rule(channels=("team",)),), channels=known)
    assert policy.evaluate(subject(), own, NOW).channels == channels


@pytest.mark.parametrize(
    ("kind", "tag", "applies"),
    [("monitor", "eu", True), ("monitor", "us", False), ("job", "eu", False)],
)
def test_a_board_gets_only_alerts_of_monitors_with_one_of_its_tags(kind, tag, applies):
    route = BoardRoute(channel="slack", tags=("db", "eu"), window=DailyWindow.parse("00:00-06:00"))
    assert route.applies_to(subject(kind=SubjectKind(kind), tags=(tag,))) is applies


@pytest.mark.parametrize(
    ("names", "unselected"), [((), ["ops"]), (("*",), ["ops"]), (("db-*",), [])]
)
def test_a_rule_for_everything_selects_only_its_channels_and_its_escalation(names, unselected):
    rule = Rule(
        scope=SubjectSelector(names=names),
        channels=("team",),
        escalate_after=0,
        escalate_to=("boss",),
    )
    channels = tuple(RoutableChannel(name=name) for name in ("ops", "team", "boss"))
    assert (
        list(find_unselected_channels(AlertPolicy(rules=(rule,), channels=channels), ()))
        == unselected
    )


LAYERED = AlertPolicy(
    rules=(Rule(name="minor", scope=SubjectSelector(names=("minor",)), severity=Severity.INFO),),
    silences=(
        Silence(name="all", ends_at=NOW + HOUR, passes=Severity.CRITICAL),
        Silence(
            name="hourly", scope=SubjectSelector(tags=("batch",)), recurring=HOURLY, duration=MINUTE
        ),
    ),
)


@pytest.mark.parametrize(
    ("fields", "rule", "until"),
    [
        ({}, "", None),
        ({"trouble": "late"}, "", NOW + HOUR),
        ({"name": "minor"}, "minor", NOW + HOUR),
        ({"tags": ("batch",)}, "", NOW + MINUTE),
    ],
)
def test_a_silence_applies_by_the_severity_that_the_subjects_rule_gives(fields, rule, until):
    alert = LAYERED.evaluate(failing(**fields), None, NOW)
    assert alert.rule.name == rule
    assert alert.subject.severity is alert.rule.severity
    assert alert.silenced_until == LAYERED.find_silence_end(alert.subject, NOW) == until


def test_remembered_silence_times_are_renewed_at_each_change_and_for_an_earlier_time():
    for now, ends in [
        (NOW, {NOW + MINUTE}),
        (NOW + MINUTE, set()),
        (NOW + MINUTE - 1, {NOW + MINUTE}),
    ]:
        assert LAYERED.list_quiet_ends(now) == ends


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (["chat"], ["chat"]),
        (["chat", "off", "chat"], ["chat"]),
        (["off"], ["email"]),
        (None, ["email"]),
        ([], []),
    ],
)
def test_named_channels_fall_back_to_the_first_enabled_one_unless_none_is_named(names, expected):
    channels = (
        RoutableChannel(name="off", enabled=False, default=True),
        RoutableChannel(name="email"),
        RoutableChannel(name="chat"),
    )
    assert AlertPolicy(channels=channels).resolve_channels(names) == tuple(expected)
