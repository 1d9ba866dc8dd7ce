"""What channels may reach: the rules for calls hold for mails too."""

import socket
from collections.abc import AsyncIterator, Sequence

import pytest

from tests.support.alerts.alerts import NOW, notice
from tests.support.channels.mail import MailBox, receiving
from tests.support.store.stores import InMemory
from tocsin.channels.email import Email
from tocsin.channels.port import NotificationError
from tocsin.channels.transport import TransportFactory
from tocsin.delivery.http import AllowAll, EgressGuard, HttpOutcome, HttpRequest
from tocsin.delivery.signing import SignerCache
from tocsin.domain.calls.egress import EgressRules
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.secrets.service import SecretService


class Names:
    """A name server that knows some names."""

    async def resolve(self, host: str) -> Sequence[str]:
        if host == "away.example":
            raise socket.gaierror(socket.EAI_AGAIN, "temporary failure")
        if host != "mail.example":
            raise socket.gaierror(socket.EAI_NONAME, "unknown")
        return ["127.0.0.1"]


async def never(request: HttpRequest) -> HttpOutcome:
    raise AssertionError("nothing is to be called")


def transports(allow: str) -> TransportFactory:
    guard = EgressGuard(EgressRules.parse(allow=allow))
    return TransportFactory(call=never, guard=guard, resolver=Names(), signers=None)


@pytest.fixture
async def box() -> AsyncIterator[MailBox]:
    async with receiving() as found:
        yield found


def settings(box: MailBox, host: str) -> dict[str, str | int]:
    return {
        "host": host,
        "port": box.port,
        "security": "none",
        "from": "tocsin@a.example",
        "to": "ops@a.example",
    }


@pytest.mark.parametrize("host", ["mail.example", "127.0.0.1", "127.1"])
async def test_mails_reach_private_servers_only_where_that_is_allowed(
    box: MailBox, host: str
) -> None:
    forbidden = Email().make(settings(box, host), transports("").for_namespace("default"))
    with pytest.raises(NotificationError, match=r"(?s)is blocked: .*--egress-allow") as blocked:
        await forbidden.notify(notice())
    assert blocked.value.permanent
    assert box.mails == []
    allowed = transports("127.0.0.0/8").for_namespace("default")
    await Email().make(settings(box, host), allowed).notify(notice())
    assert len(box.mails) == 1


@pytest.mark.parametrize(
    ("host", "why"),
    [("other.example", "it does not exist"), ("away.example", "the name server does not respond")],
)
async def test_a_name_without_addresses_is_tried_again(box: MailBox, host: str, why: str) -> None:
    channel = Email().make(settings(box, host), transports("").for_namespace("default"))
    with pytest.raises(NotificationError, match=why) as failed:
        await channel.notify(notice())
    assert not failed.value.permanent


async def test_notices_are_signed_with_the_key_of_their_namespace() -> None:
    store, cipher = InMemory(), Cipher([b"k" * 32])
    vault = Vault(store=store, cipher=cipher, now=lambda: NOW)
    secrets = SecretService(
        store=store, vault=vault, cipher=cipher, now=lambda: NOW, new_id=lambda: "id"
    )
    await secrets.ensure_signing_key("default")
    shared = TransportFactory(
        call=never, guard=AllowAll(), resolver=Names(), signers=SignerCache(vault)
    )
    signature = shared.for_namespace("default").sign("key", NOW, b"{}")
    assert signature is not None
    assert signature.startswith("v1,")
    assert shared.for_namespace("other").sign("key", NOW, b"{}") is None
    assert transports("").for_namespace("default").sign("key", NOW, b"{}") is None
