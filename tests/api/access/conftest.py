"""Fixtures for the tests of people."""

import pytest

from tests.api.access.accounts import site_on
from tocsin.services.access import password_hashing


@pytest.fixture
def cheap_hashes(monkeypatch):
    monkeypatch.setattr(password_hashing, "MEMORY_KIB", 8)


@pytest.fixture
async def site(store, cheap_hashes):
    async with site_on(store) as made:
        yield made


@pytest.fixture
async def other_node(store, site):
    """It shares nothing with `site` but the store."""
    async with site_on(store) as made:
        yield made
