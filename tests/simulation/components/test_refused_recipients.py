"""An email channel whose server refuses one of two recipients."""

from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, simulate
from tocsin.channels.email import EmailChannel
from tocsin.channels.email_smtp import MailServer
from tocsin.domain.components.problem import DISK_LOW


def mock_mail_server(monkeypatch, refused):
    sent = []

    async def send(_server, mail, *_args, **_options):
        sent.append(mail)
        return refused

    monkeypatch.setattr(MailServer, "send", send)
    monkeypatch.setattr(EmailChannel, "_tls_context", lambda _: sleep(0))
    return sent


async def add_email_channel(site):
    to = ["a@example.com", "b@example.com"]
    settings = {"host": "smtp.example.com", "from": "tocsin@example.com", "to": to}
    body = {"kind": "email", "default": True, "settings": settings}
    await site.api("PUT", "/channels/mail", body)


@pytest.mark.slow
def test_a_refused_recipient_is_shown_and_the_other_gets_each_email_once(monkeypatch):
    refused = {"b@example.com": (550, "no such user")}
    sent = mock_mail_server(monkeypatch, refused)

    async def story(site):
        await add_email_channel(site)
        site.memory["node-1"].append(DISK_LOW.problem("space", cause="Full", remedy="Free it."))
        await sleep(MINUTE)
        await site.fast_forward(60 * MINUTE)
        [delivery] = (await site.api("GET", "/channels/mail/deliveries"))["items"]
        assert "refused b@example.com: 550" in str(delivery["error"])
        assert delivery["partial"]
        assert (await site.api("GET", "/channels/mail"))["error"] == delivery["error"]
        assert len(sent) == 1

        refused.clear()
        site.memory["node-1"].clear()
        await sleep(5 * MINUTE)
        first, recovery = sent
        assert first.id.encode() in recovery.content
        assert (await site.api("GET", "/channels/mail"))["error"] is None

    simulate(story, channel=False)


def test_an_outage_is_emailed_once_although_a_recipient_is_refused(monkeypatch):
    sent = mock_mail_server(monkeypatch, {"b@example.com": (550, "no such user")})

    async def story(site):
        await add_email_channel(site)
        await sleep(MINUTE)
        site.deployment.sqlite.full = True
        await sleep(3 * MINUTE)
        site.deployment.sqlite.full = False
        assert len(sent) == 1

    simulate(story, channel=False)
