"""OAuth sign-in and the replies of Microsoft 365 and Gmail, against a real SMTP server."""

from itertools import count
from urllib.parse import parse_qsl

import pytest

from tests.support.alerts.alerts import NOW, notice
from tests.support.channels.mail import HOST, PASSWORD, USER, Authority, MailBox, receiving
from tests.support.channels.service import Answer, answering
from tocsin.channels.email import Email
from tocsin.channels.port import NotificationError
from tocsin.domain.instant import MINUTE

AUTHORITY = Authority()
MAIL = {"host": HOST, "from": "tocsin@a.example", "to": "ops@a.example", "user": USER}
CLIENT = {"oauth_client_id": "app", "oauth_client_secret": "a&b=client-secret"}


@pytest.fixture
async def box():
    async with receiving(starttls=AUTHORITY.server, auth_required=True) as found:
        yield found


@pytest.fixture
def provider():
    tokens = (f"token-{number}" for number in count(1))
    with answering(
        lambda _: Answer(200, {"access_token": next(tokens), "expires_in": 3599})
    ) as found:
        yield found


def channel(box, transport, **settings):
    kind, settings = Email(AUTHORITY.client), {**MAIL, "port": box.port, **settings}
    assert kind.validate(settings) == []
    return kind.make(settings, transport)


@pytest.mark.parametrize(
    ("field", "grant"), [("scope", "client_credentials"), ("refresh_token", "refresh_token")]
)
async def test_a_token_is_used_until_it_is_about_to_expire(box, transport, provider, field, grant):
    mail = channel(
        box, transport, oauth_token_url=provider.url, **CLIENT, **{f"oauth_{field}": "x/y"}
    )
    for minutes, token in ((0, "token-1"), (50, "token-1"), (59, "token-2")):
        box.access_token = token
        await mail.notify(notice(at=NOW + minutes * MINUTE))
    assert len(box.mails) == 3
    request = provider.asked[0]
    assert request.headers["content-type"] == "application/x-www-form-urlencoded"
    assert dict(parse_qsl(request.raw.decode())) == {
        "grant_type": grant,
        "client_id": "app",
        "client_secret": "a&b=client-secret",
        field: "x/y",
    }


async def test_a_rejected_token_is_not_used_again(box, transport, provider):
    mail = channel(box, transport, oauth_token_url=provider.url, **CLIENT)
    box.access_token = "token-2"
    with pytest.raises(NotificationError, match="check user, oauth_scope"):
        await mail.notify(notice())
    await mail.notify(notice())
    assert len(box.mails) == 1


@pytest.mark.parametrize(
    ("response", "message"),
    [
        (Answer(401, {"error": "x", "error_description": "a&b=client-secret expired"}), "expired"),
        (Answer(200, "<html>"), "no access token"),
    ],
)
async def test_provider_errors_are_reported_without_the_secret(
    box, transport, provider, response, message
):
    provider.first.append(response)
    with pytest.raises(NotificationError, match=message) as error:
        await channel(box, transport, oauth_token_url=provider.url, **CLIENT).notify(notice())
    assert "client-secret" not in str(error.value)


@pytest.mark.parametrize(
    "change",
    [
        {"user": ""},
        {"password": "p"},
        {"security": "none"},
        {"oauth_client_secret": None},
        {"oauth_token_url": None},
        {"oauth_token_url": "http://login.example"},
        {"oauth_token_url": "https://["},
    ],
)
def test_incomplete_or_unsafe_oauth_settings_are_rejected(change):
    settings = {**MAIL, **CLIENT, "oauth_token_url": "https://login.example", **change}
    assert [problem.field for problem in Email().validate(settings)] == [*change]


@pytest.mark.parametrize(
    "reply",
    [
        "550 5.7.30 Basic authentication is not supported for Client Submission",
        "535 5.7.139 Authentication unsuccessful, basic authentication is disabled",
    ],
)
async def test_a_server_without_password_sign_in_suggests_oauth(box, transport, reply):
    box.refuse["AUTH"] = reply
    with pytest.raises(NotificationError, match="set up OAuth"):
        await channel(box, transport, password="any").notify(notice())


@pytest.mark.parametrize("command", ["MAIL", "ops@a.example", "DATA"])
async def test_a_daily_sending_limit_is_temporary(box, transport, command):
    box.refuse[command] = "550 5.4.5 Daily user sending limit exceeded"
    with pytest.raises(NotificationError, match=r"limit exceeded$") as error:
        await channel(box, transport, password=PASSWORD).notify(notice())
    assert (error.value.permanent, error.value.retry_after) == (False, 15 * MINUTE)


@pytest.mark.parametrize(
    ("reply", "advice"),
    [
        ("534 5.7.9 Application-specific password required.", "create an app password"),
        (
            "535 5.7.139 Authentication unsuccessful, user is locked by your organization's "
            "security defaults policy. Contact your administrator.",
            "set up OAuth",
        ),
    ],
)
async def test_a_refused_password_gets_the_advice_of_its_provider(box, transport, reply, advice):
    box.refuse["AUTH"] = reply
    with pytest.raises(NotificationError, match=advice):
        await channel(box, transport, password="any").notify(notice())


@pytest.mark.parametrize(
    ("method", "advice"),
    [("XOAUTH2", "set up OAuth"), ("NTLM", "only NTLM.*enable PLAIN or LOGIN")],
)
async def test_a_server_with_other_login_methods_is_explained(
    transport, monkeypatch, method, advice
):
    monkeypatch.setattr(MailBox, "auth_NTLM", MailBox.auth_XOAUTH2, raising=False)
    others = {"LOGIN", "PLAIN", "XOAUTH2", "NTLM"} - {method}
    async with receiving(starttls=AUTHORITY.server, auth_exclude_mechanism=others) as box:
        with pytest.raises(NotificationError, match=advice):
            await channel(box, transport, password=PASSWORD).notify(notice())
