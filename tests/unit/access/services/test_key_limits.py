"""The names, lifetimes and rate limits that an API key can get."""

from contextlib import nullcontext

import pytest

from tests.support.access.access import build_key
from tests.support.build import NOW
from tests.support.store.stores import InMemory
from tests.support.tables import table
from tocsin.domain.access.keys import Rate
from tocsin.domain.access.permissions import UNLIMITED, Grant, Role
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput
from tocsin.domain.instant import DAY, format_instant
from tocsin.services.access.keys import KeyService
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.scope import CallerScope

KEY = {"name": "ci", "role": "viewer"}
LOCAL_ADMIN = Grant(role=Role.ADMIN)


@pytest.fixture
async def keys():
    store = InMemory()
    yield KeyService(
        store=store, now=lambda: NOW, new_id=Uuid7(lambda: NOW), rate=Rate.parse("60/minute")
    )
    await store.close()


@pytest.mark.parametrize(
    ("field", "valid", "invalid"),
    [
        ("name", "a b", "a "),
        ("name", "a", "a\u200b"),
        ("name", "é", "e\u0301"),
        ("name", "a" * 100, "a" * 101),
        ("tags", ["a", "é"], ["a", "e\u0301"]),
        ("actions", ["read"], ["read", "ping"]),
        ("expires_in", "1s", "999ms"),
        ("expires_in", "3650d", "3651d"),
        ("expires_at", format_instant(NOW + 1), format_instant(NOW)),
        ("expires_at", format_instant(NOW + 3_650 * DAY), format_instant(NOW + 3_650 * DAY + 1)),
    ],
)
async def test_a_field_is_valid_up_to_its_bound(keys, field, valid, invalid):
    await keys.create(KEY | {field: valid})
    with pytest.raises(InvalidInput, match=field):
        await keys.create(KEY | {field: invalid})


@table(
    ("grant", "own", "wanted", "allowed"),
    {
        "a full admin may grant any rate": (UNLIMITED, None, "off", True),
        "an admin's own limit is the cap": (UNLIMITED, "5/minute", "6/minute", False),
        "the server's rate may be granted": (LOCAL_ADMIN, None, "60/minute", True),
        "the same rate in another unit is allowed": (LOCAL_ADMIN, None, "1/second", True),
        "a faster rate is refused": (LOCAL_ADMIN, None, "2/second", False),
        "a larger burst is refused": (LOCAL_ADMIN, None, "61/hour", False),
        "a limited key cannot lift the limit": (LOCAL_ADMIN, None, "off", False),
        "a key without a limit may grant any": (LOCAL_ADMIN, "off", "999/second", True),
        "the creator's own rate may be granted": (LOCAL_ADMIN, "120/hour", "2/minute", True),
        "the creator's rate replaces the server's": (LOCAL_ADMIN, "120/hour", "3/minute", False),
    },
)
async def test_a_rate_is_capped_by_the_creators_or_else_the_servers(
    keys, grant, own, wanted, allowed
):
    scope = CallerScope(grant=grant, key=build_key(grant=grant, rate_limit=own))
    with nullcontext() if allowed else pytest.raises(Forbidden, match="rate limit"):
        await keys.with_scope(scope).create(KEY | {"rate_limit": wanted})


async def test_the_admin_account_of_a_namespace_cannot_lift_the_servers_rate(keys):
    with pytest.raises(Forbidden, match="rate limit"):
        await keys.with_scope(CallerScope(grant=LOCAL_ADMIN)).create(KEY | {"rate_limit": "off"})


async def test_a_key_that_rotates_itself_keeps_its_limits(keys):
    old = (
        await keys.create(KEY | {"role": "admin", "expires_in": "1d", "rate_limit": "5/hour"})
    ).key
    own = keys.with_scope(CallerScope(grant=old.grant, key=old))
    with pytest.raises(InvalidInput, match="overlap"):
        await own.rotate(old.id, {"overlap": "91d"})
    rotated = await own.rotate(old.id.upper(), {"overlap": "90d"})
    new = await keys.get(old.id)
    assert (new.grant, new.expires_at, new.rate_limit) == (old.grant, NOW + DAY, "5/hour")
    assert new.prefix in rotated.secret


@pytest.mark.parametrize(
    "limit",
    [
        {"expires_in": "1d"},
        {"tags": ["a"]},
        {"actions": ["admin"]},
        {"namespace": "shop"},
        {"role": "editor"},
    ],
)
async def test_a_limited_key_does_not_replace_the_last_admin(keys, limit):
    first = await keys.create_first_admin(None)
    await keys.create(KEY | {"role": "admin", "namespace": "*"} | limit)
    with pytest.raises(Conflict, match="last admin"):
        await keys.revoke(first.key.id)


async def test_the_prefix_shows_no_part_of_a_chosen_secret(keys):
    await keys.create_first_admin("x" * 40)
    await keys.ensure_watcher_key("x" * 41)
    assert ["x" in key.prefix for key in await keys.list()] == [False, False]
