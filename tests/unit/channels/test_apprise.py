"""Apprise itself, notifying a server on this machine."""

from collections.abc import Iterator

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.service import Answer, Service, answering
from tocsin.channels import apprise
from tocsin.channels.apprise import Apprise
from tocsin.channels.port import NotificationError, Transport
from tocsin.domain.alerts.notification import NotificationType

# It imports modules that Python is going to drop.
pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture
def service() -> Iterator[Service]:
    with answering(lambda asked: Answer(200)) as found:
        yield found


def settings(service: Service) -> dict[str, str]:
    return {"url": f"json://ana:s3cret-word@127.0.0.1:{service.port}/hook"}


@pytest.mark.slow
async def test_a_notice_reaches_the_service(service: Service, transport: Transport) -> None:
    kind = Apprise(enabled=True)
    assert kind.validate(settings(service)) == []
    assert await kind.make(settings(service), transport).notify(notice()) is None
    (asked,) = service.asked
    assert asked.body["title"] == "Failed: nightly-import"
    assert asked.body["type"] == "failure"
    assert asked.body["message"].splitlines() == [
        "Failed Thu 01:30. exit status 3: disk full",
        "Open in Tocsin: https://tocsin.example/incidents/12",
        "Runbook: https://runbooks.example/import",
        "Incident 12, namespace default, times in UTC",
    ]


async def test_a_change_alone_is_not_worth_a_notification(
    service: Service, transport: Transport
) -> None:
    channel = Apprise(enabled=True).make(settings(service), transport)
    await channel.notify(notice(NotificationType.CHANGED, notified=True))
    assert service.asked == []
    await channel.notify(notice(NotificationType.CLOSED, notified=True, closed_at=NOW))
    assert service.asked[0].body["type"] == "success"


@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_what_users_typed_mentions_nobody(
    service: Service, transport: Transport, text: str
) -> None:
    channel = Apprise(enabled=True).make(settings(service), transport)
    await channel.notify(
        notice(NotificationType.OPENED, subject(text, title=text, error=text, id="job-1"))
    )
    (asked,) = service.asked
    assert "@everyone" not in asked.body["title"] + asked.body["message"]


async def test_a_failure_says_why_without_credentials(
    service: Service, transport: Transport
) -> None:
    service.first.append(Answer(403, "no s3cret-word"))
    channel = Apprise(enabled=True).make(settings(service), transport)
    with pytest.raises(NotificationError, match=r"Apprise could not notify: .*403") as failed:
        await channel.notify(notice())
    assert not failed.value.permanent
    assert "s3cret" not in str(failed.value)


async def test_an_unknown_url_is_given_up(transport: Transport) -> None:
    channel = Apprise(enabled=True).make({"url": "nothing://a.example"}, transport)
    with pytest.raises(NotificationError, match="does not support this URL") as failed:
        await channel.notify(notice())
    assert failed.value.permanent


async def test_it_does_nothing_unless_an_admin_switched_it_on(
    service: Service, transport: Transport
) -> None:
    kind = Apprise(enabled=False)
    (problem,) = kind.validate(settings(service))
    assert problem.message == "Apprise is disabled: set TOCSIN_APPRISE=true on the server"
    # The channel may be older than that.
    with pytest.raises(NotificationError, match="disabled") as failed:
        await kind.make(settings(service), transport).notify(notice())
    assert failed.value.permanent
    assert service.asked == []


def test_a_server_without_the_extra_says_how_to_install_it(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(apprise, "is_installed", lambda name: False)
    (problem,) = Apprise(enabled=True).validate(settings(service))
    assert " 'apprise>=" in problem.message


def test_what_is_no_url_is_refused() -> None:
    (problem,) = Apprise(enabled=True).validate({"url": "ntfy.example.com"})
    assert problem.field == "url"
