"""Secrets are inserted into calls, and sent to no other origin."""

import base64
from typing import Any
from uuid import uuid4

import pytest

from tests.support.build import NOW
from tests.support.store.stores import InMemory
from tests.unit.delivery.http.hostile_server import (
    answered,
    calling,
    failed,
    holding,
    request,
    serving,
)
from tocsin.delivery.secret_insertion import Credentials, MissingSecret, resolve_secret_values
from tocsin.domain.targets.http import BasicAuth, BearerAuth, BodyKind, HttpTarget
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import (
    Cipher,
)
from tocsin.services.secrets.service import SecretService

VALUE = 'p&ss "w\u00f6rd"/1'
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


def to(location: str) -> bytes:
    return f"HTTP/1.1 307 Moved\r\nLocation: {location}\r\nContent-Length: 0\r\n\r\n".encode()


async def vault_with(**values: str) -> Vault:
    store, cipher = InMemory(), Cipher([b"k" * 32])
    vault = Vault(store=store, cipher=cipher, now=lambda: NOW)
    service = SecretService(
        store=store, vault=vault, cipher=cipher, now=lambda: NOW, new_id=lambda: str(uuid4())
    )
    for name, value in values.items():
        await service.set("default", name, {"value": value})
    return vault


def target(**fields: Any) -> HttpTarget:
    return HttpTarget(**{"url": "https://example.com/", **fields})


def test_most_targets_need_no_masking() -> None:
    assert Credentials.from_target(target(headers=(("X", "{{ attempt }}"),))) is None
    assert Credentials.from_target(target(signing="KEY")) is None


async def test_values_come_from_the_vault() -> None:
    vault = await vault_with(A="value a", B="value b")
    made = Credentials.from_target(
        target(
            url="https://example.com/?{{ secret.A }}",
            headers=(("X-Key", "{{ secret.B }}"), ("X-Plain", "x")),
            body_kind=BodyKind.JSON,
            body={"k": "{{ secret.A }}"},
        )
    )
    assert made is not None
    assert resolve_secret_values(vault, "default", made.names) == {
        "secret.A": "value a",
        "secret.B": "value b",
    }
    assert made.headers == {"x-key"}
    assert made.in_body
    with pytest.raises(MissingSecret, match="secret A does not exist"):
        resolve_secret_values(vault, "other", made.names)


async def test_basic_and_bearer_auth_set_the_authorization_header() -> None:
    values = {"secret.P": VALUE, "attempt": "2"}
    basic = Credentials.from_target(
        target(auth=BasicAuth(username="me", password="{{ secret.P }}"))
    )
    bearer = Credentials.from_target(target(auth=BearerAuth(token="a{{ secret.P }}{{ attempt }}")))
    assert basic is not None
    assert bearer is not None
    encoded = base64.b64encode(f"me:{VALUE}".encode()).decode()
    assert basic.authorization(values) == [("Authorization", f"Basic {encoded}")]
    assert bearer.authorization(values) == [("Authorization", f"Bearer a{VALUE}2")]
    assert basic.mask(values, basic.authorization(values))(f"you sent {encoded}") == (
        "you sent [secret]"
    )


# --- on the wire


async def test_secrets_do_not_follow_a_redirect_to_another_origin() -> None:
    async with serving(holding(OK)) as other, calling() as client:
        async with serving(holding(to(other.url("/there")))) as server:
            sent = request(
                server.url(),
                headers=[("Authorization", "Bearer x"), ("X-Key", "x"), ("X-Plain", "y")],
                confidential=frozenset({"x-key"}),
                redirects=1,
            )
            answered(await client.call(sent))
        [seen] = other.seen
        names = {name.lower() for name, _ in seen.headers}
        assert "x-plain" in names
        assert not names & {"x-key", "authorization"}


async def test_a_body_with_a_secret_is_not_taken_to_another_origin() -> None:
    async with serving(holding(OK)) as other, calling() as client:
        async with serving(holding(to(other.url("/there")))) as server:
            sent = request(server.url(), confidential_body=True, redirects=1)
            failed(await client.call(sent), "redirect", "contains a secret", written=True)
        assert other.seen == []


async def test_secrets_follow_a_redirect_within_their_origin() -> None:
    async with serving(holding(to("/there"), OK)) as server, calling() as client:
        sent = request(
            server.url(),
            headers=[("X-Key", "x")],
            confidential=frozenset({"x-key"}),
            confidential_body=True,
            redirects=1,
        )
        answered(await client.call(sent))
        assert ("x-key", "x") in [(name.lower(), value) for name, value in server.seen[1].headers]


@pytest.mark.parametrize("value", ["x\r\nX-Evil: 1", "x\ny", "x\0y"])
async def test_a_value_that_would_smuggle_a_header_is_refused_and_not_repeated(value: str) -> None:
    async with serving(holding(OK)) as server, calling() as client:
        outcome = await client.call(request(server.url(), headers=[("X-Key", value)]))
        failed(outcome, "protocol", "X-Key", written=False)
        assert value not in str(outcome.error)
        assert server.seen == []
