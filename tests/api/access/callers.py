"""The API behind its gate, and callers of every kind."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import httpx

from tests.api.harness import KEYS, Api, Clock, make_api
from tests.support.build import HOUR
from tocsin.api.auth.authenticator import KeyAuthenticator
from tocsin.api.auth.failure_limiter import AuthFailureLimiter
from tocsin.services.access.authentication import SignInService
from tocsin.services.common.ids import Uuid7
from tocsin.store.port import Store

ADMIN = "tcs_adminkey_" + "a" * 43
AUDIT = "/api/v1/audit"


@dataclass
class Watch:
    """Seconds, moved by hand."""

    now: float = 0.0

    def __call__(self) -> float:
        return self.now


@dataclass
class Guarded:
    """The API as everybody meets it, and as the admin does."""

    api: Api
    """With the admin's key."""
    sign_in: SignInService
    watch: Watch
    guesses: AuthFailureLimiter

    async def begin(self) -> None:
        """Make the admin's key, where there is none."""
        await self.api.context.services.keys.create_first_admin(ADMIN)

    @property
    def anonymous(self) -> httpx.AsyncClient:
        """A client without a key."""
        return self.client()

    def client(self, key: str | None = None, **headers: str) -> httpx.AsyncClient:
        """A client of its own, with or without a key."""
        given = {name.replace("_", "-"): value for name, value in headers.items()}
        if key is not None:
            given["Authorization"] = f"Bearer {key}"
        transport: Any = self.api.client._transport
        return httpx.AsyncClient(transport=transport, base_url="http://tocsin.test", headers=given)

    async def make(self, **fields: Any) -> dict[str, Any]:
        """A new key, as the admin makes it."""
        body = {"name": "some", "role": "viewer", **fields}
        made = await self.api.ask("POST", KEYS, status=201, json=body)
        key: dict[str, Any] = made.json()
        return key

    async def of(self, **fields: Any) -> httpx.AsyncClient:
        """A client with a new key."""
        return self.client((await self.make(**fields))["key"])


def make_guarded(store: Store, **options: Any) -> Guarded:
    """The API behind its gate, over an open store; ``begin`` makes the admin's key."""
    clock, watch = Clock(), Watch()
    guesses = AuthFailureLimiter(monotonic=watch)
    sign_in = SignInService(
        store=store, now=clock, new_id=Uuid7(clock), lifetime=HOUR, monotonic=watch
    )
    api = make_api(
        store,
        clock=clock,
        authenticator=KeyAuthenticator(sign_in, guesses, options.get("sso")),
        sign_in=sign_in,
        headers={"Authorization": f"Bearer {ADMIN}"},
        **options,
    )
    return Guarded(api, sign_in, watch, guesses)


@asynccontextmanager
async def guarded(store: Store, **options: Any) -> AsyncIterator[Guarded]:
    """The same, begun."""
    made = make_guarded(store, **options)
    await made.begin()
    async with made.api.client:
        yield made
        await made.sign_in.flush_usage()


async def log(api: Guarded, **params: Any) -> list[dict[str, Any]]:
    """The entries, oldest first, but for the making of keys by the tests."""
    items: list[dict[str, Any]] = (await api.api.get(AUDIT, **params))["items"]
    return [one for one in reversed(items) if one["action"] != "key.create"]
