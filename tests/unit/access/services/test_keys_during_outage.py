"""Which keys `/metrics` still accepts while the database is down."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tocsin.domain.access.permissions import UNLIMITED
from tocsin.domain.errors import StoreUnavailable
from tocsin.services.access.authentication import SignInService


@pytest.fixture
async def scraper():
    state = SimpleNamespace(seconds=0, valid=True, store=AsyncMock())
    key = SimpleNamespace(id="k", grant=UNLIMITED, last_used_at=0, accepts=lambda *_: state.valid)
    state.store.find_key.return_value = key
    state.sign_in = SignInService(
        store=state.store, now=lambda: 0, new_id=str, lifetime=1, monotonic=lambda: state.seconds
    )
    assert await state.sign_in.authenticate_with_fallback("secret") is key
    state.seconds += 60
    return state


async def test_a_key_in_regular_use_is_accepted_throughout(scraper):
    scraper.store.find_key.side_effect = StoreUnavailable("down")
    for _ in range(10):
        scraper.seconds += 300
        assert await scraper.sign_in.authenticate_with_fallback("secret")


@pytest.mark.parametrize("reason", ["unused", "expired", "revoked here", "revoked elsewhere"])
async def test_unused_expired_and_revoked_keys_are_not_accepted(scraper, reason):
    if reason == "unused":
        scraper.seconds += 600
    elif reason == "expired":
        scraper.valid = False
    elif reason == "revoked here":
        scraper.sign_in.clear_cache()
    else:
        scraper.store.find_key.return_value = None
        assert await scraper.sign_in.authenticate_with_fallback("secret") is None
    scraper.store.find_key.side_effect = StoreUnavailable("down")
    with pytest.raises(StoreUnavailable):
        await scraper.sign_in.authenticate_with_fallback("secret")


async def test_a_key_that_is_revoked_during_its_lookup_is_not_cached(scraper):
    def find_and_revoke(_):
        scraper.sign_in.clear_cache()
        return scraper.store.find_key.return_value

    scraper.store.find_key.side_effect = find_and_revoke
    await scraper.sign_in.authenticate_with_fallback("secret")
    scraper.store.find_key.side_effect = StoreUnavailable("down")
    with pytest.raises(StoreUnavailable):
        await scraper.sign_in.authenticate_with_fallback("secret")
