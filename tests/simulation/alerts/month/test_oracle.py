"""The month's oracle accepts a quiet month, and finds each kind of violation."""

import pytest

from tests.simulation.alerts.month.oracle import list_violations
from tests.simulation.alerts.month.record import Email, Event, Failure, Record

ALERT = Email(1_100, "db-backup is broken", "")


def list_found(*emails, severity="warning", events=()):
    record = Record(
        names={"db-backup", "db-backup-2", "laptop-backup"},
        unreliable={"laptop-backup"},
        failures=[Failure("Backup fails", "db-backup", 1_000, 1_040, 5_000)],
        emails=list(emails),
        events=list(events),
        webhooks=[(0, {"data": {"incident": {"number": 7, "severity": severity}}})],
    )
    return list_violations(record)


@pytest.mark.parametrize(
    "email",
    [
        Email(2_000, "db-backup-2", ""),
        Email(2_000, "Summary", "laptop-backup, db-backup-2"),
        Email(2_000, "Tocsin was down", ""),
        Email(999, "db-backup", ""),
        Email(5_061, "db-backup", ""),
    ],
)
def test_the_seventh_avoidable_message_is_a_violation(email):
    assert list_found(ALERT, *[email] * 6) == []
    assert list_found(ALERT, *[email] * 7) == ["7 messages were avoidable; 6 may be"]


@pytest.mark.parametrize("text", ["laptop-backup", "db-backup-2, db-backup"])
def test_a_summary_of_a_real_failure_or_of_unreliable_work_does_not_count(text):
    assert list_found(ALERT, *[Email(2_000, "Summary", text)] * 7) == []


def test_one_critical_avoidable_message_is_a_violation():
    email = Email(2_000, "db-backup-2", "https://tocsin.example.com/ns/default/incidents/7")
    assert list_found(ALERT, email) == []
    assert list_found(ALERT, email, severity="critical") == ["1 avoidable messages were critical"]


@pytest.mark.parametrize("at", [999, 1_101])
def test_a_failure_must_be_announced_within_a_minute_of_its_certainty(at):
    (violation,) = list_found(Email(at, ALERT.subject, ""))
    assert violation.startswith("db-backup was not announced")


@pytest.mark.parametrize(("kills", "is_needed"), [([100], False), ([100, 900], True)])
def test_a_warning_about_a_task_is_needed_only_after_its_second_lost_run(kills, is_needed):
    events = [Event(at, "A deploy kills a task with check-ins", "carts") for at in kills]
    warnings = [Email(2_000, "shop-carts", "")] * 7
    assert (list_found(ALERT, *warnings, events=events) == []) is is_needed
