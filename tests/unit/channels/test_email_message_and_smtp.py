"""The content and delivery of emails, against a real SMTP server."""

from collections.abc import AsyncIterator
from dataclasses import replace
from email.headerregistry import Address
from typing import Any

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.mail import HOST, PASSWORD, USER, Authority, MailBox, receiving
from tocsin.channels import email_smtp
from tocsin.channels.email import Email
from tocsin.channels.port import NotificationError, Transport
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.engine.notifier_port import PartialDeliveryError


@pytest.fixture(scope="module")
def authority() -> Authority:
    return Authority()


@pytest.fixture
async def box(authority: Authority) -> AsyncIterator[MailBox]:
    async with receiving(starttls=authority.server) as found:
        yield found


def settings(box: MailBox, **changes: Any) -> dict[str, Any]:
    given = {
        "host": HOST,
        "port": box.port,
        "from": "Tocsin <tocsin@a.example>",
        "to": ["ops@a.example", "Zoë, B <zoe@bücher.example>"],
    }
    return {**given, **changes}


async def notify(
    transport: Transport, authority: Authority, notified: Notification, given: dict[str, Any]
) -> str | None:
    kind = Email(authority.client)
    assert kind.validate(given) == []
    return await kind.make(given, transport).notify(notified)


async def test_an_email_has_the_details_of_its_incident(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    notified = notice(NotificationType.OPENED, subject(count=2), timezone="Europe/Berlin")
    reference = await notify(transport, authority, notified, settings(box))
    (mail,) = box.mails
    assert mail["Subject"] == "Failed: nightly-import, 2 in a row"
    assert mail["From"].addresses == (Address("Tocsin", "tocsin", "a.example"),)
    assert mail["To"].addresses == (
        Address("", "ops", "a.example"),
        Address("Zoë, B", "zoe", "xn--bcher-kva.example"),
    )
    assert mail["Date"] == "Thu, 24 Dec 2026 02:40:00 +0100"
    assert mail["Message-ID"] == reference == f"<{notified.key}@a.example>"
    assert mail["Auto-Submitted"] == "auto-generated"
    assert mail["In-Reply-To"] is None
    text, page = mail.iter_parts()
    assert text.get_content().splitlines() == [
        "Failed: nightly-import, 2 in a row",
        "",
        "Failing since Thu 02:30, 2 in a row. exit status 3: disk full",
        "",
        "Open in Tocsin: https://tocsin.example/incidents/12",
        "Runbook: https://runbooks.example/import",
        "",
        "Incident 12, namespace default, times in Europe/Berlin",
    ]
    assert page.get_content_type() == "text/html"
    assert "exit status 3: disk full" in page.get_content()
    assert box.envelopes[0].rcpt_tos == ["ops@a.example", "zoe@xn--bcher-kva.example"]
    assert box.encrypted == [True]


async def test_the_mails_of_an_incident_are_one_thread(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    first = await notify(transport, authority, notice(), settings(box))
    again = notice(
        NotificationType.CLOSED, closed_at=NOW, key="another", reference=first, notified=True
    )
    assert await notify(transport, authority, again, settings(box)) == first
    assert box.mails[1]["Subject"] == "Recovered: nightly-import, after 10 min"
    assert box.mails[1]["Message-ID"] == "<another@a.example>"
    assert box.mails[1]["In-Reply-To"] == box.mails[1]["References"] == first


async def test_a_repeated_mail_has_the_same_id(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    await notify(transport, authority, notice(key="a key\r\nBcc: x@a.example"), settings(box))
    await notify(transport, authority, notice(key="a key\r\nBcc: x@a.example"), settings(box))
    one, other = box.mails
    assert one["Message-ID"] == other["Message-ID"]
    assert one["Bcc"] is None


async def test_an_update_alone_sends_no_email(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    notified = notice(NotificationType.CHANGED, notified=True, reference="<first@a.example>")
    assert await notify(transport, authority, notified, settings(box)) is None
    assert box.mails == []


@pytest.mark.slow(except_for=["markup", "lines"])
@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_user_input_is_escaped(
    box: MailBox, transport: Transport, authority: Authority, text: str
) -> None:
    named = subject(text, title=text, error=text, owner=text, changed=text, id="job-1")
    for subjects in ([named], [replace(named, id=f"job-{number}") for number in range(80)]):
        await notify(
            transport, authority, notice(NotificationType.OPENED, *subjects), settings(box)
        )
    for mail in box.mails:
        assert set(mail.keys()) == {
            *("Subject", "From", "To", "Date", "Message-ID", "Auto-Submitted"),
            *("X-Auto-Response-Suppress", "Content-Type", "MIME-Version"),
        }
        assert mail["Subject"].startswith("Failed: ")
        page = mail.get_body(("html",))
        assert page is not None
        assert "<b>&amp; *bold*" not in page.get_content()
        assert "=?" not in mail["Subject"]
        assert not mail.defects


async def test_implicit_tls_works_with_a_password(
    transport: Transport, authority: Authority
) -> None:
    async with receiving(tls=authority.server) as box:
        given = settings(box, security="tls", user=USER, password=PASSWORD)
        await notify(transport, authority, notice(), given)
        assert (len(box.mails), box.users, box.encrypted) == (1, [USER], [True])


async def test_an_internal_server_needs_no_tls(transport: Transport, authority: Authority) -> None:
    async with receiving() as box:
        await notify(transport, authority, notice(), settings(box, security="none"))
        assert box.encrypted == [False]


async def test_a_non_ascii_address_requires_server_support(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    given = settings(box, to="jörg@a.example")
    await notify(transport, authority, notice(), given)
    assert box.envelopes[0].rcpt_tos == ["jörg@a.example"]
    assert "\r\nTo: jörg@a.example\r\n".encode() in (box.envelopes[0].original_content or b"")
    async with receiving(starttls=authority.server, enable_SMTPUTF8=False) as older:
        with pytest.raises(NotificationError, match="non-ASCII characters before the @") as refused:
            await notify(transport, authority, notice(), {**given, "port": older.port})
        assert refused.value.permanent


async def test_the_certificate_must_be_the_hosts(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    with pytest.raises(
        NotificationError, match=r"the certificate of other\.example:\d+ is not accepted"
    ):
        await notify(transport, authority, notice(), settings(box, host="other.example"))
    async with receiving(tls=authority.server) as at_once:
        given = settings(at_once, host="other.example", security="tls")
        with pytest.raises(NotificationError, match="is not accepted: Hostname mismatch"):
            await notify(transport, authority, notice(), given)


@pytest.mark.parametrize(
    ("refuse", "words", "permanent"),
    [
        ({"MAIL": "550 not yours"}, "550 not yours: set a sender that it accepts", True),
        ({"MAIL": "530 5.7.0 Authentication required"}, "set user and password", True),
        ({"MAIL": "451 busy"}, "returned 451 busy", False),
        ({"DATA": "552 too large"}, "returned 552 too large", True),
        ({"DATA": "421 closing"}, "returned 421 closing", False),
    ],
)
async def test_a_rejection_has_a_reason_and_a_retry_decision(
    box: MailBox,
    transport: Transport,
    authority: Authority,
    refuse: dict[str, str],
    words: str,
    permanent: bool,
) -> None:
    box.refuse = refuse
    with pytest.raises(NotificationError, match=words) as refused:
        await notify(transport, authority, notice(), settings(box))
    assert refused.value.permanent is permanent


async def test_a_wrong_password_is_not_tried_again(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    given = settings(box, user=USER, password="wrong-one")
    with pytest.raises(NotificationError, match=r"535 .*: check user and password") as refused:
        await notify(transport, authority, notice(), given)
    assert refused.value.permanent
    assert "wrong-one" not in str(refused.value)


async def test_only_a_deferred_recipient_is_retried(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    given = settings(box, to=["a@a.example", "b@a.example", "c@a.example"])
    box.refuse = {"b@a.example": "450 greylisted"}
    notified = notice()
    with pytest.raises(NotificationError, match=r"refused b@a\.example: 450 greylisted") as put_off:
        await notify(transport, authority, notified, given)
    assert not put_off.value.permanent
    box.refuse = {}
    first = await notify(
        transport, authority, replace(notified, reference=put_off.value.reference), given
    )
    assert first == box.mails[0]["Message-ID"]
    assert [envelope.rcpt_tos for envelope in box.envelopes] == [
        ["a@a.example", "c@a.example"],
        ["b@a.example"],
    ]
    # The next notice is for all again, whatever became of the one before.
    later = notice(NotificationType.REMINDER, key="later", reference=put_off.value.reference)
    assert await notify(transport, authority, later, given) == first
    assert len(box.envelopes[2].rcpt_tos) == 3


async def test_an_unknown_recipient_is_reported(
    box: MailBox, transport: Transport, authority: Authority
) -> None:
    given = settings(box, to=["a@a.example", "b@a.example"])
    box.refuse = {"b@a.example": "550 no such user"}
    with pytest.raises(PartialDeliveryError, match=r"refused b@a\.example: 550") as partly:
        await notify(transport, authority, notice(), given)
    assert partly.value.reference is not None
    assert [envelope.rcpt_tos for envelope in box.envelopes] == [["a@a.example"]]
    with pytest.raises(
        NotificationError, match=r"refused b@a\.example: 550 no such user"
    ) as refused:
        await notify(transport, authority, notice(NotificationType.TEST), given)
    assert refused.value.permanent


async def test_a_wrong_security_setting_names_the_right_one(
    transport: Transport, authority: Authority
) -> None:
    async with receiving() as plain:
        with pytest.raises(NotificationError, match="offers no STARTTLS: set security to tls"):
            await notify(transport, authority, notice(), settings(plain))
        with pytest.raises(
            NotificationError, match="does not begin with TLS: set security to starttls"
        ):
            await notify(transport, authority, notice(), settings(plain, security="tls"))


async def test_a_server_that_expects_implicit_tls_is_detected(
    transport: Transport, authority: Authority, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(email_smtp, "TIMEOUT", 0.05)
    async with receiving(tls=authority.server) as box:
        monkeypatch.setattr(email_smtp, "PORTS", {**email_smtp.PORTS, "tls": box.port})
        with pytest.raises(NotificationError, match=r"timed out; .* needs security tls"):
            await notify(transport, authority, notice(), settings(box))


async def test_an_unreachable_server_is_retried(transport: Transport, authority: Authority) -> None:
    async with receiving() as box:
        pass
    with pytest.raises(NotificationError, match=rf"{HOST}:\d+ is unreachable: ") as missed:
        await notify(transport, authority, notice(), settings(box))
    assert not missed.value.permanent


@pytest.mark.parametrize(
    ("change", "field", "words"),
    [
        ({"to": ["ops"]}, "to", "'ops' must be an address such as"),
        ({"to": ["a@a.example, b@a.example"]}, "to", "must be an address"),
        ({"to": ["a b@a.example"]}, "to", "must be an address"),
        ({"to": ["a@a..example"]}, "to", "its domain is invalid"),
        ({"from": "Tocsin"}, "from", "must be an address"),
        ({"host": "mail.example:587"}, "host", "the port is a separate setting"),
        ({"host": "https://mail.example"}, "host", "must be only a host name or IP address"),
        ({"security": "none", "password": "x"}, "security", "not sent in plain text"),
    ],
)
def test_invalid_settings_are_rejected(change: dict[str, Any], field: str, words: str) -> None:
    (problem,) = Email().validate(settings(MailBox(port=25), **change))
    assert problem.field == field
    assert words in problem.message


@pytest.mark.parametrize("notification_type", [NotificationType.TEST, NotificationType.OPENED])
async def test_an_incident_without_subjects_or_a_link_is_sent(
    box: MailBox, transport: Transport, authority: Authority, notification_type: NotificationType
) -> None:
    await notify(
        transport, authority, notice(notification_type, subjects=(), url=None), settings(box)
    )
    assert len(box.mails) == 1


@pytest.mark.parametrize(
    ("machine", "changes", "greeting"),
    [
        ("3f9c1e7a52b4", {}, "[127.0.0.1]"),
        ("3f9c1e7a52b4", {"from": "tocsin@localhost"}, "[127.0.0.1]"),
        ("web-1.b.example", {}, "web-1.b.example"),
        ("web-1.b.example", {"ehlo_name": "Bücher.example"}, "xn--bcher-kva.example"),
        ("web-1.b.example", {"ehlo_name": "192.0.2.1"}, "[192.0.2.1]"),
        ("web-1.b.example", {"ehlo_name": "2001:db8::1"}, "[IPv6:2001:db8::1]"),
    ],
)
async def test_the_greeting_names_the_machine(
    box, transport, authority, monkeypatch, machine, changes, greeting
):
    monkeypatch.setattr("socket.gethostname", lambda: machine)
    await notify(transport, authority, notice(), settings(box, **changes))
    assert box.greetings == [greeting]


@pytest.fixture
def container(monkeypatch):
    monkeypatch.setattr("socket.gethostname", lambda: "3f9c1e7a52b4")


@pytest.mark.slow(except_for=["a.example-[127.0.0.1]-EHLO"])
@pytest.mark.usefixtures("container")
@pytest.mark.parametrize("command", ["EHLO", "close", "MAIL", "RCPT"])
@pytest.mark.parametrize(
    ("refused", "accepted"), [("[127.0.0.1]", "a.example"), ("a.example", "[127.0.0.1]")]
)
async def test_a_server_that_accepts_one_greeting_gets_the_email_once(
    box, transport, authority, command, refused, accepted
):
    box.bad_greetings = {refused: command}
    await notify(transport, authority, notice(), settings(box))
    assert box.greetings == [accepted]


@pytest.mark.usefixtures("container")
@pytest.mark.parametrize("command", ["EHLO", "close", "MAIL", "RCPT"])
@pytest.mark.parametrize(("changes", "connections"), [({}, 2), ({"ehlo_name": "b.example"}, 1)])
async def test_the_error_of_a_refused_greeting_names_the_setting(
    box, transport, authority, command, changes, connections
):
    box.bad_greetings = dict.fromkeys(["[127.0.0.1]", "a.example", "b.example"], command)
    with pytest.raises(NotificationError, match="ehlo_name"):
        await notify(transport, authority, notice(), settings(box, **changes))
    assert box.connections == connections


@pytest.mark.usefixtures("container")
@pytest.mark.parametrize("changes", [{}, {"user": USER, "password": "wrong"}])
async def test_neither_a_message_nor_a_wrong_password_is_sent_twice(
    box, transport, authority, changes
):
    box.refuse["DATA"] = "554 Spam"
    with pytest.raises(NotificationError) as refusal:
        await notify(transport, authority, notice(), settings(box, **changes))
    assert (box.connections, "ehlo_name" in str(refusal.value)) == (1, False)


@pytest.mark.parametrize("name", ["a b", "a.example\r\nRSET", "a.example:25"])
def test_a_greeting_name_that_is_no_host_name_is_refused(name):
    [problem] = Email().validate(settings(MailBox(port=25), ehlo_name=name))
    assert problem.field == "ehlo_name"
