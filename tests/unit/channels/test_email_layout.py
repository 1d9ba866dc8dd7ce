"""The email about an incident with several jobs or monitors, in its text and its HTML part."""

import re
from email import message_from_bytes, policy
from email.headerregistry import Address
from html import unescape

import pytest

from tests.support.alerts.alerts import NOW, notice, subject
from tests.support.tables import table
from tocsin.channels.email_message import build_email
from tocsin.channels.email_outline import outline_email
from tocsin.channels.links import collect_links
from tocsin.channels.texts import format_headline
from tocsin.domain.alerts.incident import AlertType, Closing, Link, SubjectKind
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import HOUR, MINUTE

ERROR = "HTTP 500 Internal Server Error (expected 2xx)"
RESPONSE = "OperationalError: too many clients already"
RETRY, UNDONE = "`tocsin incidents retry 12`", "`tocsin undone`"


def job(number, **changes):
    fields = {"kind": SubjectKind.JOB, "error": ERROR, "output": RESPONSE, "links": ()}
    since = NOW - 5 * HOUR + number * 10 * MINUTE
    return subject(f"job-{number}", **{**fields, "since": since, **changes})


@pytest.fixture(params=["plain", "html"])
def read(request):
    """Return what a person reads in one part of the email, on one line."""

    def read_part(*subjects, **changes):
        address = Address("", "ops", "a.example")
        notified = notice(NotificationType.GREW, *subjects, **changes)
        content = build_email(notified, address, [address], None).content
        mail = message_from_bytes(content, policy=policy.default)
        text = mail.get_body((request.param,)).get_content()
        if request.param == "html":
            text = unescape(re.sub("<[^>]*>", " ", text.partition("</head>")[2]))
        return " ".join(text.split())

    return read_part


def test_jobs_that_fail_alike_at_different_times_share_one_line(read):
    text = read(*map(job, range(25)))
    assert text.count(ERROR) == 1
    assert ", ".join(f"job-{number}" for number in reversed(range(25))) in text
    assert "failed Wed 20:40 (first of 25; last Thu 00:40)" in text


def test_the_cause_and_the_link_come_before_the_list(read):
    text = read(*map(job, range(25)))
    places = [text.index(part) for part in (ERROR, RESPONSE, "Open in Tocsin", RETRY, "job-7")]
    assert places == sorted(places)


def test_another_error_or_state_keeps_its_own_line(read):
    text = read(
        job(0),
        job(1),
        job(2, error="timed out"),
        job(3, count=2),
        job(4, recovered_at=NOW - HOUR),
        job(5, recovered_at=NOW),
    )
    for line in (
        rf"job-1, job-0:? failed Wed 20:40 \(first of 2; last Wed 20:50\)\.? {re.escape(ERROR)}",
        r"job-2:? failed Wed 21:00\.? timed out",
        r"job-3:? failing since Wed 21:10, 2 in a row",
        r"job-5, job-4:? recovered Thu 00:40, after 3 h 20 min \(first of 2; last Thu 01:40\)",
        "Error of job-3: HTTP 500",
    ):
        assert re.search(line, text), line


def test_the_email_counts_the_jobs_that_it_does_not_list(read):
    assert "and 17 more" in read(*map(job, range(60)), more=7)


@table(
    ("both", "second", "changes", "command"),
    {
        "failed runs can be retried": ({}, {}, {}, RETRY),
        "missed runs can be retried": ({"trouble": AlertType.MISSED}, {}, {}, RETRY),
        "the command names another namespace": (
            {},
            {},
            {"namespace": "shop"},
            "`tocsin incidents retry 12 --namespace shop`",
        ),
        "a call that may have worked needs a check": ({}, {"needs_check": True}, {}, UNDONE),
        "a job that has recovered may still need its check": (
            {},
            {"needs_check": True, "recovered_at": NOW},
            {},
            UNDONE,
        ),
        "an overrun has lost no run": ({"trouble": AlertType.OVERRUN}, {}, {}, None),
        "a monitor's runs cannot be retried": ({"kind": SubjectKind.MONITOR}, {}, {}, None),
        "a closed incident suggests no command": (
            {},
            {},
            {"closed_at": NOW, "closing": Closing.BY_HAND},
            None,
        ),
        "a combined message has no number to retry": (
            {},
            {},
            {"number": 0, "combined": (notice().incident,) * 2},
            None,
        ),
    },
)
def test_the_email_names_a_retry_only_where_it_is_safe(read, both, second, changes, command):
    text = read(job(0, **both), job(1, **both, **second), **changes)
    assert re.findall("`tocsin .*?`", text) == ([command] if command else [])


def test_a_shared_outage_names_its_host_and_the_job_of_each_response_and_link():
    failed = {"kind": SubjectKind.JOB, "links": (), "host": "app.example.com", "error": "HTTP 500"}
    runbook = (Link(title="Runbook", url="https://wiki.example/billing"),)
    jobs = [
        subject("extract", output="No space left", execution_id="1", since=NOW - 2, **failed),
        subject("copy", output="No space left", execution_id="2", since=NOW - 1, **failed),
        subject(
            "billing", output="locked", execution_id="3", since=NOW, **failed | {"links": runbook}
        ),
    ]
    message = notice(NotificationType.GREW, *jobs, public_url="https://tocsin.example")
    assert format_headline(message) == "Failed: billing and 2 more on app.example.com"
    responses = [("Response of billing", "locked"), ("Response of copy", "No space left")]
    assert outline_email(message).causes[1:] == responses
    titles = [link.title for link in collect_links(message)[1:]]
    assert titles == ["Run of billing", "Runbook of billing"]
