"""What whoever can reach the database may do without a key: get one, reset, or release."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from tocsin.domain.instant import Millis
from tocsin.engine.maintenance.clock_sync import create_store_clock
from tocsin.node import databases
from tocsin.node.first_key import create_key_directly
from tocsin.node.listening import link_base, replace_wildcard
from tocsin.node.settings import Settings
from tocsin.services.access.authentication import SignInService
from tocsin.services.access.directory import Directory
from tocsin.services.access.keys import KeyService
from tocsin.services.access.people import PeopleService, link_url
from tocsin.services.common.ids import Uuid7
from tocsin.services.restores.schemas import release_json, restore_json
from tocsin.services.restores.service import RestoreService
from tocsin.store.port import Store  # noqa: TID251


async def make_key(settings: Settings, request: Any, *, name: str = "") -> dict[str, Any]:
    """Create an API key directly in the database, and return its JSON.

    If ``request`` is ``None``, it is an admin key. Raises ``TocsinError`` on failure.
    """
    if databases.is_replica(settings.database):
        return dict(await _call_leader(settings, "make_key", [request, name]))
    async with open_store(settings) as (store, now):
        keys = KeyService(store=store, now=now, new_id=Uuid7(now))
        return await create_key_directly(keys, request, name, now())


async def make_reset_link(settings: Settings, email: str) -> str:
    """Give an account a new link directly in the database; raises ``TocsinError`` on failure."""
    if databases.is_replica(settings.database):
        return str(await _call_leader(settings, "make_reset_link", email))
    async with open_store(settings) as (store, now):
        new_id = Uuid7(now)
        people = PeopleService(
            directory=Directory(store),
            sign_in=SignInService(
                store=store,
                now=now,
                new_id=new_id,
                lifetime=settings.session_lifetime,
                accepts_passwords=settings.accepts_passwords,
            ),
            keys=KeyService(store=store, now=now, new_id=new_id),
            now=now,
            new_id=new_id,
        )
        return await reset_directly(people, find_link_base(settings), email)


def find_link_base(settings: Settings) -> str:
    """Return the start of the links of a node that has these settings."""
    host = f"[{settings.host}]" if ":" in settings.host else settings.host
    url = f"{'https' if settings.tls_cert else 'http'}://{host}:{settings.port}"
    return replace_wildcard(link_base(settings, url))


async def reset_directly(people: PeopleService, base: str, email: str) -> str:
    """Reset an account and its second factor with the server's own rights, and return the link."""
    _, token = await people.reset(email)
    await people.reset_second_factor(email)
    return link_url(base, token)


async def release(settings: Settings, *, dry_run: bool) -> Any:
    """Release a restored database directly, or preview that; return the JSON of the API."""
    if databases.is_replica(settings.database):
        return await _call_leader(settings, "release", dry_run)
    async with open_store(settings) as (store, now):
        restores = RestoreService(store=store, now=now, new_id=Uuid7(now))
        return await release_directly(restores, dry_run)


async def release_directly(restores: RestoreService, dry_run: bool) -> Any:
    """Release with the server's own rights, or preview that."""
    if dry_run:
        return release_json(await restores.preview())
    return restore_json(await restores.release())


async def _call_leader(settings: Settings, method: str, argument: Any) -> Any:
    from tocsin.node.replication.directory import NodeDirectory  # gRPC is slow to import

    return await NodeDirectory(settings.database).call_leader(method, argument)


@asynccontextmanager
async def open_store(settings: Settings) -> AsyncIterator[tuple[Store, Callable[[], Millis]]]:
    """Open the store for a ``with`` block, and yield it with its clock."""
    store = databases.make_store(
        settings.database, prepare=settings.database_prepare, lease_ttl=settings.lease_ttl
    )
    await store.open()
    try:
        yield store, (await create_store_clock(store)).now
    finally:
        await store.close()
