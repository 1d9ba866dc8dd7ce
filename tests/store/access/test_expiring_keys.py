"""The query for API keys that are in use and expire."""

import pytest

from tocsin.domain.access.keys import ApiKey
from tocsin.domain.access.permissions import UNLIMITED


@pytest.mark.slow(except_for=["sqlite"])
async def test_only_used_and_unrevoked_keys_are_listed_as_expiring(store):
    cases = {
        "due": {},
        "later": {"expires_at": 101},
        "permanent": {"expires_at": None},
        "abandoned": {"last_used_at": 49},
        "unused": {"last_used_at": None},
        "revoked": {"revoked_at": 60},
    }
    for number, (name, fields) in enumerate(cases.items()):
        key = ApiKey(
            id=f"01a00000-0000-7000-8000-00000000000{number}",
            name=name,
            prefix=name,
            hash=name,
            grant=UNLIMITED,
            created_at=0,
            created_by="admin",
            **{"expires_at": 100, "last_used_at": 50, **fields},
        )
        await store.add_key(key)
    assert [key.name for key in await store.list_expiring_keys(until=100, used_since=50)] == ["due"]
