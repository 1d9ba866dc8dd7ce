"""What every channel kind must deliver, judged by what would notify a person."""

import json
from dataclasses import replace

import pytest

from tests.support.alerts.alerts import NOW, incident, notice, subject
from tests.support.channels.mail import receiving
from tests.support.channels.service import Answer, answering
from tocsin.channels.on_call import PagerChannel
from tocsin.channels.port import NotificationError
from tocsin.channels.registry import all_kinds
from tocsin.channels.settings import SettingType
from tocsin.domain.alerts.incident import AlertType, Closing, Link, Severity, SubjectKind
from tocsin.domain.alerts.notification import (
    NotificationType,
    ReportSummary,
    RunOutput,
    make_test_notification,
)
from tocsin.domain.alerts.summaries.daily_summary import SETTING, gets_daily_summary
from tocsin.domain.alerts.summaries.daily_summary_text import build_daily_summary
from tocsin.domain.attention.items import channel_item
from tocsin.services.alerts.report_channels import ON_CALL_KINDS

pytestmark = pytest.mark.filterwarnings("ignore:'imghdr' is deprecated")  # Apprise imports it.

KINDS = all_kinds(apprise=True)
pagers = pytest.mark.parametrize("recipient", ["pagerduty", "opsgenie"], indirect=True)
TRACEBACK = (
    "Traceback (most recent call last):\n"
    + '  File "/srv/app/export.py", line 10, in run\n    step()\n' * 7
    + "OSError: disk full"
)


class Recipient:
    """A person behind a channel. Edits, thread replies and duplicate alerts do not reach them."""

    def __init__(self):
        self.notifications, self.open_alerts = [], set()
        self.reference, self.sent = None, 0

    def respond(self, request):
        body = request.body if request.raw else {}
        key = body.get("dedup_key") or body.get("alias")
        action = body.get("event_action") or request.path.rpartition("/")[2]
        if action in {"resolve", "close"}:
            self.open_alerts.discard(key or request.path.split("/")[-2])
        elif (
            request.method == "POST"
            and action not in {"acknowledge", "chat.update", "editMessageText"}
            and body.get("reply_broadcast") is not False
            and key not in self.open_alerts
        ):
            self.notifications.append(json.dumps(body, ensure_ascii=False).replace("\\\\", ""))
            self.open_alerts |= {key} - {None}
        return Answer(
            200, {"ok": True, "channel": "C1", "ts": "1.0", "id": "1", "result": {"message_id": 1}}
        )

    async def receives(self, message):
        """Send a notice and return the texts that notified the person; an email has two."""
        self.notifications, self.box.mails = [], []
        self.returned = await self.channel.notify(
            replace(message, key=str(self.sent), notified=self.sent > 0, reference=self.reference)
        )
        self.reference = self.returned or self.reference
        self.sent += 1
        parts = [part.get_content() for mail in self.box.mails for part in mail.iter_parts()]
        return self.notifications + parts


@pytest.fixture(params=KINDS)
async def recipient(request, transport):
    person = Recipient()
    with answering(person.respond) as person.service:
        async with receiving() as person.box:
            url = person.service.url
            mail = {"host": "127.0.0.1", "port": person.box.port, "security": "none"}
            person.settings = {
                "slack": {"token": "xoxb-1", "channel": "C1", "api_url": url},
                "email": {**mail, "from": "a@a.example", "to": "b@a.example"},
                "pagerduty": {"routing_key": "key", "api_url": url},
                "opsgenie": {"api_key": "key", "api_url": url},
                "telegram": {"token": "1:a", "chat": 1, "api_url": url},
                "apprise": {"url": url.replace("http", "json")},
            }.get(request.param, {"url": url})
            person.kind = KINDS[request.param]
            assert person.kind.validate(person.settings) == []
            person.channel = person.kind.make(person.settings, transport)
            yield person


def assert_mentions(texts, *expected):
    assert texts
    assert [word for word in expected for text in texts if word not in text] == []


async def test_a_monitor_failure_has_enough_detail_to_act_on(recipient):
    output = "copied one more file\n" * 90 + "no space left on /backup"
    down = subject(error=TRACEBACK, output=output, host="worker7", hint="Check the time zone.")
    texts = await recipient.receives(notice(NotificationType.OPENED, down, namespace="billing"))
    assert_mentions(
        texts, "billing", "worker7", "OSError: disk full", "left on /backup", "the time zone"
    )


async def test_failing_crontab_lines_are_given_with_file_line_and_schedule(recipient):
    places = [f'/etc/cron.d/shop, line {line}, schedule "0 {line} * * *"' for line in (2, 3, 4)]
    down = [
        subject(name=f"web-1.root.job{number}", tags=("source:web-1",), description=place)
        for number, place in enumerate(places)
    ]
    texts = await recipient.receives(notice(NotificationType.OPENED, *down))
    assert_mentions(texts, "cron.d/shop", *(f"line {line}, schedule" for line in (2, 3, 4)), "0 4 ")


async def test_a_job_failure_says_what_it_is_who_owns_it_and_where_to_look(recipient):
    down = subject(
        kind=SubjectKind.JOB,
        description="Sends the invoices",
        target="POST https://pay.test/invoices",
        owner="Team Billing",
        links=(Link(title="Runbook", url="https://wiki.test/invoices"),),
        execution_id="run1",
        output="copied one more file\n" * 90 + "no space left",
        from_worker=True,
    )
    message = replace(notice(NotificationType.OPENED, down), public_url="https://t.example")
    assert_mentions(
        await recipient.receives(message),
        *("Sends the invoices", "pay.test/invoices", "Team Billing", "wiki.test/invoices"),
        *("https://t.example/ns/default/executions/run1", "no space left"),
    )


async def test_a_reliability_digest_arrives_and_pages_nobody(recipient):
    lines = ("Success rate: 99%", "• nightly: 2 incidents")
    summary = ReportSummary(
        title="Reliability report", lines=lines, path="/", data={"lines": lines}
    )
    empty = make_test_notification("billing", NOW, "key", timezone="UTC")
    digest = replace(
        empty, notification_type=NotificationType.DIGEST, summary=summary, url="https://t.example/r"
    )
    if recipient.kind.name in {"pagerduty", "opsgenie"}:
        with pytest.raises(NotificationError, match="cannot receive a reliability digest"):
            await recipient.receives(digest)
    else:
        texts = await recipient.receives(digest)
        assert_mentions(texts, "Reliability report", "billing", "99%", "nightly", "t.example/r")


@pytest.mark.slow(except_for=["apprise", "slack"])
async def test_the_daily_summary_is_on_where_people_read_and_refused_where_it_would_page(recipient):
    kind, settings = recipient.kind, recipient.settings
    refused = kind.validate(settings | {"daily_summary": True})
    by_default = gets_daily_summary({"kind": kind.name, "settings": settings})
    assert bool(refused) is isinstance(recipient.channel, PagerChannel)
    assert by_default is not (bool(refused) or kind.name in {"webhook", "apprise"})
    if not refused:
        assert {setting.name: setting.default for setting in kind.settings}[SETTING] is by_default
        items = [channel_item(f"{n:03}-" + "x" * 96, f"error {n} " * 99, NOW) for n in range(200)]
        empty = make_test_notification("billing", NOW, "key", timezone="UTC")
        summary = build_daily_summary(items, "UTC")
        message = replace(empty, notification_type=NotificationType.DIGEST, summary=summary)
        assert_mentions(await recipient.receives(message), "and 199 more", "billing", "error 4")


def test_apprise_refuses_the_daily_summary_for_an_on_call_service():
    settings = {"url": "pagerduty://key@token", "daily_summary": True}
    assert [problem.field for problem in KINDS["apprise"].validate(settings)] == [SETTING]


async def test_the_output_of_a_run_arrives_and_pages_nobody(recipient):
    text = "first line\n" + "x\n" * 9_000 + "3 files changed"
    run = RunOutput(
        job_id="1",
        job_name="aide",
        execution_id="run1",
        fire_time=NOW,
        state="succeeded",
        host="worker7",
        text=text,
    )
    empty = make_test_notification("billing", NOW, "key", timezone="UTC")
    message = replace(
        empty, notification_type=NotificationType.OUTPUT, output=run, url="https://t.example/run1"
    )
    if recipient.kind.name in ON_CALL_KINDS:
        with pytest.raises(NotificationError, match="cannot receive the output of a run"):
            await recipient.receives(message)
        return
    texts = await recipient.receives(message)
    assert_mentions(texts, "Output of aide on worker7", "3 files changed", "t.example/run1")
    if recipient.kind.name in {"email", "webhook"}:
        assert_mentions(texts, "first line")
    else:
        assert max(map(len, texts)) < 10_000


async def test_many_failed_jobs_name_their_host_and_response(recipient):
    failure = {"error": "HTTP 503", "output": "pool exhausted " + "x" * 1_900, "host": "pay.test"}
    jobs = [subject(f"job{number}", kind=SubjectKind.JOB, **failure) for number in range(50)]
    texts = await recipient.receives(
        notice(NotificationType.OPENED, *jobs, more=450, more_down=450)
    )
    assert_mentions(texts, "default", "pay.test", "pool exhausted", "499 more")


@pytest.mark.parametrize("count", [1, 12])
async def test_credentials_are_masked(recipient, count):
    failure = {"error": "postgres://app:hunter2@db " * 19, "output": "PGPASSWORD=hunter2 psql"}
    down = [subject(f"job{number}", **failure) for number in range(count)]
    texts = await recipient.receives(notice(NotificationType.OPENED, *down))
    assert_mentions(texts, "app:***@", "PGPASSWORD=***")
    assert "hunter2" not in str([texts, recipient.service.asked])


@pytest.mark.parametrize("recipient", sorted(KINDS.keys() - {"apprise"}), indirect=True)
@pytest.mark.parametrize("as_json", [True, False])
async def test_an_error_does_not_quote_the_token_in_a_url(recipient, transport, as_json):
    def quote_path(request):
        text = f"cannot POST {request.path}"
        return Answer(404, {"ok": False, "error": text} if as_json else text)

    kind, settings = recipient.kind, recipient.settings
    if kind.name == "email":
        settings |= {"user": "a", "oauth_client_id": "app", "oauth_client_secret": "hunter2"}
    (name,) = (one.name for one in kind.settings if one.form is SettingType.URL)
    with answering(quote_path) as proxy:
        channel = kind.make({**settings, name: f"{proxy.url}/x7Kq9ZpL2m/api"}, transport)
        with pytest.raises(NotificationError) as raised:
            await channel.notify(notice(NotificationType.OPENED, subject()))
    assert proxy.asked
    assert "x7Kq9ZpL2m" not in str(raised.value)


async def test_a_subject_that_joins_notifies_by_name(recipient):
    known = [subject(f"job{number}") for number in range(9)]
    await recipient.receives(notice(NotificationType.OPENED, *known))
    grown = [*known, subject("payroll", since=NOW)]
    await recipient.receives(notice(NotificationType.CHANGED, *grown))
    assert_mentions(
        await recipient.receives(notice(NotificationType.GREW, *grown)), "Failed: payroll"
    )


@pytest.mark.slow(except_for=["opsgenie-reopened"])
@pytest.mark.parametrize(
    "reason", [NotificationType.REMINDER, NotificationType.ESCALATED, NotificationType.REOPENED]
)
async def test_follow_ups_notify_after_an_acknowledgement(recipient, reason):
    await recipient.receives(notice())
    await recipient.receives(notice(NotificationType.ACKNOWLEDGED, acknowledged_at=NOW))
    assert_mentions(await recipient.receives(notice(reason)), "nightly-import")
    await recipient.receives(notice(NotificationType.CLOSED, closed_at=NOW))
    assert recipient.open_alerts == set()


async def test_a_recovery_beside_a_subject_that_stays_down_notifies_but_pages_nobody(recipient):
    report, billing = subject("report"), subject("billing")
    await recipient.receives(notice(NotificationType.OPENED, report, billing))
    healed = replace(billing, recovered_at=NOW)
    update = notice(NotificationType.CHANGED, report, healed, recovered=(healed,))
    texts = await recipient.receives(update)
    if isinstance(recipient.channel, PagerChannel):
        assert (texts, len(recipient.open_alerts)) == ([], 1)
    else:
        assert any("Recovered: billing; 1 still down" in text for text in texts)


people = pytest.mark.parametrize(
    "recipient", sorted(KINDS.keys() - {"webhook", *ON_CALL_KINDS}), indirect=True
)


def read_texts(recipient, notified):
    """All that was sent, including edits and replies in a thread."""
    return " ".join([*notified, *(json.dumps(one.body) for one in recipient.service.asked)])


@people
async def test_a_recovery_names_a_subject_that_no_alert_has_named(recipient):
    await recipient.receives(notice(NotificationType.OPENED, subject("billing")))
    recipient.service.asked.clear()
    healed = [subject(name, recovered_at=NOW) for name in ("billing", "payroll")]
    texts = await recipient.receives(notice(NotificationType.CLOSED, *healed, closed_at=NOW))
    assert "payroll" in read_texts(recipient, texts)


@people
async def test_a_partial_recovery_says_what_is_undone_and_what_stays_down(recipient):
    report, billing = subject("weekly"), subject("billing")
    await recipient.receives(notice(NotificationType.OPENED, report, billing))
    recipient.service.asked.clear()
    healed = replace(billing, recovered_at=NOW, open_periods=1)
    update = notice(NotificationType.CHANGED, report, healed, recovered=(healed,))
    texts = await recipient.receives(update)
    assert_mentions(texts, "1 earlier run is still listed as undone work")
    assert "weekly" in read_texts(recipient, texts)


async def test_a_skipped_update_does_not_count_as_a_delivery(recipient):
    await recipient.receives(notice())
    recipient.service.asked.clear()
    await recipient.receives(notice(NotificationType.CHANGED))
    assert recipient.service.asked or recipient.returned is None


async def test_an_overrun_that_crashes_notifies_as_a_failure(recipient):
    slow = subject(trouble=AlertType.OVERRUN, error=None)
    await recipient.receives(notice(NotificationType.OPENED, slow, severity=Severity.WARNING))
    texts = await recipient.receives(notice(NotificationType.REMINDER, worsened=True))
    assert_mentions(texts, "Failed: nightly-import", "disk full")


async def test_a_combined_message_notifies_and_ends_quietly(recipient):
    down = [subject("payroll"), subject("backup")]
    combined = tuple(incident(one, number=number) for number, one in enumerate(down, 1))
    texts = await recipient.receives(
        notice(NotificationType.OPENED, *down, number=0, combined=combined)
    )
    if recipient.kind.name == "webhook":
        assert [one["number"] for one in json.loads(texts[0])["data"]["digest"]] == [1, 2]
        return
    assert_mentions(texts, "2 incidents combined", "payroll", "backup")
    recipient.reference = None
    end = notice(NotificationType.CHANGED, subjects=(), number=0, closed_at=NOW, ends_combined=True)
    assert await recipient.receives(end) == []
    assert recipient.open_alerts == set()


@pytest.mark.parametrize("recipient", sorted(KINDS.keys() - {"email", "apprise"}), indirect=True)
async def test_retry_after_is_passed_to_the_outbox(recipient):
    recipient.service.first.append(Answer(429, headers={"Retry-After": "300"}))
    with pytest.raises(NotificationError) as error:
        await recipient.receives(notice())
    assert (error.value.retry_after, error.value.permanent) == (300_000, False)


@pagers
async def test_an_incident_of_any_size_pages_again_when_it_grows(recipient):
    paged = [
        count
        for count in (1, 1, 2, 500, 500, 501)
        if await recipient.receives(
            notice(NotificationType.GREW, more=count - 1, more_down=count - 1)
        )
    ]
    assert paged == [1, 2, 500, 501]
    assert len(recipient.open_alerts) == 1


@pagers
async def test_a_half_replaced_alert_is_resolved_completely(recipient, monkeypatch):
    async def unreachable(*_):
        raise NotificationError("timeout")

    await recipient.receives(notice(severity=Severity.WARNING))
    with monkeypatch.context() as patch:
        patch.setattr(recipient.channel, "resolve", unreachable)
        with pytest.raises(NotificationError):
            await recipient.receives(notice(NotificationType.REMINDER))
    assert len(recipient.open_alerts) == 2
    await recipient.receives(notice(NotificationType.CLOSED, closed_at=NOW, repeated=True))
    assert recipient.open_alerts == set()


@pagers
async def test_an_alert_opened_by_the_previous_version_is_resolved(recipient):
    recipient.open_alerts, recipient.sent = {incident().id}, 1
    await recipient.receives(notice(NotificationType.CHANGED))
    await recipient.receives(notice(NotificationType.CLOSED, closed_at=NOW))
    assert recipient.open_alerts == set()


@pytest.mark.parametrize("recipient", ["opsgenie"], indirect=True)
@pytest.mark.parametrize("difference", [{"teams": ["Managers"]}, {"api_key": "other"}])
async def test_an_escalation_pages_a_second_team_of_the_account(recipient, transport, difference):
    await recipient.receives(notice())
    second = recipient.kind.make(recipient.settings | difference, transport)
    await second.notify(notice(NotificationType.ESCALATED))
    assert len(recipient.notifications) == 2


async def test_a_superseded_incident_is_resolved_without_an_all_clear(recipient):
    await recipient.receives(notice())
    closed = notice(NotificationType.CLOSED, closed_at=NOW)
    texts = await recipient.receives(
        replace(closed, incident=replace(closed.incident, subjects=()))
    )
    assert recipient.open_alerts == set()
    assert texts == [] or recipient.kind.name == "webhook"
    assert "Recovered" not in str([request.raw for request in recipient.service.asked])


@pytest.mark.parametrize(
    ("kind", "fields"),
    [
        (NotificationType.ACKNOWLEDGED, {"acknowledged_at": NOW}),
        (NotificationType.CLOSED, {"closed_at": NOW, "closing": Closing.BY_HAND}),
    ],
)
async def test_a_message_about_a_persons_action_has_the_person_and_the_note(
    recipient, kind, fields
):
    if recipient.kind.name == "pagerduty":
        return  # Its Events API takes no text for these actions.
    await recipient.receives(notice(NotificationType.OPENED))
    fields = fields | {f"{kind}_by": "annika", f"{kind}_note": "Restarting the database"}
    emails = await recipient.receives(notice(kind, **fields))
    sent = [*emails, *(json.dumps(request.body) for request in recipient.service.asked[-2:])]
    assert any("annika" in text and "Restarting the database" in text for text in sent)
