"""The tables of the rules that decide what joins an incident, and what warns of too many losses."""

import pytest

from tests.support.tables import table
from tocsin.domain.alerts.announcements.second_chance import follows_alert
from tocsin.domain.alerts.detection.failure_share import fails_too_often
from tocsin.domain.alerts.grouping.common_causes import failure_key
from tocsin.domain.alerts.grouping.incident_choice import is_same_outage
from tocsin.domain.alerts.incident import AlertType, Severity, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import MINUTE

KNOWN = ("5xx", "app", 502)


@pytest.mark.parametrize(
    ("failure", "since_opening", "since_join", "facts", "joins"),
    [
        (("5xx", "app", 500), 600, 5, "recovery", True),
        (("5xx", "app", 500), 6, 6, "", False),
        (("5xx", "app", 500), 6, 6, "relapse", False),
        (("5xx", "app", 503), 6, 6, "", True),
        (("5xx", "app", 504), 6, 6, "", True),
        (("5xx", "db", 502), 6, 6, "", False),
        (("timeout", "app", 502), 6, 6, "", False),
        (KNOWN, 359, 359, "", True),
        (KNOWN, 360, 6, "", False),
        (KNOWN, 100, 30, "recovery", True),
        (KNOWN, 100, 31, "recovery", False),
        (KNOWN, 100, 31, "recovery relapse", False),
        (("missed", None, None), 6, 6, "", False),
        (("missed", None, None), 100, 30, "recovery relapse", True),
        (("missed", None, None), 100, 31, "recovery relapse", False),
    ],
    ids=str,
)
def test_what_continues_an_outage(failure, since_opening, since_join, facts, joins):
    state = IncidentState(
        route=(),
        id="1",
        namespace="default",
        number=1,
        severity=Severity.CRITICAL,
        cause="5xx@app",
        failure_keys=(failure_key(*KNOWN),),
        has_recovery="recovery" in facts,
        opened_at=-since_opening * MINUTE,
        updated_at=0,
        joined_at=-since_join * MINUTE,
    )
    subject = Subject(
        kind=SubjectKind.JOB,
        id="job",
        name="job",
        trouble=AlertType.FAILED,
        since=0,
        last_at=0,
        failure_key=failure_key(*failure),
    )
    assert is_same_outage(state, subject, 0, is_relapse="relapse" in facts) is joins


@table(
    ("bad_runs", "failed_percent", "facts", "warns"),
    {
        "a single lost run is forgiven": (1, None, "lost", False),
        "a lost run and another bad one warn": (2, None, "lost", True),
        "tolerance does not cover lost runs": (2, None, "lost tolerant", True),
        "the warning lasts while a lost run remains": (1, None, "lost warned", True),
        "it ends with the last lost run": (1, None, "warned", False),
        "where each failure alerts no share warns": (20, None, "", False),
        "exactly 40 percent is tolerated": (8, None, "tolerant", False),
        "more than 40 percent warns": (9, None, "tolerant", True),
        "the warning lasts above half the limit": (5, None, "tolerant warned", True),
        "the warning ends at half the limit": (4, None, "tolerant warned", False),
        "a rule's limit covers lost runs too": (2, 10, "lost", False),
        "more than a rule's limit warns": (3, 10, "lost", True),
        "it ends at half of a rule's limit": (1, 10, "lost warned", False),
        "a limit of 100 turns the warning off": (20, 100, "lost warned", False),
    },
)
def test_what_share_of_bad_runs_warns(bad_runs, failed_percent, facts, warns):
    share = Signal(
        kind=SubjectKind.MONITOR,
        id="sync",
        sign=SignalKind.DOWN,
        at=0,
        failed_runs=bad_runs,
        is_forgiven="lost" in facts,
    )
    is_tolerant, has_warned = "tolerant" in facts, "warned" in facts
    found = fails_too_often(share, failed_percent, is_tolerant=is_tolerant, has_warned=has_warned)
    assert found is warns


@pytest.mark.parametrize(
    ("runs", "follows"), [("F", False), ("F.F", False), ("FF.F", True), ("FF.F..F", False)]
)
def test_which_failure_follows_announced_ones(runs, follows):
    assert follows_alert([run == "F" for run in reversed(runs)]) is follows
